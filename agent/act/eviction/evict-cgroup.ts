import type { CgroupHandle, ControlFiles } from '../../../cgroup/tree/control-port.ts';
import type { EvictionOutcome } from '../../model/eviction.ts';
import type { Clock, EvictionTarget, Evictor } from '../../ports.ts';
import { isCgroupOf, isEmpty, openPodCgroup, type PodCgroup, processesIn } from './pod-cgroup.ts';
import type { Processes } from './processes.ts';
import { killPod, terminateContainers } from './terminate.ts';
import { untilEither, waitUntil } from './wait.ts';

/**
 * How long what was killed may take to go before the eviction has failed: a process that waits for a disk dies only when
 * that answers, and as long as it may still go nobody else has to. A second less than what a pending release is granted after
 * its grace, so that whoever tried is the one who says that it failed.
 */
const LONGEST_DYING_MS = 29_000;
const MS_PER_SECOND = 1000;

/** What the cgroup evictor works with. */
export interface CgroupEvictorOptions {
  readonly control: ControlFiles;
  /** undefined: no process of this machine is meant by the tree's PIDs (a fake tree), so none is signalled. */
  readonly processes: Processes | undefined;
  readonly clock: Clock;
  /** LONGEST_DYING_MS, unless somebody waits for the end of a single tick. */
  readonly longestDyingMs?: number;
}

/**
 * Makes pods go through the files of their cgroups: each container's first process is asked to end, and after the grace
 * cgroup.kill ends what is left. The pod is the cgroup with the target's inode and the pod's UID in its name, held from the
 * first to the last step: one that is made again under that name is never touched. When the agent ends meanwhile, nothing is
 * killed any more.
 */
export function createCgroupEvictor(parts: CgroupEvictorOptions): Evictor {
  return {
    name: 'cgroup',
    evict: (target, signal) => evict(parts, target, signal),
  };
}

async function evict(
  parts: CgroupEvictorOptions,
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
    return stillThere('the agent ended before anything was done');
  }
  const held = openPodCgroup(parts.control, pod, place);
  if (held.kind !== 'held') {
    return held.kind === 'gone' ? { kind: 'gone' } : refused(held.why);
  }
  try {
    return await evictHeld(parts, held.podCgroup, target, signal);
  } finally {
    held.podCgroup.release();
  }
}

async function evictHeld(
  parts: CgroupEvictorOptions,
  podCgroup: PodCgroup,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { clock, processes } = parts;
  if (isEmpty(podCgroup.whole)) {
    return { kind: 'gone' };
  }
  if (processes === undefined || !parts.control.isCgroup2) {
    return await killAndWait(parts, podCgroup, signal);
  }
  if (processesIn(podCgroup.whole).includes(processes.ownPid)) {
    return refused('nodeqos itself runs in this pod');
  }
  if ((await grantGrace({ clock, processes }, podCgroup, target, signal)) === 'aborted') {
    return stillThere('the agent ended before the grace was over; nothing was killed');
  }
  return await killAndWait(parts, podCgroup, signal);
}

/** Asks the containers to end, and waits until they have, or the grace is over or cut short. */
async function grantGrace(
  { clock, processes }: { readonly clock: Clock; readonly processes: Processes },
  podCgroup: PodCgroup,
  { gracePeriodSeconds, graceCut = new AbortController().signal }: EvictionTarget,
  signal: AbortSignal,
): Promise<'over' | 'aborted'> {
  if (gracePeriodSeconds <= 0 || graceCut.aborted) return 'over';
  if ((await terminateContainers(podCgroup, processes, clock, graceCut)) === 0) return 'over';
  // The sandbox is not asked, and stays until the end: once the containers are gone there is nothing to wait for.
  const hasEnded = (): boolean => isEmpty(podCgroup.whole) || endedContainers(podCgroup);
  const waited = await untilEither(signal, graceCut, (inGrace) =>
    waitUntil(clock, hasEnded, gracePeriodSeconds * MS_PER_SECOND, inGrace),
  );
  return waited === 'aborted' && signal.aborted ? 'aborted' : 'over';
}

function endedContainers({ containers }: PodCgroup): boolean {
  return containers.length > 0 && containers.every(isEmpty);
}

async function killAndWait(
  parts: CgroupEvictorOptions,
  podCgroup: PodCgroup,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { longestDyingMs: longestMs = LONGEST_DYING_MS } = parts;
  const isGone = (): boolean => isEmpty(podCgroup.whole);
  if (isGone()) {
    return { kind: 'gone' };
  }
  if (signal.aborted) {
    return stillThere('the agent ended before anything was killed');
  }
  const failure = await killPod(podCgroup, parts.processes, parts.clock);
  if (failure !== undefined) {
    return isGone() ? { kind: 'gone' } : stillThere(failure);
  }
  const waited = await waitUntil(parts.clock, isGone, longestMs, signal);
  if (waited === 'met') {
    return { kind: 'gone' };
  }
  return stillThere(
    waited === 'aborted'
      ? 'it was killed, and the agent ended before it was gone'
      : `it was killed and is still there after ${longestMs / MS_PER_SECOND} s (${leftIn(podCgroup.whole)})`,
  );
}

function leftIn(cgroup: CgroupHandle): string {
  const count = processesIn(cgroup).length;
  return count === 1 ? '1 process' : `${count} processes`;
}

function refused(why: string): EvictionOutcome {
  return { kind: 'refused', why };
}

function stillThere(why: string): EvictionOutcome {
  return { kind: 'still-there', why };
}
