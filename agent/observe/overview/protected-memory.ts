import type { MemoryQosSummary } from '#agent/model/agent-state.ts';
import { effectiveProtection } from '#cgroup/memory-qos/effective.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { type CgroupLayout, parsePodCgroup } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import type { CgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import type { Machine } from '../node/machine.ts';

/** The memory in use that memory.min or memory.low covers now. `snapshot` has to reach down to the pods. */
export function readProtectedMemory(
  tree: FileTree,
  snapshot: CgroupSnapshot,
  { layout, machine }: { readonly layout: CgroupLayout; readonly machine: Machine },
): NonNullable<MemoryQosSummary['protected']> {
  return {
    podsBytes: protectedPodBytes(snapshot, machine.pageSizeBytes),
    servicesBytes: protectedServiceBytes(tree, layout),
  };
}

/** Counts neither protection that the parent does not cover, nor a parent's surplus, which a pod only gets temporarily. */
function protectedPodBytes(snapshot: CgroupSnapshot, pageSizeBytes: number): bigint {
  return effectiveProtection(snapshot, { recursive: false, pageSizeBytes, planned: () => undefined })
    .filter(({ cgroup }) => parsePodCgroup(cgroup) !== undefined)
    .reduce((sum, { min, low }) => sum + greatest(min, low), 0n);
}

/** The protected usage of the top-level cgroups that contain no pods. */
function protectedServiceBytes(tree: FileTree, layout: CgroupLayout): bigint {
  const listing = tree.readDirectory('');
  const groups = listing.kind === 'read' ? listing.directories : [];
  return groups
    .filter((cgroup) => cgroup !== layout.kubepods.split('/')[0])
    .reduce((sum, cgroup) => {
      const usedBytes = parseCounter(textOf(tree, `${cgroup}/memory.current`)) ?? 0n;
      const covered = ['memory.min', 'memory.low'].map((file) => {
        const limit = parseLimit(textOf(tree, `${cgroup}/${file}`)) ?? 0n;
        return limit === 'max' ? usedBytes : least(limit, usedBytes);
      });
      return sum + greatest(0n, ...covered);
    }, 0n);
}
