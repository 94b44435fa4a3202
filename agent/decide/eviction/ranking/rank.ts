import { isFinished } from '#agent/decide/pods/pod.ts';
import { starvedResource } from '#agent/decide/signals/usage.ts';
import type { Pod, UsageByUid } from '#agent/model/pod.ts';
import {
  byNumber,
  byText,
  type Comparator,
  orderedBy,
  reversed,
  whereFirst,
} from '#agent/text/ordered-by.ts';
import type { Signal } from '#config/signal.ts';
import { candidateOf, type RankedCandidate, type RankingRules } from './candidate.ts';

/**
 * Ranks pods for eviction under a signal, omitting finished ones. The order is the kubelet's (rankMemoryPressure,
 * rankPIDPressure, rankDiskPressureFunc), with the additions in `evictionOrder`, and ties broken by namespace, name and UID.
 */
export function rankCandidates(
  pods: readonly Pod[],
  usage: UsageByUid,
  rules: RankingRules,
): readonly RankedCandidate[] {
  return pods
    .filter((pod) => !isFinished(pod))
    .map((pod) => candidateOf(pod, usage, rules))
    .toSorted(evictionOrder(rules.signal));
}

/** A candidate without the full pod, so that it can be rebuilt from an audit record and ranked again with other values. */
export type RankKeys = Omit<RankedCandidate, 'pod'> & {
  readonly pod: Pick<Pod, 'namespace' | 'name' | 'uid'>;
};

/**
 * The eviction order for a signal. As in the kubelet, memory and disk rank pods without statistics first, then pods over their
 * requests, then by lowest priority, then by usage above the request. Process IDs rank by priority, then by count.
 */
export function evictionOrder(signal: Signal): Comparator<RankKeys> {
  const amount = orderedBy(unmeasuredFirst, mostFirst);
  return starvedResource(signal) === 'pids'
    ? orderedBy(lowPriorityFirst, amount, byIdentity)
    : orderedBy(unmeasuredFirst, exceedingFirst, promotedFirst, lowPriorityFirst, amount, byIdentity);
}

/** Whether `a` has a lower priority than `b`, as the ranking compares them. */
export function hasLowerPriority(a: RankKeys, b: RankKeys): boolean {
  return lowPriorityFirst(a, b) < 0;
}

const unmeasuredFirst = whereFirst<RankKeys>((candidate) => candidate.usage === undefined);
const exceedingFirst = whereFirst<RankKeys>((candidate) => candidate.exceeds);
/** nodeqos' addition: among pods over their requests, those marked `evict: first` or stuck at memory.high go first. */
const promotedFirst = whereFirst<RankKeys>((candidate) => candidate.firstBecause !== undefined);
/** A pod of unknown priority ranks last, since its priority may be the highest. */
const lowPriorityFirst = orderedBy<RankKeys>(
  whereFirst((candidate) => candidate.isPriorityUnknown !== true),
  byNumber((candidate) => candidate.priority),
);
const mostFirst = reversed(byNumber<RankKeys>((candidate) => candidate.over));
const byIdentity = orderedBy<RankKeys>(
  byText((candidate) => candidate.pod.namespace),
  byText((candidate) => candidate.pod.name),
  byText((candidate) => candidate.pod.uid ?? ''),
);
