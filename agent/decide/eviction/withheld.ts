import { formatDuration } from '../../../config/numbers/duration.ts';
import type { PendingEviction, Withheld } from '../../model/eviction.ts';
import type { Observation } from '../../model/observation.ts';
import type { Candidate, RankingRules } from './ranking/candidate.ts';
import { candidateExclusion } from './ranking/eligibility.ts';

/** This sample has already been acted on. */
export const UNCHANGED_SAMPLE = 'no new sample since the last tick';

/** Pods cannot be ranked before the first statistics arrive. */
export const NO_STATISTICS = 'there are no pod statistics yet';

/** The pod list is stale. Like all reasons here, the text is stable from tick to tick, so that it is logged once. */
export function outdatedList(
  maxPodListAgeMs: number,
  { podsAgeMs, podsError }: Pick<Observation, 'podsAgeMs' | 'podsError'>,
): string {
  const what =
    podsAgeMs === Number.POSITIVE_INFINITY
      ? 'there is no usable list of pods'
      : `the list of pods is older than ${formatDuration(maxPodListAgeMs)}`;
  return podsError === undefined ? what : `${what}: ${podsError}`;
}

/** The pending evictions will free enough. */
export function coveredBy(pending: readonly PendingEviction[]): string {
  const names = pending.map(({ namespace, name }) => `${namespace}/${name}`).join(', ');
  const how = pending.every(({ goneAtMs }) => goneAtMs !== undefined)
    ? 'evicted'
    : 'evicted and still terminating';
  return `${names}: ${how}, and enough will be freed`;
}

/** Every pod is excluded: counts them by reason. */
export function exclusionSummary(
  candidates: readonly Candidate[],
  rules: RankingRules,
  { unlistedPods = 0 }: Observation,
): string {
  if (candidates.length === 0) {
    return unlistedPods === 0
      ? 'there is no pod on this node'
      : 'the list names none of the pods that run here';
  }
  const counts = new Map<string, number>();
  for (const { kind } of candidates.flatMap((candidate) => candidateExclusion(candidate, rules) ?? [])) {
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  const kinds = [...counts].map(([kind, count]) => `${count} ${kind}`).toSorted();
  return `no pod may be evicted (${kinds.join(', ')})`;
}

/** Keeps the first reason for each signal, plus one for each pod that a limit holds back. */
export function oncePerSignal(reasons: readonly Withheld[]): readonly Withheld[] {
  return reasons.filter(
    (one, index) =>
      reasons.findIndex(({ signal, pod }) => signal === one.signal && pod === one.pod) === index,
  );
}
