import { isCordonTaint } from '#agent/decide/taints/taint.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { isEmptySelector, type SpreadConstraint } from '#agent/model/selector.ts';
import { increase } from '#agent/text/grouped-by.ts';
import type { SchedulerRules } from '../releases.ts';
import type { Cluster } from './cluster.ts';
import { type Caveats, type Filter, type FilterFailure, resolvable, unresolvable } from './filter.ts';
import { matchesNodeAffinity, type OccupiedNode, untoleratedTaints } from './node-fit.ts';
import { labelSelectorProblem, matchesLabelSelector, selectorText } from './selectors.ts';

/** One filter for each DoNotSchedule constraint (scheduler: PodTopologySpread). */
export function spreadFilters(pod: SchedulingPod, cluster: Cluster, caveats: Caveats): readonly Filter[] {
  const constraints = pod.spreadConstraints?.filter(({ isRequired }) => isRequired) ?? [];
  if (constraints.length === 0) return [];
  for (const problem of constraints.flatMap((one) => constraintProblem(one) ?? [])) {
    caveats.unknown(
      'topology spread constraints',
      `the API would reject its spread constraint, which ${problem}`,
      'either',
    );
  }
  const labelled = [...cluster.nodes.values()].filter(({ node }) => hasTopologyKeys(node, constraints));
  return constraints.map(
    (one) =>
      new SpreadFilter(
        pod,
        one,
        labelled.filter(({ node }) => isIncluded(pod, one, node)),
        cluster.rules,
      ),
  );
}

function constraintProblem({
  topologyKey,
  maxSkew,
  minDomains,
  selector,
}: SpreadConstraint): string | undefined {
  if (topologyKey === '') return 'has no topologyKey';
  if (maxSkew < 1) return 'needs a maxSkew of at least 1';
  return minDomains < 1 ? 'needs a minDomains of at least 1' : labelSelectorProblem(selector);
}

/** A node that lacks the topology key of any constraint is ignored for all of them. */
export function hasTopologyKeys(node: ClusterNode, constraints: readonly SpreadConstraint[]): boolean {
  return constraints.every(({ topologyKey }) => node.labels.has(topologyKey));
}

/** Applies nodeAffinityPolicy and nodeTaintsPolicy. The latter sees a cordon only once the node has the taint for it. */
export function isIncluded(pod: SchedulingPod, constraint: SpreadConstraint, node: ClusterNode): boolean {
  return (
    (!constraint.honorsNodeAffinity || matchesNodeAffinity(pod, node)) &&
    (!constraint.honorsTaints ||
      untoleratedTaints(pod, node).every((taint) => node.isCordonUnlisted === true && isCordonTaint(taint)))
  );
}

/** Terminating pods are not counted. */
export function countMatching(
  pods: readonly SchedulingPod[],
  constraint: SpreadConstraint,
  namespace: string,
  rules: SchedulerRules,
): number {
  const { selector } = constraint;
  if (selector === undefined || (isEmptySelector(selector) && !rules.spreadsByEmptySelector)) return 0;
  let count = 0;
  for (const pod of pods) if (!pod.terminating && selects(constraint, namespace, pod)) count += 1;
  return count;
}

function selects({ selector }: SpreadConstraint, namespace: string, pod: SchedulingPod): boolean {
  return pod.namespace === namespace && selector !== undefined && matchesLabelSelector(selector, pod.labels);
}

class SpreadFilter implements Filter {
  readonly #constraint: SpreadConstraint;
  readonly #namespace: string;
  /** 1 if the incoming pod matches the constraint's selector, and so counts in its own domain; otherwise 0. */
  readonly #self: number;
  readonly #included: ReadonlySet<ClusterNode>;
  readonly #podsByDomain = new Map<string, number>();
  /** How many domains have each number of pods: keeps `#least` current without a scan. */
  readonly #domainsByCount = new Map<number, number>();
  #least = Number.POSITIVE_INFINITY;

  constructor(
    pod: SchedulingPod,
    constraint: SpreadConstraint,
    included: readonly OccupiedNode[],
    rules: SchedulerRules,
  ) {
    this.#constraint = constraint;
    this.#namespace = pod.namespace;
    this.#self = Number(selects(constraint, pod.namespace, pod));
    this.#included = new Set(included.map(({ node }) => node));
    for (const { node, pods } of included) {
      increase(
        this.#podsByDomain,
        this.#domainOf(node),
        countMatching(pods, constraint, pod.namespace, rules),
      );
    }
    for (const count of this.#podsByDomain.values()) {
      increase(this.#domainsByCount, count, 1);
      this.#least = Math.min(this.#least, count);
    }
  }

  /** Like the scheduler, this subtracts a terminating pod although it was never counted. */
  update(pod: SchedulingPod, node: ClusterNode, delta: 1 | -1): void {
    if (!selects(this.#constraint, this.#namespace, pod) || !this.#included.has(node)) return;
    const count = increase(this.#podsByDomain, this.#domainOf(node), delta);
    increase(this.#domainsByCount, count - delta, -1);
    increase(this.#domainsByCount, count, 1);
    if (count < this.#least || this.#domainsByCount.get(this.#least) === 0) this.#least = count;
  }

  check(node: ClusterNode): readonly FilterFailure[] {
    const { topologyKey, maxSkew, minDomains, selector } = this.#constraint;
    const domain = node.labels.get(topologyKey);
    if (domain === undefined) {
      return [
        unresolvable('spread', () => `it lacks the label ${topologyKey}, which a spread constraint needs`),
      ];
    }
    const hasTooFewDomains = this.#podsByDomain.size < minDomains;
    const least = hasTooFewDomains ? 0 : this.#least;
    const count = (this.#podsByDomain.get(domain) ?? 0) + this.#self;
    if (count - least <= maxSkew) return [];
    return [
      resolvable('spread', () => {
        const minimum = hasTooFewDomains
          ? `0, as minDomains ${minDomains} is not reached`
          : `${least} in the emptiest domain`;
        return `topology spread exceeds maxSkew ${maxSkew}: ${count} pods matching ${selectorText(selector)} in ${topologyKey}=${domain}, compared with ${minimum}`;
      }),
    ];
  }

  #domainOf(node: ClusterNode): string {
    return node.labels.get(this.#constraint.topologyKey) ?? '';
  }
}
