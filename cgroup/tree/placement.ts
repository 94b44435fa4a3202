// Finds where a runtime has put the processes of a container, as far as the tree shows it.
import { MIB } from '#config/numbers/bytes.ts';
import { directoriesIn, type FileTree, textOf } from './file-tree.ts';
import { parseCgroupEvents, parseCounter } from './parse.ts';
import { CRUN_SUBGROUP, isMonitor } from './runtimes.ts';

export type PlacementTree = Pick<FileTree, 'readFile' | 'readDirectory' | 'isLeaf'>;

/**
 * The usage that tells a sandbox from a pause container. The latter uses less than 1Mi; even an idle gVisor sandbox, the smallest
 * kind, uses well over this.
 */
const LEAST_SANDBOX_BYTES = 8n * MIB;

/**
 * The cgroup that has a container's processes and the runtime's limits: crun's sub-cgroup if there is one, and otherwise the
 * container's own. Any other cgroup below a container belongs to the workload, and is ignored.
 */
export function processCgroup(tree: PlacementTree, container: string): string {
  const [first, ...others] = childCgroups(tree, container);
  return first === `${container}/${CRUN_SUBGROUP}` && others.length === 0 ? first : container;
}

/**
 * The one cgroup that has all processes of a pod, provided that they are more than a pause container. It is a child of the pod's
 * cgroup, or under cgroupfs the pod's own, which gVisor joins. Unless it is the cgroup of a container, it is a sandbox.
 */
export function soleOccupiedCgroup(tree: PlacementTree, pod: string): string | undefined {
  if (textOf(tree, `${pod}/cgroup.procs`).trim() !== '') return pod;
  const [first, ...others] = childCgroups(tree, pod).filter(
    (child) => !isMonitor(child.slice(pod.length)) && hasProcesses(tree, child),
  );
  if (first === undefined || others.length > 0) return undefined;
  const bytes = parseCounter(textOf(tree, `${first}/memory.current`)) ?? 0n;
  return bytes >= LEAST_SANDBOX_BYTES ? first : undefined;
}

/** The paths of a cgroup's children; empty if it cannot be listed. */
export function childCgroups(tree: PlacementTree, cgroup: string): readonly string[] {
  if (tree.isLeaf?.(cgroup) === true) return [];
  return directoriesIn(tree, cgroup).map((name) => (cgroup === '' ? name : `${cgroup}/${name}`));
}

/** Whether a cgroup is known to have processes, in it or below. */
export function hasProcesses(tree: PlacementTree, cgroup: string): boolean {
  return parseCgroupEvents(textOf(tree, `${cgroup}/cgroup.events`)).populated === true;
}

/** Whether a process runs in a cgroup or below it. An unreadable cgroup counts as populated. */
export function isPopulated(tree: Pick<FileTree, 'readFile'>, cgroup: string): boolean {
  const events = tree.readFile(`${cgroup}/cgroup.events`);
  return events.kind !== 'read' || parseCgroupEvents(events.text).populated !== false;
}
