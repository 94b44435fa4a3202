import type { OverviewContainer } from '#agent/model/overview.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import type { Limit } from '#cgroup/tree/memory-files.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { quantityToInteger, ZERO } from '#config/numbers/quantity.ts';
import { podKey } from '../eviction/state/state.ts';
import { withStatusLimits } from '../memory-qos/limits-in-force.ts';
import { memoryLimitBytes, memoryRequestBytes } from '../pods/resources.ts';
import { reliesOnPodRequest } from '../rereads/cause.ts';
import { latestCause } from '../rereads/ledger.ts';
import { lastMinute, unreclaimableBytes } from '../sizing/samples.ts';
import { numberOrNull, overviewLimit } from './cgroups.ts';
import { MIN_SPAN_MS } from './rates.ts';

/** A container's memory.min, memory.low and memory.high; undefined for a file that cannot be read. */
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
    heldBytes: Number(unreclaimableBytes(latest)),
    limitBytes: numberOrNull(memoryLimitBytes(container) ?? undefined),
    requestBytes: Number(memoryRequestBytes(container)),
    sharesPodRequest: sharesPodRequest(pod, container) || undefined,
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

/** Whether a container gets a share of a pod-level request. It gets none if the other containers' requests take up all of it. */
function sharesPodRequest(pod: Pod, container: Container): boolean {
  if (!reliesOnPodRequest(pod, container)) return false;
  const running = pod.containers.filter(({ type }) => type !== 'init');
  const containerRequestBytes = running.reduce((sum, one) => sum + memoryRequestBytes(one), 0n);
  return quantityToInteger(pod.podLevel?.requests.get('memory') ?? ZERO) > containerRequestBytes;
}
