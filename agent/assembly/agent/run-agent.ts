import { EXIT, type ExitStatus } from '../../exit.ts';
import type { RunParams } from '../../inputs/params.ts';
import { loadRoot } from '../../inputs/root.ts';
import type { Io } from '../../io.ts';
import { isNative } from '../../native/native.ts';
import { polledRoot } from '../../observe/node/polled-root.ts';
import { requireCgroup2 } from '../../observe/node/root.ts';
import type { Clock } from '../../ports.ts';
import { health } from '../../report/http/health.ts';
import { runLoop } from '../../run/loop.ts';
import { statusOfFailures } from '../limits/apply-result.ts';
import { betweenTicks, mitigationUpdate, readChangedFiles } from './between-ticks.ts';
import { attachCluster } from './cluster.ts';
import type { Daemon } from './daemon.ts';
import { attachEndpoints, healthInput } from './http.ts';
import { lockProgram } from './lock-program.ts';
import { closeClients } from './setup.ts';
import { closeCluster, drain, resetsOnStop, restoreLimits, startClusterDeadline } from './shutdown.ts';
import { createDaemon, reportStart } from './startup.ts';
import { discardStartupCode, tuneV8ForDaemon } from './v8-flags.ts';
import { startWakeSources } from './wake.ts';
import { warmUp } from './warm-up.ts';

/** Replaces the clock and the loop, so that the demo can run the agent in simulated time. */
export interface Simulation {
  readonly clock: Clock;
  run(daemon: Daemon): Promise<void>;
}

/** `nodeqos run` from startup to shutdown: until SIGINT or SIGTERM, or for one tick. Throws Failure: 64, 66, 69, 75, 77, 78. */
export async function runAgent(params: RunParams, io: Io, simulation?: Simulation): Promise<ExitStatus> {
  // 1. Read the configuration and the pods, build the agent, take the lock.
  io.neverWait?.();
  const isDaemon = !params.once && io.signals !== undefined;
  const takeHangup = isDaemon ? deferHangup() : undefined;
  if (isDaemon) tuneV8ForDaemon();
  const root = polledRoot(await loadRoot(params.location));
  requireCgroup2(root);
  const daemon = await createDaemon(params, root, io, simulation?.clock);
  const { reporter, manager, stopping } = daemon;
  const endpoints = await attachEndpoints(daemon);
  const flushCluster = attachCluster(daemon);

  // 2. From here on, a signal leads to an orderly shutdown.
  const stop = (): void => {
    stopping.abort();
  };
  io.signal.addEventListener('abort', stop, { once: true });
  // It thaws frozen pods, which a crash or a second signal must not skip.
  process.once('exit', stop);
  io.signals?.waiveDeadlineWhile(() => resetsOnStop(daemon));
  io.signals?.catch();

  try {
    // 3. Start up. HTTP opens last, when the pending evictions are known.
    await readChangedFiles(daemon);
    if (isDaemon) discardStartupCode();
    await reportStart(daemon);
    await reporter.reportFailure('notify', manager.whyUnavailable);
    for (const endpoint of endpoints) await endpoint.open();

    // 4. Tick.
    if (simulation !== undefined) await simulation.run(daemon);
    else await (params.once ? runOnce(daemon) : runUntilStopped(daemon, takeHangup));
  } finally {
    // 5. Stop working. Started evictions are on disk, and the next run resumes them.
    manager.stopping();
    stop();
    process.off('exit', stop);
    daemon.memoryQos.halt();
    const clusterDeadline = startClusterDeadline(io);
    await Promise.all([drain(daemon), daemon.history?.close()]);
    if (resetsOnStop(daemon)) await restoreLimits(daemon);
    await reporter.event({ kind: 'stop', reason: io.signal.aborted ? String(io.signal.reason) : 'done' });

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

async function runUntilStopped(daemon: Daemon, takeHangup: (() => boolean) | undefined): Promise<void> {
  const { env, agent, manager, stopping, reload, access } = daemon;
  const beforeTick = betweenTicks(daemon);
  await startWakeSources(daemon);
  if (takeHangup?.() === true) reload.request();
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

/** glibc would keep the megabytes that V8 needs for a moment to compile or to collect. */
function keepHeapTrimmed({ env: { native }, stopping }: Daemon): void {
  if (!isNative(native) || native.trimHeap === undefined) return;
  const timer = setInterval(native.trimHeap, TRIM_INTERVAL_MS).unref();
  stopping.signal.addEventListener('abort', () => {
    clearInterval(timer);
  });
}

/** Keeps a SIGHUP during startup from killing the agent. The returned function ends that, and returns whether one arrived. */
function deferHangup(): () => boolean {
  let hasArrived = false;
  const remember = (): void => {
    hasArrived = true;
  };
  process.on('SIGHUP', remember);
  return () => {
    process.off('SIGHUP', remember);
    return hasArrived;
  };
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
