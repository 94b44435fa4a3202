import { API_VERSION } from '../../../config/api-version.ts';
import { amountsOf } from '../../decide/eviction/signals/accounting.ts';
import { forecastEntry } from '../../decide/forecast/describe.ts';
import type { SignalEntry, ThresholdEntry } from '../../decide/node/node-status.ts';
import { pressureTaints } from '../../decide/node/node-status.ts';
import type { AgentView } from '../../model/agent-view.ts';
import type { PendingEviction, ThresholdStatus } from '../../model/eviction.ts';
import type { AgentStatus, TaintEvictionStatus, TickRecord } from '../../model/tick.ts';
import { wallClockMs } from './wall-clock.ts';

/** What a tick's record does not contain. */
export interface StatePaths {
  /** The state directory as a path of this machine, which distinguishes this agent from one on another root. */
  readonly stateDir: string;
}

/**
 * `kind: AgentState`: the node as `status` shows it, with the agent's history (since when thresholds are met, the
 * transition period of conditions), and the agent's own status. Times are wall clock; bytes and counts are integers.
 */
export function stateDocument(record: TickRecord, { stateDir }: StatePaths): object {
  const { decision, agent } = record;
  return {
    apiVersion: API_VERSION,
    kind: 'AgentState',
    signals: signalEntries(record),
    thresholds: decision.thresholds.map((status) => thresholdEntry(status, record)),
    forecasts: record.forecasts && record.forecasts.map(forecastEntry),
    conditions: decision.conditions,
    taints: pressureTaints(decision.conditions),
    psi: record.psi,
    memAvailableBytes: record.memAvailableBytes,
    agent: { ...agentView(record), ...agentMore(agent, stateDir) },
    tick: { tookMs: record.tookMs, nextInMs: record.nextInMs },
    pods: { count: record.podCount, ageMs: record.podsAgeMs },
    tiers: record.tiers,
    memoryQos: record.memoryQos ?? null,
    thresholdsMet: decision.thresholdsMet.map(({ signal, type, value }) => ({ signal, type, value })),
    withheld: decision.withheld,
    taintEvictions: record.taints && taintEntry(record.taints, record),
    pending: record.pending.map((eviction) => pendingEntry(eviction, record)),
    troubles: agent.troubles,
  };
}

function signalEntries({ readings }: TickRecord): readonly SignalEntry[] {
  return [...readings]
    .map(([signal, reading]) => ({ signal, ...amountsOf(reading), source: reading.source }))
    .toSorted((a, b) => (a.signal < b.signal ? -1 : 1));
}

function thresholdEntry(status: ThresholdStatus, record: TickRecord): ThresholdEntry {
  const { signal, type, value } = status.threshold;
  const met = status.met === true;
  const since = met && status.metSinceMs !== undefined ? rounded(record, status.metSinceMs) : null;
  return {
    signal,
    type,
    value,
    met,
    metSinceMs: since,
    inGrace: status.inGrace,
    deferred: status.isDeferred ? true : undefined,
  };
}

function agentView(record: TickRecord): AgentView {
  const { agent } = record;
  return {
    pid: agent.pid,
    version: agent.version,
    mode: agent.mode,
    evictions: agent.evictions,
    evictionsBecause: agent.evictionsBecause,
    startedAt: timeText(agent.startedAtMs),
    lastTickAt: timeText(record.wallMs),
    configurationValid: agent.configurationValid,
    configurationError: agent.configurationError,
    psiTrigger: agent.psiTrigger,
  };
}

function agentMore(agent: AgentStatus, stateDir: string): object {
  return {
    configurationLoadedAt: timeText(agent.configurationLoadedAtMs),
    blindTicks: agent.blindTicks,
    stateDir,
  };
}

function pendingEntry(eviction: PendingEviction, record: TickRecord): object {
  return {
    namespace: eviction.namespace,
    name: eviction.name,
    uid: eviction.uid ?? null,
    evictedAt: timeText(rounded(record, eviction.evictedAtMs)),
    gracePeriodSeconds: eviction.gracePeriodSeconds,
    memoryWorkingSetBytes: eviction.usage?.memoryWorkingSetBytes ?? null,
  };
}

function taintEntry({ waiting, ...status }: TaintEvictionStatus, record: TickRecord): object {
  return {
    ...status,
    waiting: waiting.map(({ namespace, name, uid, evictAtMs }) => ({
      namespace,
      name,
      uid: uid ?? null,
      evictAt: timeText(rounded(record, evictAtMs)),
    })),
  };
}

function rounded(record: TickRecord, thenMs: number): number {
  return Math.round(wallClockMs(record, thenMs));
}

/** RFC 3339 in UTC. */
function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString();
}
