import { isEmptySelector, type LabelSelector, type SpreadConstraint } from '#agent/model/selector.ts';
import { increase } from '#agent/text/grouped-by.ts';
import type { OccupiedNode } from '../fit/node-fit.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';
import { countMatching, hasTopologyKeys, isIncluded } from '../fit/spread.ts';
import { MAX_SCORE, rangeOf, type Scores, type Scoring, sum } from './scorer.ts';

const HOSTNAME = 'kubernetes.io/hostname';

/** Domains with fewer matching pods score higher, by the pod's ScheduleAnyway constraints or the built-in ones. */
export function spreadScores(scoring: Scoring): Scores {
  const { pod, nodes, cluster } = scoring;
  const constraints =
    pod.spreadConstraints?.filter(({ isRequired }) => !isRequired) ?? defaultConstraints(scoring);
  if (constraints.length === 0) return undefined;
  // Only the built-in constraints tolerate missing labels, so that a cluster without zones still spreads by host.
  const isLabelled = ({ node }: OccupiedNode): boolean =>
    pod.spreadConstraints === undefined || hasTopologyKeys(node, constraints);
  const scored = nodes.filter(isLabelled);
  const counted = [...cluster.nodes.values()].filter(isLabelled);
  const costs = constraints.map((constraint) => costOf(constraint, { pod, nodes: scored, cluster }, counted));
  const totals = new Map(scored.map((node) => [node, Math.round(sum(costs.map((cost) => cost(node))))]));
  const { min, max } = rangeOf([...totals.values()]);
  return nodes.map((node) => {
    const total = totals.get(node);
    if (total === undefined) return 0;
    return max <= 0 ? MAX_SCORE : Math.trunc((MAX_SCORE * (max + min - total)) / max);
  });
}

/**
 * The cost of each node under one constraint. A matching pod costs more if there are many domains, and a large maxSkew shrinks the
 * relative differences.
 */
function costOf(
  constraint: SpreadConstraint,
  { pod, nodes, cluster }: Omit<Scoring, 'caveats'>,
  counted: readonly OccupiedNode[],
): (node: OccupiedNode) => number {
  const { topologyKey, maxSkew } = constraint;
  const domainOf = ({ node }: OccupiedNode): string =>
    topologyKey === HOSTNAME ? node.name : (node.labels.get(topologyKey) ?? '');
  const counts = new Map(nodes.map((node) => [domainOf(node), 0]));
  for (const one of counted) {
    if (counts.has(domainOf(one)) && isIncluded(pod, constraint, one.node)) {
      increase(counts, domainOf(one), countMatching(one.pods, constraint, pod.namespace, cluster.rules));
    }
  }
  const weight = Math.log(counts.size + 2);
  return (one) =>
    one.node.labels.has(topologyKey) ? (counts.get(domainOf(one)) ?? 0) * weight + (maxSkew - 1) : 0;
}

/** A pod without constraints is spread from the pods that share its Services and its controller. */
function defaultConstraints(scoring: Scoring): readonly SpreadConstraint[] {
  const selector = siblingSelector(scoring);
  if (isEmptySelector(selector)) return [];
  const common = {
    selector,
    isRequired: false,
    minDomains: 1,
    honorsNodeAffinity: true,
    honorsTaints: false,
  };
  return [
    { ...common, topologyKey: HOSTNAME, maxSkew: 3 },
    { ...common, topologyKey: 'topology.kubernetes.io/zone', maxSkew: 5 },
  ];
}

/**
 * The controllers whose pods are spread by default. A Deployment represents its ReplicaSet, which also selects by the template's
 * hash.
 */
const SPREAD_CONTROLLERS = ['Deployment', 'ReplicaSet', 'StatefulSet', 'ReplicationController'];

function siblingSelector({ pod, cluster, caveats }: Scoring): LabelSelector {
  const { controllerKind = '', controllerName = '' } = pod;
  const owners = cluster.snapshot.podSelectors.filter(
    ({ kind, namespace, name, selector }) =>
      namespace === pod.namespace &&
      (kind === 'Service'
        ? matchesLabelSelector(selector, pod.labels)
        : kind === controllerKind && name === controllerName),
  );
  if (SPREAD_CONTROLLERS.includes(controllerKind) && !owners.some(({ kind }) => kind === controllerKind)) {
    caveats.assumptions.add(
      `default topology spreading does not apply to its replicas, since the snapshot does not contain its ${controllerKind}`,
    );
  }
  const isOfDeployment = owners.some(({ kind }) => kind === 'Deployment');
  const revision = [...pod.labels].filter(([key]) => isOfDeployment && key === 'pod-template-hash');
  return {
    matchLabels: new Map([...owners.flatMap(({ selector }) => [...selector.matchLabels]), ...revision]),
    matchExpressions: owners.flatMap(({ selector }) => selector.matchExpressions),
  };
}
