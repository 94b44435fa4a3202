// Adds facts about the current pods to the history: their OOM kills, their current requests and limits, and the largest request
// that fits the node.

import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerHistory, ListedReplicas } from '#agent/model/sizing.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { oncePerPod } from '../pods/per-pod.ts';
import { isStaticOrMirror, oomExit } from '../pods/pod.ts';
import { memoryRequestBytes, podMemoryRequestBytes } from '../pods/resources.ts';
import { dayOf, describeContainer, historyOfOneReading, KEPT_DAYS } from './history.ts';
import { NO_NEED } from './need.ts';
import { workloadKey } from './workload.ts';

const podRequestBytes = oncePerPod(podMemoryRequestBytes);

/** A pod's start time. One that has not started yet counts as the newest. */
export function startMs({ startTime = '' }: Pick<Pod, 'startTime'>): number {
  const ms = Date.parse(startTime);
  return Number.isNaN(ms) ? Number.MAX_SAFE_INTEGER : ms;
}

export function oldestFirst(pods: readonly Pod[]): readonly Pod[] {
  return pods.toSorted(byNumber(startMs));
}

/**
 * The OOM kills that appear only in the pods' statuses. Where the agent has recorded a kill, its record has more detail and is
 * used instead.
 */
export function statusKills(
  pods: readonly Pod[],
  stored: readonly ContainerHistory[],
  seenMs: number,
  todayMs: number,
): readonly ContainerHistory[] {
  const known = new Set(
    stored.filter((one) => one.oomKills > 0 || one.hasOtherOomKill === true).map(workloadKey),
  );
  return pods
    .flatMap((pod) =>
      pod.containers.flatMap((container) => killedByStatus(pod, container, seenMs, todayMs) ?? []),
    )
    .filter((one) => !known.has(workloadKey(one)));
}

/**
 * The history of a container whose status reports an OOM kill; undefined otherwise. A status keeps that for months, even through
 * an in-place resize. So the present limit is blamed only if the container is still down, or if the kill happened this week and
 * the pod has not changed.
 */
function killedByStatus(
  pod: Pod,
  container: Container,
  seenMs: number,
  todayMs: number,
): ContainerHistory | undefined {
  const exit = oomExit(container);
  if (exit === undefined) return undefined;
  const seen = historyOfOneReading(pod, container, NO_NEED, seenMs);
  const isDown = exit === container.past?.exit || container.past?.isBackingOff === true;
  const isOld = Date.parse(exit.finishedAt ?? '') < Date.parse(dayOf(todayMs, KEPT_DAYS - 1));
  return isDown || (!isOld && pod.isSpecChanged === undefined)
    ? { ...seen, oomKills: 1, oomLimitBytes: seen.limitBytes, isOomLimitAssumed: true }
    : { ...seen, hasOtherOomKill: true };
}

/**
 * Gives each history the request and limit of its newest pod, whose template a suggested command would change. Marks it as gone if
 * it has no pod.
 */
export function withListedPods(
  histories: ReadonlyMap<string, ContainerHistory>,
  pods: readonly Pod[],
  allocatableBytes: bigint | undefined,
): readonly ContainerHistory[] {
  const isOnEveryNode = (pod: Pod): boolean => pod.controllerKind === 'DaemonSet' || isStaticOrMirror(pod);
  const daemonBytes = pods.filter(isOnEveryNode).reduce((sum, pod) => sum + podRequestBytes(pod), 0n);
  const newest = new Map<string, ContainerHistory>();
  for (const pod of oldestFirst(pods))
    for (const container of pod.containers) {
      const { key, size } = describeContainer(pod, container);
      const history = histories.get(key);
      if (history === undefined) continue;
      const podBytes = podRequestBytes(pod);
      // An init container runs before the others, so their requests do not compete with its own.
      const siblingBytes = container.type === 'init' ? 0n : podBytes - memoryRequestBytes(container);
      const takenBytes = siblingBytes + daemonBytes - (isOnEveryNode(pod) ? podBytes : 0n);
      const listed = joinedReplicas(newest.get(key)?.listed, {
        startTime: pod.startTime,
        replicas: 1,
        limitBytes: size.limitBytes,
        roomBytes: allocatableBytes && greatest(allocatableBytes - takenBytes, 0n),
      });
      newest.set(key, { ...history, ...size, listed });
    }
  return [...histories].map(([key, one]) => newest.get(key) ?? { ...one, isGone: true });
}

export function joinedReplicas(
  older: ListedReplicas | undefined,
  newer: ListedReplicas | undefined,
): ListedReplicas | undefined {
  if (older === undefined || newer === undefined) return older ?? newer;
  const most = (key: 'limitBytes' | 'roomBytes'): bigint | undefined => {
    const [a, b] = [older[key], newer[key]];
    return a === undefined || b === undefined ? (a ?? b) : greatest(a, b);
  };
  return {
    startTime: newer.startTime,
    replicas: older.replicas + newer.replicas,
    limitBytes: most('limitBytes'),
    roomBytes: most('roomBytes'),
  };
}
