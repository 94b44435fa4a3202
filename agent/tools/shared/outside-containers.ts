// Reads the memory that is in no container. Only commands use this, so it adds no cost to the agent's ticks.

import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import { unreclaimableBytes } from '#agent/decide/sizing/samples.ts';
import type { MemoryUse } from '#agent/model/memory-use.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ContainerSample } from '#agent/model/sizing.ts';
import { cpuListPages } from '#agent/observe/node/available-memory.ts';
import { hugepagesBytesOf, readMeminfo } from '#agent/observe/node/machine.ts';
import { observeNesting } from '#agent/observe/node/nested-root.ts';
import { readArcBytes } from '#agent/observe/node/zfs-arc.ts';
import { findStrayProcesses } from '#agent/observe/pods/stray-processes.ts';
import { readContainers, readSample, type SampledNode } from '#agent/observe/sizing/read-sample.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { childCgroups } from '#cgroup/tree/placement.ts';
import { greatest, least, sumOf } from '#config/numbers/bytes.ts';
import type { LoadedNode } from './load-node.ts';
import {
  type CgroupConsumer,
  isNotableInPod,
  isNotableUnaccounted,
  type OutsidePods,
  type PodMemory,
} from './outside-containers.rules.ts';
import { loadOutsideBytes, loadReportedMemory } from './usage.ts';

/** The memory of each pod that can be measured, from the cgroup tree or else the kubelet's statistics. Throws Failure 65. */
export function loadPodMemory(node: LoadedNode, pods: readonly Pod[]): readonly PodMemory[] {
  const { root, layout, machine } = node;
  const sampled = root && { tree: root.cgroups, layout, pageSizeBytes: machine.pageSizeBytes };
  const reported = loadReportedMemory(node);
  return pods.flatMap(
    (pod) =>
      (sampled && podInTree(sampled, pod)) ?? podInSummary(pod, reported?.get(pod.cgroupUid ?? '')) ?? [],
  );
}

/** Unreclaimable memory without swap, which counts towards neither the limit nor an eviction. */
function residentBytes(sample: ContainerSample): bigint {
  return unreclaimableBytes(sample) - sample.swapBytes;
}

function podInTree(node: SampledNode, pod: Pod): PodMemory | undefined {
  const cgroup = node.layout.podCgroup(qosClassInForce(pod), pod.cgroupUid ?? '');
  const whole = cgroup === undefined ? undefined : readSample(node, cgroup, 0);
  if (cgroup === undefined || whole === undefined || whole.currentBytes === 0n) return undefined;
  const containers = readContainers(node, [pod], 0);
  const unreclaimableBytes = residentBytes(whole);
  // Take the smaller of two estimates, since memory.stat can lag behind memory.current, and by a different time in each cgroup.
  const bytes = least(
    unreclaimableBytes - sumOf(containers, ({ latest }) => residentBytes(latest)),
    whole.currentBytes - sumOf(containers, ({ latest }) => latest.currentBytes),
  );
  // A manifest without a status does not say which cgroups are those of containers.
  const isPlaced = pod.containers.some(({ containerId }) => containerId !== undefined);
  if (!isPlaced || !isNotableInPod(bytes, unreclaimableBytes)) return { pod, heldBytes: unreclaimableBytes };
  const beside = childCgroups(node.tree, cgroup)
    .filter((child) => !containers.some((one) => one.cgroup === child))
    .find((child) => {
      const sample = readSample(node, child, 0);
      return sample !== undefined && residentBytes(sample) * 2n > bytes;
    })
    ?.slice(cgroup.length + 1);
  const sharedBytes = greatest(whole.sharedBytes - sumOf(containers, ({ latest }) => latest.sharedBytes), 0n);
  return { pod, heldBytes: unreclaimableBytes, outside: { bytes, sharedBytes, cgroup: beside } };
}

function podInSummary(
  pod: Pod,
  uses: ReadonlyMap<string | null, MemoryUse> | undefined,
): PodMemory | undefined {
  const whole = uses?.get(null);
  if (uses === undefined || whole === undefined) return undefined;
  const { neededBytes = 0n, neededAtMostBytes: workingSetBytes = 0n } = whole;
  const bytes = workingSetBytes - sumOf(pod.containers, ({ name }) => uses.get(name)?.neededAtMostBytes);
  const outside = isNotableInPod(bytes, workingSetBytes) ? { bytes } : undefined;
  return { pod, heldBytes: neededBytes, workingSetBytes, outside };
}

