import type { TickRecord } from '../model/tick.ts';
import type { Clock, ServiceManager } from '../ports.ts';
import type { Agent } from './agent.ts';
import type { Wakeup } from './wakeup.ts';

export interface LoopDependencies {
  readonly agent: Pick<Agent, 'config' | 'tick'>;
  readonly clock: Clock;
  readonly wakeup: Wakeup;
  readonly manager: ServiceManager;
  /** Aborted on shutdown. */
  readonly signal: AbortSignal;
  /** Whether recent ticks could read the node. */
  isHealthy(): boolean;
  /** Reloads the configuration if that was requested, and returns whether it was. */
  betweenTicks(): Promise<boolean>;
}

/**
 * Runs one tick at a time until the signal aborts. Sends the service manager READY after the first tick and after the first
 * tick that follows a reload, STATUS whenever it changes, and WATCHDOG after each healthy tick. The watchdog has no timer
 * of its own, which would keep a hung or blind loop alive.
 */
export async function runLoop(deps: LoopDependencies): Promise<void> {
  const { agent, manager, wakeup, signal } = deps;
  let lastStatus: string | undefined;
  while (!signal.aborted) {
    const isReloaded = await deps.betweenTicks();
    const record = await agent.tick();
    const status = statusLine(record);
    if (lastStatus === undefined || isReloaded) manager.ready(status);
    else if (lastStatus !== status) manager.status(status);
    lastStatus = status;
    if (deps.isHealthy()) manager.watchdog();
    const { intervals } = agent.config;
    const spentMs = deps.clock.nowMs() - record.atMs;
    const recoveryMs = recoveryAfter(spentMs, record.nextInMs);
    // At most half the watchdog timeout, whatever the configured interval is.
    const maxSleepMs = (manager.watchdogMs ?? Number.POSITIVE_INFINITY) / 2;
    const sleepMs = Math.min(Math.max(record.nextInMs - spentMs, recoveryMs), maxSleepMs);
    await wakeup.sleep(sleepMs, intervals.minIntervalMs, signal, recoveryMs);
  }
}

/**
 * The pause that follows every tick, however late the next one is. Watches, limit writes and evictions make progress only
 * between ticks. It shrinks with the tick interval, so it is short while memory runs out.
 */
function recoveryAfter(spentMs: number, nextInMs: number): number {
  return Math.min(spentMs, nextInMs) / 2;
}

/** A tick takes milliseconds. One that takes this long means that the machine is barely responsive. */
const SLOW_MS = 1000;

/** The one-line status that `systemctl status` shows. It does not change from tick to tick without a reason. */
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
  const troubles = agent.troubles.length === 0 ? [] : [`trouble: ${agent.troubles.join('; ')}`];
  return [
    mode,
    conditions,
    ...blind,
    ...slow,
    `${podCount} pods`,
    ...values,
    ...configuration,
    ...troubles,
  ].join('; ');
}
