import type { CgroupHandle, ControlFiles } from '../../../cgroup/tree/control-port.ts';
import { withDeadline } from '../../deadline.ts';
import { IMMEDIATE_GRACE_SECONDS } from '../../decide/eviction/grace.ts';
import { podName } from '../../decide/pods/pod.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { EvictionOutcome } from '../../model/eviction.ts';
import type { Pod } from '../../model/pod.ts';
import type { CriClient } from '../../peers/cri/cri-client.ts';
import { RuntimeUnreachable } from '../../peers/cri/failures.ts';
import type { Clock, EvictionTarget, Evictor } from '../../ports.ts';
import { isCgroupOf, isEmpty, openPodCgroup, processesIn } from './pod-cgroup.ts';
import { untilEither, waitUntil } from './wait.ts';

/** As long after its grace a pod may take to go: as in evict-cgroup.ts, a second less than what a pending release is granted. */
const LONGEST_DYING_MS = 29_000;
/** What a call gets at least for its answer, the grace aside. */
const SHORTEST_CALL_MS = 1000;
const MS_PER_SECOND = 1000;

/** What the runtime's evictor works with. */
export interface CriEvictorOptions {
  readonly client: CriClient;
  readonly control: ControlFiles;
  /** By the PIDs of the namespace that nodeqos is in. */
  readonly ownPid: number;
  readonly clock: Clock;
  /** Whether dead sandboxes are taken off the runtime's list: where no kubelet does it. */
  readonly removes: boolean;
}

/**
 * Makes pods go through the container runtime: every container is asked to end and killed after the grace (StopContainer), then
 * what is left is ended with its sandbox (StopPodSandbox), which is removed where nobody else does it. The pod is what the
 * runtime has under its UID: another one of its name is never touched. When the agent ends meanwhile, nothing is ended any
 * more.
 */
export function createCriEvictor(parts: CriEvictorOptions): Evictor {
  return {
    name: 'cri',
    evict: (target, signal) => evict(parts, target, signal),
  };
}

/** An eviction that is on its way. */
interface Eviction {
  readonly parts: CriEvictorOptions;
  readonly target: EvictionTarget;
  /** undefined: the tree had none of it. */
  readonly cgroup: CgroupHandle | undefined;
  /** By when it has to be gone. */
  readonly graceEndsMs: number;
  /** When the runtime counts as unreachable if it has not answered. */
  readonly answerByMs: number;
  /** The agent's own end, or the time is up. */
  readonly over: AbortSignal;
  /** The agent's own end. */
  readonly signal: AbortSignal;
}

/** The first thing of each kind that the runtime did not do. */
interface LeftUndone {
  readonly container: Failure | undefined;
  readonly sandbox: Failure | undefined;
}

async function evict(
  parts: CriEvictorOptions,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { place, pod, gracePeriodSeconds } = target;
  if (place !== undefined && !isCgroupOf(place.cgroup, pod)) {
    return refused(`${place.cgroup} does not carry the UID of the pod; it is left alone`);
  }
  if (signal.aborted) return stillThere('the agent ended before anything was done');
  const held = place === undefined ? undefined : openPodCgroup(parts.control, pod, place);
  if (held?.kind === 'refused') return refused(held.why);
  const podCgroup = held?.kind === 'held' ? held.podCgroup : undefined;
  const graceEndsMs = parts.clock.nowMs() + gracePeriodSeconds * MS_PER_SECOND;
  const longestMs = gracePeriodSeconds * MS_PER_SECOND + LONGEST_DYING_MS;
  const answerByMs = parts.clock.nowMs() + (target.timeoutMs ?? longestMs);
  try {
    return await withDeadline({ clock: parts.clock, ms: longestMs, parent: signal }, (over) =>
      evictHeld({ parts, target, cgroup: podCgroup?.whole, graceEndsMs, answerByMs, over, signal }),
    );
  } finally {
    podCgroup?.release();
  }
}

