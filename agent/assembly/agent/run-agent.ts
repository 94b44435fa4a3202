import { EXIT, type ExitStatus } from '../../exit.ts';
import type { RunParams } from '../../inputs/params.ts';
import { loadRoot } from '../../inputs/root.ts';
import { type Io, interruptibly } from '../../io.ts';
import { isNative } from '../../native/native.ts';
import { polledRoot } from '../../observe/node/polled-root.ts';
import { requireCgroup2 } from '../../observe/node/root.ts';
import type { Evictor } from '../../ports.ts';
import { health } from '../../report/http/health.ts';
import { runLoop } from '../../run/loop.ts';
import { statusOfFailures } from '../limits/apply-result.ts';
import { type Assembly, assemble } from './assembly.ts';
import { mitigationUpdate } from './create-mitigations.ts';
import { evictionModeCheck } from './eviction-mode.ts';
import { healthInput } from './http.ts';
import { lockProgram } from './lock-program.ts';
import { machineCheck } from './machine-check.ts';
import { closeClients } from './setup.ts';
import { closeCluster, drain, resetsOnStop, restoreLimits, startClusterDeadline } from './shutdown.ts';
import { loadPendingEvictions, reportStart } from './startup.ts';
import { discardStartupCode, tuneV8ForDaemon } from './v8-flags.ts';
import { startWakeSources } from './wake.ts';
import { warmUp } from './warm-up.ts';

/** `nodeqos run` from startup to shutdown: until SIGINT or SIGTERM, or for one tick. Throws Failure: 64, 66, 69, 75, 77, 78. */
export async function runAgent(params: RunParams, io: Io): Promise<ExitStatus> {
  // 1. Read the configuration and the pods, build the agent, take the lock.
  io.neverWait?.();
  const isDaemon = !params.once && io.signals !== undefined;
  const takeHangup = isDaemon ? deferHangup() : undefined;
  if (isDaemon) tuneV8ForDaemon();
  const root = polledRoot(await loadRoot(params.location));
  requireCgroup2(root);
  const assembly = await assemble(params, root, io);
  const { reporter, manager, http, page, sinks, memoryQos, access, current, stopping } = assembly;

  // 2. From here on, a signal leads to an orderly shutdown.
  const stop = (): void => {
    stopping.abort();
  };
  io.signal.addEventListener('abort', stop, { once: true });
  // It thaws frozen pods, which a crash or a second signal must not skip.
  process.once('exit', stop);
  io.signals?.waiveDeadlineWhile(() => resetsOnStop(assembly));
  io.signals?.catch();

  try {
    // 3. Start up. HTTP opens last, when the pending evictions are known.
    await readChangedFiles(assembly);
    if (isDaemon) discardStartupCode();
    await reportStart(assembly);
    await loadPendingEvictions(assembly);
    await reporter.trouble('notify', manager.whyUnavailable);
    await http.open(reporter);
    await page?.open(reporter);

    // 4. Tick.
    await (params.once ? runOnce(assembly) : runUntilStopped(assembly, takeHangup));
  } finally {
    // 5. Stop working. Started evictions are on disk, and the next run resumes them.
    manager.stopping();
    stop();
    process.off('exit', stop);
    memoryQos.halt();
    const clusterDeadline = startClusterDeadline(io);
    await Promise.all([drain(assembly), assembly.history?.close()]);
    if (resetsOnStop(assembly)) await restoreLimits(assembly);
    await reporter.event({ kind: 'stop', reason: io.signal.aborted ? String(io.signal.reason) : 'done' });

    // 6. Close. The cluster sinks still need the log and the clients; the lock is released last.
    await closeCluster(assembly, clusterDeadline);
    await page?.close();
    await http.close();
    await sinks.close();
    closeClients(current.inputs);
    closeFormerClients(assembly);
    access.release();
  }
  return params.once ? statusOfWrites(assembly) : EXIT.ok;
}

/** Runs one tick, writes every limit that can be written, and waits for all that it started. */
async function runOnce(assembly: Assembly): Promise<void> {
  const { access, agent } = assembly;
  await access.ensure(agent.config.mode);
  await mitigationUpdate(assembly)();
  await agent.tick();
  await agent.writeAll();
  await agent.idle();
}

async function runUntilStopped(assembly: Assembly, takeHangup: (() => boolean) | undefined): Promise<void> {
  const { env, first, agent, wakeup, manager, stopping, reload, access } = assembly;
  const { signal } = stopping;
  const checkEvictionMode = evictionModeCheck(assembly);
  const checkMachine = machineCheck(assembly);
  const updateMitigations = mitigationUpdate(assembly);
  assembly.pressureTrigger.isArmed = await startWakeSources(env, first, { ...assembly, signal });
  if (takeHangup?.() === true) reload.request();
  lockProgramInPod(assembly);
  keepHeapTrimmed(assembly);
  await warmUp(agent.config, env, access.control);
  let prepared: Evictor | undefined;
  await runLoop({
    agent,
    clock: env.clock,
    wakeup,
    manager,
    signal,
    isHealthy: () => health(healthInput(assembly.httpDeps)).ok,
    betweenTicks: async () => {
      await checkMachine();
      const isReloaded = await reload.applyIfRequested();
      if (assembly.evictions.pending.length === 0) closeFormerClients(assembly);
      await readChangedFiles(assembly);
      checkEvictionMode();
      const { evictor } = agent.config.eviction;
      if (evictor !== prepared) void evictor.prepare?.(signal);
      prepared = evictor;
      await assembly.modeReporter.report(agent.config);
      await access.ensure(agent.config.mode);
      await updateMitigations();
      return isReloaded;
    },
  });
}

function lockProgramInPod({ env: { root, io }, native }: Assembly): void {
  const isInPod = root.kind === 'host' && !root.isFake && io.env['KUBERNETES_SERVICE_HOST'] !== undefined;
  const problem = isInPod && isNative(native) ? lockProgram(native, root.files) : undefined;
  if (problem !== undefined) io.warn(problem);
}

const TRIM_INTERVAL_MS = 15_000;

/** glibc would keep the megabytes that V8 needs for a moment to compile or to collect. */
function keepHeapTrimmed({ native, stopping }: Assembly): void {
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

/** Reads ahead of a tick what it would read itself, so that a large file or a pipe does not delay a signal. */
async function readChangedFiles({ env, current, agent }: Assembly): Promise<void> {
  const { io, clock } = env;
  const { node, pods, taints, settings } = current.inputs;
  await interruptibly(io, () => {
    if (!pods.isRemote) pods.list.read(clock.nowMs());
    if (settings.taints.evict) taints.read(clock.nowMs());
    if (node.stats.kind === 'summary') agent.config.reader.signals(clock.nowMs());
  });
}

function closeFormerClients({ formerClients }: Assembly): void {
  for (const clients of formerClients.splice(0)) clients.close();
}

/**
 * As for `apply`: 77 if permission was denied and no value was written, 74 if a value could not be written for another reason,
 * such as an unavailable lock, mount or journal; else 0.
 */
function statusOfWrites({ memoryQos, access }: Assembly): ExitStatus {
  const { hasWritten, lacksAccess, failures } = memoryQos.totals;
  if (failures.size > 0) return statusOfFailures([...failures], hasWritten);
  return lacksAccess ? access.failureStatus : EXIT.ok;
}
