// The metrics that `advise --prometheus` and `trial` read. No label names a pod or a revision, so a rollout replaces no series.

import { podKey } from '#agent/decide/eviction/state/state.ts';
import { isJob, workloadContainer } from '#agent/decide/sizing/workload.ts';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { ContainerHistory, WorkloadContainer } from '#agent/model/sizing.ts';
import {
  CONTAINER_LABELS,
  PEAKS,
  type SizeName,
  TRAIT_LABELS,
  type TrialReason,
  WORKLOAD_LABELS,
  WORKLOAD_SERIES,
  type WorkloadObservation,
} from '#agent/model/workload-series.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { signalOf } from './event-metrics.ts';
import { labelText } from './label-text.ts';
import type { MetricSet, Series, Value } from './metric-set.ts';

/** Enough for a node of 250 pods with a sidecar each, all of different workloads. */
const MAX_CONTAINERS = 500;
const MAX_VICTIMS = 100;
/**
 * Dry-run leaves its victim running, and so chooses it repeatedly. The repeats count as one eviction until there is a gap this
 * long.
 */
const SAME_EVICTION_MS = 10 * MINUTE_MS;

/**
 * Declares the sizing metrics. Returns the function that sets the histories for a scrape, which takes undefined if the agent keeps
 * none.
 */
export function sizeMetrics(
  metrics: MetricSet,
): (histories: readonly ContainerHistory[] | undefined) => void {
  let all: readonly ContainerHistory[] | undefined;
  let shown: readonly { readonly one: ContainerHistory; readonly names: string }[] = [];
  const declare = (
    name: string,
    help: string,
    labelNames: readonly string[],
    read: (history: ContainerHistory, names: string) => readonly Series[],
  ): void => {
    metrics.scraped(name, help, [...CONTAINER_LABELS, ...labelNames], () =>
      shown.flatMap(({ one, names }) => read(one, names)),
    );
  };
  declare(
    WORKLOAD_SERIES.peak,
    "Today's peak memory usage of a workload's container, across its replicas on this node, in bytes.",
    ['of'],
    (one, names) => seriesBy(`${names},of`, PEAKS, (key) => one[key]),
  );
  declare(
    WORKLOAD_SERIES.size,
    "Memory request and limit of a container in its workload's newest pod, and the largest request that would fit on this node, in bytes.",
    ['of'],
    (one, names) => seriesBy(`${names},of`, sizesOf(one), (bytes) => bytes),
  );
  declare(
    WORKLOAD_SERIES.seen,
    "Events that the agent observed in a workload's container today, such as a start. The value is 1, or the number of OOM kills. An event that did not occur has no series.",
    ['what'],
    (one, names) => seriesBy(`${names},what`, observationsOf(one), (seen) => Number(seen) || undefined),
  );
  declare(
    WORKLOAD_SERIES.replicas,
    "Number of replicas of a workload's container on this node.",
    [],
    ({ listed }, names) => [[names, listed?.replicas ?? 0]],
  );
  declare(
    WORKLOAD_SERIES.watched,
    "Time for which the agent has watched a workload's container today, in seconds.",
    [],
    (one, names) => [[names, one.watchedMs / 1000]],
  );
  declare(
    WORKLOAD_SERIES.podStart,
    "Time at which a workload's newest pod started, in seconds since the epoch. The labels describe that pod, and are left out where they do not apply.",
    TRAIT_LABELS,
    (one, names) => [
      [[names, labelText(traitsOf(one))].filter(Boolean).join(), (one.podStartMs ?? one.firstSeenMs) / 1000],
    ],
  );
  metrics.scraped(
    WORKLOAD_SERIES.omitted,
    `Number of workload containers that have no series. At most ${MAX_CONTAINERS} are exported, and running containers come first.`,
    [],
    () => [[{}, all && Math.max(0, all.length - MAX_CONTAINERS)]],
  );
  return (histories) => {
    all = histories;
    shown = (all ?? []).slice(0, MAX_CONTAINERS).map((one) => ({
      one,
      names: `${labelText(workloadLabels(one))},${labelText({ workload_container: one.container })}`,
    }));
  };
}

function seriesBy<T>(label: string, all: Readonly<Record<string, T>>, read: (one: T) => Value): Series[] {
  const series: Series[] = [];
  for (const key in all) {
    const value = read(all[key] as T);
    if (value !== undefined) series.push([`${label}="${key}"`, value]);
  }
  return series;
}

