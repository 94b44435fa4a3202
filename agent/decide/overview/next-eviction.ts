import type { Readings } from '#agent/model/node.ts';
import { humanDuration } from '#agent/text/human.ts';
import type { Signal } from '#config/signal.ts';
import type { Headroom } from '../eviction/protect/headroom.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import { criticalBytes } from '../eviction/thresholds/confirmation.ts';
import { amountText } from '../signals/usage.ts';
import { type ThresholdOutlook, untilDueAt } from './signals.ts';

/** Says when a threshold will cause an eviction. Only a running agent knows how much of a grace period has passed. */
export function whenText(outlook: ThresholdOutlook | undefined, knowsGrace: boolean): string {
  if (outlook === undefined) return 'never: no observed signal has a threshold';
  const { threshold, amount, distance, headroom, severity, evictsInMs } = outlook;
  const { signal, gracePeriodMs } = threshold;
  const limit = signalAmountText(signal, amount);
  if (headroom !== undefined)
    return severity === 'met' ? dueText(outlook, headroom) : notDueText(outlook, headroom);
  if (severity !== 'met' && distance < 0) return deferredText(outlook);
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

/**
 * Says what still has to happen before an eviction, when the signal is below a configured threshold but no shortage is confirmed.
 */
function deferredText({ threshold: { signal }, amount, reserve }: ThresholdOutlook): string {
  const limit = signalAmountText(signal, amount);
  if (reserve > 0) return `once the node stalls or runs out of memory: ${signal} is below ${limit}`;
  const critical = amountText(signal, criticalBytes(BigInt(amount)));
  return `once ${signal}, already below its threshold of ${limit}, falls below ${critical} or is about to run out, or the node stalls`;
}

const CLOSE_TO = {
  kubelet: "close to the kubelet's hard threshold",
  'oom-killer': 'close to running out',
} as const;

/** Says when `protect` will evict, since crossing a threshold that the profile has derived does not by itself evict a pod. */
function notDueText(outlook: ThresholdOutlook, headroom: Headroom): string {
  const { threshold, evictsInMs, ratePerMinute } = outlook;
  const { bytes, before } = untilDueAt(headroom, ratePerMinute);
  const signal = withoutCache(outlook, headroom);
  if (bytes < 0n) return `once a pod over its request has grown substantially: ${signal} is already low`;
  return evictsInMs === null
    ? `if growth takes another ${amountText(threshold.signal, bytes)}, so that ${signal} is ${CLOSE_TO[before]}`
    : `in about ${timeLeftText(evictsInMs)}, when ${signal} is ${CLOSE_TO[before]}`;
}

/** Says why a threshold that `protect` has derived is met. */
function dueText(outlook: ThresholdOutlook, headroom: Headroom): string {
  const { threshold, amount, confirmedBy, ratePerMinute } = outlook;
  const { signal } = threshold;
  if (confirmedBy === 'stall')
    return `now: the node is stalling, and ${signal} is below its threshold of ${signalAmountText(signal, amount)}`;
  if (confirmedBy === undefined) return metText(outlook);
  if ((headroom.toKubeletBytes ?? 0n) < 0n) return `now: ${signal} is below the kubelet's hard threshold`;
  return `now: ${withoutCache(outlook, headroom)} is ${CLOSE_TO[untilDueAt(headroom, ratePerMinute).before]}`;
}

function withoutCache(outlook: ThresholdOutlook, { cacheInUseBytes }: Headroom): string {
  const { signal } = outlook.threshold;
  return cacheInUseBytes === 0n
    ? withReserve(outlook)
    : `${signal}, minus the ${amountText(signal, cacheInUseBytes)} of page cache in use,`;
}

function withReserve({ threshold: { signal }, reserve }: ThresholdOutlook): string {
  return reserve === 0 ? signal : `${signal} (with its reserve of ${signalAmountText(signal, reserve)})`;
}

/** A clause that says how much sooner `eviction.lookahead` may evict, for a hard threshold that is not met yet. */
export function lookaheadText(
  outlook: ThresholdOutlook | undefined,
  readings: Readings,
  { lookaheadMs }: EvictionPolicy,
): string {
  if (lookaheadMs === undefined || outlook?.type !== 'hard' || outlook.severity === 'met') return '';
  const isAhead = outlook.distance >= 0 && readings.get(outlook.threshold.signal)?.isHonest === true;
  return isAhead ? `; up to ${humanDuration(lookaheadMs)} sooner if it leaks fast` : '';
}

/** Joins several caveats; null if there is none. */
export function joinedCaveats(...caveats: readonly (string | null)[]): string | null {
  const given = caveats.filter((caveat) => caveat !== null);
  return given.length === 0 ? null : given.join('; ');
}

/** Rounds a time up to whole seconds, since a forecast is no more exact than that. */
export function timeLeftText(ms: number): string {
  return humanDuration(Math.max(1, Math.ceil(ms / 1000)) * 1000);
}

function signalAmountText(signal: Signal, amount: number): string {
  return amountText(signal, BigInt(amount));
}
