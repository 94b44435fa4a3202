import type { TickRecord } from '../model/tick.ts';
import type { Clock, ServiceManager } from '../ports.ts';
import type { Agent } from './agent.ts';
import type { Wakeup } from './wakeup.ts';

export interface LoopParts {
  readonly agent: Pick<Agent, 'setup' | 'tick'>;
  readonly clock: Clock;
  readonly wakeup: Wakeup;
  readonly manager: ServiceManager;
  /** Aborted when the agent is told to end. */
  readonly signal: AbortSignal;
  /** Whether the last ticks saw something. */
  isHealthy(): boolean;
  /** Between two ticks: takes a new configuration where one was asked for, and gives whether one was. */
  betweenTicks(): Promise<boolean>;
}

/**
 * Ticks until the signal aborts, one at a time. The service manager is told READY after the first finished tick and after the
 * first that goes by a configuration that was read again, what the agent's state is whenever that changed, and that it is
 * alive after each tick that saw something: a loop that hangs, or that sees nothing, is not kept alive by a timer that knows
 * nothing of it.
 */
export async function runLoop(parts: LoopParts): Promise<void> {
  const { agent, manager, wakeup, signal } = parts;
  let told: string | undefined;
  while (!signal.aborted) {
    const isReloaded = await parts.betweenTicks();
    const record = await agent.tick();
    const status = statusLine(record);
    if (told === undefined || isReloaded) manager.ready(status);
    else if (told !== status) manager.status(status);
    told = status;
    if (parts.isHealthy()) manager.watchdog();
    const { pace } = agent.setup;
    const spentMs = parts.clock.nowMs() - record.atMs;
    const recoveryMs = recoveryAfter(spentMs, record.nextInMs);
    // At most half of what the watchdog grants, whatever the configured interval is.
    const longestMs = (manager.watchdogMs ?? Number.POSITIVE_INFINITY) / 2;
    const sleepMs = Math.min(Math.max(record.nextInMs - spentMs, recoveryMs), longestMs);
    await wakeup.sleep(sleepMs, pace.minIntervalMs, signal, recoveryMs);
  }
}

/**
 * The pause that follows every tick, however late the next one is. Watches, limit writes and evictions make progress only
 * between ticks. It shrinks with the wanted distance of ticks, so it is short while memory runs out.
 */
function recoveryAfter(spentMs: number, nextInMs: number): number {
  return Math.min(spentMs, nextInMs) / 2;
}

/** A look takes milliseconds; one that takes this long waits for a machine that hardly answers. */
const SLOW_MS = 1000;

/** The agent in one line, for whoever asks the service manager how it is. It changes only when there is something to say. */
export function statusLine({ agent, decision, memoryQos, podCount, tookMs }: TickRecord): string {
  const mode = agent.evictions === 'on' ? agent.mode : `${agent.mode}, evictions ${agent.evictions}`;
  const conditions = decision.conditions.length === 0 ? 'no pressure' : decision.conditions.join(', ');
  const blind = agent.blindTicks === 0 ? [] : ['blind'];
  const slow = tookMs < SLOW_MS ? [] : [`slow: the last look took ${Math.round(tookMs / 1000)} s`];
  const configuration = agent.configurationValid ? [] : ['the configuration on disk is refused'];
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
