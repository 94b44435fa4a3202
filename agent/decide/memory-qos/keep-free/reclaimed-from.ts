// Which workloads have given up page cache lately, so that `status` and `explain` can tell why a backup is slow.

import { RECLAIM_REASONS, type ReclaimedFrom, type ReclaimReason } from '#agent/model/agent-state.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { sumOf } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';

/** What a workload has given since it last went a minute without a request. */
interface Episode {
  readonly bytesByReason: Readonly<Partial<Record<ReclaimReason, bigint>>>;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

/** By cgroup. */
export type Episodes = ReadonlyMap<string, Episode>;

export function withReclaimed(
  before: Episodes,
  { cgroup, bytes, reason }: Pick<ReclaimedFrom, 'cgroup' | 'bytes' | 'reason'>,
  atMs: number,
): Episodes {
  const episodes = new Map(ongoing(before, atMs));
  const last = episodes.get(cgroup);
  const bytesByReason = { ...last?.bytesByReason, [reason]: (last?.bytesByReason[reason] ?? 0n) + bytes };
  return episodes.set(cgroup, { bytesByReason, firstAtMs: last?.firstAtMs ?? atMs, lastAtMs: atMs });
}

/** The workloads that were asked within the last minute. Whoever has given most comes first. */
export function reclaimedWorkloads(episodes: Episodes, atMs: number): readonly ReclaimedFrom[] {
  return ongoing(episodes, atMs)
    .map(([cgroup, { bytesByReason, firstAtMs }]) => {
      const bytesFor = (reason: ReclaimReason): bigint => bytesByReason[reason] ?? 0n;
      const reason = RECLAIM_REASONS.reduce((a, b) => (bytesFor(b) > bytesFor(a) ? b : a));
      return {
        cgroup,
        bytes: sumOf(RECLAIM_REASONS, bytesFor),
        reason,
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

function ongoing(episodes: Episodes, atMs: number): readonly (readonly [string, Episode])[] {
  return [...episodes].filter(([, { lastAtMs }]) => atMs - lastAtMs < MINUTE_MS);
}
