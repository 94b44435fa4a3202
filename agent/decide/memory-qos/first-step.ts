// The planner's first step, for `plan` and `apply`: what an agent that starts now would write for the services, and for
// the pods under Soft.
//
// Under TieredReservation or Hard, that step lends the pods memory.min which only a running agent can take back. There a single reading
// is planned by cgroup/memory-qos/safe-plan.ts instead.

import { readClaims } from '#cgroup/memory-qos/cap.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { leftToAgent } from '#cgroup/memory-qos/safe-plan.ts';
import { readServices } from '#cgroup/memory-qos/services.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import type { Warning } from '#cgroup/warning.ts';
import { isSafeSoft } from '#config/policy.ts';
import type { PlanInputs } from './plan-inputs.ts';
import {
  NO_USAGE_PLAN,
  nextUsagePlan,
  type ParentsReading,
  serviceValues,
  type UsageReading,
  usageWarnings,
  withUsageBasedValues,
} from './planner.ts';
import { protectedServices } from './protected-services.ts';

/** Applies the planner's first step to the values that follow from the requests. Returns the result and that step's warnings. */
export function afterFirstStep(
  requested: readonly DesiredValue[],
  pods: readonly QosPod[],
  inputs: PlanInputs,
  formulas: QosInputs,
): { readonly values: readonly DesiredValue[]; readonly warnings: readonly Warning[] } {
  const reading = firstReading(pods, inputs, formulas);
  // A running agent may have removed the services' protection in a shortage, and restores it only once more memory is free.
  const areServicesLifted = reading.services?.usage.every(({ low }) => parseCounter(low) === 0n) === true;
  const plan = nextUsagePlan({ ...NO_USAGE_PLAN, areServicesLifted }, reading, formulas);
  const ofPods = withUsageBasedValues(requested, plan, formulas).map((value) => plannedOnce(value, inputs));
  return {
    values: [...ofPods, ...serviceValues(plan)],
    warnings: usageWarnings(plan),
  };
}

function firstReading(pods: readonly QosPod[], inputs: PlanInputs, formulas: QosInputs): UsageReading {
  const { left = {}, tree, machine, policy, journal } = inputs;
  const parents = isSafeSoft(policy) ? parentsIn(pods, inputs) : undefined;
  if (tree === undefined) return { left, parents };
  // The cap on the parents' memory.low is temporary, and without an agent nothing would remove it again.
  const mayCap = parents !== undefined && inputs.withoutAgent !== true;
  return {
    left,
    parents,
    claims: mayCap ? readClaims(tree, pods, formulas) : undefined,
    services: {
      usage: readServices(tree, protectedServices(inputs, tree), machine.pageSizeBytes),
      own: { journal, tree },
    },
  };
}

function parentsIn(pods: readonly QosPod[], { snapshot, layout }: PlanInputs): ParentsReading {
  const cgroups = snapshot?.byCgroup;
  const usageOf = ({ cgroup }: QosPod): bigint | undefined => {
    const reading = cgroups?.get(cgroup ?? '');
    // A pod that has no cgroup in the tree yet uses nothing.
    return cgroups !== undefined && reading === undefined ? 0n : reading?.currentBytes;
  };
  return {
    usageBytes: new Map(pods.map((pod) => [pod, usageOf(pod)])),
    written: {
      rootLow: cgroups?.get(layout.kubepods)?.low,
      burstableLow: cgroups?.get(layout.burstable)?.low,
    },
  };
}

/** A value for a one-time plan. If an agent is running, the plan keeps the memory.low that it has given kubepods or a tier. */
function plannedOnce(value: DesiredValue, { hasAgent, snapshot }: PlanInputs): DesiredValue {
  const { followsUsage, ...once } = value;
  if (followsUsage !== true) return value;
  const current = snapshot?.byCgroup.get(value.cgroup ?? '')?.low;
  const isWritten = typeof current === 'bigint' && current > 0n;
  if (hasAgent !== true || !isWritten) return once;
  const { limit, reason } = leftToAgent(value, current);
  return { ...once, desired: limit, reason };
}
