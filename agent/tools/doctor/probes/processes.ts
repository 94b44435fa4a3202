import { parseArguments } from '#agent/cli/parser.ts';
import { runCommand } from '#agent/cli/run.ts';
import { Failure } from '#agent/exit.ts';
import type { NodeRoot } from '#agent/observe/node/root.ts';
import { byText } from '#agent/text/ordered-by.ts';
import { ownPidNamespace } from '#cgroup/disk/lock-owner.ts';
import { directoriesIn, type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseProcs } from '#cgroup/tree/parse.ts';
import type { OtherAgent } from '../rules/facts.ts';

/** One process of this machine. */
export interface ProcessInfo {
  readonly pid: number;
  /** At most 15 characters (proc_pid_comm(5)). */
  readonly comm: string;
  /** Empty for a kernel thread, or if the command line is not readable. */
  readonly argv: readonly string[];
}

/** The visible processes, and whether the list is complete. */
export interface ProcessList {
  readonly processes: readonly ProcessInfo[];
  readonly isWhole: boolean;
}

/** The inode of the initial PID namespace (linux/proc_ns.h: PROC_PID_INIT_INO). */
const FIRST_NAMESPACE = 'pid:[4026531836]';

/** The processes in /proc, by ascending PID. The list is incomplete in a PID namespace or with hidepid. Throws nothing. */
export function listProcesses(files: NodeRoot['files'], namespace = ownPidNamespace()): ProcessList {
  const pids = parseProcs(directoriesIn(files, 'proc').join('\n'));
  const processes = pids.flatMap((pid) => {
    const comm = files.readFile(`proc/${pid}/comm`);
    if (comm.kind !== 'read') return [];
    const argv = textOf(files, `proc/${pid}/cmdline`)
      .split('\0')
      .filter((word) => word !== '');
    return [{ pid, comm: comm.text.trim(), argv }];
  });
  return { processes, isWhole: namespace === FIRST_NAMESPACE && pids.includes(1) };
}

/** The PIDs of `nodeqos run`, ascending, recognised by the program name among the first arguments. */
export async function runningNodeqos(processes: readonly ProcessInfo[]): Promise<readonly number[]> {
  const pids: number[] = [];
  for (const { pid, argv } of processes) {
    const program = argv.slice(0, 3).findIndex((word) => /(?:^|\/)nodeqos(?:\.mjs)?$/.test(word));
    if (program >= 0 && (await isRun(argv.slice(program + 1)))) pids.push(pid);
  }
  return pids;
}

const SILENT = { columns: 100, env: {}, out: (): void => undefined, warn: (): void => undefined };

async function isRun(words: readonly string[]): Promise<boolean> {
  // Accept `run` without parsing its options, since the agent may be another release with different ones.
  if (words[0] === 'run') return true;
  try {
    return (await parseArguments(words, [runCommand], SILENT)) !== undefined;
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    return false;
  }
}

/** Userspace OOM killers, and agents that write pod memory limits. */
const KNOWN = {
  kills: ['earlyoom', 'nohang', 'oomd', 'bustd', 'low-memory-monitor'],
  limits: ['koordlet', 'katalyst-agent', 'crane-agent', 'vc-agent', 'senpai'],
} as const;
const COMM_LENGTH = 15;

/** Finds other agents by process, else by service cgroup; undefined if none is found in an incomplete process list. */
export function otherAgents(list: ProcessList, cgroups: FileTree): readonly OtherAgent[] | undefined {
  const found = (['kills', 'limits'] as const).flatMap((does) =>
    KNOWN[does].flatMap((name) => {
      const where = whereRunning(name, list, cgroups);
      return where === undefined ? [] : [{ name, does, where }];
    }),
  );
  return found.length === 0 && !list.isWhole ? undefined : found.toSorted(byText(({ name }) => name));
}

/** The evidence that systemd-oomd runs; null if it does not, undefined if unknown. */
export function findOomd(list: ProcessList, cgroups: FileTree): string | null | undefined {
  return whereRunning('systemd-oomd', list, cgroups) ?? (list.isWhole ? null : undefined);
}

/** Finds a running program by its process, else by its service's cgroup, which exists only while the service runs. */
function whereRunning(name: string, { processes }: ProcessList, cgroups: FileTree): string | undefined {
  const process = processes.find(({ comm }) => comm === name.slice(0, COMM_LENGTH));
  if (process !== undefined) return `process ${process.pid}`;
  const cgroup = `system.slice/${name}.service`;
  return cgroups.readDirectory(cgroup).kind === 'read' ? cgroup : undefined;
}
