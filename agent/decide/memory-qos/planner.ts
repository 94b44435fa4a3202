// Computes all Memory QoS values of a node from a scheme (config/scheme.ts), the pods and a reading of their usage.
//
// `plan` and `apply` run the planner once (single-reading/). The agent runs it for each new reading, and reuses the plans of unchanged
// pods.

import { nodeValues, podValues } from '#cgroup/memory-qos/desired.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { Warning } from '#cgroup/warning.ts';
import { ineffectiveValueWarnings } from './ineffective-values.ts';
import { withCgroupLimits } from './limits-in-force.ts';
import {
  hasChanged,
  NO_USAGE_PLAN,
  nextUsagePlan,
  serviceValues,
  type UsagePlan,
  type UsageReading,
  usageBasedValues,
} from './usage-plan.ts';

/** The values of one pod and its containers that are computed from requests and limits, including memory.high. */
export interface PodPlan {
  /** The pod with the limits that are in force. */
  readonly pod: QosPod;
  readonly values: readonly DesiredValue[];
  /** Warnings about limits that are not in force. */
  readonly ofLimits: readonly Warning[];
  /** Warnings about values that cannot reach the processes. */
  readonly ineffective: readonly Warning[];
}

export interface PodPlanContext {
  readonly inputs: QosInputs;
  /** Undefined for an offline plan. */
  readonly tree: FileTree | undefined;
  /** The mount has memory_recursiveprot. */
  readonly isRecursive: boolean | undefined;
}

/** Plans one pod. If the pod is unchanged, the values of its previous plan, `before`, are reused. */
export function planPod(
  listed: QosPod,
  { inputs, tree, isRecursive }: PodPlanContext,
  before?: PodPlan,
): PodPlan {
  const { pod, warnings } = tree ? withCgroupLimits(listed, { inputs, tree }) : { pod: listed, warnings: [] };
  return {
    pod,
    values: pod === before?.pod ? before.values : podValues(pod, inputs),
    ofLimits: warnings,
    ineffective: tree ? ineffectiveValueWarnings(pod, { inputs, tree, isRecursive }) : [],
  };
}

/** The result of one step of the planner, which its next step starts from. */
export interface PlannerState {
  /** Every value of the node: those of kubepods and the tiers, of the pods, and of the system's services. */
  readonly values: readonly DesiredValue[];
  readonly usage: UsagePlan;
  readonly pods: readonly PodPlan[];
  /** The values that are computed from requests alone. */
  readonly requested: readonly DesiredValue[];
  /** The usage-based values, each keyed by the value in `requested` that it replaces. */
  readonly replacements: ReadonlyMap<DesiredValue, DesiredValue>;
}

export const NO_PLAN: PlannerState = {
  values: [],
  usage: NO_USAGE_PLAN,
  pods: [],
  requested: [],
  replacements: new Map(),
};

/**
 * Computes the next plan. An unchanged value keeps its object identity, and so does `values` if nothing has changed, because the
 * agent rereads the cgroup file for every new object.
 */
export function nextPlan(
  before: PlannerState,
  pods: readonly PodPlan[],
  reading: UsageReading,
  inputs: QosInputs,
): PlannerState {
  const usage = nextUsagePlan(before.usage, reading, inputs);
  if (pods === before.pods && !hasChanged(before.usage, usage)) return { ...before, usage };
  const requested = pods === before.pods ? before.requested : requestedValues(pods, inputs);
  const byFile = usageBasedValues(usage, inputs);
  const replacements = new Map<DesiredValue, DesiredValue>();
  const withUsage = requested.map((value) => {
    const change = byFile[value.file]?.get(value.cgroup ?? '');
    if (change === undefined) return value;
    const known = before.replacements.get(value);
    const isSame = known?.desired === change.desired && known.pinning === change.pinning;
    const replacement = isSame ? known : { ...value, ...change };
    replacements.set(value, replacement);
    return replacement;
  });
  return { values: [...withUsage, ...serviceValues(usage)], usage, pods, requested, replacements };
}

function requestedValues(plans: readonly PodPlan[], inputs: QosInputs): readonly DesiredValue[] {
  const ofNode = nodeValues(
    plans.map(({ pod }) => pod),
    inputs,
  );
  // Omit the container that nodeqos runs in, since nsdelegate forbids writes to it. The values of its pod protect it.
  return [...ofNode, ...plans.flatMap(({ values }) => values)].filter(
    ({ cgroup }) => cgroup !== inputs.node.unwritable,
  );
}
