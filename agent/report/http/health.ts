import type { AgentStatus, TickRecord } from '#agent/model/tick.ts';
import { humanDuration } from '#agent/text/human.ts';

/** Whether the agent is working, or why it is not. */
export type Health = { readonly ok: true } | { readonly ok: false; readonly why: string };

/** What health depends on in a tick. */
interface TickHealth extends Pick<TickRecord, 'atMs' | 'tookMs'> {
  readonly agent: Pick<AgentStatus, 'blindTicks' | 'ownBlindTicks' | 'failures'>;
}

/** What is known of the agent's ticks. Monotonic milliseconds. */
export interface HealthInput {
  /** undefined: no tick has finished yet. */
  readonly record: TickHealth | undefined;
  readonly startedAtMs: number;
  readonly nowMs: number;
  /** The configured interval between ticks. */
  readonly intervalMs: number;
  /** What keeps the agent from doing what it is configured to do, and would not end with a restart. */
  readonly whyNotReady?: string;
}

/** An agent that has been blind for this many ticks no longer protects the node. */
const MAX_BLIND_TICKS = 5;
/** A tick may wait for a slow machine, and a machine that slow should not also lose its agent too soon. */
const MAX_INTERVALS = 10;
/** However short the interval is. */
const MIN_STALL_MS = 5000;

/**
 * Healthy: ticks finish and can read their local inputs. The watchdog is fed only while this holds, so a lasting failure
 * restarts the agent. A peer's outage does not count: a restart would not fix it, and would lose the last valid pod list.
 */
export function health({ record, startedAtMs, nowMs, intervalMs }: HealthInput): Health {
  const lastMs = record === undefined ? startedAtMs : record.atMs + record.tookMs;
  if (nowMs - lastMs > Math.max(MAX_INTERVALS * intervalMs, MIN_STALL_MS)) {
    const since = humanDuration(nowMs - lastMs);
    const what = record === undefined ? 'no tick has finished since the start' : 'no tick has finished for';
    return { ok: false, why: record === undefined ? `${what}, ${since} ago` : `${what} ${since}` };
  }
  const blind = record?.agent.ownBlindTicks ?? 0;
  if (blind >= MAX_BLIND_TICKS) {
    return { ok: false, why: `blind for ${blind} ticks: ${blindness(record)}` };
  }
  return { ok: true };
}

/** Ready: healthy, able to act, and a tick has finished that saw memory and pods. A rollout stops at an agent that is not. */
export function readiness(input: HealthInput): Health {
  const state = health(input);
  if (!state.ok) return state;
  if (input.whyNotReady !== undefined) return { ok: false, why: input.whyNotReady };
  if (input.record === undefined) return { ok: false, why: 'no tick has finished yet' };
  if (input.record.agent.blindTicks > 0) return { ok: false, why: `blind: ${blindness(input.record)}` };
  return { ok: true };
}

function blindness(record: TickHealth | undefined): string {
  const failures = (record?.agent.failures ?? []).filter((failure) => !failure.startsWith('blindness: '));
  return failures.length === 0 ? 'memory.available or the list of pods is missing' : failures.join('; ');
}