/** These names need no escaping or truncation, since they are already plain and of bounded length. */
function workloadLabels({ namespace, kind, workload }: WorkloadContainer): Record<string, string> {
  return { workload_namespace: namespace, workload_kind: kind, workload_name: workload };
}

function sizesOf({ requestBytes, limitBytes, listed, roomBytes }: ContainerHistory): Record<SizeName, Value> {
  return {
    request: requestBytes,
    // Export "no limit" as +Inf, so that a missing series is not mistaken for it.
    limit: limitBytes ?? Number.POSITIVE_INFINITY,
    'highest-limit': listed?.limitBytes === limitBytes ? undefined : listed?.limitBytes,
    room: roomBytes,
  };
}

function observationsOf(one: ContainerHistory): Record<WorkloadObservation, boolean | number | undefined> {
  return {
    start: one.hasStart,
    growing: one.isGrowing === true && (one.isGone === undefined || isJob(one)),
    'cut-short': one.wasCutShort,
    'oom-kill': one.oomKills,
    'oom-kill-by-status': one.isOomLimitAssumed,
    'other-oom-kill': one.hasOtherOomKill,
    'uncounted-memory': one.mostBytes === undefined,
    'no-kernel-peak': one.peakBytes === undefined,
  };
}

function traitsOf(one: ContainerHistory): Record<string, string> {
  const traits = {
    guaranteed: one.isGuaranteed || undefined,
    critical: one.isCritical,
    init: one.isInit,
    standalone: one.isOnlyReplica,
    owner_group: one.ownerGroup,
    template: one.template,
    helm: one.isFromHelm,
  };
  return Object.fromEntries(
    Object.entries(traits).flatMap(([name, value]) => (value === undefined ? [] : [[name, String(value)]])),
  );
}

/**
 * Exports dry-run evictions as timestamps. With a counter, Prometheus would miss the first increase of a series that did not start
 * at 0.
 */
export function trialMetrics(metrics: MetricSet): void {
  /** The series of the dry-run victims, oldest first. */
  const victims = new Map<string, Series>();
  /**
   * When each pod was last chosen. The key is only the pod, since one shortage can meet several thresholds, and the reason can
   * change.
   */
  const lastChosenMs = new Map<string, number>();
  metrics.scraped(
    WORKLOAD_SERIES.trial,
    `Time at which an agent in dry-run would last have evicted a pod of a workload, in seconds since the epoch. Only the ${MAX_VICTIMS} most recent series are exported.`,
    [...WORKLOAD_LABELS, 'signal', 'reason', 'room_for'],
    () => [...victims.values()],
  );
  metrics.on('eviction', ({ order, outcome }, wallMs) => {
    if (outcome.kind !== 'dry-run') return;
    for (const [pod, atMs] of lastChosenMs) if (wallMs - atMs >= SAME_EVICTION_MS) lastChosenMs.delete(pod);
    const isSame = lastChosenMs.has(podKey(order.pod));
    lastChosenMs.set(podKey(order.pod), wallMs);
    if (isSame) return;
    const labels = {
      ...workloadLabels(workloadContainer(order.pod, '')),
      signal: signalOf(order.trigger),
      reason: reasonOf(order),
      ...(order.roomFor && { room_for: workloadText(workloadContainer(order.roomFor.pod, '')) }),
    };
    const key = JSON.stringify(labels);
    victims.delete(key);
    victims.set(key, [labels, wallMs / 1000]);
    for (const old of [...victims.keys()].slice(0, -MAX_VICTIMS)) victims.delete(old);
  });
}

function workloadText({ kind, namespace, workload }: WorkloadContainer): string {
  return `${kind} ${namespace}/${workload}`;
}

function reasonOf({ pod, trigger, roomFor, candidates }: EvictionOrder): TrialReason {
  if (trigger.kind !== 'threshold') return trigger.kind;
  if (roomFor !== undefined) return roomFor.reason;
  const own = candidates.find(({ namespace, name }) => namespace === pod.namespace && name === pod.name);
  if (own?.firstBy === undefined) return (own?.overRequest ?? 0n) > 0n ? 'over-request' : 'ranking';
  return own.firstBy === 'annotation' || own.firstBy === 'rule' ? 'marked-first' : own.firstBy;
}
