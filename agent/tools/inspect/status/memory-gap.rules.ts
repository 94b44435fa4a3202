import type { SignalAmounts } from '#agent/model/node.ts';
import { humanBytes } from '#agent/text/human.ts';
import { magnitude } from '#config/numbers/bytes.ts';

/** The facts that may explain a gap between memory.available and MemAvailable. */
export interface GapEvidence {
  /** The numbers of /proc/meminfo, in bytes. */
  readonly meminfo: Pick<ReadonlyMap<string, bigint>, 'get'>;
  readonly isFromSummary: boolean;
  /** The node is a container. */
  readonly isNested?: boolean;
  /** The node is a plain directory, so no kernel keeps its files consistent. */
  readonly isPlainFiles?: boolean;
}

const KERNEL_MEMORY = ['SUnreclaim', 'KernelStack', 'PageTables', 'Percpu'];

/**
 * A note on a gap of more than a twentieth of the capacity; undefined for a smaller one. It names a cause only if
 * that was measured and covers at least half of the gap.
 */
export function memoryGapNote(
  {
    available,
    capacity,
    arcBytes = 0n,
    gpuReclaimBytes = 0n,
    watermarkBytes = 0n,
    honestBytes,
  }: Pick<
    SignalAmounts,
    'available' | 'capacity' | 'arcBytes' | 'gpuReclaimBytes' | 'watermarkBytes' | 'honestBytes'
  >,
  memAvailableBytes: bigint,
  evidence: GapEvidence | undefined,
): string | undefined {
  const gapBytes = available - memAvailableBytes;
  if (magnitude(gapBytes) * 20n <= capacity) return undefined;
  const omitted: readonly (readonly [bigint, string])[] = [
    [arcBytes, 'that the cache of ZFS can give back'],
    [gpuReclaimBytes, 'that GPU drivers can give back'],
    [watermarkBytes, 'because vm.watermark_scale_factor is raised'],
  ];
  const [missedBytes, missed] = omitted.reduce((most, one) => (one[0] > most[0] ? one : most));
  const cause =
    gapBytes > 0n && missedBytes * 2n >= gapBytes
      ? `MemAvailable misses ${humanBytes(missedBytes)} ${missed}`
      : evidence &&
        causeOf(gapBytes, capacity, evidence, honestBytes !== undefined && honestBytes <= available);
  const otherwise =
    evidence?.isPlainFiles === true
      ? `no kernel keeps these files in step; to change the first, ${gapBytes > 0n ? 'raise' : 'lower'} anon in the root's memory.stat`
      : 'the cause is not known';
  return `The two are ${humanBytes(magnitude(gapBytes))} apart: ${cause ?? otherwise}.`;
}

function causeOf(
  gapBytes: bigint,
  capacityBytes: bigint,
  { meminfo, isFromSummary, isNested }: GapEvidence,
  isCacheProtected: boolean,
): string | undefined {
  const covers = (bytes: bigint): boolean => bytes * 2n >= magnitude(gapBytes);
  if (isNested === true) return "the first counts only the node's container, the second its whole host";
  if (isFromSummary)
    return "the first is from the kubelet's summary, the second from /proc/meminfo at another time";
  const totalBytes = meminfo.get('MemTotal') ?? capacityBytes;
  if (covers(gapBytes > 0n ? capacityBytes - totalBytes : totalBytes - capacityBytes)) {
    return `the first is of a capacity of ${humanBytes(capacityBytes)}, while MemTotal is ${humanBytes(totalBytes)}`;
  }
  const keys = gapBytes > 0n ? KERNEL_MEMORY : ['Active(file)'];
  const bytes = keys.reduce((sum, key) => sum + (meminfo.get(key) ?? 0n), 0n);
  if (!covers(bytes)) return undefined;
  const effect = isCacheProtected
    ? 'and MemAvailable counts protected page cache as available'
    : 'so pods may be evicted while memory could be reclaimed';
  return gapBytes > 0n
    ? `${humanBytes(bytes)} of slab and other kernel memory are not in the kubelet's number, so memory can run out without the kubelet noticing`
    : `the kubelet counts ${humanBytes(bytes)} of active page cache as used, ${effect}`;
}
