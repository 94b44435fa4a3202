import { podName } from '#agent/decide/pods/pod.ts';
import { LEAST_REREAD_BYTES } from '#agent/decide/rereads/cause.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Open } from '#config/text/open-enum.ts';
import { fetchOverview } from '../status/agent-overview.ts';
import type { ContainerPressureCounters } from './rules/pod-past.ts';
import type { ContainerRereads } from './rules/rereads.ts';

interface PodRereads {
  /** One entry for each container that has reread more than a few pages. */
  readonly rereads: readonly ContainerRereads[];
  /** Absent unless a running agent has answered. */
  readonly agentMode?: Open<AgentMode>;
}

/**
 * Adds the running agent's rates and causes to the kernel's refault counts. The agent is not asked about a pod that has reread
 * nothing.
 */
export async function readPodRereads(
  pod: Pod,
  strain: readonly ContainerPressureCounters[],
  agentAddress: string | undefined,
  signal: AbortSignal,
): Promise<PodRereads> {
  const counted = strain
    .map(({ container, refaultedBytes = 0n }) => ({ container, totalBytes: refaultedBytes }))
    .filter(({ totalBytes }) => totalBytes >= LEAST_REREAD_BYTES);
  if (counted.length === 0 || agentAddress === undefined) return { rereads: counted };
  const overview = await fetchOverview(agentAddress, signal);
  if (typeof overview === 'string') return { rereads: counted };
  const shown = overview.pods.find((one) => podName(one) === podName(pod) && one.uid === (pod.uid ?? null));
  const rereads = counted.map((one) => {
    const ofAgent = shown?.containers?.find(({ name }) => name === one.container);
    return {
      ...one,
      bytesPerMinute: ofAgent?.refaultedBytesPerMinute ?? undefined,
      bytesByCause: ofAgent?.rereadBytesByCause,
      cause: ofAgent?.rereadCause,
    };
  });
  return { rereads, agentMode: overview.agent?.mode };
}
