// Keeps a running agent equal to one that has just started: it reads its node again, and takes over what has changed.

import { isDeepStrictEqual } from 'node:util';
import { Failure, orFailure } from '#agent/exit.ts';
import { isMissing } from '#agent/inputs/named-files.ts';
import { loadSetup, type NodeSetup } from '#agent/inputs/node-setup.ts';
import { interruptibly } from '#agent/io.ts';
import type { Daemon } from '../daemon.ts';
import { describeNode, isSameMachine, machineChanges } from './node-description.ts';
import { reread } from './reread.ts';

/** One reading costs about as much as a few ticks. */
const TICKS_PER_READING = 30;
const LONGEST_PAUSE_MS = 30_000;

/** Returns the step before each tick, which resolves with whether it has read the node. A change requests a reload. */
export function nodeFollower(daemon: Daemon): () => Promise<boolean> {
  const { env, reload, nodeWatch, stopping } = daemon;
  const pauseMs = (): number =>
    Math.min(LONGEST_PAUSE_MS, TICKS_PER_READING * daemon.inputs.settings.loop.intervalMs);
  let dueAtMs = env.clock.nowMs() + pauseMs();
  const readSoon = (): void => {
    dueAtMs = Number.NEGATIVE_INFINITY;
  };
  return async () => {
    // A kubelet that publishes other amounts has restarted, perhaps with other flags.
    nodeWatch.askIfDue(daemon.inputs, readSoon, stopping.signal);
    if (daemon.awaited.some(({ path }) => !isMissing(path))) reload.request();
    const nowMs = env.clock.nowMs();
    if (nowMs < dueAtMs) return false;
    dueAtMs = nowMs + pauseMs();
    // The warnings are logged if the reading leads to a reload.
    const { stated: read, error } = await interruptibly(
      env.io,
      () => reread(daemon),
      () => {
        daemon.evictions.thaw();
      },
    );
    const isChanged = !isDeepStrictEqual(describeNode(read, error), daemon.description);
    if (isChanged) reload.request();
    const now = read instanceof Failure ? await withSettingsInForce(daemon) : read.node;
    if (isChanged || !isSameMachine(daemon.inputs.node.machine, now.machine)) await useMachine(daemon, now);
    return true;
  };
}

/** An invalid configuration must not keep the agent from following its machine. */
async function withSettingsInForce({ env, inputs: { node } }: Daemon): Promise<NodeSetup> {
  const read = await orFailure(() => Promise.resolve(loadSetup(env.params, node.root, () => node)));
  return read instanceof Failure ? node : read;
}

/** Computes anew what depends on the machine, such as on memory or swap that was added or taken. That needs no reload. */
async function useMachine(daemon: Daemon, read: NodeSetup): Promise<void> {
  const { node } = daemon.inputs;
  const changes = machineChanges(node, read);
  daemon.agent.use(daemon.use({ ...daemon.inputs, node: { ...node, machine: read.machine } }));
  if (changes.length === 0) return;
  await daemon.reporter.event({ kind: 'machine', changes });
  // An amount that was rejected as too large may fit now.
  if (!daemon.reload.status.configurationValid) daemon.reload.request();
}
