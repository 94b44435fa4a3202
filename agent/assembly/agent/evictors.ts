import type { NodeQosSettings } from '../../../config/nodeqos/settings.ts';
import { createApiEvictor } from '../../act/eviction/evict-api.ts';
import { createCgroupEvictor } from '../../act/eviction/evict-cgroup.ts';
import { createCriEvictor } from '../../act/eviction/evict-cri.ts';
import { dryEvictor } from '../../act/eviction/evict-dry.ts';
import type { Processes } from '../../act/eviction/processes.ts';
import { stopThroughRuntime } from '../../act/eviction/runtime-victim.ts';
import type { ChosenEvictor } from '../../decide/eviction/mode.ts';
import { Failure } from '../../exit.ts';
import type { RemoteClients } from '../../inputs/remote-clients.ts';
import { liveKubelet } from '../../observe/node/kubelet-process.ts';
import type { NodeRoot } from '../../observe/node/root.ts';
import { isSocket } from '../../observe/node/runtime-socket.ts';
import type { CriClient } from '../../peers/cri/cri-client.ts';
import type { Clock, EvictionTarget, Evictor } from '../../ports.ts';
import type { NodeWriteAccess } from './write-access.ts';

/** How long `--once` on a fake node waits for a simulated kernel to end the processes. */
const FAKE_KILL_TIMEOUT_MS = 2000;

const MOUNT_NOT_OPEN = 'the cgroup mount cannot be opened';

/** What evictors are built from. */
export interface EvictorDependencies {
  readonly root: NodeRoot;
  readonly clock: Clock;
  /** undefined on a fake tree, whose PIDs are not processes of this machine. */
  readonly processes: Processes | undefined;
  readonly peers: RemoteClients;
  readonly access: NodeWriteAccess;
  readonly budgetRefused: NodeQosSettings['eviction']['budgetRefused'];
  /** Whether the cgroup evictor leaves the stop signal to the container runtime, if there is one. */
  readonly signalsThroughRuntime?: boolean;
  /** Whether this is `run --once`. */
  readonly isOnce: boolean;
}

/** The evictor of that name. Its peer is resolved and connected to when it is prepared or first used. */
export function evictorNamed(name: ChosenEvictor['name'], deps: EvictorDependencies): Evictor {
  switch (name) {
    case 'dry':
      return dryEvictor;
    case 'cgroup':
      return cgroupEvictor(deps);
    case 'cri':
      return lazyEvictor(
        'cri',
        () => Promise.resolve(criEvictor(deps)),
        (signal) => connectToRuntime(deps, signal),
      );
    case 'api':
      return lazyEvictor(
        'api',
        async () => await apiEvictor(deps),
        () => deps.peers.api(),
      );
  }
}

/** Uses the mount that is open at eviction time: it may have become available after startup. */
function cgroupEvictor(deps: EvictorDependencies): Evictor {
  const { isOnce, processes, clock, access } = deps;
  const stopContainers = async (target: EvictionTarget, signal: AbortSignal): Promise<boolean> => {
    const client = signallingRuntime(deps);
    return client !== undefined && (await stopThroughRuntime({ client, clock }, target, signal));
  };
  // On a fake node without a simulated kernel, a single tick should not take half a minute.
  const isQuick = isOnce && processes === undefined;
  const timeout = isQuick ? { longestDyingMs: FAKE_KILL_TIMEOUT_MS } : {};
  return {
    name: 'cgroup',
    prepare: async (signal) => {
      await signallingRuntime(deps)
        ?.version(signal)
        .catch(() => undefined);
    },
    evict: async (target, signal) => {
      const { control } = access;
      return control === undefined
        ? { kind: 'unreachable', why: MOUNT_NOT_OPEN }
        : await createCgroupEvictor({ control, processes, clock, stopContainers, ...timeout }).evict(
            target,
            signal,
          );
    },
  };
}

function signallingRuntime({
  signalsThroughRuntime,
  processes,
  peers,
}: EvictorDependencies): CriClient | undefined {
  if (signalsThroughRuntime !== true || processes === undefined) return undefined;
  const socket = peers.runtimeSocket;
  return socket !== undefined && isSocket(socket) ? peers.runtime(socket) : undefined;
}

function criEvictor({ peers, clock, root, access: { control } }: EvictorDependencies): Evictor | string {
  const socket = peers.runtimeSocket;
  if (socket === undefined) return 'no socket of a container runtime is known; name one in runtime.endpoint';
  if (control === undefined) return MOUNT_NOT_OPEN;
  // A kubelet cleans up after its pods; without one, nodeqos has to.
  const removes = liveKubelet(root) === undefined;
  return createCriEvictor({ client: peers.runtime(socket), control, ownPid: process.pid, clock, removes });
}

async function connectToRuntime({ peers }: EvictorDependencies, signal: AbortSignal): Promise<void> {
  const socket = peers.runtimeSocket;
  if (socket !== undefined) await peers.runtime(socket).version(signal);
}

async function apiEvictor({ peers, clock, budgetRefused }: EvictorDependencies): Promise<Evictor | string> {
  try {
    const client = await peers.api();
    return createApiEvictor({ client, clock, budgetRefused });
  } catch (error) {
    if (error instanceof Failure) return error.message;
    throw error;
  }
}

function lazyEvictor(
  name: 'cri' | 'api',
  make: () => Promise<Evictor | string>,
  load: (signal: AbortSignal) => Promise<unknown>,
): Evictor {
  return {
    name,
    prepare: async (signal) => {
      // An eviction tries again, and reports what is wrong then.
      await load(signal).catch(() => undefined);
    },
    evict: async (target, signal) => {
      const made = await make();
      return typeof made === 'string' ? { kind: 'unreachable', why: made } : await made.evict(target, signal);
    },
  };
}
