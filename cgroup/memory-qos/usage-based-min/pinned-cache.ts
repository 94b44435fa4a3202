// Limits how much page cache the pods' memory.min may pin, since the kernel would rather OOM-kill than reclaim that cache. This
// applies to `protection: safe` with TieredReservation or Hard.
//
// Each pod has to be capped, not just kubepods: when kubepods reaches its memory.max, only its children's memory.min counts.
import { greatest, least } from '#config/numbers/bytes.ts';

/** A pod that asks for a memory.min. */
export interface MinRequest {
  /** The memory.min that the pod would have if the node had plenty of memory. */
  readonly wantedBytes: bigint;
  /** The pod's memory that reclaim cannot take anyway. */
  readonly unreclaimableBytes: bigint;
  /** The page cache that the pod has and is known to need. */
  readonly provenBytes: bigint;
  /** The page cache that the pod may need, including what it is about to read. */
  readonly likelyBytes: bigint;
  /** The memory.min that the pod was granted at the previous reading; 0 at its first. */
  readonly grantedBytes: bigint;
}

/** memory.min may pin page cache up to half of the spare memory. The rest covers growth while memory.min is being lowered. */
export function maxPinnedBytes(spareBytes: bigint): bigint {
  return greatest(spareBytes, 0n) / 2n;
}

/** How much page cache a memory.min can pin: the part above the pod's unreclaimable memory. */
export function pinnedCacheBytes(minBytes: bigint, unreclaimableBytes: bigint): bigint {
  return greatest(minBytes - unreclaimableBytes, 0n);
}

/** Each pod's memory.min: its unreclaimable memory plus a share of the node's spare memory, at most `wantedBytes` in all. */
export function grantedMins(requests: readonly MinRequest[], spareBytes: bigint): readonly bigint[] {
  let leftBytes = (maxPinnedBytes(spareBytes) * 4n) / 5n;
  let shares = requests.map(() => 0n);
  // Share out in three rounds: first for cache that pods are known to need, then for cache that they may need, then the rest. If
  // a round cannot be met in full, all pods are cut in proportion.
  for (const key of ['provenBytes', 'likelyBytes', 'wantedBytes'] as const) {
    const asked = requests.map((one, at) =>
      greatest(
        least(one[key], pinnedCacheBytes(one.wantedBytes, one.unreclaimableBytes)) - (shares[at] ?? 0n),
        0n,
      ),
    );
    const askedBytes = asked.reduce((all, bytes) => all + bytes, 0n);
    if (askedBytes === 0n) continue;
    const givenBytes = least(askedBytes, leftBytes);
    shares = shares.map((bytes, at) => bytes + ((asked[at] ?? 0n) * givenBytes) / askedBytes);
    leftBytes -= givenBytes;
  }
  return requests.map(({ wantedBytes, unreclaimableBytes, grantedBytes }, at) => {
    const share = shares[at] ?? 0n;
    if (unreclaimableBytes + share >= wantedBytes) return wantedBytes;
    const pinnedBytes = pinnedCacheBytes(grantedBytes, unreclaimableBytes);
    // Keep the current value if it is close enough, to avoid a write.
    const isNear = pinnedBytes * 10n >= share * 9n && pinnedBytes * 4n <= share * 5n;
    return isNear && share > 0n && grantedBytes <= wantedBytes ? grantedBytes : unreclaimableBytes + share;
  });
}
