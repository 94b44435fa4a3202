import type { MemoryDetails, MemoryTotals, NestedHostUsage, Readings } from '#agent/model/node.ts';
import { type ProtectedCache, within } from '#cgroup/tree/reclaimable.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';
import { isCausedByOthers } from './host-share.ts';
import { type MemoryTrend, NOISE_BYTES, timeLeftMs, URGENT_MS } from './memory-trend.ts';
import { availableForThresholds } from './own-pages.ts';

/** The details of a memory signal that need a scan of the cgroup tree. */
export interface ScannedSignal
  extends ProtectedCache,
    Pick<MemoryDetails, 'newlyProtectedBytes' | 'servicesCacheBytes'> {
  /** How much more the pods could swap out (`headroomBytes`), and SwapFree at the time of the scan (`freeBytes`). */
  readonly swap?: { readonly headroomBytes: bigint; readonly freeBytes: bigint };
}

export type MemoryScan = ReadonlyMap<Signal, ScannedSignal>;

/**
 * Tracks how much page cache became protected because memory.min was raised, for example when the agent started. That lowers
 * available memory, but must not be mistaken for a leak.
 */
export function withNewlyProtected(before: MemoryScan | undefined, scan: MemoryScan): MemoryScan {
  const counted = ([signal, now]: readonly [Signal, ScannedSignal]): readonly [Signal, ScannedSignal] => {
    const then = before?.get(signal) ?? now;
    let raisedBytes = now.minBytes - then.minBytes;
    for (const [cgroup, bytes] of now.cacheUnderMin)
      raisedBytes -= greatest(bytes - (then.cacheUnderMin.get(cgroup) ?? bytes), 0n);
    const totalBytes = (then.newlyProtectedBytes ?? 0n) + greatest(raisedBytes, 0n);
    return [signal, { ...now, newlyProtectedBytes: totalBytes === 0n ? undefined : totalBytes }];
  };
  return new Map([...scan].map(counted));
}

/**
 * MemAvailable, plus what it omits although the kernel can hand it out: the reclaimable part of the ZFS ARC, the pools of GPU
 * drivers, the memory held back by a raised vm.watermark_scale_factor, and the per-CPU free lists.
 */
export function correctedMemAvailableBytes(
  memAvailableBytes: bigint | undefined,
  omitted: Pick<MemoryTotals, 'arcBytes' | 'gpuReclaimBytes' | 'watermarkBytes' | 'cpuListBytes'> = {},
): bigint | undefined {
  const { arcBytes = 0n, gpuReclaimBytes = 0n, watermarkBytes = 0n, cpuListBytes = 0n } = omitted;
  return memAvailableBytes === undefined
    ? undefined
    : memAvailableBytes + arcBytes + gpuReclaimBytes + watermarkBytes + cpuListBytes;
}

/**
 * Adds details to each scanned signal: its free plus unprotected reclaimable memory (`honestBytes`), usable swap, and PSI stall
 * time. If the node is a container, `hostBefore` has recent samples of its host.
 */
export function withMemoryDetails(
  readings: Readings,
  totals: MemoryTotals,
  scan: MemoryScan,
  hostBefore: readonly NestedHostUsage[] = [],
): Readings {
  const detailed = new Map(readings);
  for (const [signal, scanned] of scan) {
    const reading = readings.get(signal);
    const isOfNode = signal === 'memory.available';
    const details = isOfNode ? nodeDetails(totals, scanned, hostBefore) : podsDetails(totals, scanned);
    if (reading === undefined || details === undefined) continue;
    // The kubelet counts active page cache as used and `honestBytes` does not, so their difference estimates that cache.
    const gapBytes = details.honestBytes - reading.available;
    // Cap the node's estimate at active_file, since a configured memory capacity can also make the two figures differ.
    const activeCacheBytes = isOfNode ? within(gapBytes, totals.activeFileBytes ?? 0n) : gapBytes;
    detailed.set(signal, {
      ...reading,
      ...details,
      ...(activeCacheBytes > 0n ? { activeCacheBytes } : {}),
    });
  }
  return detailed;
}

type Details = MemoryDetails & { readonly honestBytes: bigint };

function podsDetails(totals: MemoryTotals, scanned: ScannedSignal): Details | undefined {
  const { podsFreeableBytes, podsSlabInUseBytes: slabInUseBytes } = totals;
  return podsFreeableBytes === undefined
    ? undefined
    : detailsOf(podsFreeableBytes, { ...totals, slabInUseBytes }, scanned);
}

/**
 * The details of memory.available. If the node is a container, its available memory is the headroom to its own limit or the host's
 * available memory, whichever is less.
 */
