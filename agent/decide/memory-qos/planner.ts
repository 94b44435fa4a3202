// The one way from a scheme (config/scheme.ts), the pods and a reading of their usage to the values of a node.
//
// `plan` and `apply` take one step (node-plan.ts). The agent takes one for each new reading, and keeps the plans of unchanged pods.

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

/** The values of one pod and its containers that follow from requests and limits, memory.high among them. */
export interface PodPlan {
  /** The pod with the limits that are in force. */
  readonly pod: QosPod;
  readonly values: readonly DesiredValue[];
  /** Warnings about limits that are not in force. */
  readonly ofLimits: readonly Warning[];
  /** Warnings about values that cannot reach the processes. */
  readonly ineffective: readonly Warning[];
}

export interface PodContext {
  readonly inputs: QosInputs;
  /** Undefined for an offline plan. */
  readonly tree: FileTree | undefined;
  /** The mount has memory_recursiveprot. */
  readonly isRecursive: boolean | undefined;
}

/** An unchanged pod keeps the values of its plan `before`. */
export function planPod(
  listed: QosPod,
  { inputs, tree, isRecursive }: PodContext,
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

export interface NodePlan {
  /** Every value of the node: those of kubepods and the tiers, of the pods, and of the system's services. */
  readonly values: readonly DesiredValue[];
  readonly usage: UsagePlan;
  readonly pods: readonly PodPlan[];
  /** The values that follow from requests alone. */
  readonly requested: readonly DesiredValue[];
  /** The usage-based values that replace some of those. */
  readonly replacements: ReadonlyMap<DesiredValue, DesiredValue>;
}

export const NO_PLAN: NodePlan = {
  values: [],
  usage: NO_USAGE_PLAN,
  pods: [],
  requested: [],
  replacements: new Map(),
};

/** A value that does not change stays the same object, and so does `values`: the agent reads the file of each new one again. */
export function nextPlan(
  before: NodePlan,
  pods: readonly PodPlan[],
  reading: UsageReading,
  inputs: QosInputs,
): NodePlan {
  const usage = nextUsagePlan(before.usage, reading, inputs);
  if (pods === before.pods && !hasChanged(before.usage, usage)) return { ...before, usage };
  const requested = pods === before.pods ? before.requested : requestedValues(pods, inputs);
  const byFile = usageBasedValues(usage, inputs);
  const replacements = new Map<DesiredValue, DesiredValue>();
  const followed = requested.map((value) => {
    const change = byFile[value.file]?.get(value.cgroup ?? '');
    if (change === undefined) return value;
    const known = before.replacements.get(value);
    const isSame = known?.desired === change.desired && known.loan === change.loan;
    const replacement = isSame ? known : { ...value, ...change };
    replacements.set(value, replacement);
    return replacement;
  });
  return { values: [...followed, ...serviceValues(usage)], usage, pods, requested, replacements };
}

function requestedValues(plans: readonly PodPlan[], inputs: QosInputs): readonly DesiredValue[] {
  const ofNode = nodeValues(
    plans.map(({ pod }) => pod),
    inputs,
  );
  // Under nsdelegate, the kernel forbids writes to the container that nodeqos runs in. Its pod's values protect it.
  return [...ofNode, ...plans.flatMap(({ values }) => values)].filter(
    ({ cgroup }) => cgroup !== inputs.node.unwritable,
  );
}
