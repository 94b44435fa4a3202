import { directoriesIn, type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseProcs } from '#cgroup/tree/parse.ts';

export interface RootProcess {
  readonly pid: number;
  /** The process name, from /proc/PID/comm. */
  readonly name: string;
}

/** The live processes that run as root and whose name `isWanted` accepts. It scans all of /proc. */
export function rootProcesses(files: FileTree, isWanted: (name: string) => boolean): readonly RootProcess[] {
  return parseProcs(directoriesIn(files, 'proc').join('\n'))
    .map((pid) => ({ pid, name: textOf(files, `proc/${pid}/comm`).trim() }))
    .filter(({ pid, name }) => isWanted(name) && isLivingRoot(textOf(files, `proc/${pid}/status`)));
}

function isLivingRoot(status: string): boolean {
  return /^Uid:\t0\t/m.test(status) && !/^State:\t[ZX]/m.test(status);
}

/**
 * Whether a process is a service of the node itself. A kubelet's flags set eviction thresholds, so its name and UID are not proof
 * enough: a process in a container (kind, or any pod that runs as root) or a user's setuid program can match both.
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
