import { greatest, least } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import { GI, MI } from '../eviction/ranking.ts';
import type { SimCgroup, SimNode } from './sim-node.ts';
import { limitBytes } from './sim-pods.ts';

/** What there really was of a signal when it was sampled. */
export interface Truth {
  /** As the kubelet counts: active page cache is used, the kernel's own memory is free. */
  readonly kubelet: bigint;
  /** What can be had without touching protected page cache. */
  readonly unprotected: bigint;
  /** What can be had before the OOM killer. */
  readonly obtainable: bigint;
  readonly capacity: bigint;
}

/** The kernel's own memory, which is in no working set. */
export const KERNEL_BYTES = 40n * MI;
/** The share of the time in which all tasks wait, whether for one memory.high or for the node. */
const STALL_SHARE = 0.25;
const OF_LATE_MS = 3000;
const AT_REST_MS = 10_000;

/** The memory of a simulated node as time passes: leaks grow, page cache gives way, and the OOM killer has the last word. */
export class SimKernel {
  totalBytes = 4n * GI;
  systemBytes = 300n * MI;
  /** Idle page cache of a service under memory.low, which is reclaimed last. */
  protectedCacheBytes = 0n;
  /** A container sleeps at its own memory.high, which the node's PSI shows too. */
  isThrottling = false;
  /** The node reclaims page cache and reads it straight back. */
  isThrashing = false;
  hasPsi = true;
  stallUs = 0;
  /** Pages that reclaim for the whole node has scanned, and those of reclaim for one cgroup. */
  scanned = { node: 0, cgroup: 0 };
  /** Told before a pod's processes are killed, for the node's memory or at the pod's limit. */
  kills: (cgroup: SimCgroup, at: 'node' | 'limit') => void = () => undefined;
  readonly #node: SimNode;
  #sinceStallMs = Infinity;
  #sinceReclaimMs = Infinity;
  #sinceFallMs = 0;
  #dropped = { bytes: 0n, agoMs: 0 };
  #before = { correctedMemAvailableBytes: 0n, freeBytes: 0n };

  constructor(node: SimNode) {
    this.#node = node;
  }

  get heldByPodsBytes(): bigint {
    return this.#node.cgroups.reduce((sum, { heldBytes }) => sum + heldBytes, 0n);
  }

  get cacheOfPodsBytes(): bigint {
    return this.#node.cgroups.reduce((sum, { cacheBytes }) => sum + cacheBytes, this.#node.leftCacheBytes);
  }

  get correctedMemAvailableBytes(): bigint {
    return this.totalBytes - KERNEL_BYTES - this.systemBytes - this.heldByPodsBytes;
  }

