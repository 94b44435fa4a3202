import { closeSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { isNative, type Native, type NativeUnavailable } from '#agent/native/native.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';

/** The result of sending a signal; `code` is the errno name. */
type SignalResult =
  | { readonly kind: 'sent' }
  | { readonly kind: 'gone' }
  | { readonly kind: 'failed'; readonly code: string };

/** A handle on one process. With a pidfd it is safe against PID reuse. */
export interface ProcessHandle {
  readonly pid: number;
  signal(name: 'SIGTERM' | 'SIGKILL'): SignalResult;
  release(): void;
}

/** The facts that distinguish a container's main process from its other processes. */
export interface ProcessFacts {
  readonly parentPid: number;
  /** Field 22 of /proc/PID/stat: clock ticks from boot to its start. */
  readonly startTicks: bigint;
}

/** The processes of this machine, in the PID namespace of nodeqos. */
export interface Processes {
  readonly ownPid: number;
  /** Returns undefined if no such process is visible. */
  facts(pid: number): ProcessFacts | undefined;
  /** Opens a handle on the process; undefined if it is gone. */
  hold(pid: number): ProcessHandle | undefined;
}

/** Field positions in /proc/PID/stat, counted after the command, which is in parentheses and may contain spaces (proc(5)). */
const STATE = 0;
const PARENT = 1;
const START = 19;

/** The processes of this machine, opened by pidfd if the native module and the kernel support it. */
export function hostProcesses(native: Native | NativeUnavailable): Processes {
  return {
    ownPid: process.pid,
    facts,
    hold: (pid) => {
      if (!isNative(native)) {
        return byPid(pid);
      }
      const opened = native.pidfdOpen(pid);
      if (opened.ok) {
        return byPidfd(native, pid, opened.value);
      }
      // Fall back to the PID on any other error, which comes from a kernel without pidfds (before 5.3) or from a seccomp filter.
      return opened.code === 'ESRCH' ? undefined : byPid(pid);
    },
  };
}

function byPidfd(native: Native, pid: number, pidfd: number): ProcessHandle {
  return {
    pid,
    signal: (name) => {
      const sent = native.pidfdSendSignal(pidfd, constants.signals[name]);
      return sent.ok ? { kind: 'sent' } : notSent(sent.code);
    },
    release: () => {
      closeSync(pidfd);
    },
  };
}

/** Without a pidfd, PID reuse is detected by rechecking the start time just before the signal. */
function byPid(pid: number): ProcessHandle | undefined {
  const seen = facts(pid);
  if (seen === undefined) {
    return undefined;
  }
  return {
    pid,
    signal: (name) => {
      if (facts(pid)?.startTicks !== seen.startTicks) {
        return { kind: 'gone' };
      }
      try {
        process.kill(pid, name);
        return { kind: 'sent' };
      } catch (error) {
        return notSent(errorCode(error));
      }
    },
    release: () => undefined,
  };
}

function notSent(code: string): SignalResult {
  return code === 'ESRCH' ? { kind: 'gone' } : { kind: 'failed', code };
}

/** Reads /proc/PID/stat. A zombie counts as gone. */
function facts(pid: number): ProcessFacts | undefined {
  let stat: string;
  try {
    stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  } catch {
    return undefined;
  }
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const [state, parent, start] = [fields[STATE], fields[PARENT], fields[START]];
  if (state === 'Z' || state === 'X' || parent === undefined || start === undefined) {
    return undefined;
  }
  return { parentPid: Number(parent), startTicks: BigInt(start) };
}
