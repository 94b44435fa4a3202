import { withDeadline } from '#agent/deadline.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { Failure } from '#agent/exit.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { CriClient } from '#agent/peers/cri/cri-client.ts';
import type { Clock, EvictionTarget } from '#agent/ports.ts';

const MS_PER_SECOND = 1000;

/** The sandboxes and containers of the pod to evict. */
export interface RuntimeVictim {
  readonly kind: 'found';
  readonly sandboxIds: readonly string[];
  /** The containers that have not exited. */
  readonly containerIds: readonly string[];
}

/** A victim, or why there is none. */
type RuntimeVictimLookup =
  | RuntimeVictim
  | { readonly kind: 'none' }
  | { readonly kind: 'refused'; readonly why: string };

/**
 * Finds all sandboxes with the pod's UID, including stopped ones, and their containers. IDs are never reused, so a later
 * pod of the same name is not affected. Throws Failure.
 */
export async function runtimeVictim(
  client: CriClient,
  pod: Pod,
  signal: AbortSignal,
): Promise<RuntimeVictimLookup> {
  const uid = pod.cgroupUid;
  if (uid === undefined) {
    return { kind: 'refused', why: 'it has no UID, so the container runtime cannot identify it' };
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

/**
 * Asks the runtime to stop a pod's containers, since only the runtime knows each image's stop signal. Returns whether they exited
 * within the grace period. Returns early if the runtime fails or does not know the pod. The lookup may take only half of the
 * period, so that there is time left for a SIGTERM.
 */
export async function stopThroughRuntime(
  { client, clock }: { readonly client: CriClient; readonly clock: Clock },
  { pod, gracePeriodSeconds }: EvictionTarget,
  signal: AbortSignal,
): Promise<boolean> {
  const graceMs = gracePeriodSeconds * MS_PER_SECOND;
  try {
    return await withDeadline({ clock, ms: graceMs, parent: signal }, async (inGrace) => {
      const victim = await withDeadline({ clock, ms: graceMs / 2, parent: inGrace }, (inTime) =>
        runtimeVictim(client, pod, inTime),
      );
      if (victim.kind !== 'found' || victim.containerIds.length === 0) return false;
      await Promise.all(
        victim.containerIds.map((id) => client.stopContainer(id, gracePeriodSeconds, inGrace)),
      );
      return true;
    });
  } catch (error) {
    if (error instanceof Failure) return false;
    throw error;
  }
}
