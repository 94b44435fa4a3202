import { podName } from '#agent/decide/pods/pod.ts';
import { LEAST_REREAD_BYTES } from '#agent/decide/rereads/cause.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { NodeOverview } from '#agent/model/overview.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { ProtectionOutcome } from '#agent/model/rereads.ts';
import { stateDirectoryOf } from '#agent/tools/shared/first-tick.ts';
import type { LoadedNode } from '#agent/tools/shared/load-node.ts';
import { addressInLock, findRunningAgent } from '#agent/tools/shared/running-agent.ts';
import { fetchOverview } from '../status/agent-overview.ts';
import type { ContainerStrain } from './rules/pod-past.ts';
import type { ContainerRereads } from './rules/rereads.ts';

interface PodRereads {
  /** Of the containers that have reread more than a few pages. */
  readonly rereads: readonly ContainerRereads[];
  /** Absent unless a running agent has answered. */
  readonly agentMode?: AgentMode;
  readonly protection?: ProtectionOutcome;
}

/** Adds what the running agent knows to the kernel's counts. The agent is not asked about a pod that has reread nothing. */
export async function readPodRereads(
  pod: Pod,
  strain: readonly ContainerStrain[],
  node: LoadedNode,
  signal: AbortSignal,
): Promise<PodRereads> {
  const counted = strain
    .map(({ container, refaultedBytes = 0n }) => ({ container, totalBytes: refaultedBytes }))
    .filter(({ totalBytes }) => totalBytes >= LEAST_REREAD_BYTES);
  const { overview, protection } = counted.length === 0 ? {} : await askAgent(node, signal);
  const shown = overview?.pods.find((one) => podName(one) === podName(pod) && one.uid === (pod.uid ?? null));
  const rereads = counted.map((one) => {
    const ofAgent = shown?.containers?.find(({ name }) => name === one.container);
    return {
      ...one,
      bytesPerMinute: ofAgent?.refaultedBytesPerMinute ?? undefined,
      bytesByCause: ofAgent?.rereadBytesByCause,
      cause: ofAgent?.rereadCause,
    };
  });
  return { rereads, agentMode: overview?.agent?.mode, protection };
}

async function askAgent(
  node: LoadedNode,
  signal: AbortSignal,
): Promise<{ readonly overview?: NodeOverview; readonly protection?: ProtectionOutcome }> {
  const stateDirectory = stateDirectoryOf(node);
  const address = stateDirectory && addressInLock(stateDirectory);
  if (stateDirectory === undefined || address === undefined) return {};
  const found = await findRunningAgent(stateDirectory, address);
  if (found.kind !== 'answers') return {};
  const overview = await fetchOverview(address, signal);
  return typeof overview === 'string' ? {} : { overview, protection: found.memory.protection };
}
