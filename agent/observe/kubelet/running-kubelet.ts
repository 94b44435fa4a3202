import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { type KubeletFlags, parseKubeletFlags } from '#config/kubelet/flags.ts';
import { executableMinor } from './executable-version.ts';
import { isNodeService, type RootProcess } from './processes.ts';

export interface RunningKubelet {
  readonly pid: number;
  /** Its /proc/PID/cmdline. */
  readonly commandLine: string;
  readonly flags: KubeletFlags;
  readonly kubeconfig?: string;
  /** undefined if its executable cannot be read. */
  readonly minor: number | undefined;
}

/** Picks the node's kubelet from the processes named kubelet; undefined if there is none, or more than one. */
export function runningKubelet(files: FileTree, named: readonly RootProcess[]): RunningKubelet | undefined {
  const [pid, ...others] = named.map((one) => one.pid).filter((one) => isNodeService(files, one));
  if (pid === undefined || others.length > 0) return undefined;
  const file = `proc/${pid}/cmdline`;
  const commandLine = textOf(files, file);
  const [program = '', ...args] = commandLine.split('\0');
  // `kubelet --version` is not the node's kubelet.
  if (!args.some((argument) => /^--(?!version|help)/.test(argument))) return undefined;
  // Only root may open another user's /proc/PID/exe.
  const minor =
    executableMinor(files.nameOf(`proc/${pid}/exe`)) ??
    (program.startsWith('/') ? executableMinor(files.nameOf(program.slice(1))) : undefined);
  const kubeconfig = /.*\0--kubeconfig[=\0]([^\0]+)/s.exec(commandLine)?.[1];
  return { pid, commandLine, flags: parseKubeletFlags(files.nameOf(file), args), kubeconfig, minor };
}

/** Whether the same process is still running. The check costs a single read. */
export function isStillRunning(files: FileTree, { pid, commandLine }: RunningKubelet): boolean {
  return textOf(files, `proc/${pid}/cmdline`) === commandLine;
}
