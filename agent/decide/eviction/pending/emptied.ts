// Whether an evicted pod's memory is back. Its tasks do not tell: the sandbox stays for a while, and one that waits for a dead
// disk for weeks.

import type { PodUsage } from '#agent/model/pod.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { countedMemoryBytes } from '../signals/accounting.ts';

/** More than the pause process and the pod's cgroups take. */
const SANDBOX_BYTES = 2n * MIB;
/** The memory is back once one part in this many is left. */
const REMAINDER_DIVISOR = 10n;

/** Whether the pod has given back nearly all that it held. Not if either amount is unknown. */
export function isMemoryBack(before: PodUsage | undefined, now: PodUsage | undefined): boolean {
  const [beforeBytes, nowBytes] = [heldBytes(before), heldBytes(now)];
  return beforeBytes !== undefined && nowBytes !== undefined && nowBytes * REMAINDER_DIVISOR < beforeBytes;
}

/** Whether the pod holds no more than its sandbox does, so that ending it frees nothing. */
export function isEmptied(usage: PodUsage | undefined): boolean {
  return usage?.taskCount !== undefined && (heldBytes(usage) ?? SANDBOX_BYTES) < SANDBOX_BYTES;
}

/** Page cache outlives the processes, and so says nothing about them. */
function heldBytes(usage: PodUsage = {}): bigint | undefined {
  return countedMemoryBytes(usage, { availability: 'honest', swap: 'ignore' });
}
