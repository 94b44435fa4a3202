// Caps the pods' memory.min under TieredReservation or Hard with `protection: safe`. The part of a value above the pod's
// unreclaimable memory is called a loan: it pins page cache, and the kernel would rather OOM-kill than reclaim it. All loans
// together stay within half of the spare memory, which is what is available above the eviction thresholds. Capping only kubepods
// would not be enough: when kubepods reaches its memory.max, reclaim ignores its memory.min and honours those of its children.
import { greatest, least } from '#config/numbers/bytes.ts';

/** A pod that asks for a memory.min. */
export interface Borrower {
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
export function mostLentBytes(spareBytes: bigint): bigint {
  return greatest(spareBytes, 0n) / 2n;
}

/** How much page cache a memory.min can pin: the part above the pod's unreclaimable memory. */
export function lentBytes(minBytes: bigint, unreclaimableBytes: bigint): bigint {
  return greatest(minBytes - unreclaimableBytes, 0n);
}

/**
 * Returns each pod's memory.min: its unreclaimable memory plus a share of the node's spare memory, at most `wantedBytes` in all.
 * Shares are given out in three rounds: for page cache that pods are known to need, for cache that they may need, and for the
 * rest of `wantedBytes`. If a round cannot be met in full, all pods are cut in proportion. A current memory.min close to the
 * result is kept, to avoid writes.
 */
export function grantedMins(borrowers: readonly Borrower[], spareBytes: bigint): readonly bigint[] {
  let leftBytes = (mostLentBytes(spareBytes) * 4n) / 5n;
  let shares = borrowers.map(() => 0n);
  for (const key of ['provenBytes', 'likelyBytes', 'wantedBytes'] as const) {
    const asked = borrowers.map((one, at) =>
      greatest(least(one[key], lentBytes(one.wantedBytes, one.unreclaimableBytes)) - (shares[at] ?? 0n), 0n),
    );
    const askedBytes = asked.reduce((all, bytes) => all + bytes, 0n);
    if (askedBytes === 0n) continue;
    const givenBytes = least(askedBytes, leftBytes);
    shares = shares.map((bytes, at) => bytes + ((asked[at] ?? 0n) * givenBytes) / askedBytes);
    leftBytes -= givenBytes;
  }
  return borrowers.map(({ wantedBytes, unreclaimableBytes, grantedBytes }, at) => {
    const share = shares[at] ?? 0n;
    if (unreclaimableBytes + share >= wantedBytes) return wantedBytes;
    const heldBytes = lentBytes(grantedBytes, unreclaimableBytes);
    const isNear = heldBytes * 10n >= share * 9n && heldBytes * 4n <= share * 5n;
    return isNear && share > 0n && grantedBytes <= wantedBytes ? grantedBytes : unreclaimableBytes + share;
  });
}
