import { MIB } from '../../../../config/numbers/bytes.ts';
import { amountIn } from '../../../../config/numbers/percent.ts';
import type { Threshold } from '../../../../config/signal.ts';
import { humanBytes, humanDuration } from '../../../text/human.ts';

/** What memory.available counts as free on a node although no pod can have it. */
export interface HiddenMemory {
  readonly capacityBytes: bigint;
  /** Unreclaimable kernel memory and the kernel's reserve; absent if the node does not say. */
  readonly kernelBytes?: bigint;
  /** The agent's protected page cache; absent if no protected agent runs. */
  readonly ownProtectedBytes?: bigint;
}

/** How much a pod can still allocate between the hard memory threshold and the kernel's OOM killer. */
export interface MemoryHeadroom extends Omit<HiddenMemory, 'capacityBytes'> {
  readonly thresholdBytes: bigint;
  /** An upper bound: drivers hold memory that /proc/meminfo does not list. */
  readonly roomBytes: bigint;
}

/** The reference leak rate: 100 MB/s. */
const LEAK_BYTES_PER_MS = 100_000;
/** A third of a second of that leak: a tick to notice it, the records, and the kill. */
const MIN_HEADROOM_BYTES = 32n * MIB;
const ADVISED_HEADROOM_BYTES = 200n * MIB;

/**
 * The headroom below the hard memory.available threshold; null without one. The agent's own pages cost none
 * (own-pages.ts).
 */
export function memoryHeadroom(
  thresholds: readonly Threshold[],
  { capacityBytes, ...hidden }: HiddenMemory,
): MemoryHeadroom | null {
  const hard = thresholds.find(({ signal, type }) => signal === 'memory.available' && type === 'hard');
  if (hard === undefined) return null;
  const thresholdBytes = amountIn(hard.value, capacityBytes);
  const left = thresholdBytes - (hidden.kernelBytes ?? 0n);
  return { thresholdBytes, ...hidden, roomBytes: left > 0n ? left : 0n };
}

/** Describes the headroom and its components. */
export function headroomText({
  thresholdBytes,
  kernelBytes,
  ownProtectedBytes,
  roomBytes,
}: MemoryHeadroom): string {
  const lasts = humanDuration(Math.round(Number(roomBytes) / LEAK_BYTES_PER_MS));
  const room = roomBytes === 0n ? 'no room' : `at most ${humanBytes(roomBytes)} (${lasts} at 100 MB/s)`;
  return [
    `the hard memory threshold of ${humanBytes(thresholdBytes)} leaves ${room} before the kernel's OOM killer`,
    kernelBytes === undefined
      ? "the kernel's own memory is not known"
      : `the kernel holds ${humanBytes(kernelBytes)} that count as available`,
    ...(ownProtectedBytes === undefined
      ? []
      : [`nodeqos acts up to ${humanBytes(ownProtectedBytes)} earlier for its own protected pages`]),
  ].join('; ');
}

/** The remedy for too little headroom; undefined if there is enough. */
export function headroomRemedy({ roomBytes, kernelBytes = 0n }: MemoryHeadroom): string | undefined {
  if (roomBytes >= MIN_HEADROOM_BYTES) return undefined;
  const hundreds = Math.ceil(Number((kernelBytes + ADVISED_HEADROOM_BYTES) / MIB) / 100);
  return `raise memory.available to ${hundreds * 100}Mi in evictionHard, or in eviction.thresholds.hard of nodeqos.yaml`;
}
