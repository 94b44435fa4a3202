// The metrics that count events. Each function below declares a group of them, and subscribes to the events that update them.

import type { AgentEvent } from '#agent/model/agent-event.ts';
import { EVICTION_LIMITS, type EvictionTrigger } from '#agent/model/eviction.ts';
import { PRE_EVICTION_RECLAIM_OUTCOMES, STUCK_ACTIONS } from '#agent/model/mitigation-events.ts';
import { PRE_EVICTION_RECLAIM_STEPS } from '#config/nodeqos/mitigation-settings.ts';
import { containerLabels } from './container-metrics.ts';
import type { MetricSet } from './metric-set.ts';

export const EVENT_METRICS = [evictionMetrics, writeMetrics, healthMetrics, oomMetrics, mitigationMetrics];

const EVICTION_OUTCOMES = ['gone', 'still-there', 'refused', 'unreachable', 'dry-run'];
const FILES = ['memory.min', 'memory.low', 'memory.high'];
/** All taints share one label value, since the operator chooses their names and there may be many. */
const TAINT = 'taint';
/** Pod names are unbounded, so only the latest victims have a series. */
const MAX_VICTIMS = 32;

type EvictionEnd = Extract<AgentEvent, { kind: 'eviction' | 'unresumed-eviction' }>;

function evictionMetrics(metrics: MetricSet): void {
  const evictions = metrics.counter(
    'nodeqos_evictions_total',
    'Number of finished evictions, by outcome and by the signal, storage limit or taint that triggered them.',
    { signal: [], outcome: [] },
  );
  const unconfirmed = metrics.counter(
    'nodeqos_evictions_unconfirmed_total',
    'Number of evictions with the outcome gone in which the API server was not seen to accept the request, and nodeqos did not stop the pod itself.',
    { signal: [] },
  );
  const withheld = metrics.counter(
    'nodeqos_evictions_withheld_total',
    'Number of times that a threshold or a taint called for an eviction, but no pod was evicted. An ongoing case is counted again only when its reason changes.',
    { signal: [] },
  );
  const limited = metrics.counter(
    'nodeqos_evictions_limited_total',
    'Number of times that a rate limit in eviction.limits, or the stop file, began to block an eviction.',
    { limit: EVICTION_LIMITS },
  );
  const reaction = metrics.histogram(
    'nodeqos_eviction_reaction_seconds',
    'Time from the reading that crossed a threshold until the start of the eviction, in seconds.',
    [0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
  );
  const duration = metrics.histogram(
    'nodeqos_eviction_duration_seconds',
    'Time from the start of an eviction until its outcome is known, in seconds. Evictions in dry-run are not counted.',
    [0.1, 0.5, 1, 5, 10, 30, 60, 120],
  );
  // Start a signal's counters at 0 as soon as it has a threshold.
  const known = new Set<string>();
  metrics.onTick(({ decision }) => {
    for (const { signal } of decision.thresholds.map(({ threshold }) => threshold)) {
      if (known.has(signal)) continue;
      known.add(signal);
      for (const outcome of EVICTION_OUTCOMES) evictions.inc({ signal, outcome }, 0);
      unconfirmed.inc({ signal }, 0);
      withheld.inc({ signal }, 0);
    }
  });
  const count = (trigger: EvictionTrigger, end: EvictionEnd): void => {
    const [signal, outcome] = [signalOf(trigger), end.outcome.kind];
    evictions.inc({ signal, outcome });
    if (outcome === 'gone' && end.unconfirmed !== undefined) unconfirmed.inc({ signal });
  };
  metrics.on('eviction', (event) => {
    const { order, outcome, reactionMs, tookMs } = event;
    count(order.trigger, event);
    if (reactionMs !== undefined) reaction.observe(reactionMs / 1000);
    if (outcome.kind !== 'dry-run') duration.observe(tookMs / 1000);
  });
  metrics.on('unresumed-eviction', (event) => {
    count(event.trigger, event);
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
    'Number of writes to cgroup files, by outcome. The writes that dry-run skipped are counted as outcome="wanted".',
    { file: FILES, outcome: ['written', 'failed', 'vanished', 'wanted'] },
  );
  const drifts = metrics.counter(
    'nodeqos_memory_qos_drifts_total',
    'Number of times that another program changed a value that nodeqos had written. Resets of protection to 0 are counted separately.',
    { file: FILES },
  );
  const resets = metrics.counter(
    'nodeqos_memory_qos_resets_total',
    'Number of times that another program set a memory.min or memory.low that nodeqos had written back to 0. A kubelet does that every minute.',
    { file: ['memory.min', 'memory.low'] },
  );
  const backoffs = metrics.counter(
    'nodeqos_memory_qos_left_alone_total',
    'Number of times that the agent backed off from repairing a value because another program kept changing it.',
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
    'Number of configuration reloads, by outcome.',
    {
      outcome: ['success', 'failure'],
    },
  );
  const failures = metrics.counter(
    'nodeqos_troubles_total',
    'Number of times that a component of the agent has failed.',
    { part: [] },
  );
  const failing = metrics.gauge(
    'nodeqos_trouble',
    'Whether a component of the agent is failing now. A component that has never failed has no series.',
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
    'Number of processes in pods that the kernel has OOM-killed, by QoS class.',
    { qos_class: ['Guaranteed', 'Burstable', 'BestEffort'] },
  );
  const lastKill = metrics.gauge(
    'nodeqos_last_oom_kill_timestamp_seconds',
    `Time at which the agent last saw an OOM kill in a container, in seconds since the epoch. Only the ${MAX_VICTIMS} most recent containers are exported.`,
    ['namespace', 'pod', 'container'],
  );
  /** The labels of each OOM-killed container, oldest first. */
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
    'Number of shortages in which the agent tried reclaim before evicting a pod, by outcome. If no eviction was needed, the attempt is counted as outcome="cleared".',
    { outcome: PRE_EVICTION_RECLAIM_OUTCOMES },
  );
  const freed = metrics.counter(
    'nodeqos_reclaim_freed_bytes_total',
    'Memory that the agent reclaimed from pods to avoid an eviction, in bytes, by reclaim step.',
    { step: PRE_EVICTION_RECLAIM_STEPS },
  );
  const stuck = metrics.counter(
    'nodeqos_stuck_containers_total',
    'Number of times that a container was found stalled at memory.high, by the action that the agent took.',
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
