// Plans for a file with several workloads: which pods each of them adds to the cluster, and when Helm would create it.

import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { whyCreationIsRefused } from '#agent/decide/pods/priority.ts';
import { isReplicaOf } from '#agent/decide/pods/templates.ts';
import { type ClusterSnapshot, DEFAULT_SCHEDULER, type SchedulingPod } from '#agent/model/cluster.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import type { SnapshotWorkload } from '../read/collector.ts';
import { type HelmOperation, timesOf } from '../read/helm-hooks.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { changeOf } from '../read/workload-change.ts';
import { arrivalsOf, HOOK_ORDER, type Hook, NO_ARRIVALS } from '../rules/chart/arrivals.ts';
import { type ChartPlan, type ChartWorkload, planChart } from '../rules/chart/plan-chart.ts';
import { notKnown, type WorkloadOutcome } from '../rules/chart/workload-outcome.ts';
import { daemonWorkOf } from '../rules/preempt/daemon-set.ts';
import { NO_NODES, notPending, whyNotAttempted } from '../rules/preempt/pending-pod.ts';
import { unmodelledIn } from '../rules/preempt/plan-pod.ts';
import { MAX_REPLICAS } from '../rules/preempt/replicas.ts';
import {
  changeOfPod,
  dependsOnRolloutProgress,
  noPodReason,
  type WorkloadChange,
} from '../rules/preempt/workload-change.ts';
import type { SchedulerRelease } from '../rules/releases.ts';
import { beforeRelease, quotaRefusal, withAdmissionBlockers } from './api-admission.ts';
import { whyNotModelled } from './custom-workloads.ts';
import { withModelLimits } from './model-limits.ts';
import type { ListedWorkload } from './preemptor.ts';

export interface ChartParams {
  /** In the order of the file. */
  readonly workloads: readonly ListedWorkload[];
  readonly release?: SchedulerRelease;
  readonly schedulerName?: string;
}

/** Rejects a workload whose pods the API would reject, and a snapshot without nodes. */
export function planWorkloads(
  params: ChartParams,
  read: SnapshotRead,
  release: SchedulerRelease,
): Parsed<ChartPlan> {
  const operation = operationOf(params.workloads, read);
  const changes = new Map<ListedWorkload, WorkloadChange>();
  let { snapshot } = read;
  for (const listed of params.workloads) {
    const change = changeFor(listed, read, snapshot);
    snapshot = change?.snapshot ?? snapshot;
    if (change === undefined || !isCreated(listed, operation)) continue;
    const refusal = whyCreationIsRefused(change.template);
    if (refusal !== undefined) return refused(refusal);
    changes.set(listed, change);
  }
  if (snapshot.nodes.length === 0) return refused(NO_NODES);
  const context = { params, operation, read, changes };
  const [stop] = [...changes]
    .filter(
      ([listed, change]) => isPreHook(listed, operation) && refusalOf(listed, change, context) !== undefined,
    )
    .flatMap(([listed]) => hookOf(listed, operation) ?? [])
    .filter(({ isAwaited }) => isAwaited)
    .sort(HOOK_ORDER);
  const workloads = params.workloads.map((listed) => chartWorkload(listed, context, stop));
  const placed = params.workloads.flatMap((listed, at) =>
    workloads[at]?.decided === undefined ? (changes.get(listed) ?? []) : [],
  );
  const plan = planChart(workloads, snapshot, release);
  const assumptions = [...operationAssumption(params.workloads, operation), ...(plan.assumptions ?? [])];
  // Leave hooks out of the combined quota check, since a hook may end and release its quota before the next pods are created.
  const lasting = [...changes].flatMap(([{ hook }, change]) =>
    hook === undefined && placed.includes(change) ? change : [],
  );
  const limited = withModelLimits({ ...plan, assumptions }, placed, read);
  return parsed(withAdmissionBlockers(limited, lasting, [...changes.values()], read));
}

/**
 * Treats the file as an upgrade if the cluster has one of the release's workloads. Hooks do not count, since they can outlive a
 * release.
 */
function operationOf(listed: readonly ListedWorkload[], read: SnapshotRead): HelmOperation {
  const isInstalled = ({ installed, template }: SnapshotWorkload): boolean =>
    installed !== undefined ||
    read.snapshot.pods.some((pod) => pod.nodeName !== undefined && isReplicaOf(pod, template));
  const workloads = listed.flatMap((one) => (one.hook === undefined ? (workloadFor(one, read) ?? []) : []));
  return workloads.some(isInstalled) ? 'upgrade' : 'install';
}

function operationAssumption(listed: readonly ListedWorkload[], operation: HelmOperation): readonly string[] {
  const matters = listed.some(
    ({ hook }) => hook !== undefined && timesOf(hook, 'install').join() !== timesOf(hook, 'upgrade').join(),
  );
  const evidence = operation === 'install' ? 'none of its workloads' : 'some of its workloads';
  return matters ? [`Helm runs the hooks of an ${operation}, since the cluster has ${evidence}`] : [];
}

function isCreated({ hook }: ListedWorkload, operation: HelmOperation): boolean {
  return hook === undefined || timesOf(hook, operation).length > 0;
}

function isPreHook({ hook }: ListedWorkload, operation: HelmOperation): boolean {
  return hook !== undefined && timesOf(hook, operation).includes('pre');
}

/** Why a quota rejects the workload's pods. A pre-hook runs before the release's own quotas apply, and before any old pod ends. */
function refusalOf(
  listed: ListedWorkload,
  change: WorkloadChange,
  { operation, read, changes }: ChartContext,
): string | undefined {
  return isPreHook(listed, operation)
    ? quotaRefusal(change, [change], beforeRelease(read))
    : quotaRefusal(change, [...changes.values()], read);
}

