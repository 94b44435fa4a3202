// How a plan handles, and warns about, running pods that are missing from the pod list. The sums of kubepods and its tiers omit their
// requests, so an empty list or another node's would remove their protection.

import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { Warning } from '#cgroup/warning.ts';
import { type NotLowered, sumKeys, summedFiles } from '#cgroup/write/incomplete-sums.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { PlanInputs } from './plan-inputs.ts';

type Node = Pick<PlanInputs, 'policy' | 'layout'>;

export const LIST_IS_INCOMPLETE = 'the pod list is incomplete';

export function unlistedPodWarnings({ unlistedPods = 0, layout }: PlanInputs): readonly Warning[] {
  const message = unlistedText(unlistedPods, layout);
  return unlistedPods === 0 ? [] : [{ code: 'pods-not-listed', message, cgroup: layout.kubepods, pod: null }];
}

/**
 * The sums that the agent does not lower while the pod list is incomplete. If no requests are protected, no value is a sum, so
 * earlier reservations can still be cleared.
 */
export function sumsWithUnlistedPods({ policy: { scheme }, layout }: Node): NotLowered | undefined {
  return protectsRequests(scheme) ? { files: sumKeys(scheme, layout), why: LIST_IS_INCOMPLETE } : undefined;
}

/** What the agent reports while it manages Memory QoS with an incomplete pod list. */
export function unlistedFailureText(count: number, { policy: { scheme }, layout }: Node): string {
  const meanwhile = `; meanwhile no ${summedFiles(scheme).join(' or ')} of ${layout.kubepods} and its tiers is lowered`;
  return `${unlistedText(count, layout)}${protectsRequests(scheme) ? meanwhile : ''}`;
}

function unlistedText(count: number, { kubepods }: CgroupLayout): string {
  return `pod cgroups below ${kubepods} that match no pod in the list: ${count}; their requests are missing in the sums, so check that the list is complete and for this node`;
}
