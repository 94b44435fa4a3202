// Some controllers create a pod only once its predecessor has gone. A deleted pod goes when its kubelet confirms that it has
// stopped, so on an unreachable node it stays in Terminating.

import { isFinished } from '#agent/decide/pods/pod.ts';
import { isReplicaOf } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { type ManifestObject, unlessMalformed } from '#agent/observe/files/manifest-objects.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { podList } from '../rules/fit/filter.ts';
import { strandsPods } from '../rules/fit/node-fit.ts';
import { daemonWorkOf } from '../rules/preempt/daemon-set.ts';
import { type WorkloadChange, withoutPods } from '../rules/preempt/workload-change.ts';
import { specOf } from './rollout-holds.ts';

/** Takes the terminating pods that the controller waits for out of the cluster, and records those that cannot end. */
export function withAwaitedPods(change: WorkloadChange, object: ManifestObject): WorkloadChange {
  const { snapshot } = change;
  const awaited = change.count === 0 ? [] : awaitedPods(change, object);
  if (awaited.length === 0) return change;
  const unreachable = new Set(snapshot.nodes.filter(strandsPods).map(({ name }) => name));
  const stuck = awaited.filter(({ nodeName = '' }) => unreachable.has(nodeName));
  const leavingPods = awaited.filter((pod) => pod.terminating && !stuck.includes(pod));
  return {
    ...change,
    leavingPods,
    stuck:
      stuck.length === 0
        ? undefined
        : { why: stuckText(stuck, object), holdsBackAll: holdsBackAll(change, stuck) },
    snapshot: withoutPods(snapshot, leavingPods),
  };
}

/** The pods that are terminating, or that the rollout deletes, and whose successors are created only once they have gone. */
function awaitedPods(change: WorkloadChange, object: ManifestObject): readonly SchedulingPod[] {
  const { template, snapshot, newPods, oldPods, rollout, state } = change;
  const terminating = snapshot.pods.filter(
    (pod) => pod.terminating && !isFinished(pod) && isReplicaOf(pod, template),
  );
  const ending = [...terminating, ...oldPods];
  switch (object.kind) {
    case 'StatefulSet':
      return ending.filter(({ name }) => newPods.some((pod) => pod.name === name));
    case 'DaemonSet': {
      const targets = new Set(rollout === 'new-first' ? [] : daemonWorkOf(change)?.targets);
      return ending.filter(({ nodeName = '' }) => targets.has(nodeName));
    }
    case 'Deployment':
      return rollout === 'old-first' && (state === 'changed' || oldPods.length > 0) ? ending : [];
    case 'Job':
      return replacesOnlyFailedPods(object) ? terminating : [];
    default:
      return [];
  }
}

/** A Job's podReplacementPolicy defaults to Failed if it has a podFailurePolicy. */
function replacesOnlyFailedPods(job: ManifestObject): boolean {
  const read = (): boolean =>
    specOf(job).plain('podReplacementPolicy') === 'Failed' || specOf(job).has('podFailurePolicy');
  return unlessMalformed(read) ?? false;
}

/** Whether the controller creates none of the new pods while these pods exist. */
function holdsBackAll(change: WorkloadChange, stuck: readonly SchedulingPod[]): boolean {
  const { template, newPods, oldPods, count } = change;
  if (template.controllerKind === 'Deployment') return true;
  if (template.controllerKind === 'DaemonSet') return daemonWorkOf(change)?.targets.length === stuck.length;
  // An ordered StatefulSet fills its gaps from the lowest ordinal up, and updates nothing until all its pods run.
  const isOld = ({ name }: SchedulingPod): boolean => oldPods.some((old) => old.name === name);
  const isStuck = ({ name }: SchedulingPod): boolean => stuck.some((one) => one.name === name);
  const first = newPods.find((pod) => isStuck(pod) || !isOld(pod));
  return first?.isAwaited === true ? isStuck(first) : stuck.length >= count;
}

function stuckText(stuck: readonly SchedulingPod[], { kind }: ManifestObject): string {
  const nodes = [...new Set(stuck.flatMap(({ nodeName }) => nodeName ?? []))].sort();
  const [is, it] = stuck.length === 1 ? ['is', 'it has'] : ['are', 'they have'];
  const state = stuck.every(({ terminating }) => terminating) ? `${is} stuck` : 'would be stuck';
  const where = `the unreachable ${nodes.length === 1 ? 'node' : 'nodes'} ${truncatedList(nodes)}`;
  return `${podList(stuck)} ${state} in Terminating on ${where}, and the ${kind} creates no replacement until ${it} gone; bring the node back or, if you are sure that it is shut down, delete the Node or taint it with node.kubernetes.io/out-of-service:NoExecute`;
}
