// Which workloads have given up page cache lately, so that `status` and `explain` can tell why a backup is slow.

import type { ReclaimedWorkload, ReclaimReason } from '#agent/model/reclaimed-workload.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';

/** What a workload has given since it last went a minute without a request. */
interface Episode {
  readonly bytes: bigint;
  readonly reason: ReclaimReason;
  readonly firstAtMs: number;
  readonly lastAtMs: number;
}

/** By cgroup. */
export type Episodes = ReadonlyMap<string, Episode>;

export function withReclaimed(
  before: Episodes,
  { cgroup, bytes, reason }: Pick<ReclaimedWorkload, 'cgroup' | 'bytes' | 'reason'>,
  atMs: number,
): Episodes {
  const episodes = new Map(ongoing(before, atMs));
  const { bytes: earlierBytes = 0n, firstAtMs = atMs } = episodes.get(cgroup) ?? {};
  return episodes.set(cgroup, { bytes: earlierBytes + bytes, reason, firstAtMs, lastAtMs: atMs });
}

/** The workloads that were asked within the last minute. Whoever has given most comes first. */
export function reclaimedWorkloads(episodes: Episodes, atMs: number): readonly ReclaimedWorkload[] {
  return ongoing(episodes, atMs)
    .map(([cgroup, { bytes, reason, firstAtMs }]) => ({
      cgroup,
      bytes,
      reason,
      overMs: Math.round(atMs - firstAtMs),
    }))
    .sort(
      orderedBy<ReclaimedWorkload>(
        byNumber(({ bytes }) => -Number(bytes)),
        byText(({ cgroup }) => cgroup),
      ),
    );
}

function ongoing(episodes: Episodes, atMs: number): readonly (readonly [string, Episode])[] {
  return [...episodes].filter(([, { lastAtMs }]) => atMs - lastAtMs < MINUTE_MS);
}
