import { greatest, least } from '#config/numbers/bytes.ts';
import { childController } from '../deadline.ts';
import { type MemoryPoll, memoryPoll } from '../decide/pacing/memory-poll.ts';
import type { TickRecord } from '../model/tick.ts';
import type { Clock, ServiceManager } from '../ports.ts';
import { componentFailureText } from '../text/component-failure.ts';
import type { Agent } from './agent.ts';
import type { Wakeup } from './wakeup.ts';

export interface LoopDependencies {
  readonly agent: Pick<Agent, 'config' | 'tick'>;
  readonly clock: Clock;
  readonly wakeup: Wakeup;
  readonly manager: ServiceManager;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
  /** Whether recent ticks have finished and could read their local inputs. */
  isHealthy(): boolean;
  /** Reloads the configuration if that was requested, and returns whether it was. */
  betweenTicks(): Promise<boolean>;
}

/** The most keep-alives to send per watchdog timeout. Each one wakes the service manager, so fast ticks do not all send one. */
const KEEP_ALIVES_PER_TIMEOUT = 60;

/**
 * Runs one tick at a time until the signal aborts. Sends the service manager READY after the first tick and after the first tick
 * that follows a reload, STATUS whenever it changes, and WATCHDOG after healthy ticks. WATCHDOG is not sent from a separate
 * timer, because that would keep firing even if ticks hang or cannot read the node.
 */
export async function runLoop(deps: LoopDependencies): Promise<void> {
  const { agent, manager, wakeup, signal } = deps;
  let lastStatus: string | undefined;
  let keepAliveDueMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    const isReloaded = await deps.betweenTicks();
    const record = await agent.tick();
    const status = statusLine(record);
    if (lastStatus === undefined || isReloaded) manager.ready(status);
    else if (lastStatus !== status) manager.status(status);
    lastStatus = status;
    const nowMs = deps.clock.nowMs();
    if (deps.isHealthy() && nowMs >= keepAliveDueMs) {
      manager.watchdog();
      keepAliveDueMs = nowMs + (manager.watchdogMs ?? 0) / KEEP_ALIVES_PER_TIMEOUT;
    }
    const { intervals } = agent.config;
    const spentMs = nowMs - record.atMs;
    const recoveryMs = recoveryAfter(spentMs, record.nextInMs);
    // Sleep for at most half the watchdog timeout, so that a long tick interval cannot make a keep-alive late.
    const maxSleepMs = (manager.watchdogMs ?? Number.POSITIVE_INFINITY) / 2;
    const sleepMs = Math.min(Math.max(record.nextInMs - spentMs, recoveryMs), maxSleepMs);
    const poll = intervals.pollMemory === true ? memoryPoll(record) : undefined;
    const polling = poll && pollMemory(poll, deps);
    await wakeup.sleep(sleepMs, intervals.minIntervalMs, signal, recoveryMs);
    polling?.abort();
  }
}

/** Polls available memory between ticks, and wakes the loop when it drops. Stops after a large drop, or when aborted. */
function pollMemory(poll: MemoryPoll, { agent, clock, wakeup, signal }: LoopDependencies): AbortController {
  const { reader } = agent.config;
  const polling = childController(signal);
  const podsBytes = (): bigint | undefined => (poll.watchesPods ? reader.podsUsageBytes?.() : undefined);
  const run = async (): Promise<void> => {
    let peakBytes = poll.startBytes;
    let leastUsedBytes = podsBytes();
    for (;;) {
      await clock.sleep(poll.intervalMs, polling.signal);
      if (polling.signal.aborted) return;
      const [bytes = peakBytes, usedBytes] = [reader.memAvailableBytes?.(), podsBytes()];
      peakBytes = greatest(peakBytes, bytes);
      if (usedBytes !== undefined) leastUsedBytes = least(usedBytes, leastUsedBytes ?? usedBytes);
      const riseBytes = usedBytes === undefined ? 0n : usedBytes - (leastUsedBytes ?? usedBytes);
      const fallBytes = greatest(peakBytes - bytes, riseBytes);
      if (fallBytes > poll.urgentFallBytes) break;
      if (fallBytes > poll.fallBytes) wakeup.wake();
    }
    wakeup.wakeNow();
  };
  void run();
  return polling;
}

/**
 * How long to pause after a tick, even if the next one is overdue, so that watches, writes and evictions can make progress. Only an
 * urgent wake-up ends the pause early.
 */
function recoveryAfter(spentMs: number, nextInMs: number): number {
  return Math.min(spentMs, nextInMs) / 2;
}

/** A tick takes milliseconds. One that takes this long means that the machine is barely responsive. */
const SLOW_MS = 1000;

/** The one-line status that `systemctl status` shows. It omits values that change on every tick, since each change is sent. */
export function statusLine({ agent, decision, memoryQos, podCount, tookMs }: TickRecord): string {
  const mode = agent.evictions === 'on' ? agent.mode : `${agent.mode}, evictions ${agent.evictions}`;
  const conditions = decision.conditions.length === 0 ? 'no pressure' : decision.conditions.join(', ');
  const blind = agent.blindTicks === 0 ? [] : ['blind'];
  const slow = tookMs < SLOW_MS ? [] : [`slow: the last tick took ${Math.round(tookMs / 1000)} s`];
  const configuration = agent.configurationValid ? [] : ['the configuration on disk was rejected'];
  const values =
    memoryQos === undefined
      ? []
      : [`${memoryQos.keep + memoryQos.write} values, ${memoryQos.write} to write`];
  const failures =
    agent.failures.length === 0 ? [] : [`trouble: ${agent.failures.map(componentFailureText).join('; ')}`];
  return [
    mode,
    conditions,
    ...blind,
    ...slow,
    `${podCount} pods`,
    ...values,
    ...configuration,
    ...failures,
  ].join('; ');
}