function nodeDetails(
  totals: MemoryTotals,
  scanned: ScannedSignal,
  hostBefore: readonly NestedHostUsage[],
): Details | undefined {
  const { nested, arcBytes, gpuReclaimBytes, watermarkBytes, cpuListBytes } = totals;
  const machineBytes = correctedMemAvailableBytes(totals.memAvailableBytes, totals);
  const added = defined({ arcBytes, gpuReclaimBytes, watermarkBytes, cpuListBytes });
  if (nested === undefined)
    return machineBytes === undefined ? undefined : { ...added, ...detailsOf(machineBytes, totals, scanned) };
  const limit = nested.limitBytes === undefined ? {} : { limitBytes: nested.limitBytes };
  const alone = detailsOf(
    nested.freeableBytes,
    { ...totals, slabInUseBytes: nested.slabInUseBytes },
    scanned,
  );
  if (nested.host === undefined || machineBytes === undefined) return { ...limit, ...alone };
  const spareBytes = machineBytes - alone.honestBytes;
  if (spareBytes >= 0n) {
    const low = alone.lowProtectedBytes;
    return { ...limit, ...alone, ...(low !== undefined && { lowProtectedBytes: within(low, spareBytes) }) };
  }
  return {
    ...limit,
    ...added,
    // Ignore memory.min and memory.low here, since protection inside the container does not apply to the host's reclaim.
    ...detailsOf(machineBytes, totals, { ...scanned, minBytes: 0n, lowBytes: 0n }),
    ...(isCausedByOthers(nested.host, hostBefore) && { honestAloneBytes: alone.honestBytes }),
  };
}

function detailsOf(
  freeable: bigint,
  { swapFreeBytes, psi, slabInUseBytes }: MemoryTotals,
  { minBytes, lowBytes, newlyProtectedBytes, servicesCacheBytes, swap }: ScannedSignal,
): Details {
  // Subtract only the larger of the two, since the slab that is in use may also be part of what memory.min protects.
  const obtainable = within(freeable - greatest(minBytes, slabInUseBytes ?? 0n), freeable);
  const lowProtectedBytes = within(lowBytes, obtainable);
  const details = {
    honestBytes: obtainable - lowProtectedBytes,
    ...(lowProtectedBytes === 0n ? {} : { lowProtectedBytes }),
    ...defined({ slabInUseBytes, newlyProtectedBytes, servicesCacheBytes, stallUs: psi?.full?.totalUs }),
  };
  if (swap === undefined || swapFreeBytes === undefined) return details;
  const swappedSince = within(swap.freeBytes - swapFreeBytes, swap.headroomBytes);
  return { ...details, swappableBytes: within(swap.headroomBytes - swappedSince, swapFreeBytes) };
}

const MIN_SCAN_AGE_MS = 1000;
/**
 * Protected page cache is assumed to grow by 50 MB/s between cgroup scans. Where the kernel reports how much was cached, that
 * amount is used instead, plus 2 MB/s to allow for changed limits and deleted files.
 */
const ASSUMED_BYTES_PER_MS = { unmeasured: 50_000, measured: 2000 };
/** The cgroup tree is scanned again once available memory has changed by this share of its distance to the threshold. */
const CHANGED_SHARE = 1 / 16;

/**
 * An upper estimate of how much protected page cache has grown between two ticks. It can grow by displacing unprotected cache,
 * which no signal shows until the cgroup tree is scanned again.
 */
export function displacedBytesIn(
  elapsedMs: number,
  { cacheTurnoverBytes: then }: MemoryTotals,
  { cacheTurnoverBytes: now }: MemoryTotals,
): number {
  return then === undefined || now === undefined
    ? elapsedMs * ASSUMED_BYTES_PER_MS.unmeasured
    : elapsedMs * ASSUMED_BYTES_PER_MS.measured + Math.abs(Number(now - then));
}

/**
 * Whether the cgroup tree has to be scanned again before this threshold is evaluated. `then` has the readings at the time of the
 * last scan.
 */
export function isScanStale(
  { signal, value }: Threshold,
  then: Readings,
  now: Readings,
  { ageMs, displacedBytes }: { readonly ageMs: number; readonly displacedBytes: number },
): boolean {
  const [before, reading] = [then.get(signal), now.get(signal)];
  if (reading?.honestBytes === undefined) return false;
  if (before === undefined) return true;
  const headroom = Number(availableForThresholds(reading) - amountIn(value, reading.capacity));
  const fell = Number(availableForThresholds(before) - availableForThresholds(reading));
  if (headroom < 0 && headroom + fell >= 0) return true;
  return ageMs >= MIN_SCAN_AGE_MS && (displacedBytes > headroom || Math.abs(fell) > headroom * CHANGED_SHARE);
}

const REPORTED_SCAN_AGE_MS = 60_000;

/**
 * Whether the last cgroup scan is too old even for status output and metrics: it is at least a minute old, and the node's
 * available memory has since changed by 1/16 or more.
 */
export function isScanOutdated(then: Readings, now: Readings, ageMs: number): boolean {
  const before = then.get('memory.available')?.honestBytes;
  const current = now.get('memory.available')?.honestBytes;
  if (ageMs < REPORTED_SCAN_AGE_MS || before === undefined || current === undefined) return false;
  return Math.abs(Number(current - before)) >= Number(before) * CHANGED_SHARE;
}

/**
 * Whether to postpone a routine cgroup scan, which could delay an eviction. True while memory is running out or changing fast.
 */
export function isTooUrgentToScan(trend: MemoryTrend): boolean {
  return [...trend].some(([signal, samples]) => {
    const left = samples.map(({ bytes }) => Number(bytes));
    const changedBytes = Math.max(...left) - Math.min(...left);
    const hasChanged = changedBytes > Math.max(Number(NOISE_BYTES), Math.min(...left) * CHANGED_SHARE);
    return hasChanged || timeLeftMs(trend, signal) < URGENT_MS;
  });
}