async function evictHeld(eviction: Eviction): Promise<EvictionOutcome> {
  const { parts, target, cgroup, signal } = eviction;
  if (cgroup !== undefined && processesIn(cgroup).includes(parts.ownPid)) {
    return refused('nodeqos itself runs in this pod');
  }
  const victim = await call(eviction, 0, (until) => runtimeVictim(parts.client, target.pod, until));
  if (victim instanceof Failure) return { kind: 'unreachable', why: victim.message };
  if (victim.kind === 'refused') return refused(victim.why);
  if (victim.kind === 'none') {
    return isGone(eviction)
      ? { kind: 'gone' }
      : refused(`${parts.client.name} has no pod with its UID, and its cgroup is not empty`);
  }
  // StopContainer answers only after the grace, and a long one must not hold up a more urgent eviction.
  if (target.gracePeriodSeconds > IMMEDIATE_GRACE_SECONDS) target.onAnswer?.();
  const container = await untilEither(eviction.over, target.graceCut, (inGrace) =>
    stopContainers(eviction, victim, inGrace),
  );
  if (signal.aborted) return stillThere('the agent ended before the grace was over; its sandbox was left');
  const sandbox = await stopSandboxes(eviction, victim);
  if (sandbox === undefined) target.onAnswer?.();
  return await ended(eviction, victim, { container, sandbox });
}

/** Stops every container by itself, so that one that cannot be stopped takes no grace from the others. */
async function stopContainers(
  eviction: Eviction,
  { containerIds }: RuntimeVictim,
  inGrace: AbortSignal,
): Promise<Failure | undefined> {
  const { parts, target, graceEndsMs, over } = eviction;
  const stopAll = (graceSeconds: number, until: AbortSignal) =>
    Promise.all(
      containerIds.map((id) =>
        call({ ...eviction, over: until }, graceSeconds, (signal) =>
          parts.client.stopContainer(id, graceSeconds, signal),
        ),
      ),
    );
  const isCut = (): boolean => inGrace.aborted && !over.aborted;
  const asked = isCut() ? [] : await stopAll(target.gracePeriodSeconds, inGrace);
  // A timeout of 0 kills at once, also a container that an earlier call has asked to end.
  const stopped = isCut() ? await stopAll(0, over) : asked;
  const failure = stopped.find((one) => one instanceof Failure);
  // What could not be asked to end has its grace all the same: the sandbox is ended without any.
  const leftMs = graceEndsMs - parts.clock.nowMs();
  if (failure !== undefined && leftMs > 0)
    await waitUntil(parts.clock, () => isGone(eviction), leftMs, inGrace);
  return failure;
}

async function stopSandboxes(
  eviction: Eviction,
  { sandboxIds }: RuntimeVictim,
): Promise<Failure | undefined> {
  const stopped = await Promise.all(
    sandboxIds.map((id) => call(eviction, 0, (until) => eviction.parts.client.stopSandbox(id, until))),
  );
  return stopped.find((one) => one instanceof Failure);
}

/** What became of it: as its cgroup says, and where it had none, the runtime. */
async function ended(eviction: Eviction, victim: RuntimeVictim, left: LeftUndone): Promise<EvictionOutcome> {
  const { parts, target, cgroup, over, signal } = eviction;
  const isEnded =
    cgroup === undefined
      ? left.sandbox === undefined
      : await isEmptied(eviction, cgroup, left.sandbox === undefined);
  if (isEnded) {
    if (parts.removes) await removeSandboxes(eviction, victim);
    return { kind: 'gone' };
  }
  if (signal.aborted) return stillThere('it was stopped, and the agent ended before it was gone');
  if (left.sandbox instanceof RuntimeUnreachable) return { kind: 'unreachable', why: left.sandbox.message };
  const because = (left.sandbox ?? left.container)?.message;
  if (!over.aborted && because !== undefined) return stillThere(because);
  const after = `${target.gracePeriodSeconds + LONGEST_DYING_MS / MS_PER_SECOND} s after it was told to go`;
  return stillThere(`it is still there ${after}${because === undefined ? '' : `: ${because}`}`);
}

