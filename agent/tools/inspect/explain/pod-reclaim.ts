import { podName } from '#agent/decide/pods/pod.ts';
import type { ReclaimedFrom, ReportedAgentState } from '#agent/model/agent-state.ts';
import type { Pod } from '#agent/model/pod.ts';
import { reclaimedAmountText } from '#agent/text/reclaimed-from.ts';
import type { Section } from './rules/explain.ts';

/**
 * The pod's containers from which the running agent is reclaiming page cache. Undefined if there are none, or if no agent answers.
 */
export function reclaimedFromPod(
  pod: Pod,
  agent: ReportedAgentState | undefined,
): readonly ReclaimedFrom[] | undefined {
  const own = agent?.keepFree?.reclaimedFrom?.filter((one) => one.pod === podName(pod));
  return own?.length === 0 ? undefined : own;
}

export function reclaimSections(containers: readonly ReclaimedFrom[] | undefined): readonly Section[] {
  if (containers === undefined) return [];
  const sentences = [
    ...containers.map(
      (one) =>
        `To keep memory free on the node, nodeqos has been reclaiming page cache from ${one.container === undefined ? 'this pod' : `the container ${one.container}`}: ${reclaimedAmountText(one)}.`,
    ),
    'It takes only unprotected cache, which normally means cache beyond the memory request. That slows a program down only if it needs the same data again, in which case it needs a higher request.',
  ];
  return [{ heading: 'Page cache', sentences }];
}
