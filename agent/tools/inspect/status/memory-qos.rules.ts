// The lines on Memory QoS with which `status` begins.

import { podName } from '#agent/decide/pods/pod.ts';
import { LEAST_REREAD_BYTES } from '#agent/decide/rereads/cause.ts';
import type { AgentView, MemoryQosSummary } from '#agent/model/agent-state.ts';
import type { OverviewPod } from '#agent/model/overview.ts';
import type { RereadCause } from '#agent/model/rereads.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { counted, humanBytes } from '#agent/text/human.ts';
import { memoryQosFacts } from '#agent/text/memory-qos.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { causeLabel } from '#agent/text/rereads.ts';
import type { Open } from '#config/text/open-enum.ts';

const SHOWN_CONTAINERS = 3;

export interface MemoryQosStatus extends MemoryQosSummary {
  /** The same as `keepFree.keptBytes`. */
  readonly keptFreeBytes?: bigint;
  /** The containers that were throttled most, by their number of memory.high events. */
  readonly throttledMost?: readonly RankedContainer[];
  /** The containers that reread most, in bytes. */
  readonly rereadMost?: readonly RankedContainer[];
}

interface RankedContainer {
  /** `namespace/name`. */
  readonly pod: string;
  readonly container: string;
  /** The total since the container started. */
  readonly total: bigint;
  /** The rate over about the last minute. Only a running agent knows it. */
  readonly perMinute?: number;
  /** The cause of the container's latest rereads. Only a running agent knows it. */
  readonly cause?: Open<RereadCause>;
}

/**
 * The containers with the most throttling and rereads, ordered by current rate and then by total. `rated` are the pods in the
 * agent's overview, which has the rates.
 */
export function mostAffectedContainers(
  containers: readonly WatchedContainer[],
  rated: readonly OverviewPod[] = [],
): Pick<MemoryQosStatus, 'throttledMost' | 'rereadMost'> {
  const byPod = new Map(rated.map((pod) => [podName(pod), pod.containers]));
  const ranked = (
    counter: 'highEvents' | 'refaultedBytes',
    rate: 'highHitsPerMinute' | 'refaultedBytesPerMinute',
    least: bigint,
  ): readonly RankedContainer[] =>
    containers
      .map(({ pod, container, latest }) => {
        const ofAgent = byPod.get(podName(pod))?.find(({ name }) => name === container.name);
        return {
          pod: podName(pod),
          container: container.name,
          total: latest[counter] ?? 0n,
          perMinute: ofAgent?.[rate] ?? undefined,
          cause: counter === 'refaultedBytes' ? ofAgent?.rereadCause : undefined,
        };
      })
      .filter(({ total }) => total >= least)
      .sort(
        orderedBy<RankedContainer>(
          byNumber(({ perMinute = 0 }) => (perMinute < least ? 0 : -perMinute)),
          byNumber(({ total }) => -Number(total)),
          byText(({ pod, container }) => `${pod}/${container}`),
        ),
      )
      .slice(0, SHOWN_CONTAINERS);
  return {
    throttledMost: ranked('highEvents', 'highHitsPerMinute', 1n),
    rereadMost: ranked('refaultedBytes', 'refaultedBytesPerMinute', LEAST_REREAD_BYTES),
  };
}

export function memoryQosLines(
  status: MemoryQosStatus,
  agent: AgentView | null | undefined,
): readonly string[] {
  const times = (count: bigint): string => counted(count, 'time', 'times');
  return [
    ...memoryQosFacts(status, agent?.mode === 'dry-run').map(({ term, text }) => `${term}: ${text}`),
    ...containerLines('Most throttled', status.throttledMost, times),
    ...containerLines('Most rereads', status.rereadMost, humanBytes),
  ];
}

function containerLines(
  title: string,
  containers: readonly RankedContainer[] | undefined,
  amountText: (amount: bigint) => string,
): readonly string[] {
  if (containers === undefined) return [];
  const texts = containers.map(({ pod, container, total, perMinute, cause }) => {
    const now =
      perMinute === undefined
        ? ''
        : perMinute === 0
          ? ', none in the last minute'
          : `, now ${amountText(BigInt(perMinute))} a minute`;
    const why = cause === undefined ? '' : ` (reclaimed ${causeLabel(cause)})`;
    return `${pod} (${container}) ${amountText(total)}${now}${why}`;
  });
  return [`${title}: ${texts.length === 0 ? 'none' : texts.join('; ')}`];
}

/**
 * Says whether nodeqos or the kubelet would evict a pod in a shortage. `agent` is null if none is running, and undefined if its
 * lock cannot be read.
 */
export function evictorLine(agent: AgentView | null | undefined, hasKubelet: boolean): string {
  if (agent?.evictions === 'on') return `Evictions: by nodeqos${hasKubelet ? ', and by the kubelet' : ''}`;
  if (agent !== null && agent?.evictions !== 'dry' && agent?.evictions !== 'off')
    return `Evictions: ${hasKubelet ? 'by the kubelet' : 'no kubelet was found'}; it is not known whether nodeqos evicts`;
  const own =
    agent === null
      ? 'no running agent was found'
      : agent.evictions === 'dry'
        ? 'nodeqos only logs them'
        : 'nodeqos has evictions turned off';
  return hasKubelet
    ? `Evictions: by the kubelet; ${own}`
    : `Evictions: none, because there is no kubelet and ${own}`;
}
