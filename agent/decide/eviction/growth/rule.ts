// The rule of the profile protect: when a pod is evicted for memory, and which. The kubelet's order says who is least entitled to
// memory, not who is taking it. So only a pod that grows beyond its request goes ahead of the kubelet, with three exceptions.
import { greatest, least, MIB } from '../../../../config/numbers/bytes.ts';
import { MINUTE_MS } from '../../../../config/numbers/duration.ts';
import type { Pod } from '../../../model/pod.ts';
import { KUBELET_ENDS_WITHIN_MS } from '../grace.ts';
import type { Candidate } from '../ranking/candidate.ts';
import type { Cause, Causes, Grower, Headroom } from './causes.ts';

/** Growth may stop at any time, so it gets until one tick before the floor, as long as a kill would still beat the OOM killer. */
const LAST_MOMENT = { toFloorMs: 100, toOomMs: 300 } as const;
/** Eviction begins this much earlier for a pod that is slow enough to get its SIGTERM, and for several, which go one at a time. */
export const SHUTDOWN_MS = 3000;
/** Less page cache than this is not worth a pod. */
export const LEAST_CACHE_BYTES = 32n * MIB;
/** How long a pod's memory has to put the shortage off: if it is less entitled than the cause, and if it only ranks before it. */
const WORTH_MS = { lessEntitled: MINUTE_MS, otherwise: 15 * MINUTE_MS } as const;

/** Whose growth is about to reach the floor. */
export type Overrun = 'beyond-request' | 'within-request' | 'outside';

/** When: undefined unless growth goes on and would reach the floor before anything else could act. */
export function overrun(causes: Causes, headroom: Headroom): Overrun | undefined {
  const { beyondRequest, withinRequest, outside } = causes;
  const growing = [...beyondRequest, ...withinRequest, ...outside].filter(isGoingOn);
  const reachesFloor = (growers: readonly Grower[], inUseBytes = 0n): boolean => {
    const leftBytes = headroom.aboveFloorBytes - inUseBytes;
    const own = growers.filter(isGoingOn);
    const isBelowThreshold = headroom.aboveThresholdBytes - inUseBytes < 0n;
    if (own.length === 0 || !isBelowThreshold) return false;
    const smallBytes = greatest(leftBytes, least(LEAST_CACHE_BYTES, headroom.aboveFloorBytes));
    const isSmall = sum(own, ({ takenBytes }) => takenBytes) < smallBytes;
    const takesTime = own.length > 1 || !takesWithin(causes, headroom.leftBytes, KUBELET_ENDS_WITHIN_MS);
    const isSoon =
      isLastMoment(causes, { ...headroom, aboveFloorBytes: leftBytes }) ||
      (takesTime && takesWithin(causes, leftBytes, SHUTDOWN_MS));
    return isSoon && !isSmall && !endsWithin(growing, leftBytes);
  };
  // Only such a pod is evicted rather than take the page cache that others keep reading.
  if (reachesFloor(beyondRequest, headroom.cacheInUseBytes)) return 'beyond-request';
  if (reachesFloor(withinRequest) && !endsWithin(withinRequest, headroom.aboveFloorBytes))
    return 'within-request';
  return reachesFloor(outside) ? 'outside' : undefined;
}

/** A shortage at a derived threshold. */
export interface MemoryShortage {
  readonly causes: Causes;
  readonly headroom: Headroom;
  /** The pods that nothing of their own spares, in the kubelet's order. */
  readonly evictable: readonly Candidate[];
  /** The whole node stalls for memory, and no eviction that could end that is under way. */
  readonly isStalled: boolean;
  /** The threshold is not met yet, and the question is who goes if the growth goes on to the floor. */
  readonly isForecast: boolean;
  /** There is no kubelet to leave the rest to. */
  readonly isLastResort: boolean;
  /** Whether this pod may go in place of that cause: one pod at most does. */
  mayStandIn(pod: Pod, cause: Pod): boolean;
}

/** The pod that goes, and why. */
export type Victim = { readonly candidate: Candidate } & (
  | { readonly ground: 'cause' | 'room-for-request' | 'stall' | 'last-resort' }
  | { readonly ground: 'stand-in'; readonly cause: Pod }
);