/** As long as it may still go nobody else has to; what the runtime did not stop is not waited for. */
async function isEmptied(
  { parts, over }: Eviction,
  cgroup: CgroupHandle,
  isStopped: boolean,
): Promise<boolean> {
  if (!isStopped) return isEmpty(cgroup);
  return (await waitUntil(parts.clock, () => isEmpty(cgroup), Number.POSITIVE_INFINITY, over)) === 'met';
}

/** What cannot be removed holds nothing but a line in the runtime's list and files on its disk. */
async function removeSandboxes({ parts, over }: Eviction, { sandboxIds }: RuntimeVictim): Promise<void> {
  await Promise.all(sandboxIds.map((id) => orFailure(() => parts.client.removeSandbox(id, over))));
}

/** Whether nothing runs in its cgroup any more; where it never had one, nobody can say so. */
function isGone({ cgroup, target }: Eviction): boolean {
  return cgroup === undefined ? target.place !== undefined : isEmpty(cgroup);
}

/** One call to the runtime, which is unreachable if it takes longer than the eviction can wait. */
async function call<T>(
  { parts: { client, clock }, answerByMs, over }: Eviction,
  graceSeconds: number,
  ask: (until: AbortSignal) => Promise<T>,
): Promise<T | Failure> {
  const ms = Math.max(answerByMs - clock.nowMs(), graceSeconds * MS_PER_SECOND + SHORTEST_CALL_MS);
  return await withDeadline({ clock, ms, parent: over }, async (until) => {
    const answer = await orFailure(() => ask(until));
    return answer instanceof Failure && until.aborted
      ? new RuntimeUnreachable(EXIT.unavailable, `${client.name} did not answer in time`)
      : answer;
  });
}

async function orFailure<T>(ask: () => Promise<T>): Promise<T | Failure> {
  try {
    return await ask();
  } catch (error) {
    if (error instanceof Failure) return error;
    throw error;
  }
}

function refused(why: string): EvictionOutcome {
  return { kind: 'refused', why };
}

function stillThere(why: string): EvictionOutcome {
  return { kind: 'still-there', why };
}

/** All that a runtime has of the pod that is to go. */
export interface RuntimeVictim {
  readonly kind: 'found';
  readonly sandboxIds: readonly string[];
  /** Those that have not ended. */
  readonly containerIds: readonly string[];
}

/** A victim, or why there is none. */
export type RuntimeVictimLookup =
  | RuntimeVictim
  | { readonly kind: 'none' }
  | { readonly kind: 'refused'; readonly why: string };

/**
 * Finds what a runtime has under the UID of a pod: all its sandboxes, also those that are dead, and the containers in them. An ID
 * is never given twice, so that whatever is made under that name later has others. Throws Failure.
 */
export async function runtimeVictim(
  client: CriClient,
  pod: Pod,
  signal: AbortSignal,
): Promise<RuntimeVictimLookup> {
  const uid = pod.cgroupUid;
  if (uid === undefined) {
    return { kind: 'refused', why: 'it has no UID by which the container runtime could know it' };
  }
  const [sandboxes, containers] = await Promise.all([client.sandboxes(signal), client.containers(signal)]);
  const its = sandboxes.filter((sandbox) => sandbox.uid === uid);
  const other = its.find((sandbox) => podName(sandbox) !== podName(pod));
  if (other !== undefined) {
    const why = `${client.name} has its UID as that of ${podName(other)}; it is left alone`;
    return { kind: 'refused', why };
  }
  const ids = new Set(its.map(({ id }) => id));
  const left = containers.filter(({ sandboxId, state }) => ids.has(sandboxId) && state !== 'exited');
  return its.length === 0
    ? { kind: 'none' }
    : { kind: 'found', sandboxIds: [...ids], containerIds: left.map(({ id }) => id) };
}
