// The lines on Memory QoS with which `status` begins.

import { podName } from '#agent/decide/pods/pod.ts';
import type { AgentView, MemoryQosSetup } from '#agent/model/agent-state.ts';
import type { OverviewPod } from '#agent/model/overview.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { counted, humanBytes } from '#agent/text/human.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { MIB } from '#config/numbers/bytes.ts';

const SHOWN_CONTAINERS = 3;
/** Nearly every container has reread a few pages. */
const LEAST_REREAD_BYTES = MIB;

/** A part that is absent is not known. */
export interface MemoryQosStatus {
  /** The running agent's, else that of the configuration. */
  readonly setup: MemoryQosSetup;
  readonly values?: { readonly asPlanned: number; readonly toWrite: number };
  /** The memory in use that memory.min or memory.low covers now. */
  readonly protected?: { readonly podsBytes: bigint; readonly servicesBytes: bigint };
  /** What the running agent keeps free above the kernel's watermarks; absent where it does not do that. */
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
      .map(({ pod, container, latest }) => ({
        pod: podName(pod),
        container: container.name,
        total: latest[counter] ?? 0n,
        perMinute: byPod.get(podName(pod))?.find(({ name }) => name === container.name)?.[rate] ?? undefined,
      }))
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
    `Memory QoS: ${setupText(status.setup)}`,
    ...valueLines(status, agent),
    ...protectionLines(status),
    ...keptFreeLines(status),
    ...containerLines('Throttled most', status.throttledMost, times),
    ...containerLines('Reread most', status.rereadMost, humanBytes),
  ];
}

function setupText({ enabled, reservationPolicy, throttlingFactor, protection }: MemoryQosSetup): string {
  return enabled
    ? `reservation policy ${reservationPolicy}, throttling factor ${throttlingFactor ?? 'none'}, protection ${protection}`
    : 'off (memoryQos.enabled is false)';
}

function valueLines({ values }: MemoryQosStatus, agent: AgentView | null | undefined): readonly string[] {
  if (values === undefined) return [];
  const { asPlanned, toWrite } = values;
  const why = agent?.mode === 'dry-run' ? ', but the mode is dry-run' : '';
  const rest = toWrite === 0 ? '' : `; ${toWrite} to write${why}`;
  return [`Values: ${asPlanned} of ${asPlanned + toWrite} are as planned${rest}`];
}

function protectionLines({ protected: amounts }: MemoryQosStatus): readonly string[] {
  if (amounts === undefined) return [];
  const { podsBytes, servicesBytes } = amounts;
  return [
    `Protected: ${humanBytes(podsBytes)} that pods use, and ${humanBytes(servicesBytes)} that system services use`,
  ];
}

function keptFreeLines({ keptFreeBytes }: MemoryQosStatus): readonly string[] {
  if (keptFreeBytes === undefined) return [];
  return keptFreeBytes === 0n
    ? ['Kept free: nothing, since there is too little unprotected page cache to reclaim']
    : [`Kept free: ${humanBytes(keptFreeBytes)}, so that the multi-generational LRU honours the protection`];
}

function containerLines(
  title: string,
  containers: readonly RankedContainer[] | undefined,
  amountText: (amount: bigint) => string,
): readonly string[] {
  if (containers === undefined) return [];
  const texts = containers.map(({ pod, container, total, perMinute }) => {
    const now =
      perMinute === undefined
        ? ''
        : perMinute === 0
          ? ', but not now'
          : `, now ${amountText(BigInt(perMinute))} a minute`;
    return `${pod} (${container}) ${amountText(total)}${now}`;
  });
  return [`${title}: ${texts.length === 0 ? 'none' : texts.join('; ')}`];
}

/** Who would evict a pod in a shortage. `agent` is null if none is seen, and undefined if its lock cannot be read. */
export function evictorLine(agent: AgentView | null | undefined, hasKubelet: boolean): string {
  if (agent?.evictions === 'on') return `Evictions: by nodeqos${hasKubelet ? ', and by the kubelet' : ''}`;
  if (agent !== null && agent?.evictions === undefined)
    return `Evictions: ${hasKubelet ? 'by the kubelet' : 'no kubelet was found'}; whether nodeqos evicts is not known`;
  const own =
    agent === null
      ? 'no running agent is seen from here'
      : agent.evictions === 'dry'
        ? 'nodeqos only logs them'
        : 'those of nodeqos are off';
  return hasKubelet
    ? `Evictions: by the kubelet; ${own}`
    : `Evictions: none, since no kubelet was found and ${own}`;
}
