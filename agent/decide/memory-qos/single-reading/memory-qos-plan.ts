import type { Lru } from '#agent/model/node.ts';
import { counted } from '#agent/text/human.ts';
import {
  absoluteAllocatableBytes,
  reservedCgroups,
  statusAllocatableBytes,
} from '#cgroup/memory-qos/allocatable.ts';
import { ancestorShortfalls, requiredProtections } from '#cgroup/memory-qos/ancestors.ts';
import { type EffectiveProtection, effectiveProtection } from '#cgroup/memory-qos/effective.ts';
import type { DesiredValue, QosInputs } from '#cgroup/memory-qos/model.ts';
import { entryKey, type PlanEntry, type PlanSummary, summarize } from '#cgroup/plan/diff.ts';
import { isProtectionFile, type Limit } from '#cgroup/tree/memory-files.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import type { CgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { API_VERSION } from '#config/api-version.ts';
import type { CgroupDriver } from '#config/kubelet/settings.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import { defined } from '#config/text/defined.ts';
import { ancestorWarnings } from '../ancestor-warnings.ts';
import { type ThrottlingOutlook, throttlingOutlook } from '../outlook.ts';
import type { PlanInputs, PlannedMachine } from '../plan-inputs.ts';
import { planWarnings } from '../plan-warnings.ts';
import { NO_PLAN, nextPlan, planPod } from '../planner.ts';
import { qosPods } from '../qos-pods.ts';
import { usageWarnings } from '../usage-plan.ts';
import { plannedEntries } from './entries.ts';
import { firstReading } from './first-reading.ts';

/** The node the plan was computed for; unknown fields are absent. */
interface PlannedNode {
  readonly memoryCapacityBytes?: bigint;
  readonly memoryAllocatableBytes?: bigint;
  readonly statusAllocatableBytes?: bigint;
  readonly pageSizeBytes: number;
  readonly cgroupDriver: CgroupDriver;
  readonly kernelRelease?: string;
  readonly memoryRecursiveProt?: boolean;
  readonly lru?: Lru;
}

interface PlannedPolicy
  extends Pick<
    MemoryQosPolicy,
    | 'memoryThrottlingFactor'
    | 'memoryReservationPolicy'
    | 'protection'
    | 'protectsByDefault'
    | 'leftToKubelet'
  > {
  /** The release whose rules apply, such as `1.34`; absent for the default one. */
  readonly kubeletVersion?: string;
  readonly kubeletSetsSums?: true;
}

/** The document of `nodeqos plan` (kind MemoryQosPlan). */
export interface MemoryQosPlan {
  readonly apiVersion: typeof API_VERSION;
  readonly kind: 'MemoryQosPlan';
  readonly node: PlannedNode;
  readonly policy: PlannedPolicy;
  /** In write order. */
  readonly entries: readonly PlanEntry[];
  readonly summary: PlanSummary;
  readonly warnings: readonly Warning[];
  /** Absent offline. */
  readonly effective?: readonly EffectiveProtection[];
  readonly throttling: ThrottlingOutlook;
}

/** Computes the plan. Deterministic, and independent of the order of the pods. */
export function memoryQosPlan(inputs: PlanInputs): MemoryQosPlan {
  const { machine, policy, snapshot, layout, tree } = inputs;
  const { desired: all, warnings } = desiredValues(inputs);
  const desired = all.filter(({ isService }) => isService !== true);
  const { entries, notLowered, unreadable } = plannedEntries(all, inputs);
  const written = desired.filter((value) => !notLowered.has(entryKey(value)));
  const effective = snapshot === undefined ? undefined : effectiveAfter(written, snapshot, machine);
  const read = [...inputs.warnings, ...distinct([...(snapshot?.warnings ?? []), ...unreadable])];
  return {
    apiVersion: API_VERSION,
    kind: 'MemoryQosPlan',
    node: plannedNode(inputs),
    policy: plannedPolicy(policy),
    entries,
    summary: summarize(entries),
    warnings: [
      ...read,
      ...warnings,
      ...planWarnings(inputs, effective, desired),
      ...ancestorWarnings(
        tree ? ancestorShortfalls(requiredProtections(desired, layout.kubepods), tree) : [],
      ),
      ...postponedWarnings((inputs.unlistedPods ?? 0) > 0 ? notLowered.size : 0),
    ],
    ...defined({ effective }),
    throttling: throttlingOutlook(entries, inputs),
  };
}

/** The `planWarnings` of the plan for these inputs, without comparing its values with the files. */
export function warningsOfPlan(inputs: PlanInputs): readonly Warning[] {
  const { snapshot, machine } = inputs;
  if (snapshot === undefined) return planWarnings(inputs, undefined);
  const { desired } = desiredValues(inputs);
  return planWarnings(inputs, effectiveAfter(desired, snapshot, machine), desired);
}

function plannedPolicy(policy: MemoryQosPolicy): PlannedPolicy {
  const { memoryThrottlingFactor, memoryReservationPolicy, protection, kubeletMinor, protectsByDefault } =
    policy;
  return {
    memoryThrottlingFactor,
    memoryReservationPolicy,
    protection,
    ...(kubeletMinor === undefined ? {} : { kubeletVersion: `1.${kubeletMinor}` }),
    ...defined({
      protectsByDefault,
      leftToKubelet: policy.leftToKubelet,
      kubeletSetsSums: policy.scheme.kubeletSetsSums,
    }),
  };
}

