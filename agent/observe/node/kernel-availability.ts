import { countedReadings, type MemoryAccounting } from '#agent/decide/signals/accounting.ts';
import { type HostSample, withHostSample } from '#agent/decide/signals/host-share.ts';
import {
  displacedBytesIn,
  isScanOutdated,
  isScanStale,
  isTooUrgentToScan,
  type MemoryScan,
  type ScannedSignal,
  withMemoryDetails,
  withNewlyProtected,
} from '#agent/decide/signals/kernel-availability.ts';
import { type MemoryTrend, withSamples } from '#agent/decide/signals/memory-trend.ts';
import type { MemoryTotals, Readings } from '#agent/model/node.ts';
import type { NodeReader } from '#agent/ports.ts';
import { servicesCacheBytes } from '#cgroup/memory-qos/services.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { ReclaimableScan } from '#cgroup/tree/reclaimable.ts';
import { serviceCgroups } from '#cgroup/tree/service-cgroups.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { type MemoryQosPolicy } from '#config/policy.ts';
import type { Signal, Threshold } from '#config/signal.ts';
import type { Machine } from './machine.ts';
import type { NodeRoot } from './root.ts';

interface ScannedNode {
  readonly root: NodeRoot;
  readonly layout: CgroupLayout;
  readonly machine: Machine;
  readonly kubelet?: KubeletSettings;
  readonly policy?: MemoryQosPolicy;
  /** The agent lowers the pods' protection before memory runs out. */
  readonly isPodProtectionLowered?: boolean;
}

interface ScanRules {
  readonly hasOwnThresholds?: boolean;
  readonly accounting?: MemoryAccounting;
  readonly thresholds: readonly Threshold[];
  /** A trace may be replayed under any accounting. */
  readonly isTraced: boolean;
}

/** A scan, with the readings that were computed from it. */
interface PastScan {
  readonly scan: MemoryScan;
  readonly readings: Readings;
  readonly atMs: number;
  readonly maxAgeMs: number;
}

const MAX_SCAN_AGE_MS = 900_000;
/** The first scan expires quickly, since it runs before the agent has written its limits. */
const FIRST_SCAN_AGE_MS = 5000;

/**
 * Walks the cgroup tree to find protected page cache and, if the node has swap, swappable memory. The swap figures of `swapOf` are
 * reused if it is given. Throws nothing.
 */
export function scanMemory(
  { root, layout, machine, kubelet, policy, isPodProtectionLowered = false }: ScannedNode,
  { swapFreeBytes }: MemoryTotals,
  swapOf?: MemoryScan,
): MemoryScan {
  // Under Soft with `protection: safe`, the pods' cache stays available. Only the rule of `protect` counts its active part as used.
  const isSoft = policy?.scheme.capsLow === true && policy.scheme.min === 'none';
  const except = isPodProtectionLowered || isSoft ? layout.kubepods : undefined;
  const lowOnlyIn = policy?.scheme.protectsServices === true ? (layout.ancestors[0] ?? layout.kubepods) : '';
  const scan = new ReclaimableScan(root.cgroups, machine.memoryRecursiveProt === true, lowOnlyIn);
  const of = (signal: Signal, target: string): ScannedSignal => {
    const cache = scan.protectedCache(target, except);
    if (swapFreeBytes === undefined) return cache;
    const known = swapOf?.get(signal)?.swap;
    if (known !== undefined) return { ...cache, swap: known };
    const maySwap = target === '' || swapsAtLimits(root);
    const headroomBytes = maySwap ? scan.swappableBytes(layout.kubepods, target) : 0n;
    return { ...cache, swap: { headroomBytes, freeBytes: swapFreeBytes } };
  };
  const services = kubelet === undefined ? [] : serviceCgroups(root.cgroups, layout, kubelet);
  const inUseBytes = servicesCacheBytes(root.cgroups, services, machine.memoryCapacityBytes);
  return new Map([
    [
      'memory.available',
      { ...of('memory.available', ''), ...(inUseBytes > 0n && { servicesCacheBytes: inUseBytes }) },
    ],
    ['allocatableMemory.available', of('allocatableMemory.available', layout.kubepods)],
  ]);
}

/** With a swappiness of 0 the kernel swaps only when the whole node is out of memory. */
function swapsAtLimits({ files }: NodeRoot): boolean {
  return textOf(files, 'proc/sys/vm/swappiness').trim() !== '0';
}

function isOld(past: PastScan, readings: Readings, nowMs: number): boolean {
  const ageMs = nowMs - past.atMs;
  return ageMs >= past.maxAgeMs || isScanOutdated(past.readings, readings, ageMs);
}

/**
 * Adds the kernel's view of available memory (`honestBytes`) to a reader's signals, and marks which figure the thresholds use. The
 * tree is scanned rarely, unless a decision depends on the result.
 */
export function withKernelAvailableMemory(
  reader: NodeReader,
  node: ScannedNode,
  { accounting, thresholds, hasOwnThresholds = false, isTraced }: ScanRules,
): NodeReader {
  const watched = accounting !== undefined || hasOwnThresholds || isTraced ? thresholds : [];
  const isSwapOnlyReported = accounting?.swap !== 'count' && !isTraced;
  let last: PastScan | undefined;
  /** The last scan that included swap. */
  let whole: PastScan | undefined;
  let previous: { readonly totals: MemoryTotals; readonly atMs: number } | undefined;
  let displacedBytes = 0;
  let trend: MemoryTrend = new Map();
  let ofHost: readonly HostSample[] = [];
  return {
    ...reader,
    signals: (nowMs) => {
      const signals = reader.signals(nowMs);
      trend = withSamples(trend, signals.readings, nowMs);
      const host = signals.nested?.host;
      if (host !== undefined) ofHost = withHostSample(ofHost, { ...host, atMs: nowMs });
      if (previous !== undefined)
        displacedBytes += displacedBytesIn(nowMs - previous.atMs, previous.totals, signals);
      previous = { totals: signals, atMs: nowMs };
      const readingsBy = (scan: MemoryScan): Readings =>
        countedReadings(withMemoryDetails(signals.readings, signals, scan, ofHost), accounting);
      let swapOf: MemoryScan | undefined;
      if (last !== undefined && whole !== undefined) {
        const [then, readings, ageMs] = [last.readings, readingsBy(last.scan), nowMs - last.atMs];
        if (!isOld(whole, readings, nowMs) || isTooUrgentToScan(trend)) {
          if (!watched.some((one) => isScanStale(one, then, readings, { ageMs, displacedBytes })))
            return { ...signals, readings };
          if (isSwapOnlyReported && signals.swapFreeBytes !== undefined) swapOf = last.scan;
        }
      }
      const scan = withNewlyProtected(last?.scan, scanMemory(node, signals, swapOf));
      displacedBytes = 0;
      const maxAgeMs = last === undefined ? FIRST_SCAN_AGE_MS : MAX_SCAN_AGE_MS;
      last = { scan, readings: readingsBy(scan), atMs: nowMs, maxAgeMs };
      if (swapOf === undefined) whole = last;
      return { ...signals, readings: last.readings };
    },
  };
}
