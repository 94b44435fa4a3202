// The state of the node and of the agent after the last tick.

import { isInBytes, valueText } from '#agent/decide/signals/usage.ts';
import type { ThresholdStatus } from '#agent/model/eviction.ts';
import { type TickRecord, type TierStats, wallClockMs } from '#agent/model/tick.ts';
import { visible } from '#agent/text/visible.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { NODE_CONDITIONS } from '#config/signal.ts';
import type { MetricSet, Series, Value } from './metric-set.ts';

/** How a metric is read from a tick. */
interface Reader {
  readonly labels: readonly string[];
  readonly read: (record: TickRecord) => readonly Series[];
}

const PSI_KINDS = ['some', 'full'] as const;

/** The metrics that are read from the last tick, by name, in the order in which they are printed. */
const OF_LAST_TICK: Readonly<Record<string, Reader & { readonly help: string }>> = {
  nodeqos_agent_info: {
    help: "The agent's mode and whether evictions are enabled, as labels. The value is always 1.",
    labels: ['mode', 'evictions'],
    read: ({ agent: { mode, evictions } }) => [[{ mode, evictions }, 1]],
  },
  nodeqos_last_tick_timestamp_seconds: {
    help: 'Time at which the last tick finished, in seconds since the epoch.',
    ...single(({ wallMs }) => seconds(wallMs)),
  },
  nodeqos_next_tick_delay_seconds: {
    help: 'Planned delay between the last tick and the next one, in seconds.',
    ...single(({ nextInMs }) => seconds(nextInMs)),
  },
  nodeqos_consecutive_blind_ticks: {
    help: 'Number of consecutive ticks in which the agent had no reading of memory.available or no pod list.',
    ...single(({ agent }) => agent.blindTicks),
  },
  nodeqos_psi_trigger_armed: {
    help: 'Whether a PSI trigger is set, so that the kernel wakes the agent when tasks stall for memory.',
    ...single(({ agent }) => Number(agent.psiTrigger)),
  },
  nodeqos_config_last_reload_successful: {
    help: 'Whether the configuration that is on disk now was loaded successfully.',
    ...single(({ agent }) => Number(agent.configurationValid)),
  },
  nodeqos_config_last_reload_success_timestamp_seconds: {
    help: 'Time at which the active configuration was loaded, in seconds since the epoch.',
    ...single(({ agent }) => seconds(agent.configurationLoadedAtMs)),
  },

  nodeqos_signal_available_bytes: {
    help: 'Available amount of the resource that an eviction signal measures, in bytes.',
    ...perSignal('bytes', 'available'),
  },
  nodeqos_signal_honest_available_bytes: {
    help: 'Memory that is free or reclaimable, excluding protected page cache, in bytes.',
    ...perSignal('bytes', 'honestBytes'),
  },
  nodeqos_signal_swappable_bytes: {
    help: 'Memory that pods could still swap out, in bytes. Absent on a node without swap.',
    ...perSignal('bytes', 'swappableBytes'),
  },
  nodeqos_signal_capacity_bytes: {
    help: 'Capacity of the resource that an eviction signal measures, in bytes.',
    ...perSignal('bytes', 'capacity'),
  },
  nodeqos_signal_available_items: {
    help: 'Number of available inodes or process IDs, by eviction signal.',
    ...perSignal('items', 'available'),
  },
  nodeqos_signal_capacity_items: {
    help: 'Total number of inodes or process IDs, by eviction signal.',
    ...perSignal('items', 'capacity'),
  },

  nodeqos_threshold_bytes: {
    help: 'An eviction threshold, in bytes. It is met when its signal falls below this value.',
    ...perThreshold((status, record) => thresholdIn('bytes', status, record)),
  },
  nodeqos_threshold_items: {
    help: 'An eviction threshold, in inodes or process IDs. It is met when its signal falls below this value.',
    ...perThreshold((status, record) => thresholdIn('items', status, record)),
  },
  nodeqos_threshold_met: {
    help: 'Whether a threshold is met. Absent while the agent has no reading of its signal.',
    ...perThreshold(({ met }) => (met === undefined ? undefined : Number(met))),
  },
  nodeqos_threshold_in_grace: {
    help: 'Whether a threshold is met and still within its grace period.',
    ...perThreshold(({ inGrace }) => Number(inGrace)),
  },
  nodeqos_threshold_met_since_timestamp_seconds: {
    help: 'Time at which the signal fell below a threshold, in seconds since the epoch. Absent while the threshold is not met.',
    ...perThreshold(({ met, metSinceMs }, record) =>
      met === true && metSinceMs !== undefined ? seconds(wallClockMs(record, metSinceMs)) : undefined,
    ),
  },
  nodeqos_threshold_time_left_seconds: {
    help: 'Estimated time until a threshold is reached, in seconds. Absent unless its signal is falling steadily.',
    ...perThreshold(({ threshold }, { forecasts }) =>
      seconds(forecasts?.find((one) => one.threshold.id === threshold.id)?.timeLeftMs),
    ),
  },
  nodeqos_pod_growth_ratio: {
    help: "A pod's growth rate divided by the rate at which a signal is falling. Exported for up to three pods while the signal approaches a threshold.",
    labels: ['signal', 'namespace', 'pod'],
    read: ({ forecasts = [] }) =>
      forecasts.flatMap(({ threshold: { signal }, fallPerSecond, growing = [] }) =>
        growing.map(({ namespace, name, growthPerSecond }) => [
          { signal, namespace: visible(namespace), pod: visible(name) },
          growthPerSecond / fallPerSecond,
        ]),
      ),
  },

  nodeqos_memory_pressure_ratio: {
    help: "Fraction of the time during which some or all of the node's tasks were waiting for memory, from 0 to 1 (PSI).",
    labels: ['kind', 'window'],
    read: ({ psi }) =>
      PSI_KINDS.flatMap((kind) =>
        ([10, 60, 300] as const).map((window) => [
          { kind, window: `${window}s` },
          psi?.[kind] && psi[kind][`avg${window}`] / 100,
        ]),
      ),
  },
  nodeqos_kernel_memory_available_bytes: {
    help: 'Available memory as the kernel estimates it (MemAvailable of /proc/meminfo), in bytes.',
    ...single(({ memAvailableBytes }) => memAvailableBytes),
  },
  nodeqos_node_condition: {
    help: 'Whether a node condition is true. It stays true for the pressure transition period after the pressure has ended.',
    labels: ['condition'],
    read: ({ decision }) =>
      NODE_CONDITIONS.map((condition) => [{ condition }, Number(decision.conditions.includes(condition))]),
  },

  nodeqos_pods: {
    help: "Number of pods in the agent's pod list for this node.",
    ...single(({ podCount }) => podCount),
  },
  nodeqos_pods_age_seconds: {
    help: "Age of the agent's pod list, in seconds.",
    ...single(({ podsAgeMs }) => seconds(podsAgeMs)),
  },
  nodeqos_tier_pods: { help: 'Number of pods in a QoS class.', ...perTier('pods') },
  nodeqos_tier_memory_request_bytes: {
    help: 'Sum of the memory requests of the pods in a QoS class, in bytes.',
    ...perTier('requestBytes'),
  },
  nodeqos_tier_memory_usage_bytes: {
    help: 'Memory usage (memory.current) of the cgroups of a QoS class, in bytes.',
    ...perTier('usageBytes'),
  },
  nodeqos_evictions_pending: {
    help: 'Number of evicted pods that have not terminated yet.',
    ...single(({ pending }) => pending.length),
  },
  nodeqos_taint_evictions_waiting: {
    help: 'Number of pods that are due to be evicted for a NoExecute taint, now or when their toleration ends. Absent unless the agent evicts for taints.',
    ...single(({ taints }) => taints?.waiting.length),
  },
  nodeqos_memory_qos_values: {
    help: 'Number of cgroup values in the plan, by state. Absent while Memory QoS is off.',
    labels: ['state'],
    read: ({ memoryQos }) => [
      [{ state: 'in_flight' }, memoryQos?.inFlight],
      [{ state: 'kept' }, memoryQos?.keep],
      [{ state: 'left_alone' }, memoryQos?.leftAlone],
      [{ state: 'missing' }, memoryQos?.missing],
      [{ state: 'to_write' }, memoryQos?.write],
    ],
  },
  nodeqos_memory_qos_protection_not_in_force: {
    help: 'Number of memory.min and memory.low files that have been below their planned value for a minute. It is 0 in dry-run, and absent while Memory QoS is off.',
    ...single(({ memoryQos }) => memoryQos?.notInForce),
  },
  nodeqos_keep_free_goal_bytes: {
    help: "Memory that the agent aims to keep free above the kernel's watermarks, in bytes. Absent unless the agent keeps memory free.",
    ...single(({ keepFree }) => keepFree?.keptBytes),
  },
  nodeqos_keep_free_actual_bytes: {
    help: "Free memory above the kernel's watermarks at the agent's last poll, in bytes.",
    ...single(({ keepFree }) => keepFree?.freeBytes),
  },
  nodeqos_keep_free_limited: {
    help: 'Present, with the value 1, while the agent aims to keep less memory free than memoryQos.keepFree. The reason is little-cache, unreachable-cache, or unprotected-pods while their protection has yet to be written.',
    labels: ['reason'],
    read: ({ keepFree }) => (keepFree?.limitedBy === undefined ? [] : [[{ reason: keepFree.limitedBy }, 1]]),
  },
  nodeqos_keep_free_reclaimed_bytes_total: {
    help: 'Unprotected page cache that was reclaimed to keep memory free, in bytes.',
    ...single(({ keepFree }) => keepFree?.reclaimedBytes),
  },
  nodeqos_flood_limit_bytes: {
    help: 'The memory.high of a pod that is limited because it floods the page cache, in bytes. Absent for all other pods.',
    labels: ['namespace', 'pod'],
    read: ({ keepFree }) =>
      (keepFree?.limitedPods ?? []).map(({ pod: name, highBytes }) => {
        const [namespace = '', pod = ''] = name.split('/');
        return [{ namespace, pod }, highBytes];
      }),
  },
  nodeqos_memory_pressure_stall_seconds_total: {
    help: "Time during which some or all of the node's tasks were waiting for memory, in seconds (PSI).",
    labels: ['kind'],
    read: ({ psi }) => PSI_KINDS.map((kind) => [{ kind }, psi?.[kind] && Number(psi[kind].totalUs) / 1e6]),
  },
};

