// How a plan handles, and warns about, pods whose requests are unknown.

import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { type NotLowered, sumKeys } from '#cgroup/write/incomplete-sums.ts';
import type { PlanInputs } from './plan-inputs.ts';

/** The message names no pod, so that the agent does not log it again whenever a pod comes or goes. `plan` lists the values. */
const MESSAGE =
  'the pod source does not report the memory requests of some pods, so the values that depend on them are left as they are; set api.kubeconfig, as "Unknown requests" in docs/reference/pods.md describes';

/** Warns only if a container's value is affected, so a pod whose containers have not started yet causes no warning. */
export function unknownRequestWarnings(values: readonly DesiredValue[]): readonly Warning[] {
  const isAffected = values.some(({ needsRequest, level }) => needsRequest === true && level === 'container');
  return isAffected ? [warning('values-left', MESSAGE)] : [];
}

/** If the sums of kubepods and the Burstable tier lack a request, they are raised to the known ones, but not lowered. */
export function sumsWithUnknownRequests(
  values: readonly DesiredValue[],
  { policy, layout }: Pick<PlanInputs, 'policy' | 'layout'>,
): NotLowered | undefined {
  return values.some(({ needsRequest, file }) => needsRequest === true && isProtectionFile(file))
    ? { files: sumKeys(policy.scheme, layout), why: 'a request is not known' }
    : undefined;
}
