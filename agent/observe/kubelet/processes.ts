import { directoriesIn, type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseProcs } from '#cgroup/tree/parse.ts';

export interface RootProcess {
  readonly pid: number;
  /** Its comm. */
  readonly name: string;
}

/** The living processes of root with such a name. It goes through every process. */
export function rootProcesses(files: FileTree, isWanted: (name: string) => boolean): readonly RootProcess[] {
  return parseProcs(directoriesIn(files, 'proc').join('\n'))
    .map((pid) => ({ pid, name: textOf(files, `proc/${pid}/comm`).trim() }))
    .filter(({ pid, name }) => isWanted(name) && isLivingRoot(textOf(files, `proc/${pid}/status`)));
}

function isLivingRoot(status: string): boolean {
  return /^Uid:\t0\t/m.test(status) && !/^State:\t[ZX]/m.test(status);
}

/**
 * A kubelet's flags set eviction thresholds, so its name and UID are not enough: a container (kind, or any pod that runs as
 * root) and a user's setuid program can have both.
 */
export function isNodeService(files: FileTree, pid: number): boolean {
  const status = textOf(files, `proc/${pid}/status`);
  const isInContainer = /^NSpid:\t[0-9]+\t[0-9]/m.test(status);
  const hasUserGroup = /^Gid:.*[1-9]/m.test(status);
  const isPodOrSession = /kubepods|pod[0-9a-f]{8}|\/user-[1-9][0-9]*\.slice/.test(
    textOf(files, `proc/${pid}/cgroup`),
  );
  return !isInContainer && !hasUserGroup && !isPodOrSession;
}
