// Chooses the verdict that a command shows: the one for the threshold that the agent would act on first.

import type { Observation } from '#agent/model/observation.ts';
import type { VerdictEntry } from '#agent/model/verdict.ts';
import type { NodeCondition, Signal } from '#config/signal.ts';
import { withDeletions } from '../eviction/pending/deletions.ts';
import type { RankedCandidate, RankingRules } from '../eviction/ranking/candidate.ts';
import { cacheText, groundsOf, type RankedPod, rankingEntries } from '../eviction/ranking/entries.ts';
import { evictionOrder } from '../eviction/ranking/rank.ts';
import type { EvictionPolicy } from '../eviction/state/policy.ts';
import { type EvictionState, INITIAL_EVICTION_STATE } from '../eviction/state/state.ts';
import { evaluateThresholds } from '../eviction/thresholds/evaluate.ts';
import type { Context } from '../eviction/verdict/context.ts';
import { withheldFor } from '../eviction/verdict/reasons.ts';
import { type EvictionVerdict, verdict } from '../eviction/verdict/verdict.ts';
import { podName } from '../pods/pod.ts';
import { countedReadings } from '../signals/accounting.ts';
import { amountText, isImageFilesystem, isInBytes, starvedResource } from '../signals/usage.ts';
import { type ThresholdOutlook, type Trends, thresholdOutlooks } from './signals.ts';

const PROMOTIONS = {
  annotation: 'annotated evict: first',
  rule: 'a rule says evict: first',
  stuck: 'stuck at memory.high',
  growth: 'growing beyond its request',
  'stand-in': 'makes room for a growing pod',
} as const;

/** The inputs of one eviction decision. */
export interface DecisionInputs {
  /** The state after the tick of this observation; absent without an agent. */
  readonly state?: EvictionState;
  readonly observation: Observation;
  readonly policy: EvictionPolicy;
}

/** A node at one moment, with the state and outlook of each threshold. */
export interface EvictionSituation extends Context {
  readonly outlooks: readonly ThresholdOutlook[];
  readonly conditions: readonly NodeCondition[];
  /** When a threshold of each condition was last met. */
  readonly conditionSeenMs: ReadonlyMap<NodeCondition, number>;
}

/** Without an agent's state, the observation is treated as an agent's first tick. */
export function situationOf(inputs: DecisionInputs & Omit<Trends, 'memoryTrend'>): EvictionSituation {
  const { policy, state: before = INITIAL_EVICTION_STATE } = inputs;
  const observation = countedObservation(inputs);
  const { statuses, conditions, conditionSeenMs, firstSeenMs, pastGrace, history } = evaluateThresholds(
    before,
    observation,
    policy,
  );
  const evaluated = { ...before, firstSeenMs, pastGrace, history, layout: observation.layout };
  const state = inputs.state ?? withDeletions({ state: evaluated, observation, policy });
  const trends = { ...inputs, accounting: policy.accounting, memoryTrend: before.history.trend };
  const outlooks = thresholdOutlooks(statuses, observation, trends, before.history.samples);
  return { state, observation, policy, outlooks, conditions, conditionSeenMs };
}

/** The observation with available memory computed by the policy's accounting. */
export function countedObservation({ observation, policy }: DecisionInputs): Observation {
  return { ...observation, readings: countedReadings(observation.readings, policy.accounting) };
}

/** The pods in the order in which the agent would evict them for one threshold. */
export interface EvictionQueue extends EvictionVerdict {
  /** undefined: the signal has no threshold, or no reading. */
  readonly outlook: ThresholdOutlook | undefined;
  readonly noThreshold?: VerdictEntry['noThreshold'];
}

/**
 * The eviction order at the most urgent threshold of `signal`, or of any signal. Like the agent, it moves on to the next threshold
 * if that one evicts no pod.
 */
export function evictionQueue(situation: EvictionSituation, signal?: Signal): EvictionQueue {
  const [mostUrgent, ...others] = situation.outlooks.filter(
    ({ threshold }) => signal === undefined || threshold.signal === signal,
  );
  const queueAt = (outlook: ThresholdOutlook | undefined): EvictionQueue => {
    const asked = outlook?.threshold.signal ?? signal ?? 'memory.available';
    return {
      ...verdict(asked, outlook?.threshold, { ...situation, isAhead: stateOf(outlook) === 'ahead' }),
      outlook,
      noThreshold: whoLacksThreshold(asked, situation.policy),
    };
  };
  const first = queueAt(mostUrgent);
  if (first.skipReason === undefined) return first;
  for (const outlook of others.filter((one) => isAlternative(one, stateOf(mostUrgent)))) {
    const queue = queueAt(outlook);
    if (queue.skipReason === undefined) return queue;
  }
  return first;
}

function whoLacksThreshold(
  signal: Signal,
  { thresholds, hasOwnThresholds }: EvictionPolicy,
): VerdictEntry['noThreshold'] {
  if (thresholds.some((one) => one.signal === signal)) return undefined;
  // The kubelet may have a containerfs threshold even if none is configured, since it derives those from the other filesystems.
  return hasOwnThresholds === true || signal.startsWith('containerfs.') ? 'nodeqos' : 'node';
}

/**
 * Whether another threshold may be shown instead of the most urgent one. While a threshold is met, the answer has to be about that
 * shortage and not about a future one.
 */
function isAlternative(outlook: ThresholdOutlook, state: VerdictEntry['state']): boolean {
  if (state !== 'ahead') return stateOf(outlook) === state;
  return outlook.severity !== 'ok' || outlook.threshold.signal === 'memory.available';
}

