import { conditionOf, type Threshold } from '../../../config/signal.ts';
import type { EvictionCandidate, PressureOrder, Withheld } from '../../model/eviction.ts';
import type { SignalReading } from '../../model/node.ts';
import type { Pod, PodUsage } from '../../model/pod.ts';
import { type Comparator, orderedBy, whereFirst } from '../../text/ordered-by.ts';
import { podName } from '../pods/pod.ts';
import { graceSeconds } from './grace.ts';
import { blockedBecause, type Choice, type ChoiceContext, chooseVictim } from './innocence.ts';
import { evictionMessage } from './message.ts';
import { nodeLimit, ownerLimit } from './pending/limits.ts';
import { eligibilityRules, isCovered } from './pending/pending.ts';
import { waitingForPeer } from './pending/retry.ts';
import type { Candidate, RankingRules } from './ranking/candidate.ts';
import { candidateExclusion } from './ranking/eligibility.ts';
import { type RankedPod, rankCandidates, rankingEntries } from './ranking/rank.ts';
import { amountsOf } from './signals/accounting.ts';
import type { EvictionPolicy } from './state/policy.ts';
import { usageOf } from './state/state.ts';
import { isNewSample } from './thresholds/evaluate.ts';
import { servingOrder } from './thresholds/thresholds.ts';
import {
  coveredBy,
  exclusionSummary,
  NO_STATISTICS,
  oncePerSignal,
  outdatedList,
  UNCHANGED_SAMPLE,
} from './withheld.ts';

/** How many ranked pods an eviction record lists. */
const SHOWN_CANDIDATES = 10;

/** This tick's evictions, and the reasons for those withheld. */
export interface Served {
  readonly evictions: readonly PressureOrder[];
  readonly withheld: readonly Withheld[];
}

/**
 * Serves pods over their local storage limits and thresholds past their grace: one eviction at most. Storage limits come first,
 * as in the kubelet, except during an outage, when they would keep a starving node from its fallback.
 */
export function serve(
  past: readonly Threshold[],
  overLimit: readonly PressureOrder[],
  context: ChoiceContext,
): Served {
  const isKubelet = context.policy.compat === 'kubelet';
  if (isKubelet && overLimit.length > 0) return { evictions: overLimit, withheld: [] };
  const thresholds = past.toSorted(isKubelet ? memoryFirst : servingOrder);
  const queue =
    context.state.outage === undefined ? [...overLimit, ...thresholds] : [...thresholds, ...overLimit];
  const reasons: Withheld[] = [];
  for (const next of queue) {
    const { evictions, withheld } =
      'pod' in next ? serveStorageLimit(next, context) : serveThreshold(next, context);
    const [order] = evictions;
    if (order !== undefined) {
      const others = reasons.filter(({ signal, pod }) => pod !== undefined || signal !== signalOf(order));
      return { evictions, withheld: oncePerSignal([...others, ...withheld]) };
    }
    reasons.push(...withheld);
    // The kubelet tries one threshold only.
    if (isKubelet && withheld[0]?.waitsFor !== 'sample') break;
  }
  return { evictions: [], withheld: oncePerSignal(reasons) };
}

/** The signal or the storage limit that an eviction is for. */
export function signalOf({ cause }: PressureOrder): Withheld['signal'] {
  return cause.kind === 'threshold' ? cause.threshold.signal : cause.limit;
}

const memoryFirst: Comparator<Threshold> = orderedBy(
  whereFirst((threshold) => conditionOf(threshold.signal) === 'MemoryPressure'),
  servingOrder,
);

function serveStorageLimit(order: PressureOrder, { state, observation, policy }: ChoiceContext): Served {
  const ofOwner = ownerLimit(state.recent, order.pod, observation.atMs, policy);
  const reason =
    waitingForPeer(state, observation) ??
    nodeLimit(state.recent, observation, policy) ??
    (ofOwner && { ...ofOwner, pod: podName(order.pod) });
  return reason === undefined
    ? { evictions: [order], withheld: [] }
    : noEviction({ signal: signalOf(order), ...reason });
}

