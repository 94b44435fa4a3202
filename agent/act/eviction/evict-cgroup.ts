import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { Clock, EvictionTarget, Evictor } from '#agent/ports.ts';
import type { CgroupHandle, ControlFiles } from '#cgroup/tree/control-port.ts';
import { refused, stillThere, TERMINATION_TIMEOUT_MS } from './outcome.ts';
import { isCgroupOf, isEmpty, openPodCgroup, type PodCgroup, processesIn } from './pod-cgroup.ts';
import type { Processes } from './processes.ts';
import { killPod, terminateContainers } from './terminate.ts';
import { untilEither, waitUntil } from './wait.ts';

const MS_PER_SECOND = 1000;

export interface CgroupEvictorOptions {
  readonly control: ControlFiles;
  /** undefined on a fake tree: its PIDs are not this machine's, so nothing is signalled. */
  readonly processes: Processes | undefined;
  readonly clock: Clock;
  /** Tried before SIGTERM, to send each image's own stop signal. Returns whether the containers have exited. */
  readonly stopContainers?: (target: EvictionTarget, signal: AbortSignal) => Promise<boolean>;
  /** Overrides TERMINATION_TIMEOUT_MS for a run of a single tick. */
  readonly terminationTimeoutMs?: number;
}

/**
 * Evicts through cgroup files: SIGTERM to each container's main process, then cgroup.kill after the grace period. The pod's
 * cgroup must have the target's inode, and the pod's UID in its name. Its directory is kept open throughout, so a cgroup
 * recreated under that name is never touched. Nothing is killed once the agent is stopping.
 */
export function createCgroupEvictor(options: CgroupEvictorOptions): Evictor {
  return {
    name: 'cgroup',
    evict: (target, signal) => evict(options, target, signal),
  };
}

async function evict(
  options: CgroupEvictorOptions,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { place, pod } = target;
  if (place === undefined) {
    return refused('it has no cgroup on this node');
  }
  if (!isCgroupOf(place.cgroup, pod)) {
    return refused(`${place.cgroup} does not carry the UID of the pod; it is left alone`);
  }
  if (signal.aborted) {
    return stillThere('the agent stopped before anything was done');
  }
  const opened = openPodCgroup(options.control, pod, place);
  if (opened.kind !== 'opened') {
    return opened.kind === 'gone' ? { kind: 'gone' } : refused(opened.why);
  }
  try {
    return await evictOpened(options, opened.podCgroup, target, signal);
  } finally {
    opened.podCgroup.release();
  }
}

async function evictOpened(
  options: CgroupEvictorOptions,
  podCgroup: PodCgroup,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { processes } = options;
  if (isEmpty(podCgroup.whole)) {
    return { kind: 'gone' };
  }
  const canSignal = processes !== undefined && options.control.isCgroup2;
  if (canSignal && processesIn(podCgroup.whole).includes(processes.ownPid)) {
    return refused('nodeqos itself runs in this pod');
  }
  target.onConfirmed?.();
  if (canSignal && (await grantGrace({ ...options, processes }, podCgroup, target, signal)) === 'aborted') {
    return stillThere('the agent stopped before the grace period was over; nothing was killed');
  }
  return await killAndWait(options, podCgroup, signal);
}

/** Signals the containers and waits until they have exited, or the grace period is over or cut short. */
async function grantGrace(
  { clock, processes, stopContainers }: CgroupEvictorOptions & { readonly processes: Processes },
  podCgroup: PodCgroup,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<'over' | 'aborted'> {
  const { gracePeriodSeconds, graceCut = new AbortController().signal } = target;
  let graceMs = gracePeriodSeconds * MS_PER_SECOND;
  const isOver = (): boolean => graceMs <= 0 || graceCut.aborted;
  if (stopContainers !== undefined && !isOver()) {
    const startMs = clock.nowMs();
    const haveExited = await untilEither(signal, graceCut, (inGrace) => stopContainers(target, inGrace));
    if (signal.aborted) return 'aborted';
    if (haveExited) return 'over';
    graceMs -= clock.nowMs() - startMs;
  }
  if (isOver() || terminateContainers(podCgroup, processes) === 0) return 'over';
  // The sandbox gets no SIGTERM and will not exit by itself, so stop waiting as soon as the containers have exited.
  const hasEnded = (): boolean => isEmpty(podCgroup.whole) || endedContainers(podCgroup);
  const waited = await untilEither(signal, graceCut, (inGrace) =>
    waitUntil(clock, hasEnded, graceMs, inGrace),
  );
  return waited === 'aborted' && signal.aborted ? 'aborted' : 'over';
}

function endedContainers({ containers }: PodCgroup): boolean {
  return containers.length > 0 && containers.every(isEmpty);
}

async function killAndWait(
  options: CgroupEvictorOptions,
  podCgroup: PodCgroup,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { terminationTimeoutMs: longestMs = TERMINATION_TIMEOUT_MS } = options;
  const isGone = (): boolean => isEmpty(podCgroup.whole);
  if (isGone()) {
    return { kind: 'gone' };
  }
  if (signal.aborted) {
    return stillThere('the agent stopped before anything was killed');
  }
  const failure = await killPod(podCgroup, options.processes, options.clock);
  if (failure !== undefined) {
    return isGone() ? { kind: 'gone' } : stillThere(failure);
  }
  const waited = await waitUntil(options.clock, isGone, longestMs, signal);
  if (waited === 'met') {
    return { kind: 'gone' };
  }
  if (waited !== 'aborted' && !options.control.isCgroup2) {
    return stillThere(
      'cgroup.kill was written, but a fake node has no kernel to act on it; nodeqos fake-tree --grow POD plays one',
    );
  }
  return stillThere(
    waited === 'aborted'
      ? 'it was killed, and the agent stopped before it was gone'
      : `it still has ${leftIn(podCgroup.whole)} ${longestMs / MS_PER_SECOND} s after it was killed`,
  );
}

function leftIn(cgroup: CgroupHandle): string {
  const count = processesIn(cgroup).length;
  return count === 1 ? '1 process' : `${count} processes`;
}
