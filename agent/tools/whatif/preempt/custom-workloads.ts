// Builds the `not-known` plans for results that depend on the pods of a custom resource.

import { GroupTree } from '#agent/decide/pods/group-tree.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import type { CustomWorkload } from '../read/custom-resources.ts';
import type { SnapshotRead } from '../read/read-snapshot.ts';
import { emptyGroupPlan } from '../rules/group/group-plan.ts';
import { blocker } from '../rules/notice.ts';
import type { PodReference } from '../rules/preempt/pending-pod.ts';
import { emptyPlan, type PlanCore, type PreemptionPlan } from '../rules/preempt/preemption-plan.ts';
import type { PreemptorReference } from './preemptor.ts';

const HOW_TO_ASK =
  'to ask anyway, pass a Deployment or Job with the same pod template in its place, or create it and ask about its pending pods or their group by name';

/** `subject` names one or more custom resources. */
export function whyNotModelled(subject: string): string {
  return `the pods of ${subject} come from a controller that nodeqos does not model; ${HOW_TO_ASK}`;
}

/** Undefined unless `--pod` means a custom resource. */
export function customWorkloadPlan(
  wanted: PreemptorReference,
  read: SnapshotRead,
): PreemptionPlan | undefined {
  const named = read.customWorkloads.filter(
    (one) => podName(one) === podName(wanted) && (wanted.kind ?? one.kind) === one.kind,
  );
  if (named.length === 0) return undefined;
  return notKnownPlan(named, emptyPlan('not-known', ''));
}

/** Undefined unless a custom resource that is applied beside the group may create members of it. */
export function customMembersPlan(group: PodReference, read: SnapshotRead): PreemptionPlan | undefined {
  const { snapshot, workloads, customWorkloads } = read;
  const beside = customWorkloads.filter((one) => one.isToApply && one.namespace === group.namespace);
  if (beside.length === 0) return undefined;
  const tree = new GroupTree(snapshot);
  const hasMembers = [...snapshot.pods, ...workloads.map(({ template }) => template)].some((pod) =>
    tree.groupsOf(pod).some((one) => podName(one) === podName(group)),
  );
  const creators = beside.filter((one) => one.hasPodTemplate || !hasMembers);
  const exists = [...snapshot.podGroups, ...snapshot.compositePodGroups].some(
    (one) => podName(one) === podName(group),
  );
  return exists && creators.length > 0 ? notKnownPlan(creators, emptyGroupPlan('not-known', '')) : undefined;
}

/** A `not-known` plan. Its reason is left empty, because `decidedByBlockers` later takes it from the blocker. */
function notKnownPlan(resources: readonly CustomWorkload[], empty: PlanCore): PreemptionPlan {
  const labels = [...new Set(resources.map((one) => `${one.kind} ${podName(one)}`))];
  return {
    ...empty,
    notModelled: [...new Set(resources.map(({ kind }) => kind))],
    warnings: [blocker('custom-resource', 'not-known', whyNotModelled(truncatedList(labels)))],
  };
}