function serveThreshold(threshold: Threshold, context: ChoiceContext): Served {
  const { state, observation, policy } = context;
  const { signal } = threshold;
  const { readings, layout, usage } = observation;
  const reading = readings.get(signal);
  if (reading === undefined || !isNewSample(reading, state.lastSampleMs.get(signal))) {
    return noEviction({ signal, why: UNCHANGED_SAMPLE, waitsFor: 'sample' });
  }
  const reason = nodeWideBlocker(threshold, reading, context);
  if (reason !== undefined) return noEviction({ signal, ...reason });
  if (usage === undefined) return noEviction({ signal, why: NO_STATISTICS });

  const rules = { ...eligibilityRules(policy, state), signal, layout };
  const ranking = rankCandidates(observation.pods, usage, rules);
  const choice =
    policy.compat === 'kubelet' ? firstEvictable(ranking, rules) : chooseVictim(ranking, rules, context);
  const { victim, blockedBy } = choice;
  const ahead = victim === undefined ? ranking : ranking.slice(0, ranking.indexOf(victim));
  const limited = choice.held.flatMap(({ candidate, by }) =>
    typeof by === 'object' && ahead.includes(candidate)
      ? [{ signal, ...by, pod: podName(candidate.pod) }]
      : [],
  );
  if (victim !== undefined) {
    const cause = { threshold, reading, pod: victim.pod, usage: usageOf(victim.pod, usage) };
    const heldBack = skipReasons(victim, { ahead, limited, rules });
    return {
      evictions: [{ ...thresholdOrder(cause, ranking, { ...rules, heldBack }, policy), podUsage: usage }],
      withheld: limited,
    };
  }
  if (typeof blockedBy === 'object' && typeof blockedBy.by === 'object') return noEviction(...limited);
  const why =
    blockedBy === undefined
      ? exclusionSummary(ranking, rules, observation)
      : blockedBecause(blockedBy, state);
  return noEviction({ signal, why }, ...limited);
}

/** What keeps every pod from being evicted for a threshold, whatever the ranking. */
function nodeWideBlocker(
  threshold: Threshold,
  reading: SignalReading,
  { state, observation, policy }: ChoiceContext,
): Omit<Withheld, 'signal'> | undefined {
  const { pending } = state;
  const { layout } = observation;
  const waiting = waitingForPeer(state, observation);
  if (waiting !== undefined) return waiting;
  if (isCovered(threshold, { reading, pending, layout, accounting: policy.accounting }))
    return { why: coveredBy(pending), waitsFor: 'release' };
  if ((observation.podsAgeMs ?? 0) > policy.maxPodListAgeMs)
    return { why: outdatedList(policy.maxPodListAgeMs, observation) };
  return nodeLimit(state.recent, observation, policy);
}

function noEviction(...withheld: readonly Withheld[]): Served {
  return { evictions: [], withheld };
}

function firstEvictable(ranking: readonly Candidate[], rules: RankingRules): Choice {
  const victim = ranking.find((candidate) => candidateExclusion(candidate, rules) === undefined);
  return { victim, held: [], blockedBy: undefined };
}

/** For the record of an eviction: why each pod that ranks before the victim was not taken. */
function skipReasons(
  victim: Candidate,
  {
    ahead,
    limited,
    rules,
  }: { ahead: readonly Candidate[]; limited: readonly Withheld[]; rules: RankingRules },
): (pod: Pod) => string | undefined {
  const skipped = new Set(
    ahead.filter((one) => candidateExclusion(one, rules) === undefined).map(({ pod }) => pod),
  );
  return (pod) => {
    if (pod === victim.pod) return undefined;
    if (!skipped.has(pod)) return rules.heldBack?.(pod);
    return limited.some((one) => one.pod === podName(pod))
      ? 'its owner keeps replacing evicted pods here (eviction.limits.perOwner)'
      : 'it does not stand in for a pod whose eviction is held up';
  };
}

interface Cause {
  readonly threshold: Threshold;
  readonly reading: SignalReading;
  readonly pod: Pod;
  readonly usage: PodUsage | undefined;
}

function thresholdOrder(
  { threshold, reading, pod, usage }: Cause,
  ranking: readonly Candidate[],
  rules: RankingRules,
  policy: EvictionPolicy,
): PressureOrder {
  return {
    pod,
    cause: { kind: 'threshold', threshold, ...amountsOf(reading) },
    gracePeriodSeconds: graceSeconds(threshold, pod, policy.maxPodGracePeriodSeconds),
    usage,
    candidates: recordedRanking(ranking, pod, rules).map(evictionCandidate),
    message: evictionMessage(threshold, reading, { pod, usage }, rules.compat),
  };
}

/** The top of the ranking, and the victim wherever it stands. */
function recordedRanking(
  ranking: readonly Candidate[],
  victim: Pod,
  rules: RankingRules,
): readonly RankedPod[] {
  const at = ranking.findIndex(({ pod }) => pod === victim);
  return rankingEntries(ranking.slice(0, Math.max(SHOWN_CANDIDATES, at + 1)), rules).filter(
    (_, index) => index < SHOWN_CANDIDATES || index === at,
  );
}

function evictionCandidate(entry: RankedPod): EvictionCandidate {
  const { namespace, name, uid, priority, usage, request, overRequest, evictable, why } = entry;
  const { group, ownPriority, firstBecause } = entry;
  const promotion = firstBecause === undefined ? {} : { firstBecause };
  const ofGroup = group === undefined || ownPriority === undefined ? {} : { group, ownPriority };
  return {
    namespace,
    name,
    uid,
    priority,
    ...ofGroup,
    usage,
    request,
    overRequest,
    ...promotion,
    evictable,
    why,
  };
}
