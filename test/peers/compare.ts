import { podName } from '#agent/decide/pods/pod.ts';
import { noExecuteOutcome } from '#agent/decide/taints/tolerations.ts';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { manifestParams, simulatePreemption } from '#agent/tools/whatif/preempt/preempt.ts';
import { workloadsIn } from '#agent/tools/whatif/preempt/preemptor.ts';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import { isChanged } from '#agent/tools/whatif/read/workload-change.ts';
import { planGroupPreemption } from '#agent/tools/whatif/rules/group/plan-group.ts';
import { planPodPreemption } from '#agent/tools/whatif/rules/preempt/plan-pod.ts';
import type { PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import {
  bestNodes,
  type Case,
  type GroupCase,
  type ManifestCase,
  manifestText,
  type PodCase,
  referenceOf,
  type SchedulerAnswer,
  snapshotText,
  type TaintCase,
  type TemplateCase,
} from './case.ts';
import { ordersOfEqualPods, preemptionCost } from './ties.ts';

/** The `--compat` for the schedulers that answered. */
export const RELEASE = '1.36';

/**
 * `tie`: nodeqos gives exactly the scheduler's answer once pods of equal priority and start are in another order.
 * `not known`: it says that it cannot tell what a manifest does.
 */
export interface Comparison {
  readonly verdict: 'same' | 'tie' | 'not known' | 'different';
  readonly differences: readonly string[];
}

/** Compares the answer of nodeqos with the recorded one. */
export function compare(recorded: Case): Comparison {
  if ('applied' in recorded) return compareManifest(recorded);
  const differences = differencesOf(recorded);
  if (differences.length === 0) return { verdict: 'same', differences };
  const orders = 'pod' in recorded ? ordersOfEqualPods(recorded.pods) : [];
  const isTie = orders.some((pods) => differencesOf({ ...recorded, pods }).length === 0);
  return { verdict: isTie ? 'tie' : 'different', differences };
}

function compareManifest(recorded: ManifestCase): Comparison {
  const manifest = { file: 'manifest', text: manifestText(recorded.applied), isManifest: true };
  const read = readSnapshotTexts([manifest, { file: recorded.name, text: snapshotText(recorded) }]);
  const params = manifestParams(workloadsIn(manifest), { release: RELEASE });
  const { outcome, reason, workloadVictims } = simulatePreemption(params, read, recorded.name).plan;
  if (workloadVictims === undefined) return { verdict: 'not known', differences: [] };
  const differences = [
    ...differ('outcome', [outcome], [recorded.expected.outcome]),
    ...differ('victims', workloadVictims, recorded.expected.victims),
  ];
  return differences.length === 0
    ? { verdict: 'same', differences }
    : { verdict: 'different', differences: [...differences, reason] };
}

function templateDifferences(recorded: TemplateCase): readonly string[] {
  const manifest = { file: 'manifest', text: manifestText([recorded.reapplied]), isManifest: true };
  const { workloads } = readSnapshotTexts([manifest, { file: recorded.name, text: snapshotText(recorded) }]);
  return differ('starts a rollout', workloads.map(isChanged).map(String), [String(recorded.startsRollout)]);
}

function differencesOf(recorded: Exclude<Case, ManifestCase>): readonly string[] {
  if ('reapplied' in recorded) return templateDifferences(recorded);
  const { snapshot } = readSnapshotTexts([{ file: recorded.name, text: snapshotText(recorded) }]);
  if ('group' in recorded) return groupDifferences(snapshot, recorded);
  if (!('pod' in recorded)) return taintDifferences(snapshot, recorded);
  const plan = planPodPreemption(snapshot, referenceOf(recorded.pod), RELEASE);
  return plan.ok ? planDifferences(plan.value, recorded) : [plan.message];
}

function differ(what: string, ours: readonly string[], theirs: readonly string[]): readonly string[] {
  const text = (words: readonly string[]): string => words.toSorted().join(' ') || 'none';
  return text(ours) === text(theirs) ? [] : [`${what}: nodeqos ${text(ours)}, Kubernetes ${text(theirs)}`];
}

function planDifferences(plan: PreemptionPlan, recorded: PodCase): readonly string[] {
  const { outcome, victims } = recorded.expected;
  if (plan.outcome !== outcome) return [...differ('outcome', [plan.outcome], [outcome]), plan.reason];
  const onEachNode = recorded.nodes.flatMap(({ name }) => {
    const ours = plan.candidates.find(({ node }) => node === name)?.victims ?? [];
    return differ(`victims on ${name}`, ours.map(podName), victims[name] ?? []);
  });
  if (onEachNode.length > 0) return onEachNode;
  return [
    ...differ('victims', plan.victims.map(podName), victims[plan.nominatedNode ?? ''] ?? []),
    ...choiceDifferences(plan, recorded),
  ];
}

/** nodeqos has to name all the nodes among which the scheduler draws lots, and no other. */
function choiceDifferences(plan: PreemptionPlan, { pods, expected }: PodCase): readonly string[] {
  const { outcome, nodes, victims, scores } = expected;
  const ours = [...new Set([plan.nominatedNode ?? [], plan.tiedNodes].flat())];
  if (!nodes.every((node) => ours.includes(node))) return differ('node', ours, nodes);
  if (outcome === 'planned') {
    // The scheduler does not log its count of budget violations.
    const costOn = (name = ''): string =>
      [
        plan.candidates.find(({ node }) => node === name)?.pdbViolations,
        ...preemptionCost(pods, victims[name] ?? []),
      ].join();
    return differ(
      'equal nodes',
      ours,
      Object.keys(victims).filter((node) => costOn(node) === costOn(nodes[0])),
    );
  }
  return scores === undefined ? [] : scoreDifferences(plan, ours, expected);
}

/**
 * Every score has to be exact. The schedulers here are older than 1.36, which changed one formula; `--compat 1.36` stands
 * for both, so it also names the best nodes by the newer one.
 */
function scoreDifferences(
  plan: PreemptionPlan,
  ours: readonly string[],
  { nodes, scores = {} }: SchedulerAnswer,
): readonly string[] {
  const own = plan.scores ?? [];
  if (Object.keys(scores).length === 0) {
    const fitting = plan.reason.includes('its nominated node') ? ours : own.map(({ node }) => node);
    return differ('nodes that fit', fitting, nodes);
  }
  const newer = bestNodes(Object.fromEntries(own.map(({ node, total }) => [node, total])));
  return [
    ...differ(
      'scores',
      own.map(({ node, legacyTotal }) => `${node}=${legacyTotal}`),
      Object.entries(scores).map((entry) => entry.join('=')),
    ),
    ...differ('best nodes', ours, [...new Set([...bestNodes(scores), ...newer])]),
  ];
}

function groupDifferences(snapshot: ClusterSnapshot, { group, expected }: GroupCase): readonly string[] {
  const plan = planGroupPreemption(snapshot, { group: referenceOf(group), release: RELEASE });
  if (!plan.ok) return [plan.message];
  return [
    ...differ('outcome', [plan.value.outcome], [expected.outcome]),
    ...differ('victims', plan.value.victims.map(podName), expected.victims),
  ];
}

function taintDifferences({ nodes, pods }: ClusterSnapshot, recorded: TaintCase): readonly string[] {
  const ours = pods.map((pod) => {
    const { noExecute, evictAfterSeconds } = noExecuteOutcome(
      pod,
      nodes.flatMap(({ taints }) => taints),
    );
    return noExecute === 'stay' ? 'never' : String(evictAfterSeconds ?? 0);
  });
  return differ('seconds until eviction', ours, [String(recorded.evictedAfterSeconds ?? 'never')]);
}
