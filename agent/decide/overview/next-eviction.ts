import type { Signal, ThresholdBasis } from '../../../config/signal.ts';
import type { Readings } from '../../model/node.ts';
import type { Observation } from '../../model/observation.ts';
import { humanDuration } from '../../text/human.ts';
import { whereFirst } from '../../text/ordered-by.ts';
import { amountText } from '../eviction/signals/usage.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import type { Floor } from './floor.ts';
import type { ThresholdOutlook } from './signals.ts';

/** When a threshold evicts. Only an agent knows how much of a grace period has passed. */
export function whenText(outlook: ThresholdOutlook | undefined, knowsGrace: boolean): string {
  if (outlook === undefined) return 'never: no observed signal has a threshold';
  const { threshold, amount, distance, floor, severity, evictsInMs } = outlook;
  const { signal, gracePeriodMs } = threshold;
  const limit = signalAmountText(signal, amount);
  if (floor !== undefined) return severity === 'met' ? dueText(outlook, floor) : floorText(outlook, floor);
  if (severity !== 'met' && distance < 0) return deferredText(outlook, 'threshold', amount);
  if (evictsInMs === null) {
    const grace = gracePeriodMs === 0 ? '' : ` for ${humanDuration(gracePeriodMs)}`;
    return `if ${signal} falls another ${signalAmountText(signal, distance)}, below ${limit}${grace}`;
  }
  if (evictsInMs === 0) return metText(outlook);
  const left = timeLeftText(evictsInMs);
  if (severity === 'met')
    return `${knowsGrace ? 'in' : 'within'} ${left}, unless ${signal} rises above ${limit}`;
  return gracePeriodMs === 0
    ? `in about ${left}, when ${signal} falls below ${limit}`
    : `in about ${left}, once ${signal} stays below ${limit} for ${humanDuration(gracePeriodMs)}`;
}

function metText({ threshold: { signal }, type, amount, distance }: ThresholdOutlook): string {
  const limit = signalAmountText(signal, amount);
  return distance < 0
    ? `now: ${signal} is below its ${type} threshold of ${limit}`
    : `now: ${signal} fell below ${limit}, and its minimum reclaim is not reached`;
}

/** What still has to happen below a level, as in thresholds/confirmation.ts. */
function deferredText(outlook: ThresholdOutlook, level: 'floor' | 'threshold', amount: number): string {
  const { signal } = outlook.threshold;
  const limit = signalAmountText(signal, amount);
  if (level === 'threshold' && outlook.reserve > 0)
    return `once the node stalls or runs out of memory: ${signal} is below ${limit}`;
  const half = signalAmountText(signal, Math.floor(amount / 2));
  return `once ${withReserve(outlook)}, already below its ${level} of ${limit}, falls below ${half} or is about to run out, or the node stalls`;
}

/** Crossing a derived threshold evicts nobody. Growth may go on until the floor. */
function floorText(
  outlook: ThresholdOutlook,
  { floorBytes, aboveFloorBytes, cacheInUseBytes }: Floor,
): string {
  const { threshold, evictsInMs } = outlook;
  if (aboveFloorBytes < 0) return deferredText(outlook, 'floor', floorBytes);
  const text = (bytes: number): string => signalAmountText(threshold.signal, bytes);
  const time = evictsInMs === null ? undefined : `in about ${timeLeftText(evictsInMs)}`;
  if (cacheInUseBytes > 0)
    return `${time ?? 'if the growth continues'}, before a growing pod takes the ${text(cacheInUseBytes)} of page cache that other pods are using`;
  return time === undefined
    ? `if growth takes ${withReserve(outlook)} down by another ${text(aboveFloorBytes)}, to its floor of ${text(floorBytes)}`
    : `${time}, when ${withReserve(outlook)} is about to reach its floor of ${text(floorBytes)}`;
}

