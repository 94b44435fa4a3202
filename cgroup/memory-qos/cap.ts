// The cap on the parents' memory.low with `protection: safe`. kswapd reclaims nothing under memory.low, so if the pods' requests protected all
// page cache, every allocation would wait for direct reclaim. The cap leaves kswapd some of that cache.
import { greatest, least, MIB, sumOf } from '#config/numbers/bytes.ts';
import type { FileTree } from '../tree/file-tree.ts';
import { floorToPage } from '../tree/memory-files.ts';
import { type Warning, warning } from '../warning.ts';
import type { QosInputs, QosPod } from './model.ts';
import { type CacheUse, readCacheUse, unreclaimableBytes } from './need.ts';
import type { Parents } from './parent-lows.ts';
import { plannedProtection } from './protection.ts';

/** The page cache that stays unprotected for kswapd. */
const MARGIN_BYTES = 64n * MIB;
/** A cap stays until it is this far from its target. It may lie 1/128 of the target below it, since large nodes are noisier. */
const BAND = { bytes: MARGIN_BYTES / 2n, divisor: 128n } as const;

export const REQUESTS_DO_NOT_FIT: Warning = warning(
  'requests-do-not-fit',
  "the pods' requests do not fit in the memory that the node has left, so some of their page cache is not protected; check that the kubelet reserves enough for the system, and that no pod is far over its request",
);

/** What pods claim of their parent's protection: the sum of min(usage, memory.low). */
export interface Claim {
  readonly bytes: bigint;
  /** The part of the claim that reclaim cannot take. What a pod holds beyond its own protection claims nothing. */
  readonly heldBytes: bigint;
  /** The part of the claim that is reclaimable slab. */
  readonly slabBytes: bigint;
}

/** What the node has for page cache. Swap is no part of that, since kswapd does not swap under memory.low either. */
export interface CacheBudget {
  /** Free and reclaimable memory, less the page cache that the services use. */
  readonly bytes: bigint;
  /** Slab that is called reclaimable but is in use. It has already been taken off `bytes`. */
  readonly slabInUseBytes: bigint;
}

/** Whether the pods have so much page cache that their claims are worth reading. */
export function mayNeedCap({ cacheBytes, slabBytes }: CacheUse, budget: CacheBudget): boolean {
  return budget.bytes < cacheBytes + slabBytes + MARGIN_BYTES + 2n * BAND.bytes;
}

/** Reads the memory.stat of each pod that is protected. */
export function readClaims(tree: FileTree, pods: readonly QosPod[], inputs: QosInputs): Parents<Claim> {
  const claims = pods.map((pod) => ({ ...readClaim(tree, pod, inputs), qosClass: pod.qosClass }));
  return {
    rootLow: total(claims),
    burstableLow: total(claims.filter(({ qosClass }) => qosClass === 'Burstable')),
  };
}

function readClaim(tree: FileTree, pod: QosPod, inputs: QosInputs): Claim {
  const { lowBytes } = plannedProtection(pod, inputs);
  if (lowBytes === 0n || pod.cgroup === null || tree.inodeOf(pod.cgroup) === undefined) return total([]);
  const use = readCacheUse(tree, pod.cgroup, inputs.node.pageSizeBytes);
  // A pod that cannot be read must not cost the others their protection.
  if (use === undefined) return { bytes: lowBytes, heldBytes: lowBytes, slabBytes: 0n };
  const heldBytes = least(unreclaimableBytes(use), lowBytes);
  const bytes = least(use.currentBytes, lowBytes);
  return { bytes, heldBytes, slabBytes: least(use.slabBytes, bytes - heldBytes) };
}

function total(claims: readonly Claim[]): Claim {
  return {
    bytes: sumOf(claims, ({ bytes }) => bytes),
    heldBytes: sumOf(claims, ({ heldBytes }) => heldBytes),
    slabBytes: sumOf(claims, ({ slabBytes }) => slabBytes),
  };
}

/**
 * The most that each parent may get while the claims do not fit; undefined if they do. The Burstable tier loses its room to grow
 * too, since it would claim that from kubepods at the cost of the Guaranteed pods.
 */
export function nextCap(
  before: Parents<bigint> | undefined,
  claims: Parents<Claim>,
  budget: CacheBudget,
  pageSizeBytes: number,
): Parents<bigint> | undefined {
  const { rootLow: ofAll, burstableLow: ofTier } = claims;
  // A cap that applies ends only well above where it began.
  const endsAtBytes = ofAll.bytes + (before === undefined ? 0n : BAND.bytes);
  if (ofAll.bytes === 0n || fittingBytes(ofAll, budget) >= endsAtBytes) return undefined;
  const capOf = (claim: Claim, currentBytes: bigint | undefined): bigint =>
    withinBand(floorToPage(least(fittingBytes(claim, budget), claim.bytes), pageSizeBytes), currentBytes);
  return { rootLow: capOf(ofAll, before?.rootLow), burstableLow: capOf(ofTier, before?.burstableLow) };
}

/** The largest claim of these pods that leaves kswapd its margin. */
function fittingBytes({ heldBytes, slabBytes }: Claim, budget: CacheBudget): bigint {
  return greatest(heldBytes + least(slabBytes, budget.slabInUseBytes) + budget.bytes - MARGIN_BYTES, 0n);
}

function withinBand(targetBytes: bigint, currentBytes: bigint = targetBytes): bigint {
  const lowestBytes = targetBytes - greatest(BAND.bytes, targetBytes / BAND.divisor);
  return currentBytes >= lowestBytes && currentBytes <= targetBytes + BAND.bytes ? currentBytes : targetBytes;
}
