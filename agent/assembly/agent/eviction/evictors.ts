import { createCgroupEvictor } from '#agent/act/eviction/evict-cgroup.ts';
import { stopThroughRuntime } from '#agent/act/eviction/runtime-victim.ts';
import type { ChosenEvictor } from '#agent/decide/node/eviction-mode.ts';
import { Failure, orFailure } from '#agent/exit.ts';
import { isSocket } from '#agent/observe/node/runtime-socket.ts';
import type { CriClient } from '#agent/peers/cri/cri-client.ts';
import type { EvictionTarget, Evictor } from '#agent/ports.ts';
import type { AgentEnvironment, AgentInputs } from '../node/inputs.ts';
import type { NodeWriteAccess } from '../write-access.ts';

/** How long `--once` on a fake node waits for a simulated kernel to end the processes. */
const FAKE_KILL_TIMEOUT_MS = 2000;

const MOUNT_NOT_OPEN = 'the cgroup mount cannot be opened';
const NO_KERNEL =
  'a fake node has no kernel, so an evicted pod gets neither SIGTERM nor its grace period, and exits only while nodeqos fake-tree --grow POD runs';

/** The parts of the daemon that evictors are built from. */
interface Parts {
  readonly env: AgentEnvironment;
  readonly inputs: AgentInputs;
  readonly access: NodeWriteAccess;
}

/** The evictor of that name. Its peer is resolved and connected to when it is prepared or first used. */
export function evictorNamed(name: ChosenEvictor['name'], parts: Parts): Evictor {
  switch (name) {
    case 'dry':
      return dryEvictor;
    case 'cgroup':
      return cgroupEvictor(parts);
    case 'cri':
      return lazyEvictor(
        'cri',
        () => criEvictor(parts),
        (signal) => connectToRuntime(parts, signal),
      );
    case 'api':
      return lazyEvictor(
        'api',
        () => apiEvictor(parts),
        () => parts.inputs.peers.api(),
      );
  }
}

/** Uses the mount that is open at eviction time: it may have become available after startup. */
function cgroupEvictor(parts: Parts): Evictor {
  const { params, processes, clock, io } = parts.env;
  const stopContainers = async (target: EvictionTarget, signal: AbortSignal): Promise<boolean> => {
    const client = await signallingRuntime(parts);
    return client !== undefined && (await stopThroughRuntime({ client, clock }, target, signal));
  };
  // On a fake node without a simulated kernel, a single tick should not take half a minute.
  const isQuick = params.once && processes === undefined;
  const timeout = isQuick ? { terminationTimeoutMs: FAKE_KILL_TIMEOUT_MS } : {};
  return {
    name: 'cgroup',
    prepare: async (signal) => {
      await signallingRuntime(parts)
        .then((client) => client?.version(signal))
        .catch(() => undefined);
    },
    evict: async (target, signal) => {
      const { control } = parts.access;
      if (control === undefined) return { kind: 'unreachable', why: MOUNT_NOT_OPEN };
      if (!control.isCgroup2) io.warn(NO_KERNEL);
      const evictor = createCgroupEvictor({ control, processes, clock, stopContainers, ...timeout });
      return await evictor.evict(target, signal);
    },
  };
}

/**
 * The runtime client through which the cgroup evictor sends stop signals. It is undefined unless `auto` chose that evictor: as a
 * fallback, the cgroup evictor runs because the runtime is unreachable.
 */
async function signallingRuntime({ env, inputs }: Parts): Promise<CriClient | undefined> {
  const { settings, resolvedMode, peers } = inputs;
  const isChosenByAuto = settings.eviction.evictor === 'auto' && resolvedMode.evictor === 'cgroup';
  const socket = isChosenByAuto && env.processes !== undefined ? peers.runtimeSocket : undefined;
  return socket !== undefined && isSocket(socket) ? await peers.runtime(socket) : undefined;
}

async function criEvictor({ env, inputs, access }: Parts): Promise<Evictor | string> {
  const { peers } = inputs;
  const { control } = access;
  const socket = peers.runtimeSocket;
  if (socket === undefined) return 'no socket of a container runtime is known; name one in runtime.endpoint';
  if (control === undefined) return MOUNT_NOT_OPEN;
  // A kubelet cleans up after its pods; without one, nodeqos has to.
  const removes = inputs.resolvedMode.kubelet === undefined;
  const { createCriEvictor } = await import('#agent/act/eviction/evict-cri.ts');
  const client = await peers.runtime(socket);
  return createCriEvictor({ client, control, ownPid: process.pid, clock: env.clock, removes });
}

async function connectToRuntime({ inputs: { peers } }: Parts, signal: AbortSignal): Promise<void> {
  const socket = peers.runtimeSocket;
  if (socket !== undefined) await (await peers.runtime(socket)).version(signal);
}

async function apiEvictor({ env, inputs }: Parts): Promise<Evictor | string> {
  const client = await orFailure(() => inputs.peers.api());
  if (client instanceof Failure) return client.message;
  const { createApiEvictor } = await import('#agent/act/eviction/evict-api.ts');
  return createApiEvictor({ client, clock: env.clock });
}

function lazyEvictor(
  name: 'cri' | 'api',
  make: () => Promise<Evictor | string>,
  load: (signal: AbortSignal) => Promise<unknown>,
): Evictor {
  return {
    name,
    prepare: async (signal) => {
      // Ignore a failure: an eviction connects again, and reports the error then.
      await load(signal).catch(() => undefined);
    },
    evict: async (target, signal) => {
      const made = await make();
      return typeof made === 'string' ? { kind: 'unreachable', why: made } : await made.evict(target, signal);
    },
  };
}

/** The dry-run evictor: it touches nothing. */
export const dryEvictor: Evictor = {
  name: 'dry',
  evict: () => Promise.resolve({ kind: 'dry-run' }),
};
