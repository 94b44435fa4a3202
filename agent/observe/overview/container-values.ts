import type { ContainerValues } from '#agent/decide/overview/containers.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { processCgroup } from '#cgroup/tree/placement.ts';

/** The Memory QoS values of each running container, by its cgroup. `pause` is awaited before each. Throws nothing. */
export async function readContainerValues(
  tree: FileTree,
  containers: readonly WatchedContainer[],
  pause: () => Promise<void>,
): Promise<ReadonlyMap<string, ContainerValues>> {
  const values = new Map<string, ContainerValues>();
  for (const { cgroup, endedAtMs } of containers) {
    if (endedAtMs !== undefined) continue;
    await pause();
    const directory = processCgroup(tree, cgroup);
    const [min, low, high] = ['min', 'low', 'high'].map((name) =>
      parseLimit(textOf(tree, `${directory}/memory.${name}`)),
    );
    values.set(cgroup, { min, low, high });
  }
  return values;
}
