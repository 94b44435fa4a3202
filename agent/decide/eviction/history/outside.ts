// Infers the memory usage outside the pods, which is not read directly. It is the memory that is neither available nor used by a
// pod.

import { greatest, least } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import type { GrowthSample, OutsideUsage } from './history.ts';

/** Memory that a pod releases can take this long to show as available, as after an OOM kill. */
const RELEASE_LAG_MS = 2000;

type Amounts = Omit<GrowthSample, 'outside'>;

/**
 * The usage outside the pods at a new sample, for each signal. If the pods' total usage drops but available memory does not rise,
 * the difference is not counted as growth outside the pods: a pod could not be read, or has only just released that memory.
 */
export function outsideUsage(now: Amounts, earlier: readonly GrowthSample[]): GrowthSample['outside'] {
  const before = earlier.at(-1);
  // A release shows as a drop between two samples, so it is dated by the later sample.
  const recent = earlier.filter((_, index) => now.atMs - (earlier[index + 1] ?? now).atMs <= RELEASE_LAG_MS);
  const releasedBytes = greatest(0n, ...recent.map(({ podsBytes }) => podsBytes - now.podsBytes));
  const vanishedBytes = before === undefined ? 0n : onlyIn(before, now) - onlyIn(now, before);
  const outside = new Map<Signal, OutsideUsage>(before?.outside);
  for (const [signal, leftBytes] of now.leftBytes) {
    const apparentBytes = -leftBytes - now.podsBytes;
    const previous = outside.get(signal) ?? { bytes: apparentBytes, unreadBytes: 0n };
    const riseBytes = greatest(0n, apparentBytes - previous.bytes);
    const lastSeenBytes = greatest(0n, previous.unreadBytes + vanishedBytes);
    // If most of the unreadable pods' memory has become available, they have really exited, so count only the part that has not.
    const unreadBytes = riseBytes * 2n < lastSeenBytes ? riseBytes : lastSeenBytes;
    const bytes = apparentBytes - least(riseBytes, unreadBytes + releasedBytes);
    outside.set(signal, { bytes, unreadBytes, releasedBytes, laggingBytes: least(riseBytes, releasedBytes) });
  }
  return outside;
}

/** The total usage of the pods that are listed in both samples, but were measured only in `one`. */
function onlyIn(one: Amounts, other: Amounts): bigint {
  let sumBytes = 0n;
  for (const [uid, bytes] of one.heldBytes)
    if (!other.heldBytes.has(uid) && other.starts.has(uid)) sumBytes += bytes;
  return sumBytes;
}
