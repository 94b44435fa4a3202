import { podName } from '#agent/decide/pods/pod.ts';
import { priorityOf } from '#agent/decide/pods/priority.ts';
import { podRequest } from '#agent/decide/pods/resources.ts';
import { isCordonTaint, taintText } from '#agent/decide/taints/taint.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byNumber, byText, orderedBy, reversed } from '#agent/text/ordered-by.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { ObstacleKind } from '../fit/filter.ts';
import { resourcesOf, toAmount } from '../fit/load.ts';
import { untoleratedTaints } from '../fit/node-fit.ts';
import { amountText, fromAmount, roundedDown } from '../fit/node-resources.ts';
import { PodFilters } from '../fit/pod-filters.ts';
import { withAdmissionPlugin } from '../taints/automatic-tolerations.ts';
import { Budgets } from './budgets.ts';
import { type Cycle, type PreemptingCycle, unitsForOnePod, victimsOf } from './cycle.ts';
import { isPinnedDaemon } from './daemon-set.ts';
import { VictimSearch } from './node-victims.ts';
import type { PreemptionAdvice } from './preemption-plan.ts';
import { queueOf, runQueue } from './queue.ts';

/** One change to the pod or the cluster that is worth trying. */
export interface SuggestedChange extends Pick<PreemptionAdvice, 'kind' | 'change'> {
  readonly pod: SchedulingPod;
  readonly cluster?: Cluster;
  /** It probably defeats the pod's purpose, so it is recommended last. */
  readonly isDrastic?: boolean;
}

/** A node, and the kinds of obstacle that keep the pod off it. */
export interface BlockedNode {
  readonly node: ClusterNode;
  readonly kinds: ReadonlySet<ObstacleKind>;
  /** The free amount of each resource that is short. */
  readonly free: ReadonlyMap<string, bigint>;
}

/** Returns the nodes as they are and, if the pod may preempt, a second list of the nodes without their lower-priority pods. */
export function blockedNodes(cycle: Cycle): readonly (readonly BlockedNode[])[] {
  const { cluster, filters } = cycle;
  const blocked = (node: ClusterNode): BlockedNode => ({
    node,
    kinds: new Set(filters.obstacles(node).map(({ kind }) => kind)),
    free: filters.shortResources(node),
  });
  const nodes = [...cluster.nodes.values()].map(({ node }) => node);
  if (!('search' in cycle)) return [nodes.map(blocked)];
  const { search } = cycle;
  return [nodes.map(blocked), nodes.map((node) => search.without(search.lowerOn(node), () => blocked(node)))];
}

function blockedOnlyBy(kind: ObstacleKind, nodes: readonly BlockedNode[]): readonly BlockedNode[] {
  return nodes.filter(({ kinds }) => kinds.size === 1 && kinds.has(kind));
}

/** Suggests the smallest cut in requests that lets the pod fit on some node. */
export function suggestLowerRequests(
  pod: SchedulingPod,
  nodes: readonly BlockedNode[],
): readonly SuggestedChange[] {
  const wanted = (resource: string): bigint => toAmount(resource, podRequest(pod, resource));
  const shareKept = ({ free }: BlockedNode): number =>
    Math.min(...[...free].map(([resource, amount]) => Number(amount) / Number(wanted(resource))));
  const [best] = blockedOnlyBy('resource', nodes)
    .filter(({ free }) => free.size > 0)
    .sort(reversed(byNumber(shareKept)));
  if (best === undefined || shareKept(best) <= 0) return [];
  const lowered = [...best.free].map(
    ([resource, amount]) => [resource, roundedDown(resource, amount)] as const,
  );
  const requests = new Map([
    ...resourcesOf([pod]).map((resource) => [resource, podRequest(pod, resource)] as const),
    ...lowered.map(([resource, amount]) => [resource, fromAmount(resource, amount)] as const),
  ]);
  const parts = lowered.map(
    ([resource, amount]) =>
      `its ${resource} request from ${amountText(resource, wanted(resource))} to ${amountText(resource, amount)}`,
  );
  return [
    {
      kind: 'request',
      change: `lower ${parts.join(' and ')}${pod.overhead.size > 0 ? ', overhead included' : ''}`,
      pod: { ...pod, podLevel: { requests, limits: new Map() }, overhead: new Map() },
      isDrastic: shareKept(best) < 0.5,
    },
  ];
}

