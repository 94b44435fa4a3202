// A file with several workloads: what each of them brings to the cluster.

import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { creationRefusal } from '#agent/decide/pods/priority.ts';
import { type ClusterSnapshot, DEFAULT_SCHEDULER, type SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { changeOf } from '../read/workload-change.ts';
import { arrivalsOf, NO_ARRIVALS } from '../rules/chart/arrivals.ts';
import { type ChartPlan, type ChartWorkload, planChart } from '../rules/chart/plan-chart.ts';
import { notKnown, type WorkloadOutcome } from '../rules/chart/workload-outcome.ts';
import { daemonWorkOf } from '../rules/preempt/daemon-set.ts';
import { NO_NODES, notPending, whyNotAttempted } from '../rules/preempt/pending-pod.ts';
import { schedulerUnknowns } from '../rules/preempt/plan-pod.ts';
import { ROLLOUT } from '../rules/preempt/plan-workload.ts';
import type { SchedulerRelease } from '../rules/preempt/preemption-plan.ts';
import { MAX_REPLICAS } from '../rules/preempt/replicas.ts';
import {
  isInSteps,
  noPodReason,
  type WorkloadChange,
  withoutPods,
} from '../rules/preempt/workload-change.ts';
import type { ListedWorkload } from './preemptor.ts';

export interface ChartParams {
  /** In the order of the file. */
  readonly workloads: readonly ListedWorkload[];
  readonly release: SchedulerRelease;
  readonly schedulerName?: string;
}

/** Rejects a workload whose pods the API would reject, and a snapshot without nodes. */
export function planWorkloads(params: ChartParams, read: SnapshotRead): Parsed<ChartPlan> {
  const workloads: ChartWorkload[] = [];
  let { snapshot } = read;
  for (const listed of params.workloads) {
    const { kind, namespace, name, hook } = listed;
    const idle = { ...NO_ARRIVALS, id: { kind, namespace, name }, isInSteps: false };
    const change = changeFor(listed, read, snapshot);
    snapshot = change?.snapshot ?? snapshot;
    if (change === undefined || hook !== undefined) {
      workloads.push({ ...idle, decided: hook === undefined ? otherController(kind) : laterHook(hook) });
      continue;
    }
    const { template } = change;
    const refusal = creationRefusal(template);
    if (refusal !== undefined) return refused(refusal);
    const arrivals = arrivalsOf(change);
    const decided = arrivals.newPods.length === 0 ? nothingNew(change) : notPlaced(change, params);
    workloads.push(
      decided === undefined
        ? { ...idle, ...arrivals, template, isInSteps: isInSteps(change) }
        : { ...idle, mayLeave: arrivals.mayLeave, template, decided },
    );
  }
  return snapshot.nodes.length === 0
    ? refused(NO_NODES)
    : parsed(planChart(workloads, snapshot, params.release));
}

/** Undefined for a kind whose controller is not modelled. A Pod counts as a workload of one replica. */
function changeFor(
  { kind, namespace, name }: ListedWorkload,
  { workloads }: SnapshotRead,
  snapshot: ClusterSnapshot,
): WorkloadChange | undefined {
  const isNamed = (pod: SchedulingPod): boolean => pod.namespace === namespace && pod.name === name;
  const workload = workloads.find(({ template }) => isNamed(template) && template.controllerKind === kind);
  if (workload !== undefined) return changeOf(workload, snapshot, MAX_REPLICAS);
  const pod = kind === 'Pod' ? snapshot.pods.find(isNamed) : undefined;
  return (
    pod && {
      template: pod,
      count: 1,
      newPods: [pod],
      oldPods: [],
      surplusPods: [],
      rollout: 'none',
      state: 'unknown',
      snapshot: pod.nodeName === undefined ? withoutPods(snapshot, [pod]) : snapshot,
    }
  );
}

function otherController(kind: string): WorkloadOutcome {
  return notKnown({ subject: kind, detail: `what the controller of a ${kind} creates is not modelled` });
}

function laterHook(hook: string): WorkloadOutcome {
  const reason = `it is a Helm hook for ${hook}, which an install or an upgrade does not create`;
  return { outcome: 'not-needed', reason, victims: [] };
}

function nothingNew(change: WorkloadChange): WorkloadOutcome {
  const isExcluded = change.template.controllerKind === 'DaemonSet' && daemonWorkOf(change) !== undefined;
  const reason = noPodReason(isExcluded ? { ...change, heldBy: 'no node is eligible' } : change);
  return { outcome: 'not-needed', reason, victims: [] };
}

/** The outcome of a workload whose new pods are not placed here; undefined if they are. */
function notPlaced(
  { template, snapshot, unknown, count }: WorkloadChange,
  { schedulerName = DEFAULT_SCHEDULER }: ChartParams,
): WorkloadOutcome | undefined {
  const skipped = whyNotAttempted(template, new GroupTree(snapshot));
  if (skipped !== undefined && template.podGroupName === undefined)
    return { outcome: 'not-eligible', reason: skipped, victims: [] };
  const bypass = notPending(template);
  const unknowns = [
    { subject: 'pod groups beside other workloads', detail: skipped },
    { subject: ROLLOUT, detail: unknown },
    {
      subject: 'pods that bypass the scheduler',
      detail: bypass && `the scheduler does not see it, since ${bypass}`,
    },
    {
      subject: 'so many pods',
      detail:
        count > MAX_REPLICAS ? `it has more than ${MAX_REPLICAS} new pods; ask about it alone` : undefined,
    },
    ...schedulerUnknowns(template, schedulerName),
  ].flatMap(({ subject, detail }) => (detail === undefined ? [] : { subject, detail }));
  return unknowns.length === 0 ? undefined : notKnown(...unknowns);
}
