// Periodically reads the node again and applies the changes, so that a running agent behaves like one that has just started.

import { isDeepStrictEqual } from 'node:util';
import { Failure, orFailure } from '#agent/exit.ts';
import { isMissing } from '#agent/inputs/named-files.ts';
import { loadSetup, type NodeSetup } from '#agent/inputs/node-setup.ts';
import { interruptibly } from '#agent/io.ts';
import type { Daemon } from '../daemon.ts';
import { describeNode, isSameMachine, machineChanges } from './node-description.ts';
import { rereadSettings } from './reread-settings.ts';

/** Reading the node costs about as much as a few ticks, so it is done rarely. */
const TICKS_PER_READING = 30;
const LONGEST_PAUSE_MS = 30_000;

/** Returns the step before each tick, which resolves with whether it has read the node. A change requests a reload. */
export function nodeChangeChecker(daemon: Daemon): () => Promise<boolean> {
  const { env, reload, nodeWatch, stopping } = daemon;
  const pauseMs = (): number =>
    Math.min(LONGEST_PAUSE_MS, TICKS_PER_READING * daemon.inputs.settings.loop.intervalMs);
  // Read it before the first tick too. A start can be slow, and the file watch reports only the changes after it began.
  let dueAtMs = Number.NEGATIVE_INFINITY;
  const readSoon = (): void => {
    dueAtMs = Number.NEGATIVE_INFINITY;
  };
  return async () => {
    // Read the node early if the kubelet publishes different amounts: it has restarted, perhaps with different flags.
    nodeWatch.fetchIfDue(daemon.inputs, readSoon, stopping.signal);
    if (daemon.awaited.some(({ path }) => !isMissing(path))) reload.request();
    const nowMs = env.clock.nowMs();
    if (nowMs < dueAtMs) return false;
    dueAtMs = nowMs + pauseMs();
    // Discard the warnings here. If this reading leads to a reload, the reload logs them.
    const { configured: read, error } = await interruptibly(
      env.io,
      () => rereadSettings(daemon),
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

/** Reads the machine with the settings in effect, so that an invalid configuration does not hide changes to the machine. */
async function withSettingsInForce({ env, inputs: { node } }: Daemon): Promise<NodeSetup> {
  const read = await orFailure(() => Promise.resolve(loadSetup(env.params, node.root, () => node)));
  return read instanceof Failure ? node : read;
}

/** Recomputes everything that depends on the machine, for example after memory or swap was added or removed. It needs no reload. */
async function useMachine(daemon: Daemon, read: NodeSetup): Promise<void> {
  const { node } = daemon.inputs;
  const changes = machineChanges(node, read);
  daemon.agent.use(daemon.use({ ...daemon.inputs, node: { ...node, machine: read.machine } }));
  if (changes.length === 0) return;
  await daemon.reporter.event({ kind: 'machine', changes });
  // An amount that was rejected as too large may fit now.
  if (!daemon.reload.status.configurationValid) daemon.reload.request();
}
