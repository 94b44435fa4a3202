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
import { CAUSE_LABELS } from '#agent/text/rereads.ts';

const SHOWN_CONTAINERS = 3;

export interface MemoryQosStatus extends MemoryQosSummary {
  /** The same as `keepFree.keptBytes`. */
  readonly keptFreeBytes?: bigint;
  /** Counted in times. */
  readonly throttledMost?: readonly RankedContainer[];
  /** Counted in bytes. */
  readonly rereadMost?: readonly RankedContainer[];
}

interface RankedContainer {
  /** `namespace/name`. */
  readonly pod: string;
  readonly container: string;
  /** Since the container started. */
  readonly total: bigint;
  /** In about the last minute, which only a running agent knows. */
  readonly perMinute?: number;
  /** Of its latest rereads, which only a running agent knows too. */
  readonly cause?: RereadCause;
}

/** The containers that suffer most now, and then those that have suffered most. `rated` are the pods in the agent's overview. */
export function strainedContainers(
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
    const why = cause === undefined ? '' : ` (reclaimed ${CAUSE_LABELS[cause]})`;
    return `${pod} (${container}) ${amountText(total)}${now}${why}`;
  });
  return [`${title}: ${texts.length === 0 ? 'none' : texts.join('; ')}`];
}

/** Who would evict a pod in a shortage. `agent` is null if none is seen, and undefined if its lock cannot be read. */
export function evictorLine(agent: AgentView | null | undefined, hasKubelet: boolean): string {
  if (agent?.evictions === 'on') return `Evictions: by nodeqos${hasKubelet ? ', and by the kubelet' : ''}`;
  if (agent !== null && agent?.evictions === undefined)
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
