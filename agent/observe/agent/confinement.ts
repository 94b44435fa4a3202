import { type Confinement, parseConfinement } from '#agent/decide/node/confinement.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';

/** AppArmor has a file of its own since Linux 5.8, for kernels that stack security modules. */
const LABEL_FILES = ['proc/self/attr/apparmor/current', 'proc/self/attr/current'];

/** The security module that confines this process; undefined if none does. */
export function readConfinement(files: Pick<FileTree, 'readFile'>): Confinement | undefined {
  return LABEL_FILES.map((path) => files.readFile(path))
    .map((read) => (read.kind === 'read' ? parseConfinement(read.text) : undefined))
    .find((confinement) => confinement !== undefined);
}
