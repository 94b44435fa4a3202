import { isCritical, isFinished } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { Pod, QosClass, Resources } from '#agent/model/pod.ts';
import { groupedBy, memoized } from '#agent/text/grouped-by.ts';
import { byNumber, type Comparator, orderedBy } from '#agent/text/ordered-by.ts';
import { BY_NAME } from '../preempt/units.ts';
import { freedBy, type InsufficientResource, insufficientResources } from './insufficient-resources.ts';

/** An amount of a resource that has to be freed; above 0. */
export interface Requirement {
  readonly resource: string;
  readonly amount: bigint;
}

/** The victims, or what would still be missing after preempting every eligible pod. */
export type CriticalPreemption<P extends Pod = Pod> =
  | { readonly kind: 'found'; readonly victims: readonly P[] }
  | { readonly kind: 'not-enough'; readonly unmet: readonly Requirement[] };

/** The amounts to free to cover the shortages. */
function requirementsOf(shortages: readonly InsufficientResource[]): readonly Requirement[] {
  return shortages.map(({ resource, requested, used, capacity }) => ({
    resource,
    amount: requested - (capacity - used),
  }));
}

/**
 * Selects the victims for a critical pod (kubelet: getPodsToPreempt): the Guaranteed pods needed if all others were
 * preempted, then the Burstable pods needed if all BestEffort pods were, then BestEffort pods. Returns BestEffort first
 * and Guaranteed last, each class in selection order. Budgets are ignored and each pod gets its own grace period. Ties
 * break by namespace and name.
 */
export function preemptForCritical<P extends Pod>(
  pod: Pod,
  others: readonly P[],
  requirements: readonly Requirement[],
  kubeletMinor?: number,
): CriticalPreemption<P> {
  const candidates = others.filter((other) => isPreemptable(pod, other));
  const byResource = memoized((resource: string) =>
    memoized((other: Pod) => freedBy(other, resource, kubeletMinor)),
  );
  const freed: Freed = (other, resource) => byResource(resource)(other);
  const unmet = remainingAfter(requirements, candidates, freed);
  if (unmet.length > 0) return { kind: 'not-enough', unmet };
  const ofClass = (wanted: QosClass): readonly P[] =>
    candidates.filter((candidate) => qosClassInForce(candidate) === wanted);
  const bestEffort = ofClass('BestEffort');
  const burstable = ofClass('Burstable');
  const guaranteed = nearest(
    ofClass('Guaranteed'),
    remainingAfter(requirements, [...bestEffort, ...burstable], freed),
    freed,
  );
  const fromBurstable = nearest(
    burstable,
    remainingAfter(requirements, [...bestEffort, ...guaranteed], freed),
    freed,
  );
  const fromBestEffort = nearest(
    bestEffort,
    remainingAfter(requirements, [...fromBurstable, ...guaranteed], freed),
    freed,
  );
  return { kind: 'found', victims: [...fromBestEffort, ...fromBurstable, ...guaranteed] };
}

/** A critical pod may preempt a non-critical one; otherwise priority decides, if both have one (kubelet: Preemptable). */
function isPreemptable(preemptor: Pod, other: Pod): boolean {
  if (isCritical(preemptor) && !isCritical(other)) return true;
  return (
    preemptor.priority !== undefined && other.priority !== undefined && preemptor.priority > other.priority
  );
}

/** The amount of a resource that preempting a pod frees. It is cached, since every selection round scans all pods. */
type Freed = (pod: Pod, resource: string) => bigint;

/** The requirements that remain after these pods are gone. */
function remainingAfter(
  requirements: readonly Requirement[],
  gone: readonly Pod[],
  freed: Freed,
): readonly Requirement[] {
  return requirements
    .map(({ resource, amount }) => ({
      resource,
      amount: gone.reduce((left, pod) => left - freed(pod, resource), amount),
    }))
    .filter(({ amount }) => amount > 0n);
}

