import { restoreJournal } from '../../act/memory-qos/restore.ts';
import { EXIT, type ExitStatus } from '../../exit.ts';
import { interruptibly, reportWarnings } from '../../io.ts';
import type { Evictor } from '../../ports.ts';
import { health } from '../../report/http/health.ts';
import { runLoop } from '../../run/loop.ts';
import { endedWrite } from '../../run/memory-qos/write-events.ts';
import { VERSION } from '../../version.ts';
import { statusOfFailures } from '../limits/apply-result.ts';
import type { Assembly } from './assembly.ts';
import { reportedEvictionMode } from './eviction-mode.ts';
import { healthInput } from './http.ts';
import { resumeEvictions } from './resume.ts';
import { closeClients } from './setup.ts';
import { evictionModeCheck } from './standing.ts';
import { startFacts, startWarnings } from './start.ts';
import { startWakeSources } from './wake.ts';
import { warmUp } from './warm-up.ts';

/** How long the end of the agent waits for writes that block in the kernel. */
const LAST_WRITES_MS = 5000;
/** After a signal the agent ends within a second. Of that it waits this long for writes, and until this for the API server. */
const WRITES_AFTER_SIGNAL_MS = 400;
const CLUSTER_AFTER_SIGNAL_MS = 750;
const RESET_PROGRESS_MS = 1000;

/** Tells that the agent starts, takes over what a former run had begun, and answers who asks from now on. */
export async function begin(all: Assembly): Promise<void> {
  const { parts, first, announcer, manager, answers, agent } = all;
  await readChangedFiles(all);
  reportWarnings(parts.io, startWarnings(first, parts, agent.setup.eyes));
  const host = await startFacts(first, parts);
  const standing = reportedEvictionMode(agent.setup);
  await announcer.event({ kind: 'start', pid: process.pid, version: VERSION, host, standing });
  await all.standingNews.tell(agent.setup);
  await resumeEvictions(all);
  await announcer.trouble('notify', manager.lack);
  await answers.open(announcer);
}

/** One tick, and all that it began; goes on until nothing is left to write. */
export async function once({ hold, agent }: Assembly): Promise<void> {
  await hold.ensure(agent.setup.mode);
  await agent.tick();
  await agent.writeAll();
  await agent.idle();
}

/** Ticks until the process is told to end. */
export async function untilAborted(all: Assembly): Promise<void> {
  const { parts, first, agent, wakeup, manager, stopping, reload, hold } = all;
  const { signal } = stopping;
  const lookAtStanding = evictionModeCheck(all);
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
      lookAtStanding();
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

/**
 * Ends tidily: no new write begins, those that block in the kernel are waited for a while, and the node is let go as
 * `memoryQos.onStop` says. Evictions that were begun are on disk: the next run sees them through.
 */
export async function end(all: Assembly): Promise<void> {
  const { parts, agent, memoryQos, announcer, answers, sinks, hold, manager, stopping } = all;
  manager.stopping();
  stopping.abort();
  memoryQos.halt();
  const overdue = (ms: number): Promise<void> =>
    parts.io.signals?.overdue(ms) ?? new Promise(() => undefined);
  const clusterOverdue = overdue(CLUSTER_AFTER_SIGNAL_MS).then(() => 'overdue');
  if (resetsOnStop(all))
    parts.io.err('onStop is reset: restoring limits; a second signal ends nodeqos at once\n');
  const ended = new AbortController();
  await Promise.race([
    agent.idle(),
    parts.clock.sleep(LAST_WRITES_MS, ended.signal),
    overdue(WRITES_AFTER_SIGNAL_MS),
  ]);
  ended.abort();
  await restoreIfWanted(all);
  await announcer.event({ kind: 'stop', reason: stopReason(parts.io.signal) });
  if ((await Promise.race([all.cluster.close(), clusterOverdue])) === 'overdue') {
    parts.io.warn(
      'the API server did not answer before shutdown: Events may be missing, and nodeqos.dev taints and conditions may stay on the Node until the next run in enforce',
    );
  }
  await answers.close();
  await sinks.close();
  closeClients(all.inForce.run);
  closeFormerPeers(all);
  hold.release();
}

/**
 * Of a single tick, as `apply` has it: 77 where no value could be written for want of permission, 74 where one could not be
 * written for another reason, for want of the lock, the mount or the journal also; else 0.
 */
export function statusOfRun({ memoryQos, hold, parts }: Assembly): ExitStatus {
  const { hasWritten, isHeldBack, failures } = memoryQos.tally;
  if (!parts.question.once) return EXIT.ok;
  if (failures.size > 0) return statusOfFailures([...failures], hasWritten);
  return isHeldBack ? hold.statusOfLack : EXIT.ok;
}

/** Whether the limits are restored when the agent ends, which takes as long as it takes. */
export function resetsOnStop({ inForce }: Assembly): boolean {
  const { mode, memoryQos } = inForce.run.settings;
  return mode === 'enforce' && memoryQos.onStop === 'reset';
}

async function restoreIfWanted(all: Assembly): Promise<void> {
  const {
    hold: { limits },
    announcer,
    parts,
  } = all;
  if (!resetsOnStop(all) || limits === undefined) return;
  let progress = `checking ${limits.journal.journal.records.size} limits`;
  const report = (): void => {
    parts.io.err(`onStop is reset: ${progress}\n`);
  };
  const timer = setInterval(report, RESET_PROGRESS_MS);
  const { results, notForgotten } = await restoreJournal({
    ...limits,
    interrupted: () => false,
    onProgress: (done, total) => {
      progress = `${done} of ${total} limits done`;
    },
  }).finally(() => {
    clearInterval(timer);
  });
  report();
  for (const result of results) {
    // The journal knows cgroups only.
    const owner = { pod: null, container: null, from: result.write.current };
    await announcer.event(endedWrite({ ...result, write: { ...result.write, ...owner } }));
  }
  await announcer.trouble('journal', notForgotten?.message);
}

function closeFormerPeers({ formerPeers }: Assembly): void {
  for (const peers of formerPeers.splice(0)) peers.close();
}

function stopReason(signal: AbortSignal): string {
  return signal.aborted ? String(signal.reason) : 'done';
}
