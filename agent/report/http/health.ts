import type { AgentStatus, TickRecord } from '#agent/model/tick.ts';
import { componentFailureText } from '#agent/text/component-failure.ts';
import { humanDuration } from '#agent/text/human.ts';

/** Whether the agent is working, or why it is not. */
export type Health = { readonly ok: true } | { readonly ok: false; readonly why: string };

/** The fields of a tick that health depends on. */
interface TickHealth extends Pick<TickRecord, 'atMs' | 'tookMs'> {
  readonly agent: Pick<AgentStatus, 'blindTicks' | 'ownBlindTicks' | 'failures'>;
}

/** The input of the health and readiness checks. Times are monotonic milliseconds. */
export interface HealthInput {
  /** undefined: no tick has finished yet. */
  readonly record: TickHealth | undefined;
  readonly startedAtMs: number;
  readonly nowMs: number;
  /** The configured interval between ticks. */
  readonly intervalMs: number;
  /** A problem that keeps the agent from doing its configured job, and that a restart would not fix. */
  readonly whyNotReady?: string;
}

/** After this many blind ticks (without memory.available or a pod list), the agent no longer protects the node. */
const MAX_BLIND_TICKS = 5;
/**
 * The agent is unhealthy after this many intervals without a tick. It is generous, so that a slow machine does not also lose its
 * agent.
 */
const MAX_INTERVALS = 10;
/** The lower bound on that timeout, however short the interval is. */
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

/** The agent is ready if it is healthy, can act, and its last tick read memory and the pods. A rollout stops at an unready agent. */
export function readiness(input: HealthInput): Health {
  const state = health(input);
  if (!state.ok) return state;
  if (input.whyNotReady !== undefined) return { ok: false, why: input.whyNotReady };
  if (input.record === undefined) return { ok: false, why: 'no tick has finished yet' };
  if (input.record.agent.blindTicks > 0) return { ok: false, why: `blind: ${blindness(input.record)}` };
  return { ok: true };
}

function blindness(record: TickHealth | undefined): string {
  const failures = (record?.agent.failures ?? [])
    .filter(({ component }) => component !== 'blindness')
    .map(componentFailureText);
  return failures.length === 0 ? 'memory.available or the list of pods is missing' : failures.join('; ');
}
