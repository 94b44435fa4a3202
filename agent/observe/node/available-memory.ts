// Corrections to the kernel's estimate of available memory (si_mem_available).
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { greatest, least, MIB, magnitude, sumOf } from '#config/numbers/bytes.ts';
import type { Machine, Meminfo } from './machine.ts';

/** The default of vm.watermark_scale_factor, in ten-thousandths of the memory. */
const DEFAULT_SCALE_FACTOR = 10n;
/** A generous size for a directory entry together with its inode. */
const DENTRY_BYTES = 2048n;

/**
 * How much higher MemAvailable would be with the default watermarks; undefined if they were not raised. Higher ones make kswapd start
 * sooner, but pods can still allocate that memory. The estimate is recomputed from its parts, since the kernel clamps its own at zero.
 */
export function readWatermarkBytes(
  files: FileTree,
  meminfo: Meminfo,
  { pageSizeBytes, nesting }: Machine,
): bigint | undefined {
  if (nesting?.hasOwnMeminfo === true || scaleFactor(files) <= DEFAULT_SCALE_FACTOR) return undefined;
  const [freeBytes, availableBytes] = [meminfo.get('MemFree'), meminfo.get('MemAvailable')];
  const reservePages = lowmemReservePages(files, meminfo.get('MemTotal'));
  if (freeBytes === undefined || availableBytes === undefined || reservePages === undefined) return undefined;
  const { lowBytes, highBytes } = defaultWatermarks(files, meminfo);
  const reclaimableBytes =
    countedBytes(pageCacheBytes(meminfo), lowBytes) +
    countedBytes(meminfo.get('SReclaimable') ?? 0n, lowBytes);
  const reserveBytes = highBytes + reservePages * BigInt(pageSizeBytes);
  return positive(freeBytes + reclaimableBytes - reserveBytes - availableBytes);
}

/**
 * The free memory above which kswapd has no reason to run: the sum of each zone's high watermark and lowmem reserve
 * (calculate_totalreserve_pages). Without /proc/zoneinfo, the default watermarks are assumed.
 */
export function readKswapdFloorBytes(files: FileTree, meminfo: Meminfo, { pageSizeBytes }: Machine): bigint {
  const zones = readZones(files);
  if (zones.length === 0) return defaultWatermarks(files, meminfo).highBytes;
  const pages = sumOf(zones, (zone) => least(zone.managedPages, zone.highPages + zone.reservePages));
  return pages * BigInt(pageSizeBytes);
}

/** The idle pages that GPU drivers keep for reuse. They give them back under pressure, but MemAvailable counts them as used. */
export function gpuReclaimIn(meminfo: Meminfo): bigint | undefined {
  return positive(meminfo.get('GPUReclaim') ?? 0n);
}

/**
 * The free pages on the per-CPU lists, which MemAvailable omits. From Linux 6.7 they can be an eighth of the memory. /proc/zoneinfo is
 * long on a large machine, so it is read only while less than an eighth is available, and the result is capped at the difference.
 */
export function readCpuListBytes(
  files: FileTree,
  meminfo: Meminfo,
  { pageSizeBytes, nesting }: Machine,
): bigint | undefined {
  const [totalBytes = 0n, availableBytes] = [meminfo.get('MemTotal'), meminfo.get('MemAvailable')];
  if (availableBytes === undefined || nesting?.hasOwnMeminfo === true) return undefined;
  const mostBytes = totalBytes / 8n - availableBytes;
  if (mostBytes <= 0n) return undefined;
  return positive(least(BigInt(cpuListPages(files, meminfo) * pageSizeBytes), mostBytes));
}

/** A page that joins or leaves the per-CPU lists nearly always leaves or joins one of these counters. */
const OFF_THE_LISTS = ['MemFree', 'AnonPages', 'Cached', 'Buffers', 'Slab'] as const;
/** A count of the per-CPU pages is reused up to `times` times, while the sum of OFF_THE_LISTS has changed by less than `bytes`. */
const REUSE = { bytes: 8n * MIB, times: 9 } as const;

const cpuLists = new WeakMap<
  FileTree,
  { readonly pages: number; readonly offBytes: bigint; reuses: number }
>();

/** The kernel prints /proc/zoneinfo under each zone's lock, with interrupts off, so it is read only when the lists may have changed. */
export function cpuListPages(files: FileTree, meminfo: Meminfo): number {
  const offBytes = OFF_THE_LISTS.reduce((sum, key) => sum + (meminfo.get(key) ?? 0n), 0n);
  const last = cpuLists.get(files);
  if (last !== undefined && last.reuses < REUSE.times && magnitude(offBytes - last.offBytes) < REUSE.bytes) {
    last.reuses += 1;
    return last.pages;
  }
  let pages = 0;
  for (const [, count] of textOf(files, 'proc/zoneinfo').matchAll(/ count: +(\d+)/g)) pages += Number(count);
  cpuLists.set(files, { pages, offBytes, reuses: 0 });
  return pages;
}