/** Why a derived threshold is met. */
function dueText(outlook: ThresholdOutlook, floor: Floor): string {
  const { threshold, amount, distance, confirmedBy } = outlook;
  const { signal } = threshold;
  const limit = signalAmountText(signal, amount);
  const itsFloor = `its floor of ${signalAmountText(signal, floor.floorBytes)}`;
  if (confirmedBy === 'stall')
    return `now: the node is stalling, and ${signal} is below its threshold of ${limit}`;
  if (floor.aboveFloorBytes < 0)
    return `now: ${withReserve(outlook)} is below ${confirmedBy === 'floor' ? 'half of ' : ''}${itsFloor}`;
  if (confirmedBy !== 'running-out') return metText(outlook);
  return floor.cacheInUseBytes > 0 || distance >= 0
    ? `now: ${signal}, minus the page cache that pods are using, is below ${limit}`
    : `now: ${withReserve(outlook)} is about to reach ${itsFloor}`;
}

/** What a floor is compared with. */
function withReserve({ threshold: { signal }, reserve }: ThresholdOutlook): string {
  return reserve === 0 ? signal : `${signal} (with its reserve of ${signalAmountText(signal, reserve)})`;
}

/** What `eviction.lookahead` adds to the time of a threshold that is still ahead. */
export function lookaheadText(
  outlook: ThresholdOutlook | undefined,
  readings: Readings,
  { lookaheadMs }: EvictionPolicy,
): string {
  if (lookaheadMs === undefined || outlook?.type !== 'hard' || outlook.severity === 'met') return '';
  const isAhead = outlook.distance >= 0 && readings.get(outlook.threshold.signal)?.isHonest === true;
  return isAhead ? `; up to ${humanDuration(lookaheadMs)} sooner if it leaks fast` : '';
}

/** Says so if a kubelet would evict for a threshold that is not met as nodeqos counts memory. */
export function kubeletCaveat(
  outlooks: readonly ThresholdOutlook[],
  { readings, node }: Observation,
  { isLastResort, thresholds }: EvictionPolicy,
): string | null {
  // Without an agent, a kubelet is searched for only to derive thresholds.
  const isDerived = thresholds.some(({ basis }) => basis !== undefined);
  if (node?.hasKubelet === false || (isDerived && isLastResort === true)) return null;
  for (const { threshold, type, amount, severity } of outlooks.toSorted(
    whereFirst((one) => one.type === 'hard'),
  )) {
    const { signal, gracePeriodMs } = threshold;
    const reading = readings.get(signal);
    if (severity === 'met' || reading === undefined) continue;
    const knownBytes = threshold.basis && kubeletsOwnBytes(threshold.basis);
    if (reading.available >= (knownBytes ?? amount)) continue;
    const counts = `the kubelet counts only ${amountText(signal, reading.available)} of ${signal}`;
    if (knownBytes !== undefined)
      return `${counts}, below its hard threshold of ${amountText(signal, knownBytes)}, so it evicts now`;
    const when = gracePeriodMs === 0 ? 'now' : `within ${humanDuration(gracePeriodMs)}`;
    return `${counts}: if its ${type} threshold is ${signalAmountText(signal, amount)} too, it evicts ${when}`;
  }
  return null;
}

/** The kubelet's threshold that one of the profile was derived from; 0 if it never acts. */
function kubeletsOwnBytes({
  kubeletBytes,
  capacityBytes = 0n,
  limitBytes = capacityBytes,
}: ThresholdBasis): bigint {
  return kubeletBytes === 0n ? 0n : kubeletBytes + capacityBytes - limitBytes;
}

/** Several caveats as one; null if there is none. */
export function joinedCaveats(...caveats: readonly (string | null)[]): string | null {
  const given = caveats.filter((caveat) => caveat !== null);
  return given.length === 0 ? null : given.join('; ');
}

/** A forecast is not exact to a fraction of a second. */
export function timeLeftText(ms: number): string {
  return humanDuration(Math.max(1, Math.ceil(ms / 1000)) * 1000);
}

function signalAmountText(signal: Signal, amount: number): string {
  return amountText(signal, BigInt(amount));
}
