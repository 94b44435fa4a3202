import type { FilesystemLayout } from '#agent/model/node.ts';
import type { Pod, PodUsage } from '#agent/model/pod.ts';
import { humanBytes } from '#agent/text/human.ts';
import { sumOfKnown } from '#config/numbers/bytes.ts';
import { quantityToInteger } from '#config/numbers/quantity.ts';
import { type Amount, conditionOf, isSignal, type Signal } from '#config/signal.ts';
import type { Open } from '#config/text/open-enum.ts';
import { type Compatibility, rankingRequest } from '../pods/resources.ts';
import { countedMemoryBytes, type MemoryAccounting } from './accounting.ts';

/** The resource that runs out when a signal falls. */
export type StarvedResource = 'memory' | 'pids' | 'disk' | 'inodes';

/** The resource behind a signal (kubelet: signalToResource). */
export function starvedResource(signal: Signal): StarvedResource {
  switch (signal) {
    case 'memory.available':
    case 'allocatableMemory.available':
      return 'memory';
    case 'pid.available':
      return 'pids';
    case 'containerfs.available':
    case 'imagefs.available':
    case 'nodefs.available':
      return 'disk';
    case 'containerfs.inodesFree':
    case 'imagefs.inodesFree':
    case 'nodefs.inodesFree':
      return 'inodes';
  }
}

/** Whether a signal is about a filesystem's space or inodes. */
export function isDiskSignal(signal: Signal): boolean {
  return conditionOf(signal) === 'DiskPressure';
}

/** Whether images are on the signal's filesystem, so that a kubelet deletes unused ones first (buildSignalToNodeReclaimFuncs). */
export function isImageFilesystem(signal: Signal, layout: FilesystemLayout): boolean {
  switch (layout) {
    case 'single':
      return isDiskSignal(signal);
    case 'dedicated-imagefs':
      return isDiskSignal(signal) && !signal.startsWith('nodefs.');
    case 'split':
      return signal.startsWith('imagefs.');
  }
}

/** Selects which usage is measured, and whether to reproduce the kubelet's bugs. */
export interface MeasureRules {
  readonly signal: Signal;
  readonly layout: FilesystemLayout;
  readonly compat: Compatibility;
  readonly accounting?: MemoryAccounting;
}

/**
 * A pod's usage of a signal's resource, in bytes or as a count; undefined if unmeasured. Under `--compat kubelet`, a missing
 * field counts as 0, and only a pod without any statistics is unmeasured.
 */
export function measuredUsage(usage: PodUsage | undefined, rules: MeasureRules): bigint | undefined {
  if (usage === undefined) return undefined;
  const measured = measuredPart(usage, rules);
  return measured ?? (rules.compat === 'kubelet' ? 0n : undefined);
}

function measuredPart(usage: PodUsage, rules: MeasureRules): bigint | undefined {
  switch (starvedResource(rules.signal)) {
    case 'memory':
      return countedMemoryBytes(usage, rules.accounting);
    case 'pids':
      if (rules.compat === 'kubelet') return usage.processCount;
      // Unlike the kubelet, count threads, since they use up process IDs too. A pod whose processes have all exited has no IDs to
      // free, and is treated as unmeasured.
      return usage.taskCount === 0n ? undefined : (usage.taskCount ?? usage.processCount);
    case 'disk':
      return localStorage(rules, usage.ephemeralStorageBytes, {
        rootfs: usage.rootfsBytes,
        logs: usage.logsBytes,
        volumes: usage.localVolumesBytes,
      });
    case 'inodes':
      return localStorage(rules, usage.inodes, {
        rootfs: usage.rootfsInodes,
        logs: usage.logsInodes,
        volumes: usage.localVolumesInodes,
      });
  }
}

/**
 * The request that usage is compared with, in bytes for memory and disk (kubelet eviction: podRequest). PIDs and inodes cannot be
 * requested: the result is undefined for PIDs, and 0 for inodes.
 */
export function requestFor(
  pod: Pod,
  signal: Signal,
  compat: Compatibility,
  kubeletMinor?: number,
): bigint | undefined {
  switch (starvedResource(signal)) {
    case 'memory':
      return quantityToInteger(rankingRequest(pod, 'memory', compat, kubeletMinor));
    case 'pids':
      return undefined;
    case 'disk':
      return storageRequest(pod, compat, kubeletMinor);
    case 'inodes':
      return 0n;
  }
}

/** The ephemeral-storage request in bytes. */
export function storageRequest(pod: Pod, compat: Compatibility, kubeletMinor?: number): bigint {
  return quantityToInteger(rankingRequest(pod, 'ephemeral-storage', compat, kubeletMinor));
}

interface StorageParts {
  readonly rootfs: bigint | undefined;
  readonly logs: bigint | undefined;
  readonly volumes: bigint | undefined;
}

/** Sums the parts of a pod's local storage that are on the signal's filesystem (kubelet: fsStatsType by layout). */
function localStorage(
  rules: MeasureRules,
  total: bigint | undefined,
  parts: StorageParts,
): bigint | undefined {
  const everything = [parts.rootfs, parts.logs, parts.volumes];
  const isImages = rules.signal.startsWith('imagefs.');
  switch (rules.layout) {
    case 'single':
      // The pod's total cannot be split between filesystems, so it is a usable fallback only in this layout.
      return sumOfKnown(everything) ?? total;
    case 'dedicated-imagefs':
      return rules.signal.startsWith('nodefs.') ? sumOfKnown([parts.logs, parts.volumes]) : parts.rootfs;
    case 'split':
      if (!isImages) return sumOfKnown(everything);
      // For a split imagefs, the kubelet ranks pods by their "images" usage but never computes it, so every pod gets 0.
      return rules.compat === 'kubelet' ? 0n : parts.rootfs;
  }
}

/** Formats an amount of a signal: bytes in binary units, inodes and PIDs as plain numbers. */
export function amountText(signal: Open<Signal>, amount: bigint): string {
  return isInBytes(signal) ? humanBytes(amount) : String(amount);
}

/** Formats a threshold's value. The kubelet keeps percentages as float32, so 0.10000000149 is rounded back to 10%. */
export function valueText(signal: Open<Signal>, value: Amount): string {
  return 'quantity' in value
    ? amountText(signal, value.quantity)
    : `${Number((value.percentage * 100).toPrecision(6))}%`;
}

/** Whether a signal counts bytes, as opposed to inodes or process IDs. False for an unknown signal from a newer agent. */
export function isInBytes(signal: Open<Signal>): boolean {
  if (!isSignal(signal)) return false;
  const resource = starvedResource(signal);
  return resource === 'memory' || resource === 'disk';
}
