import { NO_HISTORY } from '#agent/decide/eviction/history/history.ts';
import { confirmShortage, needsConfirmation } from '#agent/decide/eviction/thresholds/confirmation.ts';
import { isMet, thresholdsMet } from '#agent/decide/eviction/thresholds/thresholds.ts';
import {
  pressureTaints,
  type SignalEntry,
  signalEntries,
  type ThresholdEntry,
} from '#agent/decide/node/node-status.ts';
import type { AgentView, ReportedAgentState, ReportedThreshold } from '#agent/model/agent-state.ts';
import type { ForecastEntry } from '#agent/model/forecast.ts';
import type { Pressure, Readings, Taint } from '#agent/model/node.ts';
import type { Assumption, ReportedVerdict, StorageLimitEntry } from '#agent/model/verdict.ts';
import { isKnown } from '#agent/text/unrecognised.ts';
import {
  type Amount,
  conditionOf,
  isProtectThreshold,
  NODE_CONDITIONS,
  type NodeCondition,
  type Threshold,
} from '#config/signal.ts';
import { defined } from '#config/text/defined.ts';
import type { Open } from '#config/text/open-enum.ts';
import type { MemoryQosStatus } from './memory-qos.rules.ts';

/** NodeStatus without its envelope, in output order. */
export interface NodeStatus {
  readonly memoryQos?: MemoryQosStatus;
  /** Whether a kubelet manages the node. It then evicts pods regardless of what nodeqos does. */
  readonly hasKubelet?: boolean;
  readonly signals: readonly SignalEntry[];
  readonly thresholds: readonly ThresholdEntry[];
  readonly conditions: readonly Open<NodeCondition>[];
  readonly taints: readonly Taint[];
  /** null: the kernel has no PSI. Absent: not read. */
  readonly psi?: Pressure | null;
  readonly memAvailableBytes?: bigint;
  /** null if no agent runs on the node; absent if that is unknown. */
  readonly agent?: AgentView | null;
  /** From the running agent; absent if no threshold is being approached. */
  readonly forecasts?: readonly ForecastEntry[];
  /** The running agent's verdict if it gives one, else one computed from the pods. Absent if neither is available. */
  readonly verdict?: ReportedVerdict;
  /** From the same source as `verdict`; absent if no pod exceeds a limit on its own storage. */
  readonly overStorageLimit?: readonly StorageLimitEntry[];
  readonly assumes?: readonly Open<Assumption>[];
}

/** Memory indicators other than the eviction signals. */
export interface NodeMemoryPressure {
  readonly psi?: Pressure | null;
  readonly memAvailableBytes?: bigint;
}

/**
 * A node's status from a single sample: signals by name, thresholds in configuration order, the conditions of those met
 * (soft ones immediately, as in the kubelet), and the taints the control plane adds for them.
 */
export function nodeStatus(
  readings: Readings,
  thresholds: readonly Threshold[],
  pressure: NodeMemoryPressure,
): NodeStatus {
  const conditions = conditionsOf(
    thresholdsMet(thresholds, readings).filter((one) => thresholdEntry(one, readings).met),
  );
  return {
    signals: signalEntries(readings),
    thresholds: thresholds.map((threshold) => ({
      ...thresholdEntry(threshold, readings),
      ...basisOf(threshold),
    })),
    conditions,
    taints: pressureTaints(conditions),
    ...pressure,
    agent: null,
  };
}

function basisOf({ basis }: Pick<Threshold, 'basis'>): Pick<Threshold, 'basis'> {
  return basis === undefined ? {} : { basis };
}

function thresholdEntry(threshold: Threshold, readings: Readings): ThresholdEntry {
  const { signal, type, value } = threshold;
  const reading = readings.get(signal);
  const notMet = { signal, type, value, met: false, metSinceMs: null, inGrace: false };
  if (reading === undefined || !isMet(threshold, reading)) return notMet;
  return needsConfirmation(threshold, reading) &&
    confirmShortage(threshold, reading, NO_HISTORY) === undefined
    ? { ...notMet, deferred: true }
    : { signal, type, value, met: true, inGrace: type === 'soft' };
}

/**
 * Adds the running agent's state: its conditions, which include the transition period, and since when thresholds have
 * been met. Where agent and sample disagree on a threshold, the sample wins.
 */
export function withAgentState(status: NodeStatus, memory: ReportedAgentState): NodeStatus {
  return {
    ...status,
    thresholds: status.thresholds.map((entry) => withReportedState(entry, memory.thresholds)),
    conditions: memory.conditions,
    taints: pressureTaints(memory.conditions.filter((one) => isKnown(NODE_CONDITIONS, one))),
    agent: memory.view,
    ...defined({ forecasts: memory.forecasts }),
  };
}

function withReportedState(entry: ThresholdEntry, memory: readonly ReportedThreshold[]): ThresholdEntry {
  const { signal, type, value } = entry;
  // A deferred threshold may be met for the agent, since only the agent can see how long a stall has lasted.
  const met = entry.met || entry.deferred === true;
  // Match a derived threshold by signal and type alone, since its value may have changed since the agent computed it.
  const own = memory.find(
    (other) =>
      other.signal === signal &&
      other.type === type &&
      (isProtectThreshold(entry) || isSameValue(value, other.value)),
  );
  return !met || own === undefined || own.metSinceMs === null
    ? entry
    : { signal, type, value, met, metSinceMs: own.metSinceMs, inGrace: own.inGrace, ...basisOf(entry) };
}

/** JSON gives the agent's amounts in double precision only. */
function isSameValue(value: Amount, other: ReportedThreshold['value']): boolean {
  return 'quantity' in value
    ? 'quantity' in other && Number(value.quantity) === Number(other.quantity)
    : 'percentage' in other && value.percentage === other.percentage;
}

/** The distinct conditions of met thresholds, sorted. As in the kubelet, a soft threshold counts during its grace period. */
export function conditionsOf(met: readonly Threshold[]): readonly NodeCondition[] {
  return [...new Set(met.map((threshold) => conditionOf(threshold.signal)))].toSorted();
}
