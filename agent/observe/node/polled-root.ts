import { OpenFiles } from '#cgroup/disk/open-files.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { NodeRoot } from './root.ts';

const POLLED_IN_PROC =
  /^proc\/(?:meminfo|loadavg|pressure\/memory|sys\/kernel\/(?:pid_max|threads-max)|sys\/vm\/watermark_scale_factor)$/;
/** Matches the memory files outside pods. The pods have thousands of such files, and a tick reads few of them. */
const POLLED_IN_CGROUPS = /^(?!.*?[/-]pod)(?:.*\/)?memory\.[a-z.]+$/;

/** Wraps a root for a process that reads it on every tick: the node-level files stay open until the process exits. */
export function polledRoot<Root extends NodeRoot>(root: Root): Root {
  // A capture's files cannot be kept open by name, since they report the paths that they had on the original node.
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
