// The order in which one workload's pods are created and deleted, as the scheduler sees it.

import { isReplicaOf, qualifiedName } from '#agent/decide/pods/templates.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { isQueued } from '../fit/node-fit.ts';
import { daemonWorkOf, pinnedTo } from '../preempt/daemon-set.ts';
import { surgeCount, type WorkloadChange } from '../preempt/workload-change.ts';

/**
 * One event: a new pod arrives, or old pods leave. A step that `waits` happens only once the earlier pods of its sequence have
 * nodes.
 */
export interface ArrivalStep {
  readonly arrives?: SchedulingPod;
  readonly leave?: readonly SchedulingPod[];
  /** Pods that, from this step on, may terminate at any time, or stay until all new pods are placed. */
  readonly mayLeave?: readonly SchedulingPod[];
  readonly waits?: boolean;
  /** Set after the first step of a rolling update, when the number of old pods that remain is unknown. */
  readonly isLater?: true;
}

/** A Helm hook. Helm creates the hooks of one phase (pre or post) one after another. */
export interface Hook {
  readonly name: string;
  readonly weight: number;
  readonly times: readonly ('pre' | 'post')[];
  /** Helm waits for a Job or a Pod to finish. Any other hook keeps running while Helm continues. */
  readonly isAwaited: boolean;
}

export const HOOK_ORDER: (a: Hook, b: Hook) => number = orderedBy<Hook>(
  byNumber(({ weight }) => weight),
  byText(({ name }) => name),
);

export interface Arrivals {
  /** The steps of each sequence happen in order. Sequences do not wait for each other. */
  readonly sequences: readonly (readonly ArrivalStep[])[];
  /** The pods that the workload creates, and its existing pods that are still pending. */
  readonly newPods: readonly SchedulingPod[];
  /** Old pods, or pods of a deleted hook, that may terminate at any time, or stay until all new pods are placed. */
  readonly mayLeave: readonly SchedulingPod[];
  /** The workload's pending pods, which are taken out of the cluster's queue because they are replaced or queued again. */
  readonly withdrawn: readonly SchedulingPod[];
  /**
   * Whether the rollout may stop early. A DaemonSet's stops at the first node where its pod stays pending, and has no fixed node
   * order.
   */
  readonly mayStop: boolean;
  readonly hook?: Hook;
}

export const NO_ARRIVALS: Arrivals = {
  sequences: [],
  newPods: [],
  mayLeave: [],
  withdrawn: [],
  mayStop: false,
};

export function arrivalsOf(change: WorkloadChange): Arrivals {
  const { template, oldPods, surplusPods, rollout } = change;
  if (template.controllerKind === 'DaemonSet') return daemonArrivals(change);
  const byName = new Map(oldPods.map((pod) => [pod.name, pod]));
  const replicas = change.newPods.map((pod, index) => ({
    old: byName.get(pod.name),
    step: { arrives: named(pod, template, String(index + 1)), waits: pod.isAwaited },
  }));
  const arrive = replicas.map(({ step }) => step);
  // A StatefulSet first creates its missing ordinals, and then replaces its pods from the highest ordinal down.
  const inTurn = [
    ...replicas.flatMap(({ old, step }) => (old === undefined ? step : [])),
    ...replicas.toReversed().flatMap(({ old, step }) => (old ? [{ leave: [old], waits: true }, step] : [])),
  ];
  const surge = surgeCount(change);
  const gradual: readonly ArrivalStep[] = [
    ...arrive.slice(0, surge),
    { mayLeave: oldPods, waits: change.bounds?.unavailable === 0 },
    ...arrive.slice(surge).map((step) => ({ ...step, isLater: true as const })),
  ];
  const pending = stillPending(change);
  const steps = {
    none: arrive,
    gradual: oldPods.length === 0 ? arrive : gradual,
    'old-first': [{ leave: oldPods }, ...arrive],
    'new-first': [...arrive, { leave: oldPods, waits: true }],
    'in-turn': inTurn,
  }[rollout];
  return {
    sequences: [[...pending.map((pod) => ({ arrives: pod })), ...steps]],
    newPods: [...pending, ...arrive.map(({ arrives }) => arrives)],
    mayLeave: surplusPods,
    withdrawn: [...pending, ...oldPods.filter(({ nodeName }) => nodeName === undefined)],
    mayStop: false,
  };
}

/** The workload's pending replicas that are kept. Scaling down removes pending pods first. */
function stillPending({
  template,
  snapshot,
  oldPods,
  surplusPods,
}: WorkloadChange): readonly SchedulingPod[] {
  if (template.controllerKind === 'CronJob' || surplusPods.length > 0) return [];
  return snapshot.pods.filter(
    (pod) =>
      isQueued(pod, template.schedulerName) &&
      !pod.terminating &&
      isReplicaOf(pod, template) &&
      !oldPods.includes(pod),
  );
}

function daemonArrivals(change: WorkloadChange): Arrivals {
  const { template, snapshot, oldPods } = change;
  const { targets = [], replaced = [], isRollout = false } = daemonWorkOf(change) ?? {};
  const ownPods = new Map(change.newPods.map((pod, index) => [snapshot.nodes[index]?.name, pod]));
  const made = targets.map((node) => ({
    node,
    pod: pinnedTo(node, named(ownPods.get(node) ?? change.newPods[0] ?? template, template, node)),
  }));
  return {
    sequences: made.map(({ node, pod }) => {
      const isHere = ({ nodeName }: SchedulingPod): boolean => nodeName === node;
      const successive = isRollout ? oldPods.filter(isHere) : [];
      return [{ leave: replaced.filter(isHere) }, { arrives: pod }, { leave: successive, waits: true }];
    }),
    newPods: made.map(({ pod }) => pod),
    mayLeave: replaced.filter(({ nodeName = '' }) => !targets.includes(nodeName)),
    withdrawn: replaced.filter(({ nodeName }) => nodeName === undefined),
    mayStop: isRollout,
  };
}

/** Gives a new pod a name with `#`, which cannot collide with a pod of the cluster or of another workload. */
function named(pod: SchedulingPod, template: SchedulingPod, suffix: string): SchedulingPod {
  return { ...pod, name: `${qualifiedName(template)}#${suffix}` };
}
