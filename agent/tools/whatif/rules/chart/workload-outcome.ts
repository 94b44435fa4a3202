// The outcome for one workload of a chart, in one order.

import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { counted } from '#agent/text/human.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { Unknown } from '../fit/filter.ts';
import { adviceFor } from '../preempt/advice.ts';
import { type Cycle, decisiveUnknowns, victimsOf } from '../preempt/cycle.ts';
import { isPinnedDaemon } from '../preempt/daemon-set.ts';
import { explainCycle } from '../preempt/explain-cycle.ts';
import type { PreemptionOutcome, PreemptionPlan } from '../preempt/preemption-plan.ts';
import { ROLLOUT } from '../preempt/workload-change.ts';
import type { Arrivals } from './arrivals.ts';
import type { Cycles } from './placing.ts';

export interface WorkloadOutcome {
  readonly outcome: PreemptionOutcome;
  readonly reason: string;
  /** As `namespace/name`, sorted. */
  readonly victims: readonly string[];
  /** For `not-known`: its entries in `notModelled`. */
  readonly subjects?: readonly string[];
}

export function notKnown(...unknowns: readonly Pick<Unknown, 'subject' | 'detail'>[]): WorkloadOutcome {
  const reason = [...new Set(unknowns.map(({ detail }) => detail))].join('; ');
  return { outcome: 'not-known', reason, victims: [], subjects: unknowns.map(({ subject }) => subject) };
}

export interface PlacedWorkload extends Arrivals {
  /**
   * Set if the resources available to the workload's pods depend on the progress of its rollout. That matters only if they do not
   * all fit.
   */
  readonly isInSteps: boolean;
}

/** `isOfFile` says whether one of the file's own workloads would recreate a pod. */
export function outcomeOf(
  workload: PlacedWorkload,
  cycles: Cycles,
  isOfFile: (pod: SchedulingPod) => boolean,
): WorkloadOutcome {
  const histories = workload.newPods.map((pod) => cycles.get(podName(pod)) ?? []);
  const all = histories.flat();
  if (all.length === 0) {
    const reason = 'Helm does not get as far as this, since an earlier hook stays pending';
    return { outcome: 'not-needed', reason, victims: [] };
  }
  const last = histories.flatMap((history) => history.slice(-1));
  const stuck = last.find(({ outcome }) => outcome !== 'not-needed');
  const preempted = all.flatMap(victimsOf);
  const victims = [...new Set(preempted.map(podName))].sort();
  const unknowns = all.flatMap(decisiveUnknowns);
  if (unknowns.length > 0) return notKnown(...unknowns);
  const dependsOnRollout = workload.isInSteps
    ? all.some(({ outcome }) => outcome !== 'not-needed')
    : workload.mayStop && stuck !== undefined && victims.length > 0;
  if (dependsOnRollout) {
    const detail =
      'its new pods do not all fit as things are, so the result depends on its rolling update, which is not simulated';
    return notKnown({ subject: ROLLOUT, detail });
  }
  const own = preempted.find(isOfFile);
  if (own !== undefined) {
    const detail = `it may preempt a pod of ${own.controllerName ?? own.name}, which is in the same file, and what replaces that pod is not simulated`;
    return notKnown({ subject: 'the replacement of victims', detail });
  }
  const nodes = [...new Set(last.flatMap((cycle) => ('node' in cycle ? cycle.node.name : [])))].sort();
  const pods = `its ${counted(BigInt(histories.length), 'new pod', 'new pods')}`;
  const preempting = victims.length === 0 ? '' : `, preempting ${truncatedList(victims)}`;
  if (stuck === undefined) {
    const reason = `${pods} ${histories.length === 1 ? 'goes' : 'go'} to ${truncatedList(nodes)}${preempting}`;
    return { outcome: victims.length === 0 ? 'not-needed' : 'planned', reason, victims };
  }
  const placed = last.filter(({ outcome }) => outcome === 'not-needed').length;
  const share = placed === 0 ? '' : `${placed} of ${pods} would run${preempting}, and for the next one, `;
  return { outcome: stuck.outcome, reason: `${share}${pendingText(stuck)}`, victims };
}

/** The obstacles on each node for a workload's first pending pod, and the changes that would help. Empty if no pod is pending. */
export function obstaclesOf(
  { newPods }: Arrivals,
  cycles: Cycles,
): Pick<PreemptionPlan, 'rejectedNodes' | 'advice'> {
  const stuck = newPods
    .map((pod) => cycles.get(podName(pod))?.at(-1))
    .find((cycle) => cycle !== undefined && cycle.outcome !== 'not-needed');
  if (stuck === undefined || isPinnedDaemon(stuck.pod)) return {};
  const { candidates, rejectedNodes } = explainCycle(stuck);
  return {
    rejectedNodes:
      rejectedNodes ?? candidates.map(({ node, reason, obstacles = [] }) => ({ node, reason, obstacles })),
    // Do not advise a higher priority, which might only displace another workload of the file.
    advice: adviceFor(stuck, stuck.cluster).filter(({ kind }) => kind !== 'priority'),
  };
}

/** For a DaemonSet's pod, gives only the reason for its own node, since it cannot run on another. */
function pendingText(cycle: Cycle): string {
  const { reason, candidates } = explainCycle(cycle);
  const node = isPinnedDaemon(cycle.pod)
    ? cycle.pod.requiredNodeTerms?.[0]?.matchFields[0]?.values[0]
    : undefined;
  const own = candidates.find((one) => one.node === node);
  return own === undefined ? reason : `it would not fit on ${own.node}: ${own.reason}`;
}
