import { podName } from '#agent/decide/pods/pod.ts';
import { noExecuteOutcome } from '#agent/decide/taints/tolerations.ts';
import { Failure } from '#agent/exit.ts';
import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import {
  manifestParams,
  type PreemptionParams,
  simulatePreemption,
} from '#agent/tools/whatif/preempt/preempt.ts';
import { workloadsIn } from '#agent/tools/whatif/preempt/preemptor.ts';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import { isChanged } from '#agent/tools/whatif/read/workload-change.ts';
import type { GroupPreemptionPlan } from '#agent/tools/whatif/rules/group/group-plan.ts';
import { planGroupPreemption } from '#agent/tools/whatif/rules/group/plan-group.ts';
import { planPodPreemption } from '#agent/tools/whatif/rules/preempt/plan-pod.ts';
import { emptyPlan, type PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import {
  bestNodes,
  type Case,
  type GroupCase,
  isPending,
  type ManifestCase,
  manifestText,
  type PodCase,
  referenceOf,
  releaseOf,
  snapshotText,
  type TaintCase,
  type TemplateCase,
} from './case.ts';
import { preemptionCost, reorderings } from './ties.ts';

/**
 * `tie`: nodeqos gives exactly the scheduler's answer once equal pods or budgets are in another order, or lists it as
 * another result of the scheduler's random choices. `not known`: it says that it cannot tell what happens.
 */
export interface Comparison {
  readonly verdict: 'same' | 'tie' | 'not known' | 'different';
  readonly differences: readonly string[];
}

/** Compares the answer of nodeqos with the recorded one. */
export function compare(recorded: Case): Comparison {
  const comparison = compareAsListed(recorded);
  if (comparison.verdict !== 'different' || !('pod' in recorded || 'group' in recorded)) return comparison;
  const isTie = reorderings(recorded).some((reordered) =>
    ['same', 'tie'].includes(compareAsListed(reordered).verdict),
  );
  return isTie ? { ...comparison, verdict: 'tie' } : comparison;
}

function compareAsListed(recorded: Case): Comparison {
  if ('applied' in recorded) return compareManifest(recorded);
  if ('group' in recorded && releaseOf(recorded) !== '1.36') return compareGroup(recorded);
  return verdictOf(differencesOf(recorded));
}

function verdictOf(differences: readonly string[]): Comparison {
  return { verdict: differences.length === 0 ? 'same' : 'different', differences };
}

function compareManifest(recorded: ManifestCase): Comparison {
  const manifest = { file: 'manifest', text: manifestText(recorded.applied), isManifest: true };
  const read = readSnapshotTexts([manifest, { file: recorded.name, text: snapshotText(recorded) }]);
  const release = releaseOf(recorded);
  const params = manifestParams(workloadsIn(manifest), { release });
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
  if ('group' in recorded) return firstCycleDifferences(snapshot, recorded);
  if (!('pod' in recorded)) return taintDifferences(snapshot, recorded);
  if (recorded.pods.some((pod) => pod.name === recorded.pod && !isPending(pod)))
    return resizeDifferences(recorded);
  const plan = planPodPreemption(snapshot, referenceOf(recorded.pod), releaseOf(recorded));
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
function choiceDifferences(plan: PreemptionPlan, recorded: PodCase): readonly string[] {
  const { pods, expected } = recorded;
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
  return scores === undefined ? [] : scoreDifferences(plan, ours, recorded);
}

/**
 * Every score has to be exact. One formula changed in 1.36, and the recordings for `--compat 1.36` are of older schedulers. That
 * option stands for both formulas, so it also names the best nodes by the newer one.
 */
function scoreDifferences(
  plan: PreemptionPlan,
  ours: readonly string[],
  recorded: PodCase,
): readonly string[] {
  const { nodes, scores = {} } = recorded.expected;
  const field = releaseOf(recorded) === '1.36' ? 'legacyTotal' : 'total';
  const own = plan.scores ?? [];
  if (Object.keys(scores).length === 0) {
    const fitting = plan.reason.includes('its nominated node') ? ours : own.map(({ node }) => node);
    return differ('nodes that fit', fitting, nodes);
  }
  const newer = bestNodes(Object.fromEntries(own.map(({ node, total }) => [node, total])));
  return [
    ...differ(
      'scores',
      own.map((score) => `${score.node}=${score[field]}`),
      Object.entries(scores).map((entry) => entry.join('=')),
    ),
    ...differ('best nodes', ours, [...new Set([...bestNodes(scores), ...newer])]),
  ];
}

/** The recordings of 1.36 have only the first cycle, so they say nothing about blockers or the final placement. */
function firstCycleDifferences(snapshot: ClusterSnapshot, { group, expected }: GroupCase): readonly string[] {
  const plan = planGroupPreemption(snapshot, { group: referenceOf(group), release: '1.36' });
  if (!plan.ok) return [plan.message];
  return [
    ...differ('outcome', [plan.value.outcome], [expected.outcome]),
    ...differ('victims', plan.value.victims.map(podName), expected.victims),
  ];
}

interface Result {
  readonly outcome: string;
  readonly victims: readonly string[];
}

/** Answers as the command does, with its blockers. If it refuses the input, the pod or group counts as not placed. */
function simulated(recorded: PodCase | GroupCase): PreemptionPlan & Partial<GroupPreemptionPlan> {
  const release = releaseOf(recorded);
  const read = readSnapshotTexts([{ file: recorded.name, text: snapshotText(recorded) }]);
  const params: PreemptionParams =
    'pod' in recorded
      ? { kind: 'pod', pod: referenceOf(recorded.pod), release }
      : { kind: 'group', group: referenceOf(recorded.group), release };
  try {
    return simulatePreemption(params, read, recorded.name).plan;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return { ...emptyPlan('not-eligible', error.message), notModelled: [], warnings: [] };
  }
}

function resultDifferences(ours: Result, theirs: Result): readonly string[] {
  const coarse = ({ outcome }: Result): string[] => [
    ['no-candidate', 'not-eligible'].includes(outcome) ? 'not-placed' : outcome,
  ];
  return [
    ...differ('outcome', coarse(ours), coarse(theirs)),
    ...differ('victims', ours.victims, theirs.victims),
  ];
}

function compareGroup(recorded: GroupCase): Comparison {
  const { expected } = recorded;
  const {
    outcome,
    reason,
    victims,
    placement = [],
    otherResults = [],
    isPlacementRandom,
  } = simulated(recorded);
  if (outcome === 'not-known') return { verdict: 'not known', differences: [] };
  const ofResult = resultDifferences({ outcome, victims: victims.map(podName) }, expected);
  const ofPlacement = differ(
    'placement',
    placement.map((member) => `${podName(member)}=${member.node}`),
    Object.entries(expected.placement ?? {}).map((entry) => entry.join('=')),
  );
  if (ofResult.length === 0 && (ofPlacement.length === 0 || isPlacementRandom === true)) return verdictOf([]);
  const isTie = otherResults.some((other) => resultDifferences(other, expected).length === 0);
  return { verdict: isTie ? 'tie' : 'different', differences: [...ofResult, ...ofPlacement, reason] };
}

/** A resize has only one node, so its outcome and victims are all that there is to compare. */
function resizeDifferences(recorded: PodCase): readonly string[] {
  const { outcome, victims } = simulated(recorded);
  const theirs = { ...recorded.expected, victims: Object.values(recorded.expected.victims).flat() };
  return resultDifferences({ outcome, victims: victims.map(podName) }, theirs);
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
