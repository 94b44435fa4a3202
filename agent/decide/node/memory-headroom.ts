import { humanBytes, humanDuration } from '#agent/text/human.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';

/** The memory that memory.available counts as free although no pod can use it. */
export interface HiddenMemory {
  readonly capacityBytes: bigint;
  /** Unreclaimable kernel memory and the free pages that the kernel reserves for itself; absent if unknown. */
  readonly kernelBytes?: bigint;
  /** The agent's own page cache that memory.min protects; absent if no agent runs with such protection. */
  readonly ownProtectedBytes?: bigint;
}

/** How much a pod can still allocate between its eviction and the kernel's OOM killer. */
export interface MemoryHeadroom extends Omit<HiddenMemory, 'capacityBytes'> {
  readonly thresholdBytes: bigint;
  /** The lowest level to which `profile: protect` lets a leak take available memory: normally the kubelet's hard threshold. */
  readonly floorBytes?: bigint;
  /** The memory left between an eviction and an OOM kill. It is an upper bound, since drivers use memory that /proc/meminfo omits. */
  readonly roomBytes: bigint;
  /** Set with `eviction.availability: honest`, under which available memory already excludes `kernelBytes`. */
  readonly isHonest?: true;
  /** How long an evicted pod can go on growing; absent if nodeqos stops it at once. */
  readonly growsForMs?: number;
}

/** The reference leak rate: 100 MB/s. */
const LEAK_BYTES_PER_MS = 100_000;
/** About a third of a second of a 100 MB/s leak, which is the time to notice it, record the eviction and kill the pod. */
const MIN_HEADROOM_BYTES = 32n * MIB;
/** How long the kubelet takes to stop an evicted pod: its minimum grace period of 2 s, plus its own delays. */
const KUBELET_ENDS_POD_MS = 4000;
const ADVISED_HEADROOM_BYTES = 200n * MIB;

/** The headroom below the hard memory.available threshold; null if there is no such threshold. */
export function memoryHeadroom(
  thresholds: readonly Threshold[],
  { capacityBytes, ...hidden }: HiddenMemory,
  eviction?: Pick<NodeQosSettings['eviction'], 'availability' | 'evictor'>,
): MemoryHeadroom | null {
  const hard = thresholds.find(({ signal, type }) => signal === 'memory.available' && type === 'hard');
  if (hard === undefined) return null;
  const thresholdBytes = amountIn(hard.value, capacityBytes);
  const isHonest = eviction?.availability === 'honest';
  const floorBytes = hard.basis?.restingBytes;
  return {
    thresholdBytes,
    floorBytes,
    ...hidden,
    roomBytes: greatest(0n, (floorBytes ?? thresholdBytes) - (isHonest ? 0n : (hidden.kernelBytes ?? 0n))),
    isHonest: isHonest || undefined,
    growsForMs: eviction?.evictor === 'api' ? KUBELET_ENDS_POD_MS : undefined,
  };
}

export function headroomText(headroom: MemoryHeadroom): string {
  const { thresholdBytes, floorBytes, roomBytes, growsForMs } = headroom;
  const level = floorBytes === undefined ? 'hard memory threshold' : 'memory floor';
  const lasts = humanDuration(Math.round(Number(roomBytes) / LEAK_BYTES_PER_MS));
  const headroomPhrase =
    roomBytes === 0n ? 'no room' : `at most ${humanBytes(roomBytes)} (${lasts} at 100 MB/s)`;
  return [
    `the ${level} of ${humanBytes(floorBytes ?? thresholdBytes)} leaves ${headroomPhrase} before the kernel's OOM killer`,
    ...hiddenParts(headroom),
    ...(growsForMs === undefined
      ? []
      : [
          `with the evictor api a pod can grow for ${humanDuration(growsForMs)} until the kubelet has ended it, so a leak above ${Math.floor(Number(roomBytes) / growsForMs / 1000)} MB/s can get there first`,
        ]),
  ].join('; ');
}

function hiddenParts({ kernelBytes, ownProtectedBytes, isHonest }: MemoryHeadroom): readonly string[] {
  if (isHonest === true) return ["the kernel's own memory already counts as used"];
  return [
    kernelBytes === undefined
      ? "the kernel's own memory is not known"
      : `the kernel holds ${humanBytes(kernelBytes)} that count as available`,
    ...(ownProtectedBytes === undefined
      ? []
      : [`nodeqos acts up to ${humanBytes(ownProtectedBytes)} earlier for its own protected pages`]),
  ];
}

/** Where the kubelet's hard thresholds have to be changed. */
export function hardThresholdSetting(hasEvictionHardFlag: boolean): string {
  return hasEvictionHardFlag ? "the kubelet's flag --eviction-hard" : 'evictionHard';
}

/** The remedy for too little headroom; undefined if there is enough. */
export function headroomRemedy(
  { roomBytes, kernelBytes = 0n, isHonest, growsForMs }: MemoryHeadroom,
  hasEvictionHardFlag = false,
): string | undefined {
  const growthBytes = BigInt((growsForMs ?? 0) * LEAK_BYTES_PER_MS);
  if (roomBytes >= greatest(MIN_HEADROOM_BYTES, growthBytes)) return undefined;
  const advisedBytes = (isHonest === true ? 0n : kernelBytes) + greatest(ADVISED_HEADROOM_BYTES, growthBytes);
  const amount = `${Math.ceil(Number(advisedBytes / MIB) / 100) * 100}Mi`;
  return growsForMs === undefined
    ? `raise memory.available to ${amount} in ${hardThresholdSetting(hasEvictionHardFlag)} (and any reservedMemory by as much), or in eviction.thresholds.hard of nodeqos.yaml`
    : `write eviction.evictor: auto, which stops the pod's growth at once, or raise memory.available to ${amount} in eviction.thresholds.hard`;
}
