// Simulates the kernel of a fake node, for `demo` and `fake-tree --grow`. It interacts with the agent only through the node's
// files.

import { join } from 'node:path';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { Pod } from '#agent/model/pod.ts';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import { withParents } from '#agent/text/paths.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import { containerCgroups, rootUsage } from './fake-cgroups.ts';
import {
  cgroupsOf,
  FAKE_CGROUP_MOUNT,
  type FakeNodeInputs,
  fakeNodeFiles,
  removeCgroup,
  replaceFile,
} from './fake-node.ts';
import {
  addUsage,
  idleCache,
  type MemoryUsage,
  NO_USAGE,
  usageOf,
  wholePages,
  withCacheReclaimed,
} from './memory-usage.ts';

/** Containers are identified as `namespace/pod/container`. The methods throw system errors. */
export class SimulatedKernel {
  readonly #directory: string;
  readonly #cgroups: FileTree;
  readonly #containers: ReadonlyMap<string, string>;
  #node: FakeNodeInputs;
  #files: ReadonlyMap<string, string>;

  /** `node` holds the inputs that the fake node in `directory` was built from. */
  constructor(directory: string, node: FakeNodeInputs) {
    this.#directory = directory;
    this.#cgroups = diskTree(join(directory, FAKE_CGROUP_MOUNT));
    this.#containers = containerCgroups(node.running, node.layout);
    this.#node = node;
    this.#files = fakeNodeFiles(node);
  }

  get runningPods(): readonly Pod[] {
    return this.#node.running;
  }

  /** The node's memory.available, as the kubelet counts it. */
  get availableBytes(): bigint {
    const { anonBytes, fileBytes, inactiveFileBytes } = rootUsage(cgroupsOf(this.#node));
    return this.#node.memoryCapacityBytes - anonBytes - fileBytes + inactiveFileBytes;
  }

  usageOf(container: string): MemoryUsage {
    const path = this.#containers.get(container);
    return cgroupsOf(this.#node).find(({ cgroup }) => cgroup === path)?.usage ?? NO_USAGE;
  }

  /** How far a container can grow, and whether the bound is its own or its pod's limit rather than the node's memory. */
  headroomOf(container: string): { readonly bytes: bigint; readonly isOwnLimit: boolean } {
    const cgroups = cgroupsOf(this.#node);
    const paths = withParents(this.#containers.get(container) ?? '');
    const headroomUnder = (wanted: readonly string[]): readonly bigint[] =>
      cgroups.flatMap(({ cgroup, maxBytes, usage }) =>
        maxBytes !== null && wanted.includes(cgroup)
          ? [maxBytes - usage.currentBytes + usage.inactiveFileBytes]
          : [],
      );
    const sharedBytes = least(this.availableBytes, ...headroomUnder([this.#node.layout.kubepods]));
    const bytes = least(sharedBytes, ...headroomUnder(paths));
    return { bytes: wholePages(greatest(bytes, 0n)), isOwnLimit: bytes < sharedBytes };
  }

  /** The limit in one of a container's files; undefined if it is `max`. */
  limitOf(container: string, file: 'memory.high' | 'memory.max'): bigint | undefined {
    return parseCounter(textOf(this.#cgroups, `${this.#containers.get(container) ?? ''}/${file}`));
  }

  /** Adds as much of the wanted anonymous memory as fits, unless the container is frozen. Returns whether the container grew. */
  grow(container: string, wantedBytes: bigint): boolean {
    const path = this.#containers.get(container);
    const bytes = wholePages(least(wantedBytes, this.headroomOf(container).bytes));
    if (path === undefined || bytes === 0n) return false;
    if (withParents(path).some((cgroup) => this.#isSet(cgroup, 'cgroup.freeze'))) return false;
    this.setUsage(container, addUsage(this.usageOf(container), usageOf(bytes, 0n, 0n)));
    return true;
  }

  /**
   * Reads files into a container's page cache. If free memory runs out, the other containers lose their cache first, whatever
   * their memory.low is, as under the multi-generational LRU.
   */
  readFiles(reader: string, bytes: bigint): void {
    const freeBytes = this.#node.memoryCapacityBytes - rootUsage(cgroupsOf(this.#node)).currentBytes;
    const others = [...this.#containers.keys()].filter((container) => container !== reader);
    let missingBytes = bytes - freeBytes;
    for (const container of [...others, reader]) {
      if (missingBytes > 0n) missingBytes -= this.#reclaimCache(container, missingBytes);
    }
    this.setUsage(reader, addUsage(this.usageOf(reader), idleCache(bytes - greatest(missingBytes, 0n))));
  }

  /** Carries out and clears the requests in the containers' memory.reclaim files. Requests to other cgroups have no effect. */
  serveReclaimRequests(): void {
    for (const [container, cgroup] of this.#containers) {
      const file = `${cgroup}/memory.reclaim`;
      const bytes = parseCounter(textOf(this.#cgroups, file));
      if (bytes === undefined) continue;
      this.#reclaimCache(container, bytes);
      replaceFile(this.#directory, join(FAKE_CGROUP_MOUNT, file), '');
    }
  }

  /** Takes away all page cache, as a kernel does before it runs out of memory, or gives it back. */
  setCacheReclaimed(isCacheReclaimed: boolean): void {
    this.#become({ ...this.#node, isCacheReclaimed }, []);
  }

  setUsage(container: string, usage: MemoryUsage): void {
    this.#become({ ...this.#node, usage: new Map(this.#node.usage).set(container, usage) }, []);
  }

  /** Ends the pods whose cgroup.kill was written, and returns them. */
  removeKilledPods(): readonly Pod[] {
    const { pods, running, layout } = this.#node;
    const killed = running.flatMap((pod) => {
      const cgroup = pod.cgroupUid && layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
      return cgroup !== undefined && this.#isSet(cgroup, 'cgroup.kill') ? [{ pod, cgroup }] : [];
    });
    if (killed.length === 0) return [];
    const isLeft = ({ uid }: Pod): boolean => !killed.some(({ pod }) => pod.uid === uid);
    this.#become(
      { ...this.#node, pods: pods.filter(isLeft), running: running.filter(isLeft) },
      killed.map(({ cgroup }) => cgroup),
    );
    return killed.map(({ pod }) => pod);
  }

  /**
   * Writes the node's new state. As on a real node, memory is freed before the pod is removed; otherwise the agent would evict a
   * second pod.
   */
  #become(node: FakeNodeInputs, removed: readonly string[]): void {
    const files = fakeNodeFiles(node);
    for (const [path, text] of files) {
      if (path !== PODS_FILE && text !== this.#files.get(path)) replaceFile(this.#directory, path, text);
    }
    for (const cgroup of removed) removeCgroup(this.#directory, join(FAKE_CGROUP_MOUNT, cgroup));
    if (removed.length > 0) replaceFile(this.#directory, PODS_FILE, files.get(PODS_FILE) ?? '');
    this.#node = node;
    this.#files = files;
  }

  /** Returns the amount that was reclaimed. */
  #reclaimCache(container: string, wantedBytes: bigint): bigint {
    const usage = this.usageOf(container);
    const bytes = wholePages(least(wantedBytes, usage.fileBytes));
    this.setUsage(container, withCacheReclaimed(usage, bytes));
    return bytes;
  }

  #isSet(cgroup: string, file: 'cgroup.kill' | 'cgroup.freeze'): boolean {
    return textOf(this.#cgroups, `${cgroup}/${file}`).trim() === '1';
  }
}
