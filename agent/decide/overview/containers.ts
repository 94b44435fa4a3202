import type { OverviewContainer } from '#agent/model/overview.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { Limit } from '#cgroup/tree/memory-files.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { podKey } from '../eviction/state/state.ts';
import { withStatusLimits } from '../memory-qos/limits-in-force.ts';
import { memoryLimitBytes, memoryRequestBytes } from '../pods/resources.ts';
import { latestCause } from '../rereads/ledger.ts';
import { heldBytes, lastMinute } from '../sizing/samples.ts';
import { numberOrNull, overviewLimit } from './cgroups.ts';
import { MIN_SPAN_MS } from './rates.ts';

/** A container's files; undefined for one that cannot be read. */
export type ContainerValues = Readonly<Record<'min' | 'low' | 'high', Limit | undefined>>;

/** The running containers by `podKey`. */
export function overviewContainers(
  containers: readonly WatchedContainer[],
  nowMs: number,
  valuesByCgroup?: ReadonlyMap<string, ContainerValues>,
): ReadonlyMap<string, readonly OverviewContainer[]> {
  const byPod = new Map<string, readonly OverviewContainer[]>();
  for (const one of containers.filter(({ endedAtMs }) => endedAtMs === undefined))
    byPod.set(podKey(one.pod), [
      ...(byPod.get(podKey(one.pod)) ?? []),
      overviewContainer(one, nowMs, valuesByCgroup?.get(one.cgroup)),
    ]);
  return byPod;
}

function overviewContainer(
  watched: WatchedContainer,
  nowMs: number,
  values?: ContainerValues,
): OverviewContainer {
  const { pod, latest, rereads } = watched;
  const container =
    withStatusLimits(pod).pod.containers.find(({ name }) => name === watched.container.name) ??
    watched.container;
  const { overMs, stalledUs, refaultedBytes, highEvents } = lastMinute(watched, nowMs);
  const perMinute = (rise: bigint | undefined): number | null =>
    rise === undefined || overMs < MIN_SPAN_MS ? null : Math.round((Number(rise) * MINUTE_MS) / overMs);
  const stalledUsPerMinute = perMinute(stalledUs);
  return {
    name: container.name,
    currentBytes: Number(latest.currentBytes),
    heldBytes: Number(heldBytes(latest)),
    limitBytes: numberOrNull(memoryLimitBytes(container) ?? undefined),
    requestBytes: Number(memoryRequestBytes(container)),
    minBytes: overviewLimit(values?.min),
    lowBytes: overviewLimit(values?.low),
    highBytes: overviewLimit(values?.high),
    stallPercent: stalledUsPerMinute === null ? null : Math.min(100, stalledUsPerMinute / (MINUTE_MS * 10)),
    refaultedBytesPerMinute: perMinute(refaultedBytes),
    refaultedBytes: Number(latest.refaultedBytes),
    rereadBytesByCause:
      rereads &&
      Object.fromEntries(Object.entries(rereads.bytes).map(([cause, bytes]) => [cause, Number(bytes)])),
    rereadCause: latestCause(rereads),
    highHits: numberOrNull(latest.highEvents),
    highHitsPerMinute: perMinute(highEvents),
  };
}
