// Tracks which workloads the agent has recently reclaimed from, so that `status` and `explain` can say why, for example, a backup
// is slow.

import { RECLAIM_REASONS, type ReclaimedFrom, type ReclaimReason } from '#agent/model/agent-state.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { sumOf } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import type { ReclaimTarget } from './reclaim-target.ts';

/** The memory reclaimed from one workload in a series of requests. A minute without a request ends the episode. */
interface Episode {
  readonly bytesByReason: Readonly<Partial<Record<ReclaimReason, bigint>>>;
  readonly isLeftover?: true;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

/** The current episode of each workload, by cgroup. */
export type ReclaimEpisodes = ReadonlyMap<string, Episode>;

export function withReclaimed(
  before: ReclaimEpisodes,
  { cgroup, bytes, reason, isLeftover }: ReclaimTarget & { readonly reason: ReclaimReason },
  atMs: number,
): ReclaimEpisodes {
  const episodes = new Map(ongoing(before, atMs));
  const last = episodes.get(cgroup);
  const bytesByReason = { ...last?.bytesByReason, [reason]: (last?.bytesByReason[reason] ?? 0n) + bytes };
  return episodes.set(cgroup, {
    bytesByReason,
    isLeftover,
    firstAtMs: last?.firstAtMs ?? atMs,
    lastAtMs: atMs,
  });
}

/** The workloads that were reclaimed from within the last minute, with the largest amount first. */
export function reclaimedWorkloads(episodes: ReclaimEpisodes, atMs: number): readonly ReclaimedFrom[] {
  return ongoing(episodes, atMs)
    .map(([cgroup, { bytesByReason, isLeftover, firstAtMs }]) => {
      const bytesFor = (reason: ReclaimReason): bigint => bytesByReason[reason] ?? 0n;
      const reason = RECLAIM_REASONS.reduce((a, b) => (bytesFor(b) > bytesFor(a) ? b : a));
      return {
        cgroup,
        bytes: sumOf(RECLAIM_REASONS, bytesFor),
        reason,
        isLeftover,
        overMs: Math.round(atMs - firstAtMs),
      };
    })
    .sort(
      orderedBy<ReclaimedFrom>(
        byNumber(({ bytes }) => -Number(bytes)),
        byText(({ cgroup }) => cgroup),
      ),
    );
}

function ongoing(episodes: ReclaimEpisodes, atMs: number): readonly (readonly [string, Episode])[] {
  return [...episodes].filter(([, { lastAtMs }]) => atMs - lastAtMs < MINUTE_MS);
}
