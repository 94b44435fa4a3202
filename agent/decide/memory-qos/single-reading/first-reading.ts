// Takes the single usage reading from which `plan` and `apply` compute their values.
//
// The reading omits the input for a usage-based memory.min. That value would pin page cache, which only a running agent can release
// in a shortage. cgroup/memory-qos/usage-based-min/single-reading-plan.ts plans memory.min for these commands instead.

import { readProtectedUsage } from '#cgroup/memory-qos/cap.ts';
import type { QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { readServices } from '#cgroup/memory-qos/services.ts';
import type { PlanInputs } from '../plan-inputs.ts';
import { protectedServices } from '../protected-services.ts';
import type { ParentsReading, UsageReading } from '../usage-plan.ts';

export function firstReading(pods: readonly QosPod[], inputs: PlanInputs, formulas: QosInputs): UsageReading {
  const { left = {}, tree, machine, policy, journal } = inputs;
  const parents = policy.scheme.capsLow ? parentsIn(pods, inputs) : undefined;
  if (tree === undefined) return { left, parents };
  // The cap on the parents' memory.low is temporary, and without an agent nothing would remove it again.
  const mayCap = parents !== undefined && inputs.withoutAgent !== true;
  return {
    left,
    parents,
    claims: mayCap ? readProtectedUsage(tree, pods, formulas) : undefined,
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
