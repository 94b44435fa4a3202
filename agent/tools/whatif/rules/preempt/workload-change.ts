import type { ClusterSnapshot, SchedulingPod } from '#agent/model/cluster.ts';
import type { Unknown } from '../fit/filter.ts';

export const ROLLOUT = 'the rollout';

/**
 * How a controller replaces pods when their template changes.
 * - `none`: it does not.
 * - `old-first`: the old pods have gone before the new ones are created.
 * - `new-first`: an old pod stays until its successor runs.
 * - `in-turn`: one pod after another is deleted and created again.
 * - `gradual`: old and new pods overlap, in a way that depends on how fast they start and stop.
 */
export type Rollout = 'none' | 'old-first' | 'new-first' | 'in-turn' | 'gradual';

/** Whether a manifest's pod template is the same as the one in the cluster. */
export type TemplateState = 'same' | 'changed' | 'unknown';

/** The pods that a workload is about to create and to replace. */
export interface WorkloadChange {
  /** Named after the workload. */
  readonly template: SchedulingPod;
  /** How many pods are created. */
  readonly count: number;
  /**
   * The new pods that are simulated, in order; there may be fewer than `count`. A DaemonSet has one that represents all or, if it
   * has claims, one for each node.
   */
  readonly newPods: readonly SchedulingPod[];
  readonly oldPods: readonly SchedulingPod[];
  /** If the workload is scaled down, some of these pods are deleted without a replacement. */
  readonly surplusPods: readonly SchedulingPod[];
  readonly rollout: Rollout;
  readonly state: TemplateState;
  /** Why the workload creates or replaces no pods, as a clause. */
  readonly whyNoNewPods?: string;
  /** Why the workload's new pods cannot be determined. */
  readonly unknown?: Pick<Unknown, 'subject' | 'detail'>;
  /** A Deployment's maxSurge and maxUnavailable, in pods. */
  readonly bounds?: { readonly surge: number; readonly unavailable: number };
  /** An autoscaler asks for some of the new pods. */
  readonly isAutoscaled?: boolean;
  /** Terminating pods that have to be gone before the controller replaces them. `snapshot` no longer has them. */
  readonly leavingPods?: readonly SchedulingPod[];
  /** Set if the controller waits for a pod that cannot end, because its node is unreachable. */
  readonly stuck?: { readonly why: string; readonly holdsBackAll: boolean };
  /** The cluster with the volume claims of the new pods. */
  readonly snapshot: ClusterSnapshot;
}

/** A Pod counts as a workload of one replica. */
export function changeOfPod(pod: SchedulingPod, snapshot: ClusterSnapshot): WorkloadChange {
  return {
    template: pod,
    count: 1,
    newPods: [pod],
    oldPods: [],
    surplusPods: [],
    rollout: 'none',
    state: 'unknown',
    snapshot: pod.nodeName === undefined ? withoutPods(snapshot, [pod]) : snapshot,
  };
}

/** How many new pods a gradual rollout creates before it ends any old one. */
export function surgeCount({ bounds, count, oldPods }: WorkloadChange): number {
  return bounds === undefined ? 0 : Math.max(0, Math.min(count, bounds.surge + count - oldPods.length));
}

/** The cluster when the first new pod is created. */
export function startOf({ snapshot, oldPods, rollout }: WorkloadChange): ClusterSnapshot {
  return rollout === 'old-first' ? withoutPods(snapshot, oldPods) : snapshot;
}

/** Whether the resources available to a new pod depend on the progress of the rollout. */
export function dependsOnRolloutProgress({ oldPods, rollout }: WorkloadChange): boolean {
  return oldPods.length > 0 && (rollout === 'gradual' || rollout === 'in-turn');
}

export function noPodReason({
  template,
  whyNoNewPods = 'it lacks none and replaces none',
}: WorkloadChange): string {
  return `the ${template.controllerKind ?? ''} creates no pod, since ${whyNoNewPods}`;
}

export function withPods(snapshot: ClusterSnapshot, pods: readonly SchedulingPod[]): ClusterSnapshot {
  return { ...snapshot, pods: [...snapshot.pods, ...pods] };
}

export function withoutPods(snapshot: ClusterSnapshot, pods: readonly SchedulingPod[]): ClusterSnapshot {
  const gone = new Set(pods);
  return { ...snapshot, pods: snapshot.pods.filter((pod) => !gone.has(pod)) };
}
