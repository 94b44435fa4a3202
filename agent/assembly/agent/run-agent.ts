import { EXIT, type ExitStatus } from '#agent/exit.ts';
import type { RunParams } from '#agent/inputs/params.ts';
import type { Io } from '#agent/io.ts';
import { isNative } from '#agent/native/native.ts';
import { catchHangups } from '#agent/observe/wake/reload.ts';
import type { WakeSource } from '#agent/ports.ts';
import { health } from '#agent/report/http/health.ts';
import { runLoop } from '#agent/run/loop.ts';
import { statusOfFailures } from '../limits/write-session.ts';
import { betweenTicks, mitigationUpdate, readChangedFiles } from './between-ticks.ts';
import type { Daemon } from './daemon.ts';
import { warmUp } from './eviction/warm-up.ts';
import { closeClients } from './node/inputs.ts';
import { lockProgram } from './process/lock-program.ts';
import { loadOptionalParts } from './process/optional-parts.ts';
import { discardStartupCode, ownsProcess } from './process/v8-flags.ts';
import { startWakeSources } from './process/wake.ts';
import { attachCluster } from './report/cluster.ts';
import { attachEndpoints, healthInput } from './report/http.ts';
import { attachPodEnds } from './report/pod-ends.ts';
import {
  closeCluster,
  drain,
  resetsOnStop,
  restoreLimits,
  startClusterDeadline,
  stopEvent,
} from './shutdown.ts';
import { createDaemon, reportStart } from './startup.ts';

/** `nodeqos run` from startup to shutdown: until SIGINT or SIGTERM, or for one tick. Throws Failure: 64, 66, 69, 75, 77, 78. */
export async function runAgent(params: RunParams, io: Io): Promise<ExitStatus> {
  io.neverWait?.();
  io.dateWarnings?.();
  // Catch SIGHUP even with --once: there is nothing to reload, but the signal would end the process without thawing frozen pods.
  const hangups = io.signals === undefined ? undefined : catchHangups();
  const daemon = await createDaemon(params, io);
  return await runDaemon(daemon, () => (params.once ? runOnce(daemon) : runUntilStopped(daemon, hangups)));
}

/** Starts the daemon, lets `runTicks` drive it, and shuts it down. */
export async function runDaemon(daemon: Daemon, runTicks: () => Promise<void>): Promise<ExitStatus> {
  const { params, io } = daemon.env;
  const { reporter, manager, stopping } = daemon;

  // 1. Attach the parts that the settings ask for.
  await loadOptionalParts(daemon);
  attachPodEnds(daemon);
  const endpoints = await attachEndpoints(daemon);
  const flushCluster = await attachCluster(daemon);

  // 2. From here on, a signal leads to an orderly shutdown.
  const stop = (): void => {
    stopping.abort();
  };
  io.signal.addEventListener('abort', stop, { once: true });
  if (io.signal.aborted) stop();
  // Stopping thaws frozen pods, so it must also happen on a crash or a second signal.
  process.once('exit', stop);
  io.signals?.waiveDeadlineWhile(() => resetsOnStop(daemon));
  io.signals?.catch();

  try {
    // 3. Start up. HTTP opens last, when the pending evictions are known.
    await readChangedFiles(daemon);
    if (ownsProcess(daemon.env)) discardStartupCode();
    await reportStart(daemon);
    await reporter.reportFailure('notify', manager.whyUnavailable);
    for (const endpoint of endpoints) await endpoint.open();

    // 4. Tick.
    await runTicks();
  } finally {
    // 5. Stop working. Started evictions are on disk, and the next run resumes them.
    manager.stopping();
    stop();
    process.off('exit', stop);
    daemon.memoryQos.halt();
    const clusterDeadline = startClusterDeadline(io);
    await Promise.all([drain(daemon), daemon.history?.close(), daemon.protection.close()]);
    const restored = resetsOnStop(daemon) ? await restoreLimits(daemon) : undefined;
    await reporter.event(stopEvent(daemon, restored));

    // 6. Close. The cluster sinks still need the log and the clients; the lock is released last.
    await closeCluster(flushCluster, clusterDeadline, io);
    for (const endpoint of endpoints.toReversed()) await endpoint.close();
    await daemon.sinks.close();
    closeClients(daemon.inputs);
    daemon.closeFormerClients();
    daemon.access.release();
  }
  return params.once ? statusOfWrites(daemon) : EXIT.ok;
}

/** Runs one tick, writes every limit that can be written, and waits for all that it started. */
async function runOnce(daemon: Daemon): Promise<void> {
  const { access, agent } = daemon;
  await access.ensure(agent.config.mode);
  await mitigationUpdate(daemon)();
  await agent.tick();
  await agent.writeAll();
  await agent.idle();
}

async function runUntilStopped(daemon: Daemon, hangups: WakeSource | undefined): Promise<void> {
  const { env, agent, manager, stopping, access } = daemon;
  const beforeTick = betweenTicks(daemon);
  await startWakeSources(daemon, hangups);
  lockProgramInPod(daemon);
  keepHeapTrimmed(daemon);
  await warmUp(agent.config, env, access.control);
  await runLoop({
    agent,
    manager,
    clock: env.clock,
    wakeup: env.wakeup,
    signal: stopping.signal,
    isHealthy: () => health(healthInput(daemon)).ok,
    betweenTicks: beforeTick,
  });
}

function lockProgramInPod({ env: { root, io, native } }: Daemon): void {
  const isInPod = root.kind === 'host' && !root.isFake && io.env['KUBERNETES_SERVICE_HOST'] !== undefined;
  const problem = isInPod && isNative(native) ? lockProgram(native, root.files) : undefined;
  if (problem !== undefined) io.warn(problem);
}

const TRIM_INTERVAL_MS = 15_000;

/**
 * Periodically returns free heap to the kernel. glibc would otherwise keep the megabytes that V8 briefly needs to compile code or
 * collect garbage.
 */
function keepHeapTrimmed({ env: { native }, stopping }: Daemon): void {
  if (!isNative(native) || native.trimHeap === undefined) return;
  const timer = setInterval(native.trimHeap, TRIM_INTERVAL_MS).unref();
  stopping.signal.addEventListener('abort', () => {
    clearInterval(timer);
  });
}

/**
 * As for `apply`: 77 if permission was denied and no value was written, 74 if a value could not be written for another reason,
 * such as an unavailable lock, mount or journal; else 0.
 */
function statusOfWrites({ memoryQos, access }: Daemon): ExitStatus {
  const { hasWritten, lacksAccess, failures } = memoryQos.totals;
  if (failures.size > 0) return statusOfFailures([...failures], hasWritten);
  return lacksAccess ? access.failureStatus : EXIT.ok;
}
