// When the whole node is short, the multi-generational LRU takes cgroups in turn. It postpones one that is within its memory.low
// once, and then reclaims it, however much unprotected cache is left (kernel: shrink_one in mm/vmscan.c). This file says on which
// nodes the agent prevents that by keeping memory free (keep-free.ts), and what to tell the user of the others.
import { type Warning, warning } from '#cgroup/warning.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { type MemoryQosPolicy, protectsRequests } from '#config/policy.ts';
import type { PlannedMachine } from './plan-inputs.ts';

type Kernel = Pick<PlannedMachine, 'lru' | 'kernelRelease'>;

const DEFAULT_KEEP_FREE = { percent: 3n, minBytes: 64n * MIB, maxBytes: 1024n * MIB } as const;

export interface ProtectedNode {
  readonly machine: PlannedMachine;
  readonly policy: MemoryQosPolicy;
  /** The values were or will be written once, and no agent looks after them. */
  readonly isUnattended?: boolean;
}

/** Why no memory is kept free, and the remedy if there is one besides the classic LRU. */
export interface Obstacle {
  readonly because: string;
  readonly remedy?: string;
}

/** How much an enforcing agent keeps free at most, or why it keeps nothing free. */
export type KeepFree = { readonly bytes: bigint; readonly because?: undefined } | Obstacle;

/**
 * Whether the kernel reclaims cgroups that are within their memory.low. Linux 6.1 does not take cgroups in turn yet; an older
 * release with this LRU has a backport, which may.
 */
function reclaimsBelowMemoryLow({ lru, kernelRelease = '' }: Kernel): boolean {
  return lru === 'multi-generational' && !/^6\.1(?![0-9])/.test(kernelRelease);
}

export function keepFreeOn({ machine, policy, isUnattended }: ProtectedNode): KeepFree {
  const { memoryCapacityBytes: capacityBytes = 0n, swapTotalBytes = 0n, nesting } = machine;
  if (!reclaimsBelowMemoryLow(machine)) return { because: "the node's LRU honours memory.low by itself" };
  if (!protectsRequests(policy)) return { because: 'no requests are protected' };
  // memory.reclaim would swap, where only page cache is meant to go.
  if (swapTotalBytes > 0n) return { because: 'the node has swap' };
  if (nesting?.limitBytes !== undefined) return { because: 'the node is a container with a memory limit' };
  if (policy.keepFree === undefined)
    return { because: 'memoryQos.protection is not safe', remedy: 'set memoryQos.protection: safe' };
  const { percent, minBytes, maxBytes } = DEFAULT_KEEP_FREE;
  const bytes =
    policy.keepFree === 'default'
      ? greatest(minBytes, least((capacityBytes * percent) / 100n, maxBytes))
      : amountIn(policy.keepFree, capacityBytes);
  if (bytes === 0n) return { because: 'memoryQos.keepFree is 0', remedy: 'delete that setting' };
  if (isUnattended === true)
    return { because: 'no agent is running in enforce mode', remedy: 'start nodeqos run in that mode' };
  return { bytes };
}

/** Why pods that rely on memory.low can lose their page cache on this node; undefined if they cannot, or if none does. */
export function lruLeak(node: ProtectedNode): Obstacle | undefined {
  const { memoryReservationPolicy, protection } = node.policy;
  const reliesOnLow =
    memoryReservationPolicy === 'Soft' ||
    (memoryReservationPolicy === 'TieredReservation' && protection === 'safe');
  if (!reliesOnLow || !reclaimsBelowMemoryLow(node.machine)) return undefined;
  const keepFree = keepFreeOn(node);
  return keepFree.because === undefined ? undefined : keepFree;
}

/** What a node's LRU means for protection. */
export function lruConsequence(kernel: Kernel): string {
  return reclaimsBelowMemoryLow(kernel)
    ? 'on a full node, memory.low keeps page cache only while the agent keeps memory free'
    : 'memory.low keeps page cache';
}

/**
 * With the classic LRU, protected pods push the code of unprotected services out of memory. So that LRU is advised only if the
 * services are protected too.
 */
export function lruRemedy({ remedy }: Obstacle, areServicesProtected: boolean): string {
  const ofLru = areServicesProtected
    ? 'if your databases depend on page cache, have the node boot with the classic LRU, as "The classic LRU" in the Memory QoS reference describes; never switch a node with running pods, in either direction, because that gets pods OOM-killed'
    : `keep this LRU until the system's services have a memory.low, and then run nodeqos doctor again; they get one with ${recommendedSettings()}, unless memoryQos.protectServices is false`;
  return remedy === undefined ? ofLru : `${remedy}; otherwise, ${ofLru}`;
}

export function lruWarnings(node: ProtectedNode): readonly Warning[] {
  const leak = lruLeak(node);
  if (leak === undefined) return [];
  const remedy = leak.remedy ?? 'nodeqos doctor says what you can do';
  const message = `under the multi-generational LRU, protected pods lose page cache when the node is full, and nothing keeps memory free because ${leak.because}; ${remedy}`;
  return [warning('lru-leaks', message)];
}
