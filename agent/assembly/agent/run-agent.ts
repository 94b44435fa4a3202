import { EXIT, type ExitStatus } from '../../exit.ts';
import type { RunQuestion } from '../../inputs/question.ts';
import { loadRoot } from '../../inputs/root.ts';
import { type Io, interruptibly } from '../../io.ts';
import { requireCgroup2 } from '../../observe/node/root.ts';
import type { Evictor } from '../../ports.ts';
import { health } from '../../report/http/health.ts';
import { runLoop } from '../../run/loop.ts';
import { statusOfFailures } from '../limits/apply-result.ts';
import { type Assembly, assemble } from './assembly.ts';
import { healthInput } from './http.ts';
import { resumeEvictions } from './resume.ts';
import { closeClients } from './setup.ts';
import { closeCluster, drain, resetsOnStop, restoreLimits, startClusterDeadline } from './shutdown.ts';
import { evictionModeCheck } from './standing.ts';
import { reportStart } from './start.ts';
import { startWakeSources } from './wake.ts';
import { warmUp } from './warm-up.ts';

/** `nodeqos run` from startup to shutdown: until SIGINT or SIGTERM, or for one tick. Throws Failure: 64, 66, 69, 75, 77, 78. */
export async function runAgent(question: RunQuestion, io: Io): Promise<ExitStatus> {
  // 1. Read the configuration and the pods, build the agent, take the lock.
  io.neverWait?.();
  const root = await loadRoot(question.location);
  requireCgroup2(root);
  const all = await assemble(question, root, io);
  const { announcer, manager, answers, sinks, memoryQos, hold, inForce, stopping } = all;

  // 2. From here on, a signal leads to an orderly shutdown.
  const stop = (): void => {
    stopping.abort();
  };
  io.signal.addEventListener('abort', stop, { once: true });
  io.signals?.waiveDeadlineWhile(() => resetsOnStop(all));
  io.signals?.catch();

  try {
    // 3. Start up. HTTP opens last, when the pending evictions are known.
    await readChangedFiles(all);
    await reportStart(all);
    await resumeEvictions(all);
    await announcer.trouble('notify', manager.lack);
    await answers.open(announcer);

    // 4. Tick.
    await (question.once ? runOnce(all) : runUntilStopped(all));
  } finally {
    // 5. Stop working. Started evictions are on disk, and the next run resumes them.
    manager.stopping();
    stop();
    memoryQos.halt();
    const clusterDeadline = startClusterDeadline(io);
    await drain(all);
    if (resetsOnStop(all)) await restoreLimits(all);
    await announcer.event({ kind: 'stop', reason: io.signal.aborted ? String(io.signal.reason) : 'done' });

    // 6. Close. The cluster sinks still need the log and the clients; the lock is released last.
    await closeCluster(all, clusterDeadline);
    await answers.close();
    await sinks.close();
    closeClients(inForce.run);
    closeFormerPeers(all);
    hold.release();
  }
  return question.once ? statusOfWrites(all) : EXIT.ok;
}

/** Runs one tick, writes every limit that can be written, and waits for all that it started. */
async function runOnce({ hold, agent }: Assembly): Promise<void> {
  await hold.ensure(agent.setup.mode);
  await agent.tick();
  await agent.writeAll();
  await agent.idle();
}

async function runUntilStopped(all: Assembly): Promise<void> {
  const { parts, first, agent, wakeup, manager, stopping, reload, hold } = all;
  const { signal } = stopping;
  const checkEvictionMode = evictionModeCheck(all);
  all.pressureTrigger.isArmed = await startWakeSources(parts, first, { ...all, signal });
  await warmUp(agent.setup, parts.clock);
  let prepared: Evictor | undefined;
  await runLoop({
    agent,
    clock: parts.clock,
    wakeup,
    manager,
    signal,
    isHealthy: () => health(healthInput(all.answerParts)).ok,
    betweenTicks: async () => {
      const isReloaded = await reload.ifWanted();
      if (all.evictions.pending.length === 0) closeFormerPeers(all);
      await readChangedFiles(all);
      checkEvictionMode();
      const { evictor } = agent.setup.eviction;
      if (evictor !== prepared) void evictor.prepare?.(signal);
      prepared = evictor;
      await all.standingNews.tell(agent.setup);
      await hold.ensure(agent.setup.mode);
      return isReloaded;
    },
  });
}

/** Reads ahead of a tick what it would read itself, so that a large file or a pipe does not delay a signal. */
async function readChangedFiles({ parts, inForce, agent }: Assembly): Promise<void> {
  const { io, clock } = parts;
  const { node, pods, taints, settings } = inForce.run;
  await interruptibly(io, () => {
    if (!pods.isRemote) pods.list.look(clock.nowMs());
    if (settings.taints.evict) taints.look(clock.nowMs());
    if (node.stats.kind === 'summary') agent.setup.eyes.signals(clock.nowMs());
  });
}

function closeFormerPeers({ formerPeers }: Assembly): void {
  for (const clients of formerPeers.splice(0)) clients.close();
}

/**
 * As for `apply`: 77 if permission was denied and no value was written, 74 if a value could not be written for another reason,
 * such as an unavailable lock, mount or journal; else 0.
 */
function statusOfWrites({ memoryQos, hold }: Assembly): ExitStatus {
  const { hasWritten, isHeldBack, failures } = memoryQos.tally;
  if (failures.size > 0) return statusOfFailures([...failures], hasWritten);
  return isHeldBack ? hold.statusOfLack : EXIT.ok;
}