/** Who: undefined if the shortage may yet pass, or is left to the kubelet or to the evictions under way. */
export function victimOf(shortage: MemoryShortage): Victim | undefined {
  const { causes, headroom, evictable, isStalled, isForecast, isLastResort } = shortage;
  const isAtFloor = isForecast || headroom.aboveFloorBytes < 0n;
  const mayOthersGo = isAtFloor || isLastMoment(causes, headroom);
  const due = overrun(causes, headroom);
  const overRequest = evictable.filter(({ exceeds }) => exceeds);
  // Growth that has ended is answered for only once the harm is there, and no other goes on.
  const growing = causes.beyondRequest.filter(isGoingOn);
  const culprits = growing.length === 0 && (isAtFloor || isStalled) ? causes.beyondRequest : growing;
  const causeOf = ({ pod }: Candidate): Cause | undefined => culprits.find((one) => one.pod === pod);

  // A cause beyond its request is evicted, unless a pod ranked before it holds enough to end the shortage or delay it for long.
  const first = overRequest.find(causeOf);
  if (first !== undefined) {
    const standIn = overRequest
      .slice(0, overRequest.indexOf(first))
      .find((one) => shortage.mayStandIn(one.pod, first.pod) && isEnough(one, first, shortage));
    const isDue = isAtFloor || due === 'beyond-request' || due === 'within-request';
    // A stall brings the eviction forward, but not that of a pod which is small against what is left.
    const easesStall = isStalled && ((standIn ?? first).usage ?? 0n) >= headroom.aboveFloorBytes;
    if (standIn === undefined) return isDue || easesStall ? { candidate: first, ground: 'cause' } : undefined;
    return (isDue && mayOthersGo) || easesStall
      ? { candidate: standIn, ground: 'stand-in', cause: first.pod }
      : undefined;
  }

  // Another pod over its request is evicted to make room for a request,
  const [next] = overRequest;
  const isForRequest = due === 'within-request' || (isAtFloor && causes.withinRequest.length > 0);
  if (next !== undefined && isForRequest && mayOthersGo && culprits.length === 0)
    return { candidate: next, ground: 'room-for-request' };

  // or if the whole node stalls and that helps: its memory doubles what is left for page cache, and lasts.
  const helping = overRequest.find(
    (one) => (one.usage ?? 0n) >= headroom.leftBytes && lastsMs(one, causes) >= WORTH_MS.lessEntitled,
  );
  if (isStalled && helping !== undefined) return { candidate: helping, ground: 'stall' };

  const [any] = evictable;
  return isLastResort && isAtFloor && any !== undefined
    ? { candidate: any, ground: 'last-resort' }
    : undefined;
}

function isLastMoment(causes: Causes, { aboveFloorBytes, leftBytes }: Headroom): boolean {
  return (
    takesWithin(causes, aboveFloorBytes, LAST_MOMENT.toFloorMs) ||
    takesWithin(causes, leftBytes, LAST_MOMENT.toOomMs)
  );
}

function takesWithin(causes: Causes, bytes: bigint, ms: number): boolean {
  return Number(bytes) <= paceOf(causes) * ms;
}

function isEnough(standIn: Candidate, cause: Candidate, { causes, headroom }: MemoryShortage): boolean {
  const { beyondRequest, withinRequest, outside } = causes;
  const roomBytes = headroom.aboveFloorBytes - headroom.cacheInUseBytes + (standIn.usage ?? 0n);
  if (endsWithin([...beyondRequest, ...withinRequest, ...outside], roomBytes)) return true;
  const isLessEntitled = standIn.priority < cause.priority || standIn.firstBy !== undefined;
  return lastsMs(standIn, causes) >= (isLessEntitled ? WORTH_MS.lessEntitled : WORTH_MS.otherwise);
}

/** How long the causes take to use up what a pod holds, at their present pace or their average, whichever is higher. */
function lastsMs({ usage = 0n }: Candidate, causes: Causes): number {
  const all = [...causes.beyondRequest, ...causes.withinRequest, ...causes.outside];
  const averagePerMs =
    all.length === 0 ? 0 : Number(sum(all, ({ grownBytes }) => grownBytes)) / causes.overMs;
  return Number(usage) / Math.max(paceOf(causes), averagePerMs);
}

/** The signal lags and moves in steps, so it counts only where it falls far more slowly than the causes grow. */
function paceOf({ beyondRequest, withinRequest, outside, fallBytesPerMs }: Causes): number {
  const ofPods = [...beyondRequest, ...withinRequest].reduce((all, { bytesPerMs }) => all + bytesPerMs, 0);
  return Math.min(Math.max(ofPods, outside[0]?.bytesPerMs ?? 0), 2 * fallBytesPerMs);
}

export function isGoingOn({ bytesPerMs }: Grower): boolean {
  return bytesPerMs > 0;
}

/** Whether limits and requests end all of this growth before it has taken that much. */
export function endsWithin(growers: readonly Grower[], bytes: bigint): boolean {
  return (
    growers.every(({ roomBytes }) => roomBytes !== undefined) &&
    sum(growers, ({ roomBytes = 0n }) => roomBytes) <= bytes
  );
}

function sum(growers: readonly Grower[], bytesOf: (grower: Grower) => bigint): bigint {
  return growers.reduce((all, one) => all + bytesOf(one), 0n);
}
