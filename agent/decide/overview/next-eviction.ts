import type { Signal } from '../../../config/signal.ts';
import type { Readings } from '../../model/node.ts';
import { humanDuration } from '../../text/human.ts';
import { whereFirst } from '../../text/ordered-by.ts';
import type { Candidate, RankingRules } from '../eviction/ranking/candidate.ts';
import { rankingEntries } from '../eviction/ranking/entries.ts';
import { amountText, isInBytes } from '../eviction/signals/usage.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import type { Context } from '../eviction/verdict/case.ts';
import { withheldFor } from '../eviction/verdict/reasons.ts';
import { type Verdict, verdict } from '../eviction/verdict/verdict.ts';
import type { ThresholdOutlook } from './signals.ts';

/** The pods in the order in which the agent would take them for one signal. */
export interface EvictionQueue extends Verdict {
  /** undefined: no observed signal has a threshold. */
  readonly outlook: ThresholdOutlook | undefined;
  /** Why the victim is first, or why there is none. */
  readonly why: string;
}

/** The queue of the most urgent threshold. Like the agent, it goes on to the next one if that can evict no pod. */
export function evictionQueue(outlooks: readonly ThresholdOutlook[], context: Context): EvictionQueue {
  const [mostUrgent] = outlooks;
  const first = queueFor(mostUrgent, context);
  if (first.next !== undefined) return first;
  const tried = new Set([first.rules.signal]);
  for (const outlook of outlooks) {
    const { signal } = outlook.threshold;
    if (tried.has(signal) || (outlook.severity === 'ok' && signal !== 'memory.available')) continue;
    tried.add(signal);
    const queue = queueFor(outlook, context);
    if (queue.next !== undefined) return queue;
  }
  return first;
}

function queueFor(outlook: ThresholdOutlook | undefined, context: Context): EvictionQueue {
  const judged = verdict(outlook?.threshold.signal ?? 'memory.available', outlook?.threshold, context);
  const { queue, next, hold, rules } = judged;
  if (next === undefined) return { ...judged, outlook, why: hold === undefined ? '' : withheldFor(hold).why };
  const others = queue.flatMap((one) =>
    one.hold === undefined && one.candidate !== next ? one.candidate : [],
  );
  return { ...judged, outlook, why: whyFirst(next, others, rules) };
}

/** Names what sets the victim apart from the other evictable pods. Where no single number does, it is the sentence of `rank`. */
function whyFirst(victim: Candidate, others: readonly Candidate[], rules: RankingRules): string {
  const { usage, request = 0n } = victim;
  const distinction = victim.firstBecause ?? distinctionOf(victim, others);
  if (usage === undefined || !isInBytes(rules.signal) || distinction === undefined)
    return rankingEntries([{ candidate: victim, hold: undefined }], rules)[0]?.why ?? '';
  const text = (amount: bigint): string => amountText(rules.signal, amount);
  if (request === 0n) return `uses ${text(usage)} without a request; ${distinction}`;
  const excess = victim.exceeds ? `${text(usage - request)} over` : `${text(usage)}, within`;
  return `uses ${excess} its request of ${text(request)}; ${distinction}`;
}

function distinctionOf(
  { exceeds, priority, over }: Candidate,
  others: readonly Candidate[],
): string | undefined {
  if (others.length === 0) return 'no other pod can be evicted';
  if (!exceeds && others.some((one) => one.exceeds)) return undefined;
  const rivals = others.filter((one) => one.exceeds === exceeds);
  if (rivals.length === 0) return 'no other evictable pod is over its request';
  const among = exceeds
    ? ` of the ${rivals.length + 1} evictable pods over their requests`
    : ', and no evictable pod is over its request';
  const peers = rivals.filter((one) => one.priority <= priority);
  if (peers.length === 0) return `has the lowest priority (${priority})${among}`;
  if (peers.some((one) => one.priority < priority || one.over > over)) return undefined;
  return `is ${exceeds ? 'furthest over' : 'closest to it'} at the lowest priority (${priority})${among}`;
}

/** When a threshold evicts. Only an agent knows how much of a grace period has passed. */
export function whenText(outlook: ThresholdOutlook | undefined, knowsGrace: boolean): string {
  if (outlook === undefined) return 'never: no observed signal has a threshold';
  const { threshold, type, amount, distance, severity, evictsInMs } = outlook;
  const { signal, gracePeriodMs } = threshold;
  const limit = signalAmountText(signal, amount);
  if (severity !== 'met' && distance < 0)
    return `once the node stalls or runs out: ${signal} is below ${limit}`;
  if (evictsInMs === null) {
    const grace = gracePeriodMs === 0 ? '' : ` for ${humanDuration(gracePeriodMs)}`;
    return `if ${signal} falls another ${signalAmountText(signal, distance)}, below ${limit}${grace}`;
  }
  if (evictsInMs === 0) {
    return distance < 0
      ? `now: ${signal} is below its ${type} threshold of ${limit}`
      : `now: ${signal} fell below ${limit}, and its minimum reclaim is not reached`;
  }
  const left = timeLeftText(evictsInMs);
  if (severity === 'met')
    return `${knowsGrace ? 'in' : 'within'} ${left}, unless ${signal} rises above ${limit}`;
  return gracePeriodMs === 0
    ? `in about ${left}, when ${signal} falls below ${limit}`
    : `in about ${left}, once ${signal} stays below ${limit} for ${humanDuration(gracePeriodMs)}`;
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
    if (severity === 'met' || reading === undefined || reading.available >= amount) continue;
    const when = gracePeriodMs === 0 ? 'now' : `within ${humanDuration(gracePeriodMs)}`;
    return `a kubelet with this threshold would evict ${when}: it counts ${amountText(signal, reading.available)} of ${signal}, below the ${type} threshold of ${signalAmountText(signal, amount)}`;
  }
  return null;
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