/** The snapshot and the comparison read some of the same files, and so can give the same warning. */
function distinct(warnings: readonly Warning[]): readonly Warning[] {
  return [...new Map(warnings.map((one) => [one.message, one])).values()];
}

function postponedWarnings(count: number): readonly Warning[] {
  const values = counted(
    BigInt(count),
    'value of memory.min or memory.low is',
    'values of memory.min and memory.low are',
  );
  const message = `${values} not lowered, since the list of pods is incomplete; supply the complete list, or remove protection with nodeqos reset`;
  return count === 0 ? [] : [warning('protection-not-lowered', message)];
}

/** The desired values and per-pod warnings: the part of a plan that needs no comparison with current limits. */
export function desiredValues(inputs: PlanInputs): {
  readonly desired: readonly DesiredValue[];
  readonly warnings: readonly Warning[];
} {
  const { layout, machine, policy, snapshot, tree } = inputs;
  const listed = qosPods(inputs.pods, layout, snapshot, { overrides: policy.overrides, tree });
  const formulas = qosInputs(inputs);
  const context = { inputs: formulas, tree, isRecursive: machine.memoryRecursiveProt };
  const plans = listed.pods.map((pod) => planPod(pod, context));
  const reading = firstReading(
    plans.map(({ pod }) => pod),
    inputs,
    formulas,
  );
  // A running agent may have removed the services' protection in a shortage, and restores it only once more memory is free.
  const areServicesLifted = reading.services?.usage.every(({ low }) => parseCounter(low) === 0n) === true;
  const before = { ...NO_PLAN, usage: { ...NO_PLAN.usage, areServicesLifted } };
  const { values, usage } = nextPlan(before, plans, reading, formulas);
  return {
    desired: values.map(plannedOnce),
    warnings: [
      ...listed.warnings,
      ...plans.flatMap(({ ofLimits }) => ofLimits),
      ...plans.flatMap(({ ineffective }) => ineffective),
      ...usageWarnings(usage),
    ],
  };
}

/** Removes `followsUsage` from all but the services' values, since the plan's document marks only those as usage-based. */
function plannedOnce(value: DesiredValue): DesiredValue {
  const { followsUsage, ...once } = value;
  return followsUsage === true && value.isService !== true ? once : value;
}

/** The inputs of the formulas, other than the pods. */
export function qosInputs(inputs: PlanInputs): QosInputs {
  const { kubelet, layout, machine, policy, snapshot } = inputs;
  return {
    node: {
      allocatableBytes: plannedNode(inputs).memoryAllocatableBytes,
      pageSizeBytes: machine.pageSizeBytes,
      capacityBytes: machine.memoryCapacityBytes,
      swapTotalBytes: machine.swapTotalBytes,
      reserved: reservedCgroups(kubelet, layout),
      current: snapshot?.byCgroup,
      unwritable: machine.ownNamespaceRoot,
      hasAgent: inputs.hasAgent,
    },
    policy,
    layout,
  };
}

function plannedNode(inputs: PlanInputs): PlannedNode {
  const { machine, nodeObject, kubelet, layout } = inputs;
  const capacity = machine.memoryCapacityBytes ?? nodeObject?.memoryCapacityBytes;
  const allocatable = capacity === undefined ? undefined : absoluteAllocatableBytes(capacity, kubelet);
  const status = statusAllocatable(inputs, capacity);
  return {
    ...defined({
      memoryCapacityBytes: capacity,
      memoryAllocatableBytes: allocatable,
      statusAllocatableBytes: status,
    }),
    pageSizeBytes: machine.pageSizeBytes,
    cgroupDriver: layout.driver,
    ...defined({
      kernelRelease: machine.kernelRelease,
      memoryRecursiveProt: machine.memoryRecursiveProt,
      lru: machine.lru,
    }),
  };
}

/** The node's allocatable memory: the value in the Node's status if there is one, and otherwise computed from the settings. */
function statusAllocatable(inputs: PlanInputs, capacity: bigint | undefined): bigint | undefined {
  const { nodeObject, machine, kubelet, thresholds } = inputs;
  if (nodeObject?.memoryAllocatableBytes !== undefined) {
    return nodeObject.memoryAllocatableBytes;
  }
  const hugepages = machine.hugepagesBytes ?? nodeObject?.hugepagesCapacityBytes ?? 0n;
  return capacity === undefined
    ? undefined
    : statusAllocatableBytes(capacity, kubelet, thresholds, hugepages);
}

/** Effective protection once the plan is written: desired values where there are some, current ones elsewhere. */
function effectiveAfter(
  desired: readonly DesiredValue[],
  snapshot: CgroupSnapshot,
  machine: PlannedMachine,
): readonly EffectiveProtection[] {
  const planned = {
    'memory.min': new Map<string, Limit>(),
    'memory.low': new Map<string, Limit>(),
  };
  for (const { cgroup, file, desired: limit, needsRequest } of desired) {
    if (cgroup !== null && isProtectionFile(file) && needsRequest !== true) {
      planned[file].set(cgroup, limit);
    }
  }
  return effectiveProtection(snapshot, {
    recursive: machine.memoryRecursiveProt,
    pageSizeBytes: machine.pageSizeBytes,
    planned: (cgroup, file) => planned[file].get(cgroup),
  });
}
