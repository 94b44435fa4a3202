// Puts the rule of the profile protect (growth/rule.ts) into a verdict: the order of the queue, the victim, or why there is none.
import { amountIn } from '../../../../config/numbers/percent.ts';
import { humanBytes, humanDuration } from '../../../text/human.ts';
import { podName } from '../../pods/pod.ts';
import { type Causes, headroomOf } from '../growth/causes.ts';
import { type Victim, victimOf } from '../growth/rule.ts';
import type { Candidate } from '../ranking/candidate.ts';
import { usableWithReserve } from '../signals/own-pages.ts';
import { podKey } from '../state/state.ts';
import type { QueueEntry, Shortage } from './context.ts';
import type { SkipReason } from './reasons.ts';

/** The kubelet's order, led by the causes beyond their requests. */
export function causesFirst(
  ranking: readonly Candidate[],
  { beyondRequest, overMs }: Causes,
): readonly Candidate[] {
  const marked = ranking.map((candidate): Candidate => {
    const cause = candidate.exceeds ? beyondRequest.find(({ pod }) => pod === candidate.pod) : undefined;
    if (cause === undefined) return candidate;
    const firstBecause = `it is a cause of the shortage: it grew by ${humanBytes(cause.grownBytes)} in ${humanDuration(Math.round(overMs))}`;
    return { ...candidate, firstBecause, firstBy: 'growth' };
  });
  return [...marked.filter(isCause), ...marked.filter((one) => !isCause(one))];
}

export function isCause({ firstBy }: Candidate): boolean {
  return firstBy === 'growth';
}

/** The rule's victim at a derived threshold. `byKubelet` is the ranking before causes were moved up. */
export function victimIn(
  queue: readonly QueueEntry[],
  byKubelet: readonly Candidate[],
  causes: Causes,
  { signal, threshold, awaited, missing = 0n, state, observation, policy }: Shortage,
): Victim | undefined {
  const reading = observation.readings.get(signal);
  if (threshold === undefined || reading === undefined) return undefined;
  const freedBytes = amountIn(threshold.value, reading.capacity) - usableWithReserve(reading) - missing;
  const free = new Set(
    queue.flatMap(({ candidate, skipReason }) => (skipReason === undefined ? [candidate.pod] : [])),
  );
  return victimOf({
    causes,
    headroom: headroomOf(threshold, reading, state.growthSamples, freedBytes),
    evictable: byKubelet.filter(({ pod }) => free.has(pod)),
    // Whether an eviction ends a stall shows only after it is over.
    isStalled: state.memory.stalled.includes(signal) && awaited.length === 0,
    isForecast: !state.pastGrace.has(threshold.id),
    isLastResort: policy.isLastResort === true,
    mayStandIn: (pod, cause) => (state.standIns.get(podKey(cause)) ?? podKey(pod)) === podKey(pod),
  });
}

/** Why a pod goes for the growth of another. */
function groundText(victim: Victim, { beyondRequest, withinRequest }: Causes): string | undefined {
  const [entitled] = withinRequest;
  const other = beyondRequest.find(({ pod }) => pod !== victim.candidate.pod);
  if (victim.ground === 'stand-in')
    return `it ranks before ${podName(victim.cause)}, which is growing, and evicting it frees enough to end the shortage or delay it substantially`;
  if (victim.ground === 'room-for-request' && entitled !== undefined)
    return `${podName(entitled.pod)} is growing into its request, and the rest of that request does not fit`;
  if (victim.ground === 'last-resort' && other !== undefined)
    return `${podName(other.pod)} is using up the memory but cannot be evicted, and there is no kubelet to handle the shortage`;
  return undefined;
}

/** The queue with the victim at its head, which says why if it is not a cause. */
export function ledBy(queue: readonly QueueEntry[], victim: Victim, causes: Causes): readonly QueueEntry[] {
  const entry = queue.find(({ candidate }) => candidate.pod === victim.candidate.pod);
  if (entry === undefined) return queue;
  const ahead = queue.slice(0, queue.indexOf(entry));
  const firstBecause = groundText(victim, causes);
  const candidate: Candidate =
    firstBecause === undefined ? entry.candidate : { ...entry.candidate, firstBecause, firstBy: 'stand-in' };
  // Pods that are spared keep their place, since they are why this one goes.
  const spared = ahead.filter(({ skipReason }) => skipReason !== undefined);
  const rest = queue.filter((one) => one !== entry && !spared.includes(one));
  return [...spared, { candidate, skipReason: undefined }, ...rest];
}

/** These name the pod and the remedy already. */
const TOLD_AS_THEY_ARE: readonly SkipReason['kind'][] = [
  'refused',
  'retrying',
  'still-there',
  'owner-limit',
  'not-carried-out',
];

/** Why the rule evicts nobody, with the cause if there is one. */
export function whyNoVictim(queue: readonly QueueEntry[], { withinRequest, outside }: Causes): SkipReason {
  const { candidate, skipReason } =
    queue.find((one) => isCause(one.candidate) && one.skipReason !== undefined) ?? {};
  if (candidate !== undefined && skipReason !== undefined) {
    if (TOLD_AS_THEY_ARE.includes(skipReason.kind)) return skipReason;
    return { kind: 'cause-stays', pod: podName(candidate.pod), behind: skipReason };
  }
  if (outside.length > 0) return { kind: 'outside-pods' };
  const cause = queue.find((one) => isCause(one.candidate));
  if (cause !== undefined) return { kind: 'may-fit', pod: podName(cause.candidate.pod) };
  const [entitled] = withinRequest;
  return entitled === undefined
    ? { kind: 'no-cause' }
    : { kind: 'cause-stays', pod: podName(entitled.pod), behind: { kind: 'within-request' } };
}
