import { forecastEntry } from '#agent/decide/forecast/describe.ts';
import { pressureTaints, signalEntries, type ThresholdEntry } from '#agent/decide/node/node-status.ts';
import type { AgentState, MemoryQosOutcome, ReportedThreshold } from '#agent/model/agent-state.ts';
import type { PendingEviction, ThresholdStatus } from '#agent/model/eviction.ts';
import { type TaintEvictionStatus, type TickRecord, wallClockMs } from '#agent/model/tick.ts';
import { componentFailureText } from '#agent/text/component-failure.ts';
import { API_VERSION } from '#config/api-version.ts';

/**
 * `kind: AgentState`: the node as `status` shows it, with the agent's history (since when thresholds are met, the
 * transition period of conditions), and the agent's own status. Times are wall clock; bytes and counts are integers.
 */
export function stateDocument(
  record: TickRecord,
  { stateDir }: Pick<AgentState['agent'], 'stateDir'>,
  outcome?: MemoryQosOutcome,
): AgentState {
  const { decision, agent } = record;
  const document = {
    apiVersion: API_VERSION,
    kind: 'AgentState' as const,
    signals: signalEntries(record.readings),
    thresholds: decision.thresholds.map((status) => thresholdEntry(status, record)),
    forecasts: record.forecasts && record.forecasts.map(forecastEntry),
    conditions: decision.conditions,
    taints: pressureTaints(decision.conditions),
    psi: record.psi,
    memAvailableBytes: record.memAvailableBytes,
    agent: {
      pid: agent.pid,
      version: agent.version,
      mode: agent.mode,
      evictions: agent.evictions,
      evictionsBecause: agent.evictionsBecause,
      summary: agent.summary,
      startedAt: timeText(agent.startedAtMs),
      lastTickAt: timeText(record.wallMs),
      configurationValid: agent.configurationValid,
      configurationError: agent.configurationError,
      psiTrigger: agent.psiTrigger,
      requestsDoNotFit: agent.requestsDoNotFit,
      roomTaint: agent.roomTaint,
      configurationLoadedAt: timeText(agent.configurationLoadedAtMs),
      blindTicks: agent.blindTicks,
      stateDir,
    },
    tick: { tookMs: record.tookMs, nextInMs: record.nextInMs },
    pods: { count: record.podCount, ageMs: record.podsAgeMs },
    tiers: record.tiers,
    memoryQosSetup: agent.memoryQosSetup,
    memoryQos: record.memoryQos ?? null,
    protection: outcome?.protection,
    keepFree: outcome?.keepFree ?? record.keepFree,
    thresholdsMet: decision.thresholdsMet.map(({ signal, type, value }) => ({ signal, type, value })),
    withheld: decision.withheld,
    taintEvictions: record.taints && taintEntry(record.taints, record),
    pending: record.pending.map((eviction) => pendingEntry(eviction, record)),
    troubles: agent.failures.map(componentFailureText),
  };
  return document;
}

function thresholdEntry(status: ThresholdStatus, record: TickRecord): ThresholdEntry & ReportedThreshold {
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
