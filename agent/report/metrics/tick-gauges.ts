import { amountIn } from '../../../config/numbers/percent.ts';
import { NODE_CONDITIONS } from '../../../config/signal.ts';
import { isInBytes, valueText } from '../../decide/eviction/signals/usage.ts';
import type { ThresholdStatus } from '../../model/eviction.ts';
import type { SignalReading } from '../../model/node.ts';
import type { MemoryQosStats, TickRecord, TierStats } from '../../model/tick.ts';
import { visible } from '../../text/visible.ts';
import { wallClockMs } from '../http/wall-clock.ts';

/** A gauge and how it is read from a tick. An unknown value has no series. */
export interface TickGauge {
  readonly name: string;
  readonly help: string;
  readonly labelNames: readonly string[];
  readonly valuesOf: (record: TickRecord) => readonly GaugeValue[];
}

/** One series: its labels in the order of `labelNames`. */
interface GaugeValue {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

const signalGauges: readonly TickGauge[] = [
  ofSignals('nodeqos_signal_available_bytes', 'What is available of a signal, in bytes.', {
    inBytes: true,
    value: ({ available }) => available,
  }),
  ofSignals(
    'nodeqos_signal_honest_available_bytes',
    'Free and reclaimable memory less protected page cache, in bytes.',
    {
      inBytes: true,
      value: ({ honestBytes }) => honestBytes,
    },
  ),
  ofSignals(
    'nodeqos_signal_swappable_bytes',
    'What pods could still swap out, in bytes; no series without swap.',
    {
      inBytes: true,
      value: ({ swappableBytes }) => swappableBytes,
    },
  ),
  ofSignals('nodeqos_signal_capacity_bytes', 'The capacity of a signal, in bytes.', {
    inBytes: true,
    value: ({ capacity }) => capacity,
  }),
  ofSignals('nodeqos_signal_available_items', 'What is available of a signal: inodes or process IDs.', {
    inBytes: false,
    value: ({ available }) => available,
  }),
  ofSignals('nodeqos_signal_capacity_items', 'The capacity of a signal: inodes or process IDs.', {
    inBytes: false,
    value: ({ capacity }) => capacity,
  }),
];

const thresholdGauges: readonly TickGauge[] = [
  ofThresholds('nodeqos_threshold_bytes', 'Below this many bytes a threshold is met.', (status, record) =>
    isInBytes(status.threshold.signal) ? thresholdIn(status, record) : undefined,
  ),
  ofThresholds(
    'nodeqos_threshold_items',
    'Below this many inodes or process IDs a threshold is met.',
    (status, record) => (isInBytes(status.threshold.signal) ? undefined : thresholdIn(status, record)),
  ),
  ofThresholds(
    'nodeqos_threshold_met',
    'Whether a threshold is met; no series while its signal is not observed.',
    ({ met }) => (met === undefined ? undefined : Number(met)),
  ),
  ofThresholds(
    'nodeqos_threshold_in_grace',
    'Whether a threshold is met and still within its grace period.',
    ({ inGrace }) => Number(inGrace),
  ),
  ofThresholds(
    'nodeqos_threshold_met_since_timestamp_seconds',
    'Since when a threshold has been met, in seconds since the epoch; no series while it is not.',
    ({ met, metSinceMs }, record) =>
      met !== true || metSinceMs === undefined ? undefined : wallClockMs(record, metSinceMs) / 1000,
  ),
];

const forecastGauges: readonly TickGauge[] = [
  ofThresholds(
    'nodeqos_threshold_time_left_seconds',
    'The time until a threshold is reached, in seconds; no series unless its signal falls steadily.',
    ({ threshold }, { forecasts }) => {
      const forecast = forecasts?.find((one) => one.threshold.id === threshold.id);
      return forecast && forecast.timeLeftMs / 1000;
    },
  ),
  {
    name: 'nodeqos_pod_growth_ratio',
    help: "A pod's growth as a share of a signal's fall; for up to three pods while a threshold is approaching.",
    labelNames: ['signal', 'namespace', 'pod'],
    valuesOf: ({ forecasts = [] }) =>
      forecasts.flatMap(({ threshold: { signal }, fallPerSecond, growing = [] }) =>
        growing.map(({ namespace, name, growthPerSecond }) => ({
          labels: { signal, namespace: visible(namespace), pod: visible(name) },
          value: growthPerSecond / fallPerSecond,
        })),
      ),
  },
];

const pressureGauges: readonly TickGauge[] = [
  {
    name: 'nodeqos_memory_pressure_ratio',
    help: 'Share of the time that some or all tasks of the node were stalled for memory, from 0 to 1 (PSI).',
    labelNames: ['kind', 'window'],
    valuesOf: ({ psi }) =>
      (['some', 'full'] as const).flatMap((kind) => {
        const averages = psi?.[kind];
        if (averages === undefined) return [];
        const { avg10, avg60, avg300 } = averages;
        return [
          { labels: { kind, window: '10s' }, value: avg10 / 100 },
          { labels: { kind, window: '60s' }, value: avg60 / 100 },
          { labels: { kind, window: '300s' }, value: avg300 / 100 },
        ];
      }),
  },
  single(
    'nodeqos_kernel_memory_available_bytes',
    'Available memory as the kernel estimates it (MemAvailable of /proc/meminfo), in bytes.',
    ({ memAvailableBytes }) => memAvailableBytes,
  ),
  {
    name: 'nodeqos_node_condition',
    help: 'Whether a node condition holds, with its transition period.',
    labelNames: ['condition'],
    valuesOf: ({ decision }) =>
      NODE_CONDITIONS.map((condition) => ({
        labels: { condition },
        value: Number(decision.conditions.includes(condition)),
      })),
  },
];

const podGauges: readonly TickGauge[] = [
  single('nodeqos_pods', 'Pods of this node that count.', ({ podCount }) => podCount),
  single('nodeqos_pods_age_seconds', 'How old the list of pods is, in seconds.', ({ podsAgeMs }) =>
    podsAgeMs === undefined ? undefined : podsAgeMs / 1000,
  ),
  ofTiers('nodeqos_tier_pods', 'Pods of a QoS class.', ({ pods }) => pods),
  ofTiers(
    'nodeqos_tier_memory_request_bytes',
    "Sum of the memory requests of a QoS class' pods, in bytes.",
    ({ requestBytes }) => requestBytes,
  ),
  ofTiers(
    'nodeqos_tier_memory_usage_bytes',
    "What a QoS class' cgroups use (memory.current), in bytes.",
    ({ usageBytes }) => usageBytes,
  ),
  single('nodeqos_evictions_pending', 'Evicted pods that are not gone yet.', ({ pending }) => pending.length),
  single(
    'nodeqos_taint_evictions_waiting',
    'Pods that a NoExecute taint of the node lets stay for a while or that are due; no series where taints do not evict.',
    ({ taints }) => taints?.waiting.length,
  ),
  {
    name: 'nodeqos_memory_qos_values',
    help: 'Planned values of cgroup files by state; no series while Memory QoS is off.',
    labelNames: ['state'],
    valuesOf: ({ memoryQos }) => (memoryQos === undefined ? [] : valueStates(memoryQos)),
  },
  single(
    'nodeqos_memory_qos_protection_not_in_force',
    'Values of memory.min and memory.low that have been below the plan for a minute; 0 in dry-run, no series while Memory QoS is off.',
    ({ memoryQos }) => memoryQos?.notInForce,
  ),
];

const agentGauges: readonly TickGauge[] = [
  {
    name: 'nodeqos_agent_info',
    help: 'What the agent may do: its mode, and whether evictions are enabled; always 1.',
    labelNames: ['mode', 'evictions'],
    valuesOf: ({ agent: { mode, evictions } }) => [{ labels: { mode, evictions }, value: 1 }],
  },
  single(
    'nodeqos_last_tick_timestamp_seconds',
    'When the last tick finished, in seconds since the epoch.',
    ({ wallMs }) => wallMs / 1000,
  ),
  single(
    'nodeqos_next_tick_delay_seconds',
    'How long after the last tick the next one was due, in seconds.',
    ({ nextInMs }) => nextInMs / 1000,
  ),
  single(
    'nodeqos_consecutive_blind_ticks',
    'Ticks in a row without memory.available or without a list of pods.',
    ({ agent }) => agent.blindTicks,
  ),
  single(
    'nodeqos_psi_trigger_armed',
    'Whether the kernel wakes the agent when memory stalls (PSI trigger).',
    ({ agent }) => Number(agent.psiTrigger),
  ),
  single(
    'nodeqos_config_last_reload_successful',
    'Whether the configuration as it is on disk is the one in force.',
    ({ agent }) => Number(agent.configurationValid),
  ),
  single(
    'nodeqos_config_last_reload_success_timestamp_seconds',
    'When the configuration in force was read, in seconds since the epoch.',
    ({ agent }) => agent.configurationLoadedAtMs / 1000,
  ),
];

/** Every gauge of a tick, in the order in which they are printed. */
export const TICK_GAUGES: readonly TickGauge[] = [
  ...agentGauges,
  ...signalGauges,
  ...thresholdGauges,
  ...forecastGauges,
  ...pressureGauges,
  ...podGauges,
];

/** A percentage needs the observed capacity; a quantity does not. */
function thresholdIn({ threshold }: ThresholdStatus, { readings }: TickRecord): bigint | undefined {
  const { value } = threshold;
  if ('quantity' in value) return value.quantity;
  const reading = readings.get(threshold.signal);
  return reading && amountIn(value, reading.capacity);
}

function valueStates(stats: MemoryQosStats): readonly GaugeValue[] {
  const states: readonly (readonly [string, number])[] = [
    ['in_flight', stats.inFlight],
    ['kept', stats.keep],
    ['left_alone', stats.leftAlone],
    ['missing', stats.missing],
    ['to_write', stats.write],
  ];
  return states.map(([state, value]) => ({ labels: { state }, value }));
}

/** A gauge without labels; undefined: not known. */
function single(
  name: string,
  help: string,
  value: (record: TickRecord) => number | bigint | undefined,
): TickGauge {
  return { name, help, labelNames: [], valuesOf: (record) => known({}, value(record)) };
}

/** A gauge with a series for each observed signal that counts bytes, or for each that does not. */
function ofSignals(
  name: string,
  help: string,
  {
    inBytes,
    value,
  }: { readonly inBytes: boolean; readonly value: (reading: SignalReading) => bigint | undefined },
): TickGauge {
  return {
    name,
    help,
    labelNames: ['signal'],
    valuesOf: ({ readings }) =>
      [...readings]
        .filter(([signal]) => isInBytes(signal) === inBytes)
        .toSorted(([a], [b]) => (a < b ? -1 : 1))
        .flatMap(([signal, reading]) => known({ signal }, value(reading))),
  };
}

/** A gauge with a series for each threshold. */
function ofThresholds(
  name: string,
  help: string,
  value: (status: ThresholdStatus, record: TickRecord) => number | bigint | undefined,
): TickGauge {
  return {
    name,
    help,
    labelNames: ['signal', 'type', 'value'],
    valuesOf: (record) =>
      record.decision.thresholds.flatMap((status) =>
        known(thresholdLabels(status.threshold), value(status, record)),
      ),
  };
}

/** A gauge with a series for each QoS class. */
function ofTiers(
  name: string,
  help: string,
  value: (tier: TierStats) => number | bigint | undefined,
): TickGauge {
  return {
    name,
    help,
    labelNames: ['qos_class'],
    valuesOf: ({ tiers }) => tiers.flatMap((tier) => known({ qos_class: tier.qosClass }, value(tier))),
  };
}

function known(
  labels: Readonly<Record<string, string>>,
  value: number | bigint | undefined,
): readonly GaugeValue[] {
  return value === undefined ? [] : [{ labels, value: Number(value) }];
}

function thresholdLabels({ signal, type, value }: ThresholdStatus['threshold']): Record<string, string> {
  return { signal, type, value: valueText(signal, value) };
}
