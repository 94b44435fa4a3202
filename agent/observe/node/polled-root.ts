import { OpenFiles } from '#cgroup/disk/open-files.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { NodeRoot } from './root.ts';

const POLLED_IN_PROC =
  /^proc\/(?:meminfo|loadavg|pressure\/memory|sys\/kernel\/(?:pid_max|threads-max)|sys\/vm\/watermark_scale_factor)$/;
/** The memory files outside pods. Those of pods are thousands, and few of them are read in a tick. */
const POLLED_IN_CGROUPS = /^(?!.*?[/-]pod)(?:.*\/)?memory\.[a-z.]+$/;

/** The same root for a process that reads it at every tick: the node's own files stay open until that exits. */
export function polledRoot<Root extends NodeRoot>(root: Root): Root {
  // The files of a capture have the names that they had on their node.
  if (root.isFake || root.kind === 'archive' || root.capture !== undefined) return root;
  return {
    ...root,
    files: keepingOpen(root.files, POLLED_IN_PROC),
    cgroups: keepingOpen(root.cgroups, POLLED_IN_CGROUPS),
  };
}

function keepingOpen(tree: FileTree, polled: RegExp): FileTree {
  const open = new OpenFiles(tree);
  return { ...tree, readFile: (path) => (polled.test(path) ? open.read(path) : tree.readFile(path)) };
}