/** How many sets of taints are tried, since each costs a scheduling cycle. */
const MAX_TAINT_SETS = 3;

/** Suggests tolerating the taints that block the most nodes. For taints that reflect a node's state, suggests fixing the node. */
export function tolerationChanges(
  pod: SchedulingPod,
  nodes: readonly BlockedNode[],
): readonly SuggestedChange[] {
  const byTaints = groupedBy(blockedOnlyBy('taint', nodes), ({ node }) =>
    untoleratedTaints(pod, node).map(taintText).join(' and '),
  );
  return [...byTaints]
    .sort(reversed(byNumber(([, closed]) => closed.length)))
    .slice(0, MAX_TAINT_SETS)
    .map(([text, closed]): SuggestedChange => {
      const taints = closed.slice(0, 1).flatMap(({ node }) => untoleratedTaints(pod, node));
      const tolerant = {
        ...pod,
        tolerations: [...pod.tolerations, ...taints.map((taint) => ({ ...taint, operator: 'Equal' }))],
      };
      const names = truncatedList(closed.map(({ node }) => node.name));
      if (taints.every(isCordonTaint)) return { kind: 'node', change: `uncordon ${names}`, pod: tolerant };
      if (taints.some(({ key }) => key.startsWith('node.kubernetes.io/'))) {
        return { kind: 'node', change: `fix the cause of ${text} on ${names}`, pod: tolerant };
      }
      const isDrastic = taints.some(({ key }) => key === 'node-role.kubernetes.io/control-plane');
      const change = `add a toleration for ${text}${pluginHint(pod, closed)}`;
      return { kind: 'toleration', change, pod: tolerant, isDrastic };
    });
}

/**
 * Mentions that ExtendedResourceToleration could add the toleration, since a snapshot does not show admission plugins. The hint is
 * omitted for a pod from the cluster, which has already passed them.
 */
function pluginHint(pod: SchedulingPod, nodes: readonly BlockedNode[]): string {
  const { tolerations } = withAdmissionPlugin(pod, 'ExtendedResourceToleration');
  const isEnough = nodes.every(({ node }) => untoleratedTaints({ ...pod, tolerations }, node).length === 0);
  return isEnough && pod.phase === undefined
    ? ', unless the cluster adds it by the admission plugin ExtendedResourceToleration'
    : '';
}

/** Suggests dropping or relaxing one kind of the pod's own constraints. */
export function constraintChanges(
  pod: SchedulingPod,
  nodes: readonly BlockedNode[],
): readonly SuggestedChange[] {
  const { requiredNodeTerms = [], ...anywhere } = pod;
  const { podAffinity = { required: [], requiredAnti: [], preferred: [] }, spreadConstraints = [] } = pod;
  const preferredNodeTerms = [
    ...(pod.preferredNodeTerms ?? []),
    ...requiredNodeTerms.map((term) => ({ term, weight: 100 })),
  ];
  const relaxed: readonly (readonly [ObstacleKind, string, SchedulingPod])[] = [
    [
      'spread',
      'change its spread constraints to ScheduleAnyway',
      { ...pod, spreadConstraints: spreadConstraints.map((one) => ({ ...one, isRequired: false })) },
    ],
    [
      'pod-anti-affinity',
      'drop its required anti-affinity',
      { ...pod, podAffinity: { ...podAffinity, requiredAnti: [] } },
    ],
    [
      'pod-affinity',
      'drop its required pod affinity',
      { ...pod, podAffinity: { ...podAffinity, required: [] } },
    ],
    ['node-affinity', 'make its required node affinity a preference', { ...anywhere, preferredNodeTerms }],
    ['node-selector', 'drop its node selector', { ...pod, nodeSelector: new Map() }],
    ['port', 'use another host port, or none', { ...pod, hostPorts: [] }],
  ];
  return relaxed
    .filter(([kind]) => kind !== 'node-affinity' || !isPinnedDaemon(pod))
    .filter(([kind]) => blockedOnlyBy(kind, nodes).length > 0)
    .map(([, change, changed]) => ({ kind: 'constraint', change, pod: changed }));
}

