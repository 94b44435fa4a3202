// The steps of a shutdown that take time. Their order is in run-agent.ts.

import { type RestoreResult, restoreJournal } from '#agent/act/memory-qos/restore.ts';
import { writeEvent } from '#agent/act/memory-qos/write-event.ts';
import { finishesWithin } from '#agent/deadline.ts';
import type { Io } from '#agent/io.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { Daemon } from './daemon.ts';

/** How long a shutdown waits for writes that block in the kernel. */
const LAST_WRITES_MS = 5000;
/** After a signal the agent exits within a second. These are the deadlines within it for writes and for the API server. */
const WRITES_AFTER_SIGNAL_MS = 400;
const CLUSTER_AFTER_SIGNAL_MS = 750;
/** The shutdown deadline while the Node is tainted, in place of one second. It covers the last writes and the last patch. */
const WHILE_TAINTED_MS = 11_000;
const RESET_PROGRESS_MS = 1000;

/** Whether limits are restored on shutdown, which then has no deadline. */
export function resetsOnStop({ inputs }: Daemon): boolean {
  const { mode, memoryQos } = inputs.settings;
  return mode === 'enforce' && memoryQos.onStop === 'reset';
}

/** Waits a limited time for writes in flight, for temporary limits to be restored, and for the outcomes of interrupted evictions. */
export async function drain(daemon: Daemon): Promise<void> {
  const { io, clock } = daemon.env;
  if (resetsOnStop(daemon))
    io.err('onStop is reset: restoring limits; a second signal ends nodeqos at once\n');
  // Waive the signal's deadline while memory.high is being lifted, since a throttle left behind can hang its container.
  let isDraining = true;
  // Also extend the deadline to remove a taint, which would otherwise keep pods off the node forever.
  const extendedDeadlineMs = clock.nowMs() + (daemon.nodeMarker?.mustUntaint === true ? WHILE_TAINTED_MS : 0);
  io.signals?.waiveDeadlineWhile(
    () =>
      resetsOnStop(daemon) ||
      clock.nowMs() < extendedDeadlineMs ||
      (isDraining && daemon.throttles.isLifting),
  );
  daemon.reclaim.cancel();
  const finished = Promise.all([daemon.agent.idle(), daemon.throttles.stop()]).then(async () => {
    // Make sure that the journal is on disk for a later `reset`. A reset during this shutdown uses the copy in memory.
    if (!resetsOnStop(daemon)) await daemon.access.secureJournal();
  });
  const drained = Promise.race([finished, afterSignal(io, WRITES_AFTER_SIGNAL_MS)]);
  await finishesWithin(drained, LAST_WRITES_MS, clock);
  isDraining = false;
}

/** Restores the original limits from the journal, and reports progress meanwhile. */
export async function restoreLimits({
  access: { limitsForReset: limits },
  reporter,
  env,
}: Daemon): Promise<RestoreResult | undefined> {
  if (limits === undefined) return undefined;
  let progress = `checking ${limits.journal.journal.records.size} limits`;
  const report = (): void => {
    env.io.err(`onStop is reset: ${progress}\n`);
  };
  const timer = setInterval(report, RESET_PROGRESS_MS);
  const restored = await restoreJournal({
    ...limits,
    interrupted: () => false,
    onProgress: (done, total) => {
      progress = `${done} of ${total} limits done`;
    },
  }).finally(() => {
    clearInterval(timer);
  });
  report();
  for (const result of restored.results) {
    // The journal records cgroups, not pods.
    const owner = { pod: null, container: null, from: result.write.current };
    await reporter.event(writeEvent({ ...result, write: { ...result.write, ...owner } }));
  }
  await reporter.reportFailure('journal', restored.notForgotten?.message);
  return restored;
}

type StopEvent = Extract<AgentEvent, { kind: 'stop' }>;

/** The last event. `restored` is the result of `restoreLimits`, if that has run. */
export function stopEvent(daemon: Daemon, restored: RestoreResult | undefined): StopEvent {
  const { signal } = daemon.env.io;
  const values = restored === undefined ? valuesLeft(daemon) : valuesAfterReset(restored);
  return { kind: 'stop', reason: signal.aborted ? String(signal.reason) : 'done', values };
}

/**
 * The state of the limits after a stop without a reset. If the agent has written values but has no journal, it cannot promise that
 * `reset` will find the originals.
 */
function valuesLeft({ access, memoryQos }: Daemon): StopEvent['values'] {
  if (access.limits === undefined) return memoryQos.totals.hasWritten ? 'unrecorded' : 'none';
  return access.limits.journal.journal.records.size > 0 ? 'kept' : 'none';
}

/** A memory.high that was lifted because its original is not known does not count as restored. */
function valuesAfterReset({ results, unchanged, lifted }: RestoreResult): StopEvent['values'] {
  if (results.some(({ outcome }) => outcome === 'failed')) return 'kept';
  if (results.length + unchanged === 0) return 'none';
  return lifted.length === 0 ? 'restored' : undefined;
}

/** The deadline for `closeCluster`, to be started when the shutdown begins. */
export function startClusterDeadline(io: Io): Promise<'overdue'> {
  return afterSignal(io, CLUSTER_AFTER_SIGNAL_MS).then(() => 'overdue');
}

/** Sends the last Events and removes nodeqos' taints and conditions from the Node, or warns that time ran out. */
export async function closeCluster(
  close: () => Promise<void>,
  deadline: Promise<'overdue'>,
  io: Io,
): Promise<void> {
  if ((await Promise.race([close(), deadline])) === 'overdue') {
    io.warn(
      'the API server did not answer before shutdown: Events may be missing, and nodeqos.dev taints and conditions may stay on the Node until the next run in enforce',
    );
  }
}

/** Never resolves without a stop signal. */
function afterSignal(io: Io, ms: number): Promise<void> {
  return io.signals?.overdue(ms) ?? new Promise(() => undefined);
}
