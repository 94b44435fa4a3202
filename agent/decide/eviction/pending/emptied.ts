// Determines from an evicted pod's usage whether it has released its memory. Counting its processes would not work: the sandbox
// stays for a while, and a process that waits for a dead disk can stay for weeks.

import { countedMemoryBytes } from '#agent/decide/signals/accounting.ts';
import type { PodUsage } from '#agent/model/pod.ts';
import { MIB } from '#config/numbers/bytes.ts';

/** An upper bound on the memory of the pause process and the pod's empty cgroups. */
const SANDBOX_BYTES = 2n * MIB;
/** An evicted pod's memory counts as released once less than a tenth of it is left. */
const REMAINDER_DIVISOR = 10n;

/** Whether the pod has released nearly all its memory; false if either amount is unknown. */
export function isMemoryReleased(before: PodUsage | undefined, now: PodUsage | undefined): boolean {
  const [beforeBytes, nowBytes] = [unreclaimableBytes(before), unreclaimableBytes(now)];
  return beforeBytes !== undefined && nowBytes !== undefined && nowBytes * REMAINDER_DIVISOR < beforeBytes;
}

/** Whether the pod's cgroup uses no more memory than a sandbox does, so that evicting the pod would free nothing. */
export function isEmptied(usage: PodUsage | undefined): boolean {
  return usage?.taskCount !== undefined && (unreclaimableBytes(usage) ?? SANDBOX_BYTES) < SANDBOX_BYTES;
}

/** A pod's memory without its page cache, which stays after the processes have exited. */
function unreclaimableBytes(usage: PodUsage = {}): bigint | undefined {
  return countedMemoryBytes(usage, { availability: 'honest', swap: 'ignore' });
}