function workloadFor(
  { kind, namespace, name }: ListedWorkload,
  { workloads }: SnapshotRead,
): SnapshotWorkload | undefined {
  return workloads.find(
    ({ template }) =>
      template.namespace === namespace && template.name === name && template.controllerKind === kind,
  );
}

/** The pods that applying this workload creates and replaces; undefined for a kind whose controller is not modelled. */
function changeFor(
  listed: ListedWorkload,
  read: SnapshotRead,
  snapshot: ClusterSnapshot,
): WorkloadChange | undefined {
  const workload = workloadFor(listed, read);
  if (workload !== undefined) return changeOf(workload, snapshot, MAX_REPLICAS);
  const isNamed = (pod: SchedulingPod): boolean =>
    pod.namespace === listed.namespace && pod.name === listed.name;
  const pod = listed.kind === 'Pod' ? snapshot.pods.find(isNamed) : undefined;
  return pod && changeOfPod(pod, snapshot);
}

interface ChartContext {
  readonly params: ChartParams;
  readonly operation: HelmOperation;
  readonly read: SnapshotRead;
  /** The changes of the workloads that the operation creates, if their controller is modelled. */
  readonly changes: ReadonlyMap<ListedWorkload, WorkloadChange>;
}

/** `stop` is the first pre-hook that never finishes because a quota rejects its pods. Helm creates nothing after it. */
function chartWorkload(listed: ListedWorkload, context: ChartContext, stop: Hook | undefined): ChartWorkload {
  const { kind, namespace, name, hook } = listed;
  const { operation, changes } = context;
  const idle = { ...NO_ARRIVALS, id: { kind, namespace, name }, isInSteps: false };
  if (!isCreated(listed, operation)) {
    const reason = `it is a Helm hook for ${hook?.events.join(', ') ?? ''}, which an ${operation} does not create`;
    return { ...idle, decided: { outcome: 'not-needed', reason, victims: [] } };
  }
  const own = hookOf(listed, operation);
  if (stop !== undefined && comesAfter(stop, own)) {
    const reason = 'Helm does not get as far as this, since a quota refuses an earlier hook';
    return { ...idle, decided: { outcome: 'not-needed', reason, victims: [] } };
  }
  const change = changes.get(listed);
  if (change === undefined) {
    const detail = whyNotModelled(`a ${kind}`);
    return { ...idle, decided: notKnown({ subject: kind, detail }) };
  }
  const { template } = change;
  const arrivals = arrivalsOf(change);
  const decided = arrivals.newPods.length === 0 ? nothingNew(change) : notPlaced(listed, change, context);
  if (decided !== undefined)
    return { ...idle, mayLeave: [...change.surplusPods, ...change.oldPods], template, decided };
  // Helm does not wait for the pods of a hook that it deletes, so they may still be terminating when the release's arrive.
  const isDeleted = hook?.isDeleted === true && own?.isAwaited === false && !own.times.includes('post');
  const mayLeave = [...arrivals.mayLeave, ...(isDeleted ? arrivals.newPods : [])];
  return { ...idle, ...arrivals, mayLeave, template, isInSteps: dependsOnRolloutProgress(change), hook: own };
}

function hookOf({ kind, name, hook }: ListedWorkload, operation: HelmOperation): Hook | undefined {
  const isAwaited = kind === 'Job' || kind === 'Pod';
  return hook && { name, weight: hook.weight, times: timesOf(hook, operation), isAwaited };
}

function comesAfter(preHook: Hook, own: Hook | undefined): boolean {
  return own?.times.includes('pre') !== true || HOOK_ORDER(own, preHook) > 0;
}

function nothingNew(change: WorkloadChange): WorkloadOutcome {
  const isExcluded = change.template.controllerKind === 'DaemonSet' && daemonWorkOf(change) !== undefined;
  const reason = noPodReason(isExcluded ? { ...change, whyNoNewPods: 'no node is eligible' } : change);
  return { outcome: 'not-needed', reason, victims: [] };
}

/** The outcome of a workload whose new pods are not simulated, such as one that a quota rejects; undefined if they are. */
function notPlaced(
  listed: ListedWorkload,
  change: WorkloadChange,
  context: ChartContext,
): WorkloadOutcome | undefined {
  const { template, snapshot, unknown, count, stuck } = change;
  const refusal = stuck?.holdsBackAll === true ? stuck.why : refusalOf(listed, change, context);
  if (refusal !== undefined) return { outcome: 'not-eligible', reason: refusal, victims: [] };
  const skipped = whyNotAttempted(template, new GroupTree(snapshot));
  if (skipped !== undefined && template.podGroupName === undefined)
    return { outcome: 'not-eligible', reason: skipped, victims: [] };
  const bypass = notPending(template);
  const unknowns = [
    { subject: 'pod groups beside other workloads', detail: skipped },
    ...(unknown === undefined ? [] : [unknown]),
    {
      subject: 'pods that bypass the scheduler',
      detail: bypass && `the scheduler does not see it, since ${bypass}`,
    },
    {
      subject: 'so many pods',
      detail:
        count > MAX_REPLICAS ? `it has more than ${MAX_REPLICAS} new pods; ask about it alone` : undefined,
    },
    ...unmodelledIn(template, context.params.schedulerName ?? DEFAULT_SCHEDULER),
  ].flatMap(({ subject, detail }) => (detail === undefined ? [] : { subject, detail }));
  return unknowns.length === 0 ? undefined : notKnown(...unknowns);
}
