import { podName } from '#agent/decide/pods/pod.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { ListFile } from '#agent/observe/files/list-file.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { Parsed } from '#config/result.ts';
import { readSnapshotTexts, type SnapshotRead } from '../read/read-snapshot.ts';
import { type GroupParams, planGroupPreemption } from '../rules/group/plan-group.ts';
import { hierarchyWarnings } from '../rules/group/warnings.ts';
import { planKubeletPreemption } from '../rules/kubelet/plan-preemption.ts';
import {
  asNewerSchedulerReads,
  hasNewerScheduler,
  newerSchedulerWarnings,
} from '../rules/preempt/newer-scheduler.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';
import { planPodPreemption } from '../rules/preempt/plan-pod.ts';
import type { PreemptionPlan, SchedulerRelease } from '../rules/preempt/preemption-plan.ts';
import { missingReplicas, ONE_REPLICA, planReplicas } from '../rules/preempt/replicas.ts';

/** Preemption by the scheduler for a pod or a group, or by the kubelet of one node. */
export type PreemptionParams =
  | {
      readonly kind: 'pod';
      readonly pod: PodReference;
      /** It was given as a file: all the replicas of a workload are asked about. */
      readonly isManifest?: boolean;
      readonly release: SchedulerRelease;
      readonly schedulerName?: string;
    }
  | ({ readonly kind: 'group' } & GroupParams)
  | { readonly kind: 'kubelet'; readonly pod: PodReference; readonly node: string };

/** The one pod or workload of a manifest. Throws Failure 65. */
export function preemptorIn(manifest: ListFile): PodReference {
  const { snapshot, templates } = readSnapshotTexts([manifest], 'pass the manifest of a pod or a workload');
  const pods = [...snapshot.pods, ...templates];
  const [pod] = pods;
  if (pod !== undefined && pods.length === 1) return { namespace: pod.namespace, name: pod.name };
  const remedy =
    pod === undefined
      ? 'the file contains no pod or workload; check its apiVersion and kind'
      : `the file contains ${truncatedList(pods.map(podName))}; pass it with --snapshot, and choose one of them with --pod`;
  throw new Failure(EXIT.badData, `${manifest.file}: ${remedy}`);
}

/**
 * `nodeqos preempt`: plans on a cluster snapshot, whose warnings are added to the plan's. `source` names it in errors.
 * Without `compat` the nodes tell whether the scheduler is of 1.38. Throws Failure 65.
 */
export function simulatePreemption(
  asked: PreemptionParams,
  read: SnapshotRead,
  source: string,
  compat?: string,
): PreemptionPlan {
  const params = asked.kind === 'group' ? asked : { ...asked, pod: orGenerated(asked.pod, read) };
  const template = params.kind === 'group' ? undefined : templateOf(read, params.pod);
  const isNewer = compat === undefined ? hasNewerScheduler(read.snapshot) : compat === '1.38';
  const including = (newPods: readonly SchedulingPod[]): ClusterSnapshot => ({
    ...read.snapshot,
    pods: [...read.snapshot.pods, ...newPods],
  });
  const planOn = (cluster: ClusterSnapshot): Parsed<PreemptionPlan> =>
    planFor(params, isNewer ? asNewerSchedulerReads(cluster) : cluster);
  const snapshot = template === undefined ? read.snapshot : including([template]);
  const count =
    params.kind === 'pod' && params.isManifest
      ? template && missingReplicas(template, read.snapshot)
      : undefined;
  const plan =
    template === undefined || count === undefined
      ? planOn(snapshot)
      : planReplicas(template, count, (newPods) => planOn(including(newPods)));
  if (!plan.ok) {
    const hasPlace = snapshot.pods.some(({ refusal }) => refusal === plan.message);
    throw new Failure(EXIT.badData, hasPlace ? plan.message : `${source}: ${plan.message}`);
  }
  return {
    ...plan.value,
    warnings: [
      ...(template !== undefined && count === undefined ? [ONE_REPLICA] : []),
      ...read.warnings,
      ...plan.value.warnings,
      ...groupWarnings(params, snapshot),
      ...(isNewer && params.kind !== 'kubelet' ? newerSchedulerWarnings(snapshot) : []),
    ],
  };
}

/** `job` also names the object with `generateName: job-`. */
function orGenerated(wanted: PodReference, { snapshot, templates }: SnapshotRead): PodReference {
  const find = (name: string): PodReference | undefined => {
    const isIt = (pod: PodReference): boolean => pod.name === name && pod.namespace === wanted.namespace;
    return snapshot.pods.some(isIt) || templates.some(isIt) ? { ...wanted, name } : undefined;
  };
  return find(wanted.name) ?? find(`${wanted.name}-`) ?? wanted;
}

/** A new pod of the workload that is asked about, unless a pod has that name. */
function templateOf({ snapshot, templates }: SnapshotRead, wanted: PodReference): SchedulingPod | undefined {
  const isWanted = ({ namespace, name }: PodReference): boolean =>
    namespace === wanted.namespace && name === wanted.name;
  return snapshot.pods.some(isWanted) ? undefined : templates.find(isWanted);
}

function planFor(params: PreemptionParams, snapshot: ClusterSnapshot): Parsed<PreemptionPlan> {
  switch (params.kind) {
    case 'pod':
      return planPodPreemption(snapshot, params.pod, params.release, params.schedulerName);
    case 'group':
      return planGroupPreemption(snapshot, params);
    case 'kubelet':
      return planKubeletPreemption(snapshot, params.pod, params.node);
  }
}

/** Only the 1.37 scheduler honours groups. */
function groupWarnings(params: PreemptionParams, snapshot: ClusterSnapshot): readonly Warning[] {
  return params.kind !== 'kubelet' && params.release === '1.37' ? hierarchyWarnings(snapshot) : [];
}
