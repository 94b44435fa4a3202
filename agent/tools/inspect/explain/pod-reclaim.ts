import { podName } from '#agent/decide/pods/pod.ts';
import type { LimitedPod, ReclaimedFrom, ReportedAgentState } from '#agent/model/agent-state.ts';
import type { Pod } from '#agent/model/pod.ts';
import { floodLimitText } from '#agent/text/flood-limit.ts';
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

export function floodLimitOf(pod: Pod, agent: ReportedAgentState | undefined): LimitedPod | undefined {
  return agent?.keepFree?.limitedPods?.find((one) => one.pod === podName(pod));
}

export function reclaimSections(
  containers: readonly ReclaimedFrom[] | undefined,
  floodLimit?: LimitedPod,
): readonly Section[] {
  if (containers === undefined && floodLimit === undefined) return [];
  const sentences = [
    ...(containers ?? []).map(
      (one) =>
        `To keep memory free on the node, nodeqos has been reclaiming page cache from ${one.container === undefined ? 'this pod' : `the container ${one.container}`}: ${reclaimedAmountText(one)}.`,
    ),
    'It takes only unprotected cache, which normally means cache beyond the memory request. That slows a program down only if it needs the same data again, in which case it needs a higher request.',
    ...(floodLimit === undefined
      ? []
      : [
          `The pod reads so fast that it has had ${floodLimitText(floodLimit)}. It therefore replaces its own page cache, with its own CPU time. The agent lifts that limit if the pod writes files, or has nearly replaced its cache with allocated memory.`,
        ]),
  ];
  return [{ heading: 'Page cache', sentences }];
}
