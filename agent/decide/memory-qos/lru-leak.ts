// When the whole node is short, the multi-generational LRU takes cgroups in turn. It postpones one that is within its memory.low
// once, and then reclaims it, however much unprotected cache is left (kernel: shrink_one in mm/vmscan.c).
import { type Warning, warning } from '#cgroup/warning.ts';
import { recommendedSettings } from '#config/nodeqos/recommended.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { PlannedMachine } from './plan-inputs.ts';

type Kernel = Pick<PlannedMachine, 'lru' | 'kernelRelease'>;

/**
 * Whether the kernel reclaims cgroups that are within their memory.low. Linux 6.1 does not take cgroups in turn yet; an older
 * release with this LRU has a backport, which may.
 */
export function reclaimsBelowMemoryLow({ lru, kernelRelease = '' }: Kernel): boolean {
  return lru === 'multi-generational' && !/^6\.1(?![0-9])/.test(kernelRelease);
}

/** Whether the setup is meant to keep the page cache of pods by memory.low, so that the LRU matters to it. */
export function reliesOnMemoryLow({ memoryReservationPolicy, protection }: MemoryQosPolicy): boolean {
  return (
    memoryReservationPolicy === 'Soft' ||
    (memoryReservationPolicy === 'TieredReservation' && protection === 'safe')
  );
}

/** What a node's LRU means for protection. */
export function lruConsequence(kernel: Kernel): string {
  return reclaimsBelowMemoryLow(kernel)
    ? 'memory.low keeps page cache at the limit of kubepods, but not when the whole node is short, even with Linux 6.18 or 7.3'
    : 'memory.low keeps page cache';
}

/**
 * With the classic LRU, protected pods push the code of unprotected services out of memory. So that LRU is advised only if the
 * services are protected too.
 */
export function lruRemedy(areServicesProtected: boolean): string {
  return areServicesProtected
    ? 'if your databases depend on page cache, have the node boot with the classic LRU, as "The two LRUs" in the guide describes; never switch a node with running pods, in either direction, because that gets pods OOM-killed'
    : `keep this LRU until the system's services have a memory.low, and then run nodeqos doctor again; they get one once the agent enforces ${recommendedSettings()}, unless memoryQos.protectServices is false`;
}

/** Warns of the multi-generational LRU, but only if memory.low is the pods' only protection. */
export function lruWarnings(kernel: Kernel, policy: MemoryQosPolicy): readonly Warning[] {
  const message = `under the multi-generational LRU, ${lruConsequence(kernel)}; with the profile set in nodeqos.yaml, nodeqos doctor says what you can do`;
  return policy.memoryReservationPolicy === 'Soft' && reclaimsBelowMemoryLow(kernel)
    ? [warning('lru-leaks', message)]
    : [];
}