/**
 * The part of `slabBytes` that reclaim cannot free, such as the inodes of open or watched files; undefined if there is no evidence of
 * any. Freeable slab belongs to unused dentries or to page cache, so any slab beyond those two is taken to be in use.
 */
export function readSlabInUseBytes(
  files: FileTree,
  slabBytes: bigint,
  cacheBytes: bigint,
): bigint | undefined {
  if (slabBytes <= cacheBytes) return undefined;
  const [, unused] = /^\d+\s+(\d+)/.exec(textOf(files, 'proc/sys/fs/dentry-state')) ?? [];
  return unused === undefined ? undefined : positive(slabBytes - cacheBytes - BigInt(unused) * DENTRY_BYTES);
}

/** Like `readSlabInUseBytes`, for the slab that MemAvailable includes. */
export function readNodeSlabInUseBytes(files: FileTree, meminfo: Meminfo): bigint | undefined {
  const [slabBytes = 0n, cacheBytes] = [meminfo.get('SReclaimable'), pageCacheBytes(meminfo)];
  if (slabBytes <= cacheBytes) return undefined;
  const { lowBytes } = defaultWatermarks(files, meminfo);
  return readSlabInUseBytes(files, countedBytes(slabBytes, lowBytes), cacheBytes);
}

/** MemAvailable leaves out half of each cache, up to the low watermark. */
function countedBytes(cacheBytes: bigint, lowBytes: bigint): bigint {
  return cacheBytes - least(cacheBytes / 2n, lowBytes);
}

function pageCacheBytes(meminfo: Meminfo): bigint {
  return (meminfo.get('Active(file)') ?? 0n) + (meminfo.get('Inactive(file)') ?? 0n);
}

function scaleFactor(files: FileTree): bigint {
  return parseCounter(textOf(files, 'proc/sys/vm/watermark_scale_factor')) ?? DEFAULT_SCALE_FACTOR;
}

/** The default low and high watermarks, summed over all zones (__setup_per_zone_wmarks). */
function defaultWatermarks(files: FileTree, meminfo: Meminfo): Record<'lowBytes' | 'highBytes', bigint> {
  const minBytes = (parseCounter(textOf(files, 'proc/sys/vm/min_free_kbytes')) ?? 0n) * 1024n;
  const stepBytes = greatest(
    minBytes / 4n,
    ((meminfo.get('MemTotal') ?? 0n) * DEFAULT_SCALE_FACTOR) / 10_000n,
  );
  return { lowBytes: minBytes + stepBytes, highBytes: minBytes + 2n * stepBytes };
}

/** /proc/zoneinfo has several lines for each CPU and zone, so it is read again only when the memory's size changes. */
const lowmemReserves = new WeakMap<FileTree, Record<'totalBytes' | 'pages', bigint | undefined>>();

/** The pages that the lower zones withhold from ordinary allocations (lowmem_reserve); undefined if the zones are unknown. */
function lowmemReservePages(files: FileTree, totalBytes: bigint | undefined): bigint | undefined {
  const known = lowmemReserves.get(files);
  if (known?.pages !== undefined && known.totalBytes === totalBytes) return known.pages;
  const zones = readZones(files);
  const pages =
    zones.length === 0 ? undefined : sumOf(zones, (zone) => least(zone.managedPages, zone.reservePages));
  lowmemReserves.set(files, { totalBytes, pages });
  return pages;
}

type Zone = Readonly<Record<'managedPages' | 'highPages' | 'reservePages', bigint>>;

function readZones(files: FileTree): readonly Zone[] {
  return textOf(files, 'proc/zoneinfo')
    .split(/^Node /m)
    .flatMap((zone) => {
      const [, protection] = /protection: \((\d+(?:, \d+)*)\)/.exec(zone) ?? [];
      if (protection === undefined) return [];
      const pages = (key: string): bigint =>
        BigInt(new RegExp(`^ +${key} +(\\d+)`, 'm').exec(zone)?.[1] ?? 0);
      return {
        managedPages: pages('managed'),
        // After fragmentation, the kernel boosts the watermarks until kswapd has run.
        highPages: pages('high') - pages('boost'),
        reservePages: greatest(0n, ...protection.split(',').map(BigInt)),
      };
    });
}

function positive(bytes: bigint): bigint | undefined {
  return bytes > 0n ? bytes : undefined;
}
