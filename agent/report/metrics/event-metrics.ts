// The metrics that count events. Each function declares some, and says which event feeds them.

import { EVICTION_LIMITS, type EvictionTrigger } from '#agent/model/eviction.ts';
import { LADDER_OUTCOMES, STUCK_ACTIONS } from '#agent/model/mitigation-events.ts';
import { LADDER_STEPS } from '#config/nodeqos/mitigation-settings.ts';
import { containerLabels } from './container-metrics.ts';
import type { MetricSet } from './metric-set.ts';

export const EVENT_METRICS = [evictionMetrics, writeMetrics, healthMetrics, oomMetrics, mitigationMetrics];

const EVICTION_OUTCOMES = ['gone', 'still-there', 'refused', 'unreachable', 'dry-run'];
const FILES = ['memory.min', 'memory.low', 'memory.high'];
/** Taints are one series, whatever their names: those are the operator's, and there may be many. */
const TAINT = 'taint';
/** Pod names are unbounded, so only the latest victims have a series. */
const MAX_VICTIMS = 32;

function evictionMetrics(metrics: MetricSet): void {
  const evictions = metrics.counter(
    'nodeqos_evictions_total',
    'Evictions that ended, by the signal, storage limit or taint behind them and by outcome.',
    { signal: [], outcome: [] },
  );
  const withheld = metrics.counter(
    'nodeqos_evictions_withheld_total',
    'Times that no pod was evicted although a threshold was past its grace period, or a pod stayed in spite of a taint; counted once per change of the reason.',
    { signal: [] },
  );
  const limited = metrics.counter(
    'nodeqos_evictions_limited_total',
    'Times that a limit of eviction.limits or the stop file began to hold back an eviction.',
    { limit: EVICTION_LIMITS },
  );
  const reaction = metrics.histogram(
    'nodeqos_eviction_reaction_seconds',
    'From the sample that crossed the threshold to the call of the evictor, in seconds.',
    [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  );
  const duration = metrics.histogram(
    'nodeqos_eviction_duration_seconds',
    'From the call of the evictor to its outcome, in seconds; without dry-run.',
    [0.1, 0.5, 1, 5, 10, 30, 60, 120],
  );
  // A signal is counted from 0 once it has a threshold.
  const known = new Set<string>();
  metrics.onTick(({ decision }) => {
    for (const { signal } of decision.thresholds.map(({ threshold }) => threshold)) {
      if (known.has(signal)) continue;
      known.add(signal);
      for (const outcome of EVICTION_OUTCOMES) evictions.inc({ signal, outcome }, 0);
      withheld.inc({ signal }, 0);
    }
  });
  metrics.on('eviction', ({ order, outcome, reactionMs, tookMs }) => {
    evictions.inc({ signal: signalOf(order.trigger), outcome: outcome.kind });
    if (reactionMs !== undefined) reaction.observe(reactionMs / 1000);
    if (outcome.kind !== 'dry-run') duration.observe(tookMs / 1000);
  });
  metrics.on('no-eviction', (event) => {
    withheld.inc({ signal: 'taint' in event ? TAINT : event.signal });
    if (event.limit !== undefined) limited.inc({ limit: event.limit });
  });
}

export function signalOf(trigger: EvictionTrigger): string {
  if (trigger.kind === 'taint') return TAINT;
  return trigger.kind === 'threshold' ? trigger.threshold.signal : trigger.limit;
}

function writeMetrics(metrics: MetricSet): void {
  const writes = metrics.counter(
    'nodeqos_memory_qos_writes_total',
    'Writes of cgroup files by outcome; wanted: skipped by dry-run.',
    { file: FILES, outcome: ['written', 'failed', 'vanished', 'wanted'] },
  );
  const drifts = metrics.counter(
    'nodeqos_memory_qos_drifts_total',
    'Values that another writer changed after nodeqos had written them, other than resets of protection.',
    { file: FILES },
  );
  const resets = metrics.counter(
    'nodeqos_memory_qos_resets_total',
    'Times that a memory.min or memory.low of nodeqos was reset to 0, as happens every minute beside a kubelet.',
    { file: ['memory.min', 'memory.low'] },
  );
  const backoffs = metrics.counter(
    'nodeqos_memory_qos_left_alone_total',
    'Times that a value was left alone for a while because another writer kept changing it.',
    { file: FILES },
  );
  metrics.on('write', ({ file, outcome }) => {
    writes.inc({ file, outcome });
  });
  metrics.on('drift', ({ file, reset, leftAlone }) => {
    (reset === undefined ? drifts : resets).inc({ file });
    if (leftAlone !== undefined) backoffs.inc({ file });
  });
}

function healthMetrics(metrics: MetricSet): void {
  const reloads = metrics.counter(
    'nodeqos_config_reloads_total',
    'Reloads of the configuration by outcome.',
    {
      outcome: ['success', 'failure'],
    },
  );
  const failures = metrics.counter(
    'nodeqos_troubles_total',
    'Times that a part of the agent could not do its work, by part.',
    { part: [] },
  );
  const failing = metrics.gauge(
    'nodeqos_trouble',
    'Whether a part of the agent cannot do its work at the moment; parts that never failed are left out.',
    ['part'],
  );
  metrics.on('reload', ({ ok }) => {
    reloads.inc({ outcome: ok ? 'success' : 'failure' });
  });
  metrics.on('trouble', ({ part, over }) => {
    failing.set({ part }, over ? 0 : 1);
    if (!over) failures.inc({ part });
  });
}

function oomMetrics(metrics: MetricSet): void {
  const kills = metrics.counter(
    'nodeqos_oom_kills_total',
    "Processes of pods that the kernel's OOM killer killed, by QoS class.",
    { qos_class: ['Guaranteed', 'Burstable', 'BestEffort'] },
  );
  const lastKill = metrics.gauge(
    'nodeqos_last_oom_kill_timestamp_seconds',
    `When an OOM kill in a container was last seen, in seconds since the epoch; the latest ${MAX_VICTIMS} containers.`,
    ['namespace', 'pod', 'container'],
  );
  /** The latest is last. */
  const victims = new Map<string, Record<string, string>>();
  metrics.on('oom-kill', ({ qosClass, processes, pod, container = '' }, wallMs) => {
    kills.inc({ qos_class: qosClass }, processes);
    if (pod === undefined) return;
    const labels = containerLabels(pod, container);
    const key = JSON.stringify(labels);
    lastKill.set(labels, wallMs / 1000);
    victims.delete(key);
    victims.set(key, labels);
    for (const [oldKey, oldLabels] of [...victims].slice(0, -MAX_VICTIMS)) {
      victims.delete(oldKey);
      lastKill.remove(oldLabels);
    }
  });
}

function mitigationMetrics(metrics: MetricSet): void {
  const attempts = metrics.counter(
    'nodeqos_reclaim_attempts_total',
    'Shortages in which reclaim was tried before an eviction, by outcome; cleared: an eviction was avoided.',
    { outcome: LADDER_OUTCOMES },
  );
  const freed = metrics.counter(
    'nodeqos_reclaim_freed_bytes_total',
    'Memory that was reclaimed from pods before an eviction, by step, in bytes.',
    { step: LADDER_STEPS },
  );
  const stuck = metrics.counter(
    'nodeqos_stuck_containers_total',
    'Times that a container was found stuck at memory.high, by action.',
    { action: STUCK_ACTIONS },
  );
  metrics.on('ladder', ({ outcome }) => {
    attempts.inc({ outcome });
  });
  metrics.on('reclaim', ({ step, freedBytes = 0n }) => {
    freed.inc({ step }, Number(freedBytes));
  });
  metrics.on('stuck', ({ action }) => {
    stuck.inc({ action });
  });
}