export function tickMetrics(metrics: MetricSet): void {
  for (const [name, { help, labels, read }] of Object.entries(OF_LAST_TICK))
    metrics.scraped(name, help, labels, () => (metrics.lastTick === undefined ? [] : read(metrics.lastTick)));
  const duration = metrics.histogram(
    'nodeqos_tick_duration_seconds',
    'How long a tick took, from its first reading to its report, in seconds.',
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5],
  );
  const blind = metrics.counter(
    'nodeqos_blind_ticks_total',
    'Number of ticks in which the agent had no reading of memory.available or no pod list.',
    {},
  );
  metrics.onTick(({ tookMs, agent }) => {
    duration.observe(tookMs / 1000);
    if (agent.blindTicks > 0) blind.inc();
  });
}

function single(value: (record: TickRecord) => Value): Reader {
  return { labels: [], read: (record) => [[{}, value(record)]] };
}

function perSignal(
  unit: 'bytes' | 'items',
  amount: 'available' | 'capacity' | 'honestBytes' | 'swappableBytes',
): Reader {
  return {
    labels: ['signal'],
    read: ({ readings }) =>
      [...readings]
        .filter(([signal]) => isInBytes(signal) === (unit === 'bytes'))
        .toSorted(([a], [b]) => (a < b ? -1 : 1))
        .map(([signal, reading]) => [{ signal }, reading[amount]]),
  };
}

function perThreshold(of: (status: ThresholdStatus, record: TickRecord) => Value): Reader {
  return {
    labels: ['signal', 'type', 'value'],
    read: (record) =>
      record.decision.thresholds.map((status) => {
        const { signal, type, value } = status.threshold;
        return [{ signal, type, value: valueText(signal, value) }, of(status, record)];
      }),
  };
}

function perTier(amount: Exclude<keyof TierStats, 'qosClass'>): Reader {
  return {
    labels: ['qos_class'],
    read: ({ tiers }) => tiers.map((tier) => [{ qos_class: tier.qosClass }, tier[amount]]),
  };
}

/** A percentage needs the observed capacity; a quantity does not. */
function thresholdIn(
  unit: 'bytes' | 'items',
  { threshold }: ThresholdStatus,
  { readings }: TickRecord,
): Value {
  const { signal, value } = threshold;
  if (isInBytes(signal) !== (unit === 'bytes')) return undefined;
  if ('quantity' in value) return value.quantity;
  const reading = readings.get(signal);
  return reading && amountIn(value, reading.capacity);
}

function seconds(ms: number | undefined): Value {
  return ms === undefined ? undefined : ms / 1000;
}