const HIGHEST_USER_PRIORITY = 1_000_000_000;

/** Suggests the lowest priority with which the pod preempts enough on some node, or overtakes enough of the queue. */
export function priorityChanges(cycle: Cycle, start: Cluster): readonly SuggestedChange[] {
  const { pod } = cycle;
  const priority = lowestUsefulPriority(cycle);
  if (priority > HIGHEST_USER_PRIORITY) return [];
  const [existing] = start.snapshot.priorityClasses
    .filter(
      ({ value, preemptionPolicy }) =>
        value >= priority &&
        value <= HIGHEST_USER_PRIORITY &&
        (preemptionPolicy === 'Never') === (pod.preemptionPolicy === 'Never'),
    )
    .sort(
      orderedBy(
        byNumber(({ value }) => value),
        byText(({ name }) => name),
      ),
    );
  // Suggest a different class, since the value of an existing PriorityClass cannot be changed.
  const means =
    existing === undefined
      ? 'a new PriorityClass'
      : `another PriorityClass, such as ${existing.name} (${existing.value})`;
  const raised = { ...pod, priority };
  return [
    {
      kind: 'priority',
      change: `raise its priority from ${priorityOf(pod)} to at least ${priority} by giving it ${means}`,
      pod: raised,
      cluster: runQueue(queueOf(raised, start).ahead, start).cluster,
    },
  ];
}

/**
 * The lowest priority that gets the pod a node, or Infinity if there is none. Pods that the queue has placed or nominated count
 * like running ones, since outranking them frees their resources.
 */
function lowestUsefulPriority({ pod, cluster }: Cycle): number {
  const filters = new PodFilters(pod, cluster, () => false);
  const units = unitsForOnePod(HIGHEST_USER_PRIORITY, cluster, filters.caveats).filter(
    ({ pods }) => pod.preemptionPolicy !== 'Never' || pods.every((one) => cluster.assumed.includes(one)),
  );
  const search = new VictimSearch(filters, cluster, units, new Budgets([]));
  let lowest = Number.POSITIVE_INFINITY;
  for (const { node, nominated } of cluster.nodes.values()) {
    const rivals = nominated.filter((one) => one !== pod);
    const here = search.lowerOn(node);
    const fitsWith = (priority: number): boolean => {
      const outranking = rivals.filter((one) => priorityOf(one) >= priority);
      for (const one of outranking) filters.add(one, node);
      const fits = search.without(
        here.filter((unit) => unit.priority < priority),
        () => filters.fits(node),
      );
      for (const one of outranking) filters.remove(one, node);
      return fits;
    };
    const steps = new Set([...here, ...rivals].map((one) => priorityOf(one) + 1));
    lowest =
      [...steps]
        .filter((step) => step > priorityOf(pod) && step < lowest)
        .sort((a, b) => a - b)
        .find(fitsWith) ?? lowest;
  }
  return lowest;
}

/** A budget never stops preemption, so this only suggests widening the budgets that the plan violates. */
export function budgetChanges(cycle: PreemptingCycle): readonly SuggestedChange[] {
  const { pod, cluster, found } = cycle;
  const violations = victimsOf(cycle).flatMap((victim) => found.violatingPods.get(victim) ?? []);
  if (violations.length === 0) return [];
  const needed = new Map(
    violations.sort(byNumber((one) => one.needed)).map((one) => [one.budget, one.needed]),
  );
  const budgets = cluster.snapshot.budgets.map((one) => ({
    ...one,
    disruptionsAllowed: needed.get(one) ?? one.disruptionsAllowed,
  }));
  const parts = [...needed].map(
    ([budget, count]) => `of the budget ${podName(budget)} from ${budget.disruptionsAllowed} to ${count}`,
  );
  return [
    {
      kind: 'budget',
      change: `raise the allowed disruptions ${parts.join(' and ')}`,
      pod,
      cluster: { ...cluster, snapshot: { ...cluster.snapshot, budgets } },
    },
  ];
}
