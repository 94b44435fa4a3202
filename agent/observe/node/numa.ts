import { podName } from '#agent/decide/pods/pod.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { textOf } from '#cgroup/tree/file-tree.ts';
import type { NodeRoot } from './root.ts';

export interface NumaBinding {
  /** The number of NUMA nodes; undefined if it cannot be read. */
  readonly numaNodes: number | undefined;
  /** The pods with a container that may use only some of those NUMA nodes, as `namespace/name`. */
  readonly boundPods: ReadonlySet<string>;
}

/** Finds the pods that are bound to a subset of the NUMA nodes. On a machine with one NUMA node, no container is read. */
export function readNumaBinding(
  containers: readonly WatchedContainer[],
  { files, cgroups }: Pick<NodeRoot, 'files' | 'cgroups'>,
): NumaBinding {
  const numaNodes =
    countIn(textOf(files, 'sys/devices/system/node/online')) ??
    countIn(textOf(cgroups, 'cpuset.mems.effective'));
  const isBound = ({ cgroup }: WatchedContainer): boolean =>
    numaNodes !== undefined &&
    numaNodes > 1 &&
    (countIn(textOf(cgroups, `${cgroup}/cpuset.mems`)) ?? numaNodes) < numaNodes;
  return { numaNodes, boundPods: new Set(containers.filter(isBound).map(({ pod }) => podName(pod))) };
}

/** The length of a list such as `0-1,3`; undefined if it is empty. */
function countIn(list: string): number | undefined {
  const ranges = [...list.matchAll(/(\d+)(?:-(\d+))?/g)];
  if (ranges.length === 0) return undefined;
  return ranges.reduce((count, [, first, last = first]) => count + Number(last) - Number(first) + 1, 0);
}