/** Throws Failure 65 for a summary that is malformed. */
export function loadOutsidePods(node: LoadedNode): OutsidePods {
  const { root, layout } = node;
  if (root === undefined) return { outsideBytes: loadOutsideBytes(node) };
  const unaccountedBytes = readUnaccountedBytes(node);
  const [all, ofPods] = [anonAndSharedIn(root.cgroups, ''), anonAndSharedIn(root.cgroups, layout.kubepods)];
  // If pods have processes outside kubepods, report no amount outside the pods, since those processes would count as the system's.
  if (all === undefined || ofPods === undefined || findStrayProcesses(root.cgroups) !== undefined)
    return { unaccountedBytes };
  const outsideBytes = all - ofPods;
  const consumerBelow = (parent: string): CgroupConsumer | undefined => {
    const holder = childCgroups(root.cgroups, parent)
      .filter((cgroup) => cgroup !== layout.kubepods)
      .map((cgroup) => ({
        cgroup,
        heldBytes:
          (anonAndSharedIn(root.cgroups, cgroup) ?? 0n) -
          (layout.kubepods.startsWith(`${cgroup}/`) ? ofPods : 0n),
      }))
      .find((one) => one.heldBytes * 2n > greatest(outsideBytes, 0n));
    return holder && (consumerBelow(holder.cgroup) ?? holder);
  };
  return { outsideBytes, holder: consumerBelow(''), unaccountedBytes };
}

/** The anonymous and shared memory of a cgroup, which reclaim can only move to swap. */
function anonAndSharedIn(tree: FileTree, cgroup: string): bigint | undefined {
  const stat = readMemoryStat(tree, cgroup);
  const anonBytes = stat.bytes('anon');
  return anonBytes === undefined ? undefined : anonBytes + (stat.bytes('shmem') ?? 0n);
}

const PAGE_LISTS = ['Active(anon)', 'Inactive(anon)', 'Active(file)', 'Inactive(file)', 'Unevictable'];
const KERNEL_KEYS = ['Slab', 'KernelStack', 'PageTables', 'SecPageTables', 'Percpu', 'Zswap'];

/**
 * A lower bound on the unaccounted memory: where two counters overlap, the larger counts as accounted. Returns undefined for a node
 * that is itself a container, since it sees its host's meminfo.
 */
function readUnaccountedBytes({ root, machine }: LoadedNode): bigint | undefined {
  if (root === undefined || observeNesting(root.cgroups, []) !== undefined) return undefined;
  const { files, cgroups } = root;
  const meminfo = readMeminfo(files);
  const pagesIn = (cgroup: string): bigint | undefined => {
    const stat = readMemoryStat(cgroups, cgroup);
    const anonBytes = stat.bytes('anon');
    return anonBytes === undefined ? undefined : anonBytes + (stat.bytes('file') ?? 0n);
  };
  const [totalBytes, freeBytes, pagesBytes] = [meminfo.get('MemTotal'), meminfo.get('MemFree'), pagesIn('')];
  if (totalBytes === undefined || freeBytes === undefined || pagesBytes === undefined) return undefined;
  const chargedKernelBytes = sumOf(
    childCgroups(cgroups, ''),
    (cgroup) => (parseCounter(textOf(cgroups, `${cgroup}/memory.current`)) ?? 0n) - (pagesIn(cgroup) ?? 0n),
  );
  const accountedBytes =
    greatest(pagesBytes, sumOf(PAGE_LISTS, meminfo.get)) +
    greatest(chargedKernelBytes, sumOf(KERNEL_KEYS, meminfo.get)) +
    (hugepagesBytesOf(meminfo, machine) ?? 0n);
  // Count these as free: the drivers' reclaimable pools, the ZFS ARC, and the per-CPU lists of free pages.
  const pooledBytes = (meminfo.get('KReclaimable') ?? 0n) - (meminfo.get('SReclaimable') ?? 0n);
  const idleBytes =
    greatest(pooledBytes, meminfo.get('GPUReclaim') ?? 0n) +
    (readArcBytes(files) ?? 0n) +
    BigInt(cpuListPages(files, meminfo) * machine.pageSizeBytes);
  const bytes = totalBytes - freeBytes - accountedBytes - idleBytes;
  return isNotableUnaccounted(bytes, totalBytes) ? bytes : undefined;
}
