import type { Signal, ThresholdBasis } from '../../../config/signal.ts';
import type { Readings } from '../../model/node.ts';
import { humanDuration } from '../../text/human.ts';
import { whereFirst } from '../../text/ordered-by.ts';
import { amountText } from '../eviction/signals/usage.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import type { ThresholdOutlook } from './signals.ts';

/** When a threshold evicts. Only an agent knows how much of a grace period has passed. */
export function whenText(outlook: ThresholdOutlook | undefined, knowsGrace: boolean): string {
  if (outlook === undefined) return 'never: no observed signal has a threshold';
  const { threshold, type, amount, distance, severity, evictsInMs } = outlook;
  const { signal, gracePeriodMs } = threshold;
  const limit = signalAmountText(signal, amount);
  if (severity !== 'met' && threshold.basis !== undefined) return floorText(outlook, threshold.basis);
  if (severity !== 'met' && distance < 0)
    return `once the node stalls or runs out of memory: ${signal} is below ${limit}`;
  if (evictsInMs === null) {
    const grace = gracePeriodMs === 0 ? '' : ` for ${humanDuration(gracePeriodMs)}`;
    return `if ${signal} falls another ${signalAmountText(signal, distance)}, below ${limit}${grace}`;
  }
  if (evictsInMs === 0) {
    if (distance < 0) return `now: ${signal} is below its ${type} threshold of ${limit}`;
    return threshold.minReclaim === null
      ? `now: without the page cache that pods are using, ${signal} is below ${limit}`
      : `now: ${signal} fell below ${limit}, and its minimum reclaim is not reached`;
  }
  const left = timeLeftText(evictsInMs);
  if (severity === 'met')
    return `${knowsGrace ? 'in' : 'within'} ${left}, unless ${signal} rises above ${limit}`;
  return gracePeriodMs === 0
    ? `in about ${left}, when ${signal} falls below ${limit}`
    : `in about ${left}, once ${signal} stays below ${limit} for ${humanDuration(gracePeriodMs)}`;
}

/** Crossing a derived threshold evicts nobody. Growth may go on until the floor. */
function floorText(outlook: ThresholdOutlook, { restingBytes }: ThresholdBasis): string {
  const { threshold, amount, distance, evictsInMs } = outlook;
  const { signal } = threshold;
  const floor = `its floor of ${amountText(signal, restingBytes)}`;
  const aboveFloorBytes = distance + amount - Number(restingBytes);
  if (aboveFloorBytes < 0) return `once the node stalls or runs out of memory: ${signal} is below ${floor}`;
  return evictsInMs === null
    ? `if growth takes ${signal} down by another ${signalAmountText(signal, aboveFloorBytes)}, to ${floor}`
    : `in about ${timeLeftText(evictsInMs)}, when ${signal} is about to reach ${floor}`;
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
export function kubeletCaveat(outlooks: readonly ThresholdOutlook[], readings: Readings): string | null {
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