  /** Of late, tasks have waited and the node as a whole has reclaimed. */
  get isStarving(): boolean {
    return Math.max(this.#sinceStallMs, this.#sinceReclaimMs) <= OF_LATE_MS;
  }

  /** For some time, no memory has been taken and nothing has starved. */
  get isAtRest(): boolean {
    return this.#sinceFallMs > AT_REST_MS && !this.isStarving;
  }

  get freeBytes(): bigint {
    return this.correctedMemAvailableBytes - this.cacheOfPodsBytes - this.protectedCacheBytes;
  }

  /** Nothing is reserved, so pods may have all of the node's memory. */
  truth(): ReadonlyMap<Signal, Truth> {
    const { totalBytes: capacity, correctedMemAvailableBytes: obtainable, cacheOfPodsBytes: cache } = this;
    const forPods = capacity - this.heldByPodsBytes;
    // The agent surveys protected cache once a second at most, so what is dropped counts for that long.
    const protectedBytes = greatest(
      this.protectedCacheBytes,
      this.#dropped.agoMs <= 1000 ? this.#dropped.bytes : 0n,
    );
    const kubelet = obtainable + KERNEL_BYTES - cache;
    return new Map([
      ['memory.available', { kubelet, unprotected: obtainable - protectedBytes, obtainable, capacity }],
      [
        'allocatableMemory.available',
        { kubelet: forPods - cache, unprotected: forPods, obtainable: forPods, capacity },
      ],
    ]);
  }

  dropProtectedCache(): void {
    if (this.protectedCacheBytes > 0n) this.#dropped = { bytes: this.protectedCacheBytes, agoMs: 0 };
    this.protectedCacheBytes = 0n;
  }

  advance(ms: number): void {
    const stalls = this.isThrottling || this.isThrashing;
    this.#sinceStallMs = stalls ? 0 : this.#sinceStallMs + ms;
    this.#sinceReclaimMs = this.isThrashing ? 0 : this.#sinceReclaimMs + ms;
    this.#sinceFallMs += ms;
    this.#dropped.agoMs += ms;
    if (stalls) this.stallUs += Math.round(ms * 1000 * STALL_SHARE);
    if (this.isThrottling) this.scanned.cgroup += Math.ceil(ms * 20);
    if (this.isThrashing) this.scanned.node += Math.ceil(ms * 20);
    for (const cgroup of this.#node.cgroups) {
      if (cgroup.leak !== undefined && !cgroup.isFrozen) this.#grow(cgroup, ms * cgroup.leak.bytesPerMs);
    }
    this.settle();
  }

  /** Makes what is taken fit into what there is. */
  settle(): void {
    const node = this.#node;
    for (let victim = this.#oomVictim(); victim !== undefined; victim = this.#oomVictim()) {
      this.#kill(victim, 'node');
    }
    this.systemBytes += least(0n, this.correctedMemAvailableBytes);
    const { correctedMemAvailableBytes, freeBytes } = this;
    if (
      correctedMemAvailableBytes < this.#before.correctedMemAvailableBytes ||
      freeBytes < this.#before.freeBytes
    )
      this.#sinceFallMs = 0;
    this.#before = { correctedMemAvailableBytes, freeBytes };
    let lackingBytes = -freeBytes;
    if (lackingBytes <= 0n) return;
    this.scanned.node += Number(lackingBytes / 4096n);
    this.#sinceReclaimMs = 0;
    const reclaimed = (bytes: bigint): bigint => {
      const taken = least(bytes, lackingBytes);
      lackingBytes -= taken;
      return bytes - taken;
    };
    node.leftCacheBytes = reclaimed(node.leftCacheBytes);
    for (const cgroup of node.cgroups) cgroup.cacheBytes = reclaimed(cgroup.cacheBytes);
    this.protectedCacheBytes = reclaimed(this.protectedCacheBytes);
  }

  /** How much more a pod's limit lets it hold; undefined without one. */
  makeRoomRecordOf({ pod, heldBytes }: SimCgroup): bigint | undefined {
    const limit = limitBytes(pod, 'memory');
    return limit === undefined ? undefined : greatest(0n, limit - heldBytes);
  }

  #grow(cgroup: SimCgroup, wanted: number): void {
    const bytes = BigInt(Math.round(wanted / 4096)) * 4096n;
    const room = this.makeRoomRecordOf(cgroup) ?? bytes;
    cgroup.taken.memoryBytes += least(bytes, room);
    cgroup.cacheBytes = least(cgroup.cacheBytes, this.makeRoomRecordOf(cgroup) ?? cgroup.cacheBytes);
    if (bytes <= room) return;
    if (cgroup.leak?.stopsAtLimit === true) cgroup.leak = undefined;
    else this.#kill(cgroup, 'limit');
  }

  #oomVictim(): SimCgroup | undefined {
    if (this.correctedMemAvailableBytes >= 0n) return undefined;
    const running = this.#node.cgroups.filter(({ taken }) => taken.memoryBytes > 0n);
    return running.toSorted((a, b) => Number(b.taken.memoryBytes - a.taken.memoryBytes))[0];
  }

  #kill(cgroup: SimCgroup, at: 'node' | 'limit'): void {
    this.kills(cgroup, at);
    cgroup.end('container');
  }
}
