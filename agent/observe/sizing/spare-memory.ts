// Detects OOM kills on a node that still had free memory. The kernel also kills if the NUMA nodes that a process is bound to are full,
// and no counter distinguishes that from a node-wide OOM.

import { podName } from '#agent/decide/pods/pod.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { readMeminfo } from '../node/machine.ts';
import { observeNesting } from '../node/nested-root.ts';
import { readNumaBinding } from '../node/numa.ts';
import type { NodeRoot } from '../node/root.ts';

/** If less than an eighth of the capacity was available, the victim's growth since its last sample can explain the kill. */
const SPARE_DIVISOR = 8n;

/** Adds `spare` to one tick's kills that were not caused by a cgroup limit. Reads nothing unless there is such a kill. */
export function withSpareMemory(
  kills: readonly OomKill[],
  containers: readonly WatchedContainer[],
  { files, cgroups }: Pick<NodeRoot, 'files' | 'cgroups'>,
): readonly OomKill[] {
  const ofNode = kills.find(({ limit }) => limit?.of === 'node');
  // A node that is a container has the meminfo of its host.
  if (ofNode === undefined || observeNesting(cgroups, []) !== undefined) return kills;
  const meminfo = readMeminfo(files);
  const [capacityBytes, nowBytes] = [meminfo.get('MemTotal'), meminfo.get('MemAvailable')];
  if (capacityBytes === undefined || nowBytes === undefined) return kills;
  const availableBytes = kills.reduce(
    (left, kill) => left - freedBytes(kill, containers, cgroups),
    nowBytes - (ofNode.protectedCache?.minBytes ?? 0n),
  );
  if (availableBytes * SPARE_DIVISOR < capacityBytes) return kills;
  const { numaNodes, boundPods: bound } = readNumaBinding(containers, { files, cgroups });
  return kills.map((kill) => {
    if (kill.limit?.of !== 'node') return kill;
    // The memory manager binds only Guaranteed pods, and the cgroup of the victim may be gone.
    const isFree = kill.pod !== undefined && kill.qosClass !== 'Guaranteed' && !bound.has(podName(kill.pod));
    return {
      ...kill,
      spare: { availableBytes, capacityBytes, numaNodes, boundPods: isFree ? bound.size : undefined },
    };
  });
}

function freedBytes(
  { pod, container, memory }: OomKill,
  containers: readonly WatchedContainer[],
  cgroups: FileTree,
): bigint {
  if (pod === undefined || memory === undefined) return 0n;
  const leftBytes = containers
    .filter((one) => podName(one.pod) === podName(pod) && one.container.name === container)
    .reduce((sum, { cgroup }) => sum + (parseCounter(textOf(cgroups, `${cgroup}/memory.current`)) ?? 0n), 0n);
  return greatest(memory.currentBytes - leftBytes, 0n);
}
