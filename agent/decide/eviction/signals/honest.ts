import type { HostUse, MemoryDetails, MemoryTotals, Readings } from '#agent/model/node.ts';
import { type ProtectedCache, within } from '#cgroup/tree/reclaimable.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';
import { isOthersDoing } from './host-share.ts';
import { type MemoryTrend, NOISE_BYTES, timeLeftMs, URGENT_MS } from './memory-trend.ts';
import { usable } from './own-pages.ts';

/** What takes a walk through the cgroup tree, for one memory signal. */
export interface ScannedSignal extends ProtectedCache, Pick<MemoryDetails, 'newlyProtectedBytes'> {
  /** What pods could swap out, and SwapFree at that time. */
  readonly swap?: { readonly roomBytes: bigint; readonly freeBytes: bigint };
}

export type MemoryScan = ReadonlyMap<Signal, ScannedSignal>;

/**
 * A scan that counts on from the one before. Protected cache rises when a pod loads more, and also when memory.min is raised: at
 * the agent's start, and each time that it repairs a kubelet's reset. Only the first is a pod's doing.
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

/** All that the kernel can hand out: MemAvailable misses the cache of ZFS, and the memory below widened watermarks. */
export function obtainableBytes(
  memAvailableBytes: bigint | undefined,
  { arcBytes = 0n, watermarkBytes = 0n }: Pick<MemoryTotals, 'arcBytes' | 'watermarkBytes'> = {},
): bigint | undefined {
  return memAvailableBytes === undefined ? undefined : memAvailableBytes + arcBytes + watermarkBytes;
}

/** Adds honest availability, swap and stalls to the scanned signals. `hostBefore` is the recent past of a nested node's host. */
export function withMemoryDetails(
  readings: Readings,
  totals: MemoryTotals,
  scan: MemoryScan,
  hostBefore: readonly HostUse[] = [],
): Readings {
  const detailed = new Map(readings);
  for (const [signal, scanned] of scan) {
    const reading = readings.get(signal);
    const isOfNode = signal === 'memory.available';
    const details = isOfNode ? nodeDetails(totals, scanned, hostBefore) : podsDetails(totals, scanned);
    if (reading === undefined || details === undefined) continue;
    // With a stated capacity, the node's two numbers differ for other reasons too.
    const gapBytes = details.honestBytes - reading.available;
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

/** A node that is a container has what is left under its limit, or what its host has left if that is less. */
function nodeDetails(
  totals: MemoryTotals,
  scanned: ScannedSignal,
  hostBefore: readonly HostUse[],
): Details | undefined {
  const { nested, arcBytes, watermarkBytes } = totals;
  const machineBytes = obtainableBytes(totals.memAvailableBytes, totals);
  const added = defined({ arcBytes, watermarkBytes });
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
    // Protection within the container does not hold against the host's reclaim.
    ...detailsOf(machineBytes, totals, { ...scanned, minBytes: 0n, lowBytes: 0n }),
    ...(isOthersDoing(nested.host, hostBefore) && { honestAloneBytes: alone.honestBytes }),
  };
}

function detailsOf(
  freeable: bigint,
  { swapFreeBytes, psi, slabInUseBytes }: MemoryTotals,
  { minBytes, lowBytes, newlyProtectedBytes, swap }: ScannedSignal,
): Details {
  // The slab that is in use may be the same that memory.min protects, and must not be taken off twice.
  const obtainable = within(freeable - greatest(minBytes, slabInUseBytes ?? 0n), freeable);
  const lowProtectedBytes = within(lowBytes, obtainable);
  const details = {
    honestBytes: obtainable - lowProtectedBytes,
    ...(lowProtectedBytes === 0n ? {} : { lowProtectedBytes }),
    ...defined({ slabInUseBytes, newlyProtectedBytes, stallUs: psi?.full?.totalUs }),
  };
  if (swap === undefined || swapFreeBytes === undefined) return details;
  const swappedSince = within(swap.freeBytes - swapFreeBytes, swap.roomBytes);
  return { ...details, swappableBytes: within(swap.roomBytes - swappedSince, swapFreeBytes) };
}

const MIN_SCAN_AGE_MS = 1000;
/** The assumed growth of protected cache: 50 MB/s if new cache is not measured, else 2 MB/s for changed limits and deleted files. */
const ASSUMED_BYTES_PER_MS = { unmeasured: 50_000, measured: 2000 };
/** A signal that has moved by this share of its headroom is scanned again. */
const MOVED_SHARE = 1 / 16;

/** The most that protected cache may have grown by between two ticks. It can displace other cache without moving a signal. */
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
 * Whether a scan is too old to decide on a threshold with; `then` are the readings when it was made. No threshold is crossed
 * on an old one.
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
  const headroom = Number(usable(reading) - amountIn(value, reading.capacity));
  const fell = Number(usable(before) - usable(reading));
  if (headroom < 0 && headroom + fell >= 0) return true;
  return ageMs >= MIN_SCAN_AGE_MS && (displacedBytes > headroom || Math.abs(fell) > headroom * MOVED_SHARE);
}

const REPORTED_SCAN_AGE_MS = 60_000;

/** Whether a scan is too old even to report: the node's memory has changed a lot since. */
export function isScanOutdated(then: Readings, now: Readings, ageMs: number): boolean {
  const before = then.get('memory.available')?.honestBytes;
  const current = now.get('memory.available')?.honestBytes;
  if (ageMs < REPORTED_SCAN_AGE_MS || before === undefined || current === undefined) return false;
  return Math.abs(Number(current - before)) >= Number(before) * MOVED_SHARE;
}

/**
 * Whether a scan that is only reported could delay an eviction: memory is running out, or has just moved by a lot. That may be the
 * start of a leak, or the end of one among several.
 */
export function isTooUrgentToScan(trend: MemoryTrend): boolean {
  return [...trend].some(([signal, samples]) => {
    const left = samples.map(({ bytes }) => Number(bytes));
    const movedBytes = Math.max(...left) - Math.min(...left);
    const hasMoved = movedBytes > Math.max(Number(NOISE_BYTES), Math.min(...left) * MOVED_SHARE);
    return hasMoved || timeLeftMs(trend, signal) < URGENT_MS;
  });
}
