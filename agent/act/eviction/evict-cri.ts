import { withDeadline } from '#agent/deadline.ts';
import { IMMEDIATE_GRACE_SECONDS } from '#agent/decide/eviction/grace.ts';
import { EXIT, Failure, orFailure } from '#agent/exit.ts';
import type { EvictionOutcome } from '#agent/model/eviction.ts';
import type { CriClient } from '#agent/peers/cri/cri-client.ts';
import { RuntimeUnreachable } from '#agent/peers/cri/failures.ts';
import type { Clock, EvictionTarget, Evictor } from '#agent/ports.ts';
import type { CgroupHandle, ControlFiles } from '#cgroup/tree/control-port.ts';
import { refused, stillThere, TERMINATION_TIMEOUT_MS } from './outcome.ts';
import { isCgroupOf, isEmpty, openPodCgroup, processesIn } from './pod-cgroup.ts';
import { type RuntimeVictim, runtimeVictim } from './runtime-victim.ts';
import { untilEither, waitUntil } from './wait.ts';

/** The minimum timeout of a call, on top of the grace period. */
const MIN_CALL_TIMEOUT_MS = 1000;
const MS_PER_SECOND = 1000;

export interface CriEvictorOptions {
  readonly client: CriClient;
  readonly control: ControlFiles;
  /** The PID of nodeqos, in its own PID namespace. */
  readonly ownPid: number;
  readonly clock: Clock;
  /** Whether to remove stopped sandboxes: needed if no kubelet does it. */
  readonly removes: boolean;
}

/**
 * Evicts through the container runtime: StopContainer with the grace period for each container, then StopPodSandbox, and
 * RemovePodSandbox if no kubelet does that. The pod is found by UID, so another pod of the same name is never touched.
 * Nothing further is stopped once the agent is stopping.
 */
export function createCriEvictor(options: CriEvictorOptions): Evictor {
  return {
    name: 'cri',
    evict: (target, signal) => evict(options, target, signal),
  };
}

/** An eviction in progress. */
interface Eviction {
  readonly options: CriEvictorOptions;
  readonly target: EvictionTarget;
  /** undefined: the pod has no cgroup. */
  readonly cgroup: CgroupHandle | undefined;
  /** The end of the grace period, on the monotonic clock. */
  readonly graceEndsMs: number;
  /** The time at which a runtime that has not answered counts as unreachable. */
  readonly answerByMs: number;
  /** Aborts at agent shutdown or on timeout. */
  readonly over: AbortSignal;
  /** Aborts at agent shutdown. */
  readonly signal: AbortSignal;
}

/** The first failure of each kind of stop call. */
interface StopFailures {
  readonly container: Failure | undefined;
  readonly sandbox: Failure | undefined;
}

async function evict(
  options: CriEvictorOptions,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { place, pod, gracePeriodSeconds } = target;
  if (place !== undefined && !isCgroupOf(place.cgroup, pod)) {
    return refused(`${place.cgroup} does not carry the UID of the pod; it is left alone`);
  }
  if (signal.aborted) return stillThere('the agent stopped before anything was done');
  const opened = place === undefined ? undefined : openPodCgroup(options.control, pod, place);
  if (opened?.kind === 'refused') return refused(opened.why);
  const podCgroup = opened?.kind === 'opened' ? opened.podCgroup : undefined;
  const graceEndsMs = options.clock.nowMs() + gracePeriodSeconds * MS_PER_SECOND;
  const longestMs = gracePeriodSeconds * MS_PER_SECOND + TERMINATION_TIMEOUT_MS;
  const answerByMs = options.clock.nowMs() + (target.timeoutMs ?? longestMs);
  try {
    return await withDeadline({ clock: options.clock, ms: longestMs, parent: signal }, (over) =>
      evictOpened({ options, target, cgroup: podCgroup?.whole, graceEndsMs, answerByMs, over, signal }),
    );
  } finally {
    podCgroup?.release();
  }
}

async function evictOpened(eviction: Eviction): Promise<EvictionOutcome> {
  const { options, target, cgroup, signal } = eviction;
  if (cgroup !== undefined && processesIn(cgroup).includes(options.ownPid)) {
    return refused('nodeqos itself runs in this pod');
  }
  const victim = await call(eviction, 0, (until) => runtimeVictim(options.client, target.pod, until));
  if (victim instanceof Failure) return { kind: 'unreachable', why: victim.message };
  if (victim.kind === 'refused') return refused(victim.why);
  if (victim.kind === 'none') {
    return isGone(eviction)
      ? { kind: 'gone' }
      : refused(`${options.client.name} has no pod with its UID, and its cgroup is not empty`);
  }
  // Report the answer early: StopContainer returns only after the grace period, and a long one must not delay a more urgent
  // eviction.
  if (target.gracePeriodSeconds > IMMEDIATE_GRACE_SECONDS) target.onAnswer?.();
  const container = await untilEither(eviction.over, target.graceCut, (inGrace) =>
    stopContainers(eviction, victim, inGrace),
  );
  if (signal.aborted)
    return stillThere('the agent stopped before the grace period was over; its sandbox was left');
  const wasRunning = !isGone(eviction);
  const sandbox = await stopSandboxes(eviction, victim);
  if (sandbox === undefined && wasRunning) target.onConfirmed?.();
  if (sandbox === undefined) target.onAnswer?.();
  return await ended(eviction, victim, { container, sandbox });
}

