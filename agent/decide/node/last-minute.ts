// Summarises the containers' memory samples from the minute before an OOM kill or an eviction.

import type { OomKill } from '#agent/model/agent-event.ts';
import type { GrownPod, OomFigures } from '#agent/model/oom.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { podKey } from '../eviction/state/state.ts';
import { podName } from '../pods/pod.ts';
import { memoryLimitBytes } from '../pods/resources.ts';
import { lastMinute, unreclaimableBytes } from '../sizing/samples.ts';

/** A pod is named only if it grew by this much. Less is normal for a healthy program between two garbage collections. */
const MIN_GROWTH_BYTES = 8n * MIB;
const MAX_NAMED = 3;
/** A container that ended longer ago than this is taken to be an earlier instance, not the one that was just killed. */
const JUST_ENDED_MS = 5000;

function grownBytes({ minute, latest }: WatchedContainer, nowMs: number): bigint {
  const first = minute.findLast(({ atMs }) => atMs <= nowMs - MINUTE_MS) ?? minute[0] ?? latest;
  return unreclaimableBytes(latest) - unreclaimableBytes(first);
}

/** The pods that account for a tenth or more of all pods' growth in the last minute, fastest first. */
export function grownPods(containers: readonly WatchedContainer[], nowMs: number): readonly GrownPod[] {
  const pods = new Map<string, GrownPod>();
  for (const one of containers.filter(({ endedAtMs }) => endedAtMs === undefined)) {
    const { namespace, name, uid = null } = one.pod;
    const known = pods.get(podKey(one.pod));
    pods.set(podKey(one.pod), {
      namespace,
      name,
      uid,
      grownBytes: (known?.grownBytes ?? 0n) + grownBytes(one, nowMs),
      overMs: Math.max(known?.overMs ?? 0, Math.round(lastMinute(one, nowMs).overMs)),
    });
  }
  const grown = [...pods.values()].filter((one) => one.grownBytes >= MIN_GROWTH_BYTES);
  const totalBytes = grown.reduce((sum, one) => sum + one.grownBytes, 0n);
  return grown
    .filter((one) => one.grownBytes * 10n >= totalBytes)
    .sort(
      orderedBy<GrownPod>(
        byNumber((one) => -one.grownBytes),
        byText(podName),
      ),
    )
    .slice(0, MAX_NAMED);
}

/**
 * Adds the killed container's figures to an OOM kill. `earlier` is the previous scan. It is needed because the latest sample may
 * show the cgroup already emptied, instead of at its fullest.
 */
export function withOomFigures(
  kill: OomKill,
  { containers, earlier }: Readonly<Record<'containers' | 'earlier', readonly WatchedContainer[]>>,
  nowMs: number,
): OomKill {
  const watched = containers.find(
    ({ pod, container, endedAtMs = nowMs }) =>
      kill.pod !== undefined &&
      podKey(pod) === podKey(kill.pod) &&
      container.name === kill.container &&
      nowMs - endedAtMs <= JUST_ENDED_MS,
  );
  const victim = watched && atPeakUsage(watched, earlier, nowMs);
  const { limit } = kill;
  const isShared = limit?.of === 'node' || limit?.of === 'kubepods' || limit?.of === 'tier';
  const others = containers.filter((one) => one !== watched);
  const declaredBytes =
    limit?.of === 'container' && victim !== undefined ? memoryLimitBytes(victim.container) : null;
  return {
    ...kill,
    limit: limit && { of: limit.of, bytes: limit.bytes ?? declaredBytes ?? undefined },
    ...(watched && victim && figuresOf(watched, victim, nowMs)),
    growing: isShared ? grownPods(victim === undefined ? others : [...others, victim], nowMs) : undefined,
  };
}

function atPeakUsage(
  watched: WatchedContainer,
  earlier: readonly WatchedContainer[],
  nowMs: number,
): WatchedContainer {
  const displaced = earlier.filter(({ cgroup }) => cgroup === watched.cgroup).map(({ latest }) => latest);
  const recent = watched.minute.filter(({ atMs }) => nowMs - atMs <= MINUTE_MS);
  const [latest = watched.latest] = [...recent, ...displaced].sort(
    orderedBy(
      byNumber((sample) => -unreclaimableBytes(sample)),
      byNumber(({ atMs }) => -atMs),
    ),
  );
  return { ...watched, latest, endedAtMs: undefined };
}

function figuresOf(
  watched: WatchedContainer,
  fullest: WatchedContainer,
  nowMs: number,
): Pick<OomFigures, 'memory' | 'before'> {
  const { atMs, currentBytes, anonBytes, sharedBytes, lockedBytes, kernelBytes, cacheBytes } = fullest.latest;
  const { overMs, stalledUs, refaultedBytes, highEvents } = lastMinute(watched, nowMs);
  const before = {
    overMs: Math.round(overMs),
    grownBytes: greatest(0n, grownBytes(fullest, nowMs)),
    stalledMs: stalledUs === undefined ? undefined : Number(stalledUs / 1000n),
    refaultedBytes,
    highEvents,
  };
  return {
    memory: {
      ageMs: Math.round(nowMs - atMs),
      currentBytes,
      anonBytes,
      sharedBytes,
      lockedBytes: lockedBytes > 0n ? lockedBytes : undefined,
      kernelBytes,
      cacheBytes,
    },
    before: watched.minute.length > 1 ? before : undefined,
  };
}
