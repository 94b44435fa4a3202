import type { CgroupIdentity, Clock } from '#agent/ports.ts';
import type { CgroupHandle, ControlFiles, ControlWriteResult } from '#cgroup/tree/control-port.ts';
import { isEmpty, isMonitored, type PodCgroup, processesIn } from './pod-cgroup.ts';
import type { Processes } from './processes.ts';
import { waitUntil } from './wait.ts';

/** Sends SIGTERM to the main process of each container. Returns how many were signalled: 0 if none is visible or permitted. */
export function terminateContainers({ whole, containers }: PodCgroup, processes: Processes): number {
  // A pod without child cgroups holds its processes directly.
  const asked = containers.length === 0 ? [whole] : containers;
  return asked.filter((container) => terminateMainProcess(container, processes)).length;
}

function terminateMainProcess(container: CgroupHandle, processes: Processes): boolean {
  const pid = mainProcess(processesIn(container), processes);
  const handle = pid === undefined ? undefined : processes.hold(pid);
  if (handle === undefined) {
    return false;
  }
  try {
    // Recheck membership with the handle open: only then is it certain that the PID was not reused.
    return processesIn(container).includes(handle.pid) && handle.signal('SIGTERM').kind === 'sent';
  } finally {
    handle.release();
  }
}

interface Candidate {
  readonly pid: number;
  readonly isChildOfAnother: boolean;
  readonly startTicks: bigint;
}

/**
 * A container's main process: the oldest one whose parent is outside the container. Age matters because processes from
 * `kubectl exec` have an outside parent too. undefined if none is visible.
 */
export function mainProcess(pids: readonly number[], processes: Processes): number | undefined {
  const members = new Set(pids);
  let first: Candidate | undefined;
  for (const pid of pids) {
    const facts = processes.facts(pid);
    if (facts !== undefined) {
      const candidate = {
        pid,
        isChildOfAnother: members.has(facts.parentPid),
        startTicks: facts.startTicks,
      };
      first = first === undefined || isBefore(candidate, first) ? candidate : first;
    }
  }
  return first?.pid;
}

function isBefore(a: Candidate, b: Candidate): boolean {
  if (a.isChildOfAnother !== b.isChildOfAnother) {
    return b.isChildOfAnother;
  }
  return a.startTicks === b.startTicks ? a.pid < b.pid : a.startTicks < b.startTicks;
}

/**
 * Without cgroup.kill, processes are killed in several rounds, because one may fork during a round. The next round catches the
 * child, unless it has died with its PID namespace.
 */
const ROUNDS = 5;
const ROUND_MS = 200;
/**
 * How long to wait for CRI-O's conmon, which may run in the pod. If conmon is killed before it has recorded a container's exit,
 * the pod stays Running.
 */
const MONITOR_EXIT_MS = 1000;

/**
 * Writes cgroup.kill of each container, then of the whole pod, including the sandbox. Before Linux 5.14 each process is
 * killed individually. Returns an error message if nothing could be killed. Does not wait for the pod to disappear.
 */
export async function killPod(
  { whole, containers }: Pick<PodCgroup, 'whole' | 'containers'>,
  processes: Processes | undefined,
  clock: Clock,
): Promise<string | undefined> {
  for (const container of containers) {
    await container.write('cgroup.kill', '1');
  }
  // Do not await anything if there are no containers, so that a frozen victim is killed before it is thawed.
  const hasRecorded = (): boolean => !isMonitored(whole, containers);
  if (containers.length > 0)
    await waitUntil(clock, hasRecorded, MONITOR_EXIT_MS, new AbortController().signal);
  // The write to the pod's cgroup.kill reaches all cgroups below it, so only its result decides whether the kill worked.
  const killed = await whole.write('cgroup.kill', '1');
  if (killed.kind === 'missing' && processes !== undefined) {
    return await killEach(whole, processes, clock);
  }
  return failureOf(whole, killed);
}

function failureOf(whole: CgroupHandle, killed: ControlWriteResult): string | undefined {
  if (killed.kind === 'missing') {
    return `${whole.cgroup} has no cgroup.kill, so nothing was killed`;
  }
  return killed.kind === 'failed' ? killed.error : undefined;
}

async function killEach(
  whole: CgroupHandle,
  processes: Processes,
  clock: Clock,
): Promise<string | undefined> {
  let failure: string | undefined;
  for (let round = 0; round < ROUNDS && !isEmpty(whole); round += 1) {
    failure = signalEach(whole, processes);
    await waitUntil(clock, () => isEmpty(whole), ROUND_MS, new AbortController().signal);
  }
  return failure;
}

/** Returns an error message if there were processes and none could be killed. */
function signalEach(whole: CgroupHandle, processes: Processes): string | undefined {
  let failure: string | undefined;
  let sent = 0;
  for (const pid of processesIn(whole)) {
    const handle = processes.hold(pid);
    if (handle !== undefined) {
      // Recheck membership with the handle open, against PID reuse.
      const signalled = processesIn(whole).includes(pid) ? handle.signal('SIGKILL') : undefined;
      handle.release();
      sent += signalled?.kind === 'sent' ? 1 : 0;
      failure =
        signalled?.kind === 'failed' ? `process ${pid} could not be killed (${signalled.code})` : failure;
    }
  }
  return sent > 0 ? undefined : failure;
}

/**
 * The delays between attempts to thaw. A thaw can fail while the kernel is out of memory, as it may be just after the agent was
 * killed.
 */
const THAW_RETRY_DELAYS_MS = [100, 300, 1000] as const;

/**
 * Thaws a pod that a killed agent may have left frozen. Returns an error message on failure; a removed or recreated cgroup
 * needs nothing.
 */
export async function thawLeftBehind(
  control: ControlFiles,
  place: CgroupIdentity,
  clock: Pick<Clock, 'sleep'>,
): Promise<string | undefined> {
  for (const delayMs of THAW_RETRY_DELAYS_MS) {
    if ((await thawOnce(control, place)) === undefined) return undefined;
    await clock.sleep(delayMs, new AbortController().signal);
  }
  return await thawOnce(control, place);
}

async function thawOnce(control: ControlFiles, place: CgroupIdentity): Promise<string | undefined> {
  const opened = control.hold(place.cgroup, place.inode);
  if (opened.kind !== 'opened') {
    return opened.kind === 'failed' ? opened.error : undefined;
  }
  try {
    const frozen = opened.handle.read('cgroup.freeze');
    if (frozen.kind !== 'read' || frozen.text.trim() === '0') {
      return undefined;
    }
    const thawed = await opened.handle.write('cgroup.freeze', '0');
    return thawed.kind === 'failed' ? thawed.error : undefined;
  } finally {
    opened.handle.release();
  }
}
