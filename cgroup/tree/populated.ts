import type { FileTree } from './file-tree.ts';
import { parseCgroupEvents } from './parse.ts';

/** Whether a process runs in a cgroup or below it. An unreadable cgroup counts as populated. */
export function isPopulated(tree: Pick<FileTree, 'readFile'>, cgroup: string): boolean {
  const events = tree.readFile(`${cgroup}/cgroup.events`);
  return events.kind !== 'read' || parseCgroupEvents(events.text).populated !== false;
}
