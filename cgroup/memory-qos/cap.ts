// The cap on the parents' memory.low with `protection: safe`. kswapd reclaims nothing under memory.low, so if the pods' requests protected all
// page cache, every allocation would wait for direct reclaim. The cap leaves kswapd some of that cache.
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { floorToPage } from '../tree/memory-files.ts';
import { type Warning, warning } from '../warning.ts';
import { type CacheUse, readCacheUse, unreclaimableBytes } from './cache-use.ts';
import type { QosInputs, QosPod } from './model.ts';
import type { Parents } from './parent-lows.ts';
import { plannedProtection } from './protection.ts';

/** The page cache that stays unprotected for kswapd. */
const MARGIN_BYTES = 64n * MIB;
/**
 * The hysteresis of a cap: it stays until it is `bytes` away from its target. It may also stay up to 1/128 below the target, since
 * large nodes are noisier.
 */
const BAND = { bytes: MARGIN_BYTES / 2n, divisor: 128n } as const;

export const REQUESTS_DO_NOT_FIT: Warning = warning(
  'requests-do-not-fit',
  "the pods' requests do not fit in the memory that the node has left, so some of their page cache is not protected; check that the kubelet reserves enough for the system, and that no pod is far over its request",
);

/** The protected usage of a set of pods, which is what they take of their parent's protection: the sum of min(usage, memory.low). */
export interface ProtectedUsage {
  readonly bytes: bigint;
  /** The part of the protected usage that is unreclaimable. Memory beyond a pod's own protection does not count. */
  readonly heldBytes: bigint;
  /** The part of the protected usage that is reclaimable slab. */
  readonly slabBytes: bigint;
}

/** The memory that the node has available for page cache. Swap is excluded, since kswapd does not swap under memory.low either. */
export interface CacheBudget {
  /** Free and reclaimable memory, less the page cache that the services use. */
  readonly bytes: bigint;
  /** Slab that the kernel counts as reclaimable but that is in use. It has already been subtracted from `bytes`. */
  readonly slabInUseBytes: bigint;
}

/** Whether the pods have so much page cache that a cap may be needed, so that their protected usage is worth reading. */
export function mayNeedCap({ cacheBytes, slabBytes }: CacheUse, budget: CacheBudget): boolean {
  return budget.bytes < cacheBytes + slabBytes + MARGIN_BYTES + 2n * BAND.bytes;
}

/** Reads the memory.stat of each pod that is protected. */
export function readProtectedUsage(
  tree: FileTree,
  pods: readonly QosPod[],
  inputs: QosInputs,
): Parents<ProtectedUsage> {
  const claims = pods.map((pod) => ({ ...readPodProtectedUsage(tree, pod, inputs), qosClass: pod.qosClass }));
  return {
    rootLow: total(claims),
    burstableLow: total(claims.filter(({ qosClass }) => qosClass === 'Burstable')),
  };
}

function readPodProtectedUsage(tree: FileTree, pod: QosPod, inputs: QosInputs): ProtectedUsage {
  const { lowBytes } = plannedProtection(pod, inputs);
  if (lowBytes === 0n || pod.cgroup === null || tree.inodeOf(pod.cgroup) === undefined) return total([]);
  const use = readCacheUse(tree, pod.cgroup, inputs.node.pageSizeBytes);
  // Count an unreadable pod as fully unreclaimable, so that it cannot lower the cap and cost the other pods their protection.
  if (use === undefined) return { bytes: lowBytes, heldBytes: lowBytes, slabBytes: 0n };
  const heldBytes = least(unreclaimableBytes(use), lowBytes);
  const bytes = least(use.currentBytes, lowBytes);
  return { bytes, heldBytes, slabBytes: least(use.slabBytes, bytes - heldBytes) };
}

function total(claims: readonly ProtectedUsage[]): ProtectedUsage {
  return {
    bytes: sumOf(claims, ({ bytes }) => bytes),
    heldBytes: sumOf(claims, ({ heldBytes }) => heldBytes),
    slabBytes: sumOf(claims, ({ slabBytes }) => slabBytes),
  };
}

/**
 * The cap on each parent's memory.low; undefined if the pods' protected usage fits on the node. The cap also removes the Burstable
 * tier's margin for growth, which it would take from kubepods at the cost of the Guaranteed pods.
 */
export function nextCap(
  before: Parents<bigint> | undefined,
  claims: Parents<ProtectedUsage>,
  budget: CacheBudget,
  pageSizeBytes: number,
): Parents<bigint> | undefined {
  const { rootLow: ofAll, burstableLow: ofTier } = claims;
  // Remove an existing cap only once the protected usage fits with some margin, so that the cap does not flap.
  const endsAtBytes = ofAll.bytes + (before === undefined ? 0n : BAND.bytes);
  if (ofAll.bytes === 0n || fittingBytes(ofAll, budget) >= endsAtBytes) return undefined;
  const capOf = (claim: ProtectedUsage, currentBytes: bigint | undefined): bigint =>
    withinBand(floorToPage(least(fittingBytes(claim, budget), claim.bytes), pageSizeBytes), currentBytes);
  return { rootLow: capOf(ofAll, before?.rootLow), burstableLow: capOf(ofTier, before?.burstableLow) };
}

/** The largest protected usage of these pods that still leaves kswapd MARGIN_BYTES of unprotected cache. */
function fittingBytes({ heldBytes, slabBytes }: ProtectedUsage, budget: CacheBudget): bigint {
  return greatest(heldBytes + least(slabBytes, budget.slabInUseBytes) + budget.bytes - MARGIN_BYTES, 0n);
}

function withinBand(targetBytes: bigint, currentBytes: bigint = targetBytes): bigint {
  const lowestBytes = targetBytes - greatest(BAND.bytes, targetBytes / BAND.divisor);
  return currentBytes >= lowestBytes && currentBytes <= targetBytes + BAND.bytes ? currentBytes : targetBytes;
}