/** Stops the containers independently, so that one failure does not cost the others their grace period. */
async function stopContainers(
  eviction: Eviction,
  { containerIds }: RuntimeVictim,
  inGrace: AbortSignal,
): Promise<Failure | undefined> {
  const { options, target, graceEndsMs, over } = eviction;
  const stopAll = (graceSeconds: number, until: AbortSignal) =>
    Promise.all(
      containerIds.map((id) =>
        call({ ...eviction, over: until }, graceSeconds, async (signal) => {
          await options.client.stopContainer(id, graceSeconds, signal);
          target.onConfirmed?.();
        }),
      ),
    );
  const isCut = (): boolean => inGrace.aborted && !over.aborted;
  const asked = isCut() ? [] : await stopAll(target.gracePeriodSeconds, inGrace);
  // A timeout of 0 kills at once, even if an earlier call is still waiting for the container.
  const stopped = isCut() ? await stopAll(0, over) : asked;
  const failure = stopped.find((one) => one instanceof Failure);
  // A container whose stop call failed still gets its grace period, because stopping the sandbox may grant none.
  const leftMs = graceEndsMs - options.clock.nowMs();
  if (failure !== undefined && leftMs > 0)
    await waitUntil(options.clock, () => isGone(eviction), leftMs, inGrace);
  return failure;
}

async function stopSandboxes(
  eviction: Eviction,
  { sandboxIds }: RuntimeVictim,
): Promise<Failure | undefined> {
  const stopped = await Promise.all(
    sandboxIds.map((id) => call(eviction, 0, (until) => eviction.options.client.stopSandbox(id, until))),
  );
  return stopped.find((one) => one instanceof Failure);
}

/** Determines the outcome from the pod's cgroup, or from the runtime's answers if the pod has no cgroup. */
async function ended(
  eviction: Eviction,
  victim: RuntimeVictim,
  left: StopFailures,
): Promise<EvictionOutcome> {
  const { options, target, cgroup, over, signal } = eviction;
  const isEnded =
    cgroup === undefined
      ? left.sandbox === undefined
      : await isEmptied(eviction, cgroup, left.sandbox === undefined);
  if (isEnded) {
    if (options.removes) await removeSandboxes(eviction, victim);
    return { kind: 'gone' };
  }
  if (signal.aborted) return stillThere('it was stopped, and the agent stopped before it was gone');
  if (left.sandbox instanceof RuntimeUnreachable) return { kind: 'unreachable', why: left.sandbox.message };
  const because = (left.sandbox ?? left.container)?.message;
  if (!over.aborted && because !== undefined) return stillThere(because);
  const after = `${target.gracePeriodSeconds + TERMINATION_TIMEOUT_MS / MS_PER_SECOND} s after its eviction started`;
  return stillThere(`it is still there ${after}${because === undefined ? '' : `: ${because}`}`);
}

/**
 * Waits for the cgroup to become empty, unless its sandbox failed to stop. While this pod may still exit, no other pod needs to
 * be evicted.
 */
async function isEmptied(
  { options, over }: Eviction,
  cgroup: CgroupHandle,
  isStopped: boolean,
): Promise<boolean> {
  if (!isStopped) return isEmpty(cgroup);
  return (await waitUntil(options.clock, () => isEmpty(cgroup), Number.POSITIVE_INFINITY, over)) === 'met';
}

/** Removes the sandboxes and ignores failures: a leftover sandbox costs only a list entry and some disk space. */
async function removeSandboxes({ options, over }: Eviction, { sandboxIds }: RuntimeVictim): Promise<void> {
  await Promise.all(sandboxIds.map((id) => orFailure(() => options.client.removeSandbox(id, over))));
}

/** Whether the pod's cgroup is empty or removed; false if the pod never had a cgroup. */
function isGone({ cgroup, target }: Eviction): boolean {
  return cgroup === undefined ? target.place !== undefined : isEmpty(cgroup);
}

/** Makes one call to the runtime. The runtime counts as unreachable if the call takes longer than the eviction can wait. */
async function call<T>(
  { options: { client, clock }, answerByMs, over }: Eviction,
  graceSeconds: number,
  ask: (until: AbortSignal) => Promise<T>,
): Promise<T | Failure> {
  const ms = Math.max(answerByMs - clock.nowMs(), graceSeconds * MS_PER_SECOND + MIN_CALL_TIMEOUT_MS);
  return await withDeadline({ clock, ms, parent: over }, async (until) => {
    const answer = await orFailure(() => ask(until));
    return answer instanceof Failure && until.aborted
      ? new RuntimeUnreachable(EXIT.unavailable, `${client.name} did not answer in time`)
      : answer;
  });
}
