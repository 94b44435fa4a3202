import { podName } from '#agent/decide/pods/pod.ts';
import type { ReclaimedFrom } from '#agent/model/agent-state.ts';
import type { Pod } from '#agent/model/pod.ts';
import { reclaimedAmountText } from '#agent/text/reclaimed-from.ts';
import { stateDirectoryOf } from '#agent/tools/shared/first-tick.ts';
import type { LoadedNode } from '#agent/tools/shared/load-node.ts';
import { addressInLock, findRunningAgent } from '#agent/tools/shared/running-agent.ts';
import type { Section } from './rules/explain.ts';

/** The pod's containers that the running agent makes give up page cache. Undefined if there are none, or no agent answers. */
export async function readPodReclaim(
  pod: Pod,
  node: LoadedNode,
): Promise<readonly ReclaimedFrom[] | undefined> {
  const stateDirectory = stateDirectoryOf(node);
  const address = stateDirectory && addressInLock(stateDirectory);
  if (stateDirectory === undefined || address === undefined) return undefined;
  const found = await findRunningAgent(stateDirectory, address);
  const all = found.kind === 'answers' ? found.memory.keepFree?.reclaimedFrom : undefined;
  const own = all?.filter((one) => one.pod === podName(pod));
  return own?.length === 0 ? undefined : own;
}

export function reclaimSections(containers: readonly ReclaimedFrom[] | undefined): readonly Section[] {
  if (containers === undefined) return [];
  const sentences = [
    ...containers.map(
      (one) =>
        `To keep memory free on the node, nodeqos has been reclaiming page cache from the container ${one.container ?? one.cgroup}: ${reclaimedAmountText(one)}.`,
    ),
    'It takes only unprotected cache, which normally means cache beyond the memory request. That slows a program down only if it needs the same data again, in which case it needs a higher request.',
  ];
  return [{ heading: 'Page cache', sentences }];
}
