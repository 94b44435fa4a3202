import { isFinished } from '#agent/decide/pods/pod.ts';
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
import { starvedResource } from '../signals/usage.ts';
import { type Candidate, candidateOf, type RankingRules } from './candidate.ts';

/**
 * Ranks pods for eviction under a signal, omitting finished ones. The order is the kubelet's (rankMemoryPressure,
 * rankPIDPressure, rankDiskPressureFunc), with the additions in `evictionOrder`, and ties broken by namespace, name and UID.
 */
export function rankCandidates(
  pods: readonly Pod[],
  usage: UsageByUid,
  rules: RankingRules,
): readonly Candidate[] {
  return pods
    .filter((pod) => !isFinished(pod))
    .map((pod) => candidateOf(pod, usage, rules))
    .toSorted(evictionOrder(rules.signal));
}

/** A candidate without the full pod, so that it can be rebuilt from an audit record and ranked again with other values. */
export type RankKeys = Omit<Candidate, 'pod'> & { readonly pod: Pick<Pod, 'namespace' | 'name' | 'uid'> };

/**
 * The eviction order for a signal. Memory and disk rank pods over their requests first, then by priority, then by how far over
 * they are. Process IDs rank by priority, then by count.
 *
 * For memory and disk, a pod without statistics comes before all others, as in the kubelet. nodeqos adds one step ahead of
 * priority: it promotes a pod over its request that is marked `evict: first` or, for memory, is stuck at memory.high.
 */
export function evictionOrder(signal: Signal): Comparator<RankKeys> {
  const amount = orderedBy(unmeasuredFirst, mostFirst);
  return starvedResource(signal) === 'pids'
    ? orderedBy(lowPriorityFirst, amount, byIdentity)
    : orderedBy(unmeasuredFirst, exceedingFirst, promotedFirst, lowPriorityFirst, amount, byIdentity);
}

const unmeasuredFirst = whereFirst<RankKeys>((candidate) => candidate.usage === undefined);
const exceedingFirst = whereFirst<RankKeys>((candidate) => candidate.exceeds);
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
