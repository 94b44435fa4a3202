// Adds facts about the current pods to the history: their OOM kills, their current requests and limits, and the largest request
// that fits the node.

import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerHistory, ListedReplicas, PodOomCounters } from '#agent/model/sizing.ts';
import { byNumber } from '#agent/text/ordered-by.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';
import { oncePerPod } from '../pods/per-pod.ts';
import { isStaticOrMirror, oomExit } from '../pods/pod.ts';
import { memoryRequestBytes, podMemoryRequestBytes } from '../pods/resources.ts';
import { dayOf, describeContainer, historyOfOneReading, KEPT_DAYS } from './history.ts';
import { NO_NEED } from './need.ts';
import { workloadKey } from './workload.ts';

/** The allocation that fails at a limit is not charged, so memory.peak can stay slightly below that limit. */
const PEAK_TOLERANCE_BYTES = 4n * MIB;

const podRequestBytes = oncePerPod(podMemoryRequestBytes);

/** A pod's start time. One that has not started yet counts as the newest. */
export function startMs({ startTime = '' }: Pick<Pod, 'startTime'>): number {
  const ms = Date.parse(startTime);
  return Number.isNaN(ms) ? Number.MAX_SAFE_INTEGER : ms;
}

export function oldestFirst(pods: readonly Pod[]): readonly Pod[] {
  return pods.toSorted(byNumber(startMs));
}

export interface KillContext {
  readonly seenMs: number;
  readonly todayMs: number;
  readonly oomCounters: (pod: Pod) => PodOomCounters;
}

/**
 * The OOM kills that appear only in the pods' statuses. Where the agent has recorded a kill, its record has more detail and is
 * used instead.
 */
export function statusKills(
  pods: readonly Pod[],
  stored: readonly ContainerHistory[],
  context: KillContext,
): readonly ContainerHistory[] {
  const known = new Set(
    stored.filter((one) => one.oomKills > 0 || one.hasOtherOomKill === true).map(workloadKey),
  );
  return pods
    .flatMap((pod) => pod.containers.flatMap((container) => killedByStatus(pod, container, context) ?? []))
    .filter((one) => !known.has(workloadKey(one)));
}

/**
 * The history of a container whose status reports an OOM kill; undefined otherwise. A status keeps that for months, even through
 * an in-place resize. So the present limit is blamed only if the container is still down, or if the kill happened this week and
 * the pod has not changed. Even then, the pod's cgroup may show that the limit was never reached.
 */
function killedByStatus(
  pod: Pod,
  container: Container,
  { seenMs, todayMs, oomCounters }: KillContext,
): ContainerHistory | undefined {
  const exit = oomExit(container);
  if (exit === undefined) return undefined;
  const seen = historyOfOneReading(pod, container, NO_NEED, seenMs);
  const isDown = exit === container.past?.exit || container.past?.isBackingOff === true;
  const isOld = Date.parse(exit.finishedAt ?? '') < Date.parse(dayOf(todayMs, KEPT_DAYS - 1));
  if (!isDown && (isOld || pod.isSpecChanged === true)) return { ...seen, hasOtherOomKill: true };
  const { kills = 0n, limitBreaches, peakBytes } = oomCounters(pod);
  // A cgroup that has counted no kill was created after this one, as at a reboot, and says nothing about it.
  if (kills > 0n && limitBreaches === 0n) return { ...seen, oomKills: 1 };
  // Some limit in the pod was reached, but it cannot have been this container's if the whole pod stayed well below that.
  if (kills > 0n && peakBytes !== undefined && peakBytes + PEAK_TOLERANCE_BYTES < (seen.limitBytes ?? 0n))
    return { ...seen, hasOtherOomKill: true };
  return { ...seen, oomKills: 1, oomLimitBytes: seen.limitBytes, isOomLimitAssumed: true };
}

/**
 * Gives each history the request and limit of its newest pod, whose template a suggested command would change. Marks it as gone if
 * it has no pod. `ended` are finished pods, which show what else the pod of such a container requests.
 */
export function withListedPods(
  histories: ReadonlyMap<string, ContainerHistory>,
  pods: readonly Pod[],
  allocatableBytes: bigint | undefined,
  ended: readonly Pod[] = [],
): readonly ContainerHistory[] {
  const isOnEveryNode = (pod: Pod): boolean => pod.controllerKind === 'DaemonSet' || isStaticOrMirror(pod);
  const daemonBytes = pods.filter(isOnEveryNode).reduce((sum, pod) => sum + podRequestBytes(pod), 0n);
  const roomBeside = (takenBytes: bigint): bigint | undefined =>
    allocatableBytes && greatest(allocatableBytes - daemonBytes - takenBytes, 0n);
  const newest = new Map<string, ContainerHistory>();
  for (const pod of oldestFirst(pods))
    for (const container of pod.containers) {
      const { key, size } = describeContainer(pod, container);
      const history = histories.get(key);
      if (history === undefined) continue;
      const older = newest.get(key);
      const { startTime } = pod;
      const listed = joinedReplicas(older?.listed, { startTime, replicas: 1, limitBytes: size.limitBytes });
      const room = roomBeside(
        siblingBytes(pod, container) - (isOnEveryNode(pod) ? podRequestBytes(pod) : 0n),
      );
      newest.set(key, { ...history, ...size, listed, roomBytes: greatestKnown(older?.roomBytes, room) });
    }
  const lastSiblingBytes = new Map(
    oldestFirst(ended).flatMap((pod) =>
      pod.containers.map((one) => [describeContainer(pod, one).key, siblingBytes(pod, one)] as const),
    ),
  );
  return [...histories].map(
    ([key, one]) =>
      newest.get(key) ?? { ...one, isGone: true, roomBytes: roomBeside(lastSiblingBytes.get(key) ?? 0n) },
  );
}

/** What the rest of a container's pod requests. An init container runs before the others, so they do not compete with it. */
function siblingBytes(pod: Pod, container: Container): bigint {
  return container.type === 'init' ? 0n : podRequestBytes(pod) - memoryRequestBytes(container);
}

export function joinedReplicas(
  older: ListedReplicas | undefined,
  newer: ListedReplicas | undefined,
): ListedReplicas | undefined {
  if (older === undefined || newer === undefined) return older ?? newer;
  return {
    startTime: newer.startTime,
    replicas: older.replicas + newer.replicas,
    limitBytes: greatestKnown(older.limitBytes, newer.limitBytes),
  };
}

/** The room on the larger of two nodes. A node that the container has left counts only if it runs on neither. */
export function joinedRoomBytes(a: ContainerHistory, b: ContainerHistory): bigint | undefined {
  if (a.isGone === b.isGone) return greatestKnown(a.roomBytes, b.roomBytes);
  return (a.isGone === true ? b : a).roomBytes;
}

function greatestKnown(a: bigint | undefined, b: bigint | undefined): bigint | undefined {
  return a === undefined || b === undefined ? (a ?? b) : greatest(a, b);
}