function stateOf(outlook: ThresholdOutlook | undefined): VerdictEntry['state'] {
  if (outlook?.severity !== 'met') return 'ahead';
  return outlook.evictsInMs === 0 ? 'due' : 'grace';
}

export function verdictEntry({
  queue,
  next,
  skipReason,
  rules,
  outlook,
  noThreshold,
}: EvictionQueue): VerdictEntry {
  const state = stateOf(outlook);
  const deferred = state === 'ahead' && outlook?.type === 'hard' && outlook.distance < 0 ? true : undefined;
  const occasion = {
    signal: rules.signal,
    threshold: outlook?.type ?? null,
    noThreshold,
    state,
    deferred,
  } as const;
  if (skipReason !== undefined || next === undefined)
    return {
      ...occasion,
      pod: null,
      reason: skipReason?.kind ?? null,
      why: skipReason === undefined ? '' : withheldFor(skipReason).why,
    };
  const others = queue.flatMap((one) =>
    one.skipReason === undefined && one.candidate !== next ? one.candidate : [],
  );
  const isPlainOrder =
    rules.evictsGrowingPod === true &&
    starvedResource(rules.signal) === 'memory' &&
    next.firstBy !== 'growth' &&
    next.firstBy !== 'stand-in';
  const why = `${whyFirst(next, others, rules)}${isPlainOrder ? '; a pod that grows beyond its request would come first' : ''}`;
  const imagesFirst = isImageFilesystem(rules.signal, rules.layout) ? true : undefined;
  return { ...occasion, pod: podName(next.pod), reason: null, why, imagesFirst };
}

/** The queue as ranking entries. If the verdict evicts no pod, no entry claims that its pod will be evicted. */
export function queueEntries({ queue, rules, skipReason }: EvictionVerdict): readonly RankedPod[] {
  return rankingEntries(queue, rules, skipReason !== undefined);
}

/** Says what sets the victim apart from the other evictable pods. If no single number does, returns the same sentence as `rank`. */
function whyFirst(victim: RankedCandidate, others: readonly RankedCandidate[], rules: RankingRules): string {
  const { usage, request = 0n } = victim;
  const distinction =
    victim.firstBecause === undefined ? distinctionOf(victim, others) : `; ${victim.firstBecause}`;
  if (usage === undefined || !isInBytes(rules.signal) || distinction === undefined)
    return groundsOf({ candidate: victim, skipReason: undefined }, rules);
  const text = (amount: bigint): string => amountText(rules.signal, amount);
  const isPartial = rules.accounting?.availability === 'honest' && starvedResource(rules.signal) === 'memory';
  const ending = `${isPartial ? cacheText(usage, victim, rules) : ''}${distinction}`;
  if (request === 0n) return `uses ${text(usage)} without a request${ending}`;
  const excess = victim.exceeds ? `${text(usage - request)} more than` : `${text(usage)}, within`;
  return `uses ${excess} its request of ${text(request)}${ending}`;
}

/** The clause that sets the victim apart from the other pods, including its conjunction. */
function distinctionOf(
  { exceeds, priority, over }: RankedCandidate,
  others: readonly RankedCandidate[],
): string | undefined {
  if (others.length === 0) return '; no other pod can be evicted';
  if (!exceeds && others.some((one) => one.exceeds)) return undefined;
  const rivals = others.filter((one) => one.exceeds === exceeds);
  if (rivals.length === 0) return '; no other evictable pod is over its request';
  const among = exceeds
    ? ` of the ${rivals.length + 1} evictable pods over their requests`
    : '; no evictable pod is over its request';
  const peers = rivals.filter((one) => one.priority <= priority);
  if (peers.length === 0) return `, and has the lowest priority (${priority})${among}`;
  if (peers.some((one) => one.priority < priority || one.over > over)) return undefined;
  const tied = `of the ${peers.length + 1} pods with the lowest priority (${priority})`;
  return exceeds
    ? `, the largest excess ${tied} among those over their requests`
    : `, and is the closest to its request ${tied}${among}`;
}

/** Names the ranking criterion that puts a pod before the next one in the order. */
export function whyBefore(
  own: RankedCandidate,
  after: RankedCandidate | undefined,
  position: number,
  signal: Signal,
): string {
  if (after === undefined) return position === 1 ? 'the only one in line' : 'last in line';
  const other = `#${position + 1}`;
  if (own.roomFor !== undefined) return `makes room for ${podName(own.roomFor.pod)}`;
  if (own.firstBy === 'growth' && after.firstBy !== 'growth') return PROMOTIONS.growth;
  if (evictionOrder(signal)(own, after) > 0) return `chosen ahead of ${other}`;
  const isUnmeasured = own.usage === undefined && after.usage !== undefined;
  const isPids = starvedResource(signal) === 'pids';
  const byExcess = own.exceeds ? `further over than ${other}` : `nearer its request than ${other}`;
  const keys: readonly (readonly [decides: boolean, why: string])[] = [
    [isUnmeasured && !isPids, 'unmeasured'],
    [own.exceeds && !after.exceeds, `over its request, unlike ${other}`],
    [own.firstBy !== undefined && after.firstBy === undefined, PROMOTIONS[own.firstBy ?? 'stuck']],
    [own.isPriorityUnknown !== after.isPriorityUnknown, `priority of ${other} is unknown`],
    [own.priority < after.priority, `lower priority than ${other}`],
    [isUnmeasured, 'unmeasured'],
    [own.over > after.over, own.request === undefined ? `uses more than ${other}` : byExcess],
  ];
  return keys.find(([decides]) => decides)?.[1] ?? `ties with ${other}, first by name`;
}