/** Repeatedly selects the pod closest to the remaining requirements until they are met. */
function nearest<P extends Pod>(
  pods: readonly P[],
  requirements: readonly Requirement[],
  freed: Freed,
): readonly P[] {
  const victims: P[] = [];
  const small = bySize(freed);
  const kinds = groupedByFreedAmounts(pods.toSorted(small), requirements, freed);
  let needed = requirements;
  while (needed.length > 0) {
    let best: { readonly pod: P; readonly rest: P[]; readonly away: number } | undefined;
    for (const rest of kinds) {
      const pod = rest.at(-1);
      if (pod === undefined) continue;
      const away = distance(pod, needed, freed);
      const isNearer =
        best === undefined || away < best.away || (away === best.away && small(pod, best.pod) < 0);
      if (isNearer) best = { pod, rest, away };
    }
    if (best === undefined) break;
    victims.push(best.pod);
    best.rest.pop();
    needed = remainingAfter(needed, [best.pod], freed);
  }
  return victims;
}

/** Groups pods that free the same amounts. They have the same distance, so only the first by name needs checking. */
function groupedByFreedAmounts<P extends Pod>(
  inOrder: readonly P[],
  requirements: readonly Requirement[],
  freed: Freed,
): readonly P[][] {
  const resources = [...requirements.map(({ resource }) => resource), 'memory', 'cpu'];
  const keyOf = (pod: P): string => resources.map((resource) => freed(pod, resource)).join(' ');
  // Reversed, so that pop() returns the first.
  return [...groupedBy(inOrder.toReversed(), keyOf).values()].map((pods) => [...pods]);
}

/** At equal distance the smaller pod is selected. */
function bySize(freed: Freed): Comparator<Pod> {
  return orderedBy<Pod>(
    byNumber((pod) => freed(pod, 'memory')),
    byNumber((pod) => freed(pod, 'cpu')),
    BY_NAME,
  );
}

/** The sum of the squared fractions still missing, in double precision as in the kubelet. */
function distance(pod: Pod, needed: readonly Requirement[], freed: Freed): number {
  return needed.reduce((sum, { resource, amount }) => {
    const missing = amount - freed(pod, resource);
    const part = missing > 0n ? Number(missing) / Number(amount) : 0;
    return sum + part * part;
  }, 0);
}

/** The result of the kubelet's own preemption for a pod at its admission. */
export type KubeletPreemption<P extends Pod = Pod> =
  | { readonly outcome: 'not-needed' }
  | { readonly outcome: 'not-eligible'; readonly shortages: readonly InsufficientResource[] }
  | {
      readonly outcome: 'no-candidate';
      readonly shortages: readonly InsufficientResource[];
      /** What would still be missing after preempting every eligible pod. */
      readonly unmet: readonly Requirement[];
    }
  | {
      readonly outcome: 'planned';
      readonly shortages: readonly InsufficientResource[];
      /** BestEffort first, then Burstable, then Guaranteed, each class in the order in which the kubelet chooses them. */
      readonly victims: readonly P[];
    };

/**
 * Whether the kubelet would preempt for this pod, and which pods. Only resources are considered. Unfinished pods hold
 * theirs, including terminating ones; `pods` may contain the pod itself. Only a critical pod preempts.
 */
export function kubeletPreemption<P extends Pod>(
  pod: Pod,
  pods: readonly P[],
  allocatable: Resources,
  kubeletMinor?: number,
): KubeletPreemption<P> {
  const others = pods.filter((other) => !isFinished(other) && !isSamePod(other, pod));
  const short = insufficientResources(pod, others, allocatable);
  if (short.length === 0) return { outcome: 'not-needed' };
  if (!isCritical(pod)) return { outcome: 'not-eligible', shortages: short };
  const preemption = preemptForCritical(pod, others, requirementsOf(short), kubeletMinor);
  return preemption.kind === 'found'
    ? { outcome: 'planned', shortages: short, victims: preemption.victims }
    : { outcome: 'no-candidate', shortages: short, unmet: preemption.unmet };
}

/**
 * Whether two objects are the same pod. Like the kubelet (allocation manager: canAdmitPod), this compares UIDs and treats
 * a mirror pod as its static pod. Names are compared only if a UID is missing: a recreated pod is a different pod, and
 * the old one still holds its resources.
 */
export function isSamePod(a: Pod, b: Pod): boolean {
  return a.cgroupUid === undefined || b.cgroupUid === undefined
    ? a.namespace === b.namespace && a.name === b.name
    : a.cgroupUid === b.cgroupUid;
}
