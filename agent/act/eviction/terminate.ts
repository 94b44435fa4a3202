import type { CgroupHandle, ControlFiles, ControlWriteResult } from '../../../cgroup/tree/control-port.ts';
import { parseCgroupEvents } from '../../../cgroup/tree/parse.ts';
import type { CgroupIdentity, Clock } from '../../ports.ts';
import { isEmpty, type PodCgroup, processesIn } from './pod-cgroup.ts';
import type { Processes } from './processes.ts';
import { waitUntil } from './wait.ts';

/**
 * Sends SIGTERM to the first process of each container of a pod, all of them frozen meanwhile, so that who is signalled is
 * who was looked at. Gives how many were told; 0 where none is seen or none may be signalled.
 */
export async function terminateContainers(
  { whole, containers }: PodCgroup,
  processes: Processes,
  clock: Clock,
  graceCut: AbortSignal,
): Promise<number> {
  // A pod without cgroups of its own inside has its processes in itself.
  const asked = containers.length === 0 ? [whole] : containers;
  return await whileFrozen(
    whole,
    clock,
    () => asked.filter((container) => endFirstProcess(container, processes)).length,
    graceCut,
  );
}

function endFirstProcess(container: CgroupHandle, processes: Processes): boolean {
  const pid = firstProcess(processesIn(container), processes);
  const held = pid === undefined ? undefined : processes.hold(pid);
  if (held === undefined) {
    return false;
  }
  try {
    // Only now is it certain that the process held is the one that was in the container: one with its PID is in it still.
    return processesIn(container).includes(held.pid) && held.signal('SIGTERM').kind === 'sent';
  } finally {
    held.release();
  }
}

interface Candidate {
  readonly pid: number;
  readonly isChildOfAnother: boolean;
  readonly startTicks: bigint;
}

/**
 * The process that a container was started with, out of all of its processes: its parent is not one of them, and it was
 * there first. Processes that were put into the container later (`kubectl exec`) have no parent in it either. undefined
 * when none of them is seen.
 */
export function firstProcess(pids: readonly number[], processes: Processes): number | undefined {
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

/** Without cgroup.kill, a process that would not freeze may have a child meanwhile, which is met in the next round. */
const ROUNDS = 5;
const ROUND_MS = 200;

/**
 * Kills what runs in a pod: each container by its cgroup.kill, then the whole pod, the sandbox with it. On a kernel without
 * it (before 5.14) every process is killed by itself. Gives a sentence where nothing could be killed; to be killed is not
 * to be gone yet.
 */
export async function killPod(
  { whole, containers }: PodCgroup,
  processes: Processes | undefined,
  clock: Clock,
): Promise<string | undefined> {
  for (const container of containers) {
    await container.write('cgroup.kill', '1');
  }
  // The pod's own kill reaches everything below it, so it alone decides whether this worked.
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
    failure = await whileFrozen(whole, clock, () => signalEach(whole, processes));
    await waitUntil(clock, () => isEmpty(whole), ROUND_MS, new AbortController().signal);
  }
  return failure;
}

/** Gives a sentence where processes were seen and not one could be killed. */
function signalEach(whole: CgroupHandle, processes: Processes): string | undefined {
  let failure: string | undefined;
  let sent = 0;
  for (const pid of processesIn(whole)) {
    const held = processes.hold(pid);
    if (held !== undefined) {
      // The pod is read again for each: with its process held, a PID that is in it is this process.
      const signalled = processesIn(whole).includes(pid) ? held.signal('SIGKILL') : undefined;
      held.release();
      sent += signalled?.kind === 'sent' ? 1 : 0;
      failure =
        signalled?.kind === 'failed' ? `process ${pid} could not be killed (${signalled.code})` : failure;
    }
  }
  return sent > 0 ? undefined : failure;
}

/** A process that the kernel holds back (memory.high, a dead disk) does not freeze; then it is signalled as it is. */
const LONGEST_FREEZING_MS = 500;

/**
 * Does something while no process of a cgroup can run, fork or end by itself, as far as it can be frozen, and lets them run
 * again. One that somebody else froze stays frozen. `act` must not wait. The end of the agent does not interrupt it;
 * `hurry` ends the wait for processes that are slow to freeze.
 */
export async function whileFrozen<T>(
  cgroup: CgroupHandle,
  clock: Clock,
  act: () => T,
  hurry: AbortSignal = new AbortController().signal,
): Promise<T> {
  const before = cgroup.read('cgroup.freeze');
  if (before.kind !== 'read' || before.text.trim() !== '0') {
    return act();
  }
  try {
    if ((await cgroup.write('cgroup.freeze', '1')).kind === 'written') {
      await waitUntil(clock, () => isFrozen(cgroup), LONGEST_FREEZING_MS, hurry);
    }
    return act();
  } finally {
    await cgroup.write('cgroup.freeze', '0');
  }
}

function isFrozen(cgroup: CgroupHandle): boolean {
  const events = cgroup.read('cgroup.events');
  // One that cannot be read, or is gone, will never say so.
  return events.kind !== 'read' || parseCgroupEvents(events.text).frozen === true;
}

/**
 * Lets a pod run again that an agent may have frozen and left so, since it was killed meanwhile. Gives a sentence where
 * that could not be done; a cgroup that is gone or another one by now needs nothing.
 */
export async function thawLeftBehind(
  control: ControlFiles,
  place: CgroupIdentity,
): Promise<string | undefined> {
  const opened = control.isCgroup2 ? control.hold(place.cgroup, place.inode) : undefined;
  if (opened?.kind !== 'held') {
    return opened?.kind === 'failed' ? opened.error : undefined;
  }
  try {
    const frozen = opened.held.read('cgroup.freeze');
    if (frozen.kind !== 'read' || frozen.text.trim() === '0') {
      return undefined;
    }
    const thawed = await opened.held.write('cgroup.freeze', '0');
    return thawed.kind === 'failed' ? thawed.error : undefined;
  } finally {
    opened.held.release();
  }
}
