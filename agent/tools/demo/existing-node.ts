// Reads a fake node's settings back from its files, so that `fake-tree` keeps whatever the options do not change.

import type { Pod } from '#agent/model/pod.ts';
import { readMeminfo } from '#agent/observe/node/machine.ts';
import { diskTree } from '#cgroup/disk/disk-tree.ts';
import { detectDriver } from '#cgroup/tree/driver.ts';
import { subtree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { type MemoryStat, readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import type { CgroupDriver } from '#config/kubelet/settings.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { CACHE_FILLER, containerCgroups } from './fake-cgroups.ts';
import { FAKE_CGROUP_MOUNT } from './fake-node.ts';
import type { MemoryUsage, ReclaimCounters, UsageByContainer } from './memory-usage.ts';

/** Reads the machine of an existing fake node. The optional fields are undefined if the directory has no fake node yet. */
export function existingMachine(
  directory: string,
  cgroupRoot: string,
): {
  readonly memoryCapacityBytes?: bigint;
  readonly kernelRelease?: string;
  readonly driver?: CgroupDriver;
  readonly isFull: boolean;
} {
  const files = diskTree(directory);
  const totalBytes = readMeminfo(files).get('MemTotal');
  return {
    memoryCapacityBytes: totalBytes === 0n ? undefined : totalBytes,
    kernelRelease: /\S+/.exec(textOf(files, 'proc/sys/kernel/osrelease'))?.[0],
    driver: detectDriver(subtree(files, FAKE_CGROUP_MOUNT), cgroupRoot),
    isFull: files.inodeOf(`${FAKE_CGROUP_MOUNT}/${CACHE_FILLER}`) !== undefined,
  };
}

/** The usage of the containers whose files can be read. */
export function existingUsage(
  directory: string,
  pods: readonly Pod[],
  layout: CgroupLayout,
): UsageByContainer {
  const cgroups = subtree(diskTree(directory), FAKE_CGROUP_MOUNT);
  const usage = new Map<string, MemoryUsage>();
  for (const [container, cgroup] of containerCgroups(pods, layout)) {
    const stat = readMemoryStat(cgroups, cgroup);
    const [anonBytes, fileBytes, inactiveFileBytes] = (['anon', 'file', 'inactive_file'] as const).map(
      (key) => stat.bytes(key),
    );
    if (anonBytes === undefined || fileBytes === undefined || inactiveFileBytes === undefined) continue;
    const reportedBytes = parseCounter(textOf(cgroups, `${cgroup}/memory.current`)) ?? 0n;
    usage.set(container, {
      currentBytes: greatest(reportedBytes, anonBytes + fileBytes),
      anonBytes,
      fileBytes,
      inactiveFileBytes,
      reclaims: reclaimsIn(stat, textOf(cgroups, `${cgroup}/memory.events`)),
    });
  }
  return usage;
}

/** Reads the reclaim counters so that a rebuild keeps them. If they fell back to 0, a running agent would assume a new container. */
function reclaimsIn(stat: MemoryStat, events: string): ReclaimCounters {
  return {
    pages: stat.reclaimedPages ?? 0n,
    refaultedPages: stat.fileRefaultPages ?? 0n,
    lowEvents: flatKeyedValue(events, 'low') ?? 0n,
    highEvents: flatKeyedValue(events, 'high') ?? 0n,
    maxEvents: flatKeyedValue(events, 'max') ?? 0n,
  };
}
