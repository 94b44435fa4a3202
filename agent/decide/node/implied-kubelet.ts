// Checks a kubelet's configuration against its Node: allocatable is capacity less huge pages, reservations and the hard threshold.

import type { NodeObject, PublishedKubelet, PublishedMemory } from '#agent/model/node.ts';
import { absoluteAllocatableBytes, statusAllocatableBytes } from '#cgroup/memory-qos/allocatable.ts';
import { allocatableCopies, readThresholds, sortThresholds } from '#config/eviction/thresholds.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import { greatest, MIB, roundedUpTo } from '#config/numbers/bytes.ts';
import { quantityOf } from '#config/numbers/quantity.ts';
import type { Threshold } from '#config/signal.ts';

/** The memory that a kubelet excludes from the node's allocatable memory. */
export interface UnallocatableMemory {
  /** kubeReserved and systemReserved together. */
  readonly reservedBytes: bigint;
  /** The hard threshold of memory.available; 0 if there is none. */
  readonly thresholdBytes: bigint;
}

export interface NodeSettingsMismatch {
  readonly configured: UnallocatableMemory;
  readonly implied: UnallocatableMemory;
}

/** Extracts what a Node object reveals about its kubelet's configuration. */
export function publishedKubeletOf(node: NodeObject): PublishedKubelet {
  const { memoryCapacityBytes: capacityBytes, memoryAllocatableBytes: allocatableBytes = 0n } = node;
  return {
    minor: parseMinor(node.kubeletVersion ?? ''),
    // The kubelet clamps a negative allocatable to 0, so 0 says nothing about its reservations.
    memory:
      capacityBytes === undefined || allocatableBytes === 0n
        ? undefined
        : { capacityBytes, allocatableBytes, hugepagesBytes: node.hugepagesCapacityBytes },
    rancher: node.rancher,
  };
}

/** Differences below this are ignored, because limits are rounded to pages and percentages are computed in floating point. */
const TOLERANCE_BYTES = MIB;

/** How the Node contradicts the settings; undefined if it does not. `podsLimitBytes` is the memory.max of kubepods. */
export function nodeSettingsDisagreement(
  kubelet: KubeletSettings,
  node: PublishedMemory,
  podsLimitBytes: bigint | undefined,
): NodeSettingsMismatch | undefined {
  const { capacityBytes, allocatableBytes, hugepagesBytes } = node;
  const absoluteBytes = absoluteAllocatableBytes(capacityBytes, kubelet);
  const leftBytes = statusAllocatableBytes(capacityBytes, kubelet, kubelet.evictionThresholds, 0n);
  const configured = {
    reservedBytes: capacityBytes - absoluteBytes,
    thresholdBytes: absoluteBytes - leftBytes,
  };
  // The limit of kubepods is the capacity minus the reservations only, so it shows how the total divides into reservations and
  // threshold. Ignore a limit below allocatable, since another program must have set it.
  const usableBytes = allocatableBytes + hugepagesBytes;
  const limitBytes =
    kubelet.enforceNodeAllocatable.includes('pods') &&
    podsLimitBytes !== undefined &&
    podsLimitBytes + TOLERANCE_BYTES > usableBytes &&
    podsLimitBytes <= capacityBytes
      ? podsLimitBytes
      : absoluteBytes;
  const thresholdBytes = roundedUpTo(greatest(0n, limitBytes - usableBytes), MIB);
  const implied = {
    reservedBytes: greatest(0n, capacityBytes - usableBytes - thresholdBytes),
    thresholdBytes,
  };
  const gapBytes = greatest(leftBytes - usableBytes, usableBytes - leftBytes);
  const agrees = gapBytes < TOLERANCE_BYTES && thresholdBytes <= configured.thresholdBytes + TOLERANCE_BYTES;
  return agrees ? undefined : { configured, implied };
}

/**
 * Raises the hard memory threshold to the one that the Node implies, if that is higher. Either the files or the Node may be stale,
 * and with the lower threshold nodeqos would act too late.
 */
export function withHigherThreshold(
  kubelet: KubeletSettings,
  { configured, implied }: NodeSettingsMismatch,
): KubeletSettings {
  return implied.thresholdBytes > configured.thresholdBytes
    ? withThreshold(kubelet, implied.thresholdBytes)
    : kubelet;
}

/**
 * Replaces the default threshold and reservations, which are assumed when the kubelet's files cannot be read, with those that the
 * Node implies.
 */
export function withImpliedAmounts(
  kubelet: KubeletSettings,
  { implied }: NodeSettingsMismatch,
): KubeletSettings {
  const systemReserved = new Map(kubelet.systemReserved);
  systemReserved.delete('memory');
  return {
    ...withThreshold(kubelet, implied.thresholdBytes),
    // The Node shows only the sum of both reservations. Store it without a cgroup, so that no reserved cgroup is protected by that
    // amount.
    kubeReserved: new Map(kubelet.kubeReserved).set('memory', quantityOf(implied.reservedBytes)),
    kubeReservedCgroup: undefined,
    systemReserved,
    isReservationImplied: true,
  };
}

const NO_PATHS = { hard: [], soft: [], softGracePeriod: [], minimumReclaim: [] };

function withThreshold(kubelet: KubeletSettings, bytes: bigint): KubeletSettings {
  const isReplaced = ({ signal, type }: Threshold): boolean =>
    type === 'hard' && (signal === 'memory.available' || signal === 'allocatableMemory.available');
  const minReclaim = kubelet.evictionThresholds.find(isReplaced)?.minReclaim ?? null;
  const hard = bytes === 0n ? undefined : { 'memory.available': `${bytes / MIB}Mi` };
  const own = readThresholds(
    { hard, soft: undefined, softGracePeriod: undefined, minimumReclaim: undefined },
    NO_PATHS,
  ).thresholds.map((threshold) => ({ ...threshold, minReclaim }));
  return {
    ...kubelet,
    evictionThresholds: sortThresholds([
      ...kubelet.evictionThresholds.filter((threshold) => !isReplaced(threshold)),
      ...own,
      ...(kubelet.enforceNodeAllocatable.includes('pods') ? allocatableCopies(own) : []),
    ]),
  };
}
