// Connects the planner (decide/memory-qos/planner.ts) to what it reads, and keeps its last step.

import { limitSummaries, shortfallsToReport } from '#agent/decide/memory-qos/agent-warnings.ts';
import { ancestorWarnings } from '#agent/decide/memory-qos/ancestor-warnings.ts';
import { ineffectiveValueSummaries } from '#agent/decide/memory-qos/ineffective-values.ts';
import { qosInputs } from '#agent/decide/memory-qos/node-plan.ts';
import { oomRiskWarnings } from '#agent/decide/memory-qos/oom-risk.ts';
import type { PlanInputs } from '#agent/decide/memory-qos/plan-inputs.ts';
import { sumKeys, unlistedPods, unlistedSums } from '#agent/decide/memory-qos/plan-warnings.ts';
import {
  hasChanged,
  isWritable,
  NO_USAGE_PLAN,
  nextUsagePlan,
  serviceValues,
  type UsageReading,
  usageWarnings,
  withUsageBasedValues,
} from '#agent/decide/memory-qos/planner.ts';
import { isOverdrawn } from '#agent/decide/memory-qos/rest.ts';
import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import { areSumsIncomplete, unknownRequestWarnings } from '#agent/decide/memory-qos/unknown-requests.ts';
import {
  kubeletSizes,
  type WritingKubelet,
  withoutKubeletSums,
} from '#agent/decide/memory-qos/writing-kubelet.ts';
import type { Pod } from '#agent/model/pod.ts';
import { LowReader } from '#agent/observe/memory-qos/low-reader.ts';
import { MinReader } from '#agent/observe/memory-qos/min-reader.ts';
import { type PlannedPods, PodPlans } from '#agent/observe/memory-qos/pod-plans.ts';
import { ServiceReader } from '#agent/observe/memory-qos/service-reader.ts';
import type { UsageReader } from '#agent/observe/memory-qos/usage-reader.ts';
import type { Desired, MemoryQosRules } from '#agent/run/memory-qos/reconciler.ts';
import { protectionClaims, type Shortfall, shortfalls } from '#cgroup/memory-qos/ancestors.ts';
import { nodeValues } from '#cgroup/memory-qos/desired.ts';
import type { DesiredValue, QosInputs } from '#cgroup/memory-qos/model.ts';
import { releaseRules } from '#cgroup/memory-qos/releases.ts';
import { splitByKnownRequest } from '#cgroup/memory-qos/unknown-requests.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { followsUsage, isSafeSoft } from '#config/policy.ts';

type Configured = Omit<PlanInputs, 'pods' | 'snapshot' | 'warnings'>;

/**
 * The values that the agent wants, for one pod list after another. `warn` is told of the first pods that those put at risk: the
 * remedy is the same for all, and Jobs would otherwise repeat it.
 */
export function desiredLimits(
  configured: Configured,
  tree: FileTree,
  runningKubelet: () => WritingKubelet | undefined = () => undefined,
  warn: (message: string) => void = () => undefined,
): MemoryQosRules['desired'] {
  const limits = new DesiredLimits(configured, tree);
  let hasWarned = false;
  return (pods, atMs, left = {}) => {
    const desired = limits.of(pods, runningKubelet(), left, atMs);
    const inputs = { ...configured, pods, snapshot: undefined, warnings: [] };
    for (const { message } of hasWarned ? [] : oomRiskWarnings(desired.values, inputs)) {
      warn(message);
      hasWarned = true;
    }
    return desired;
  };
}

class DesiredLimits {
  readonly #configured: Configured;
  readonly #tree: FileTree;
  readonly #inputs: QosInputs;
  readonly #pods: PodPlans;
  /** The readers of the usage that values follow; empty if none does. */
  readonly #readers: readonly UsageReader[];
  #plan = NO_USAGE_PLAN;
  #told: readonly Shortfall[] = [];
  /** The value that replaces a requested one. It stays the same object while it can, since the file of a new one is read again. */
  readonly #replacements = new WeakMap<DesiredValue, DesiredValue>();

  constructor(configured: Configured, tree: FileTree) {
    this.#configured = configured;
    this.#tree = tree;
    this.#inputs = inputsOf(configured);
    this.#pods = new PodPlans(configured, this.#inputs, tree);
    this.#readers = usageReaders(configured, this.#inputs, tree);
  }

  of(pods: readonly Pod[], kubelet: WritingKubelet | undefined, left: MemoryLeft, atMs: number): Desired {
    const { layout, policy } = this.#configured;
    const planned = this.#pods.of(pods, atMs);
    const { snapshot } = planned;
    const { known, left: unknown } = splitByKnownRequest(planned.values);
    const requested = [...nodeValues(planned.pods, inputsOf(this.#configured, snapshot)), ...known].filter(
      (value) => isWritable(value, this.#inputs),
    );
    for (const reader of this.#readers) reader.list(planned.pods);
    this.#step(left, atMs);
    const values = this.#followed(requested);
    const toWrite = (ofPods: readonly DesiredValue[]): readonly DesiredValue[] => [
      ...withoutKubeletSums(ofPods, kubelet),
      ...serviceValues(this.#plan),
    ];
    const unlisted = unlistedPods({ pods, snapshot, layout, tree: this.#tree });
    return {
      values: toWrite(values),
      sizeOf: planned.sizeOf,
      left: unknown,
      ...(areSumsIncomplete(unknown) && { notLowered: sumKeys(policy, layout) }),
      ...unlistedSums(unlisted?.message, policy, layout),
      ...(kubelet && kubeletSizes(planned.pods, kubelet, this.#inputs)),
      warnings: [...(kubelet?.warnings ?? []), ...this.#warnings(values, planned)],
      followUsage: (nowMs, leftNow = {}) =>
        this.#step(leftNow, nowMs) ? toWrite(this.#followed(requested)) : undefined,
      isOverdrawn: (spareBytes) => isOverdrawn(this.#plan.mins?.node, spareBytes),
    };
  }

  /** Takes the planner's next step, and returns whether that has changed a value. */
  #step(left: MemoryLeft, atMs: number): boolean {
    if (this.#readers.length === 0) return false;
    const before = this.#plan;
    const reading: UsageReading = { left };
    for (const reader of this.#readers) Object.assign(reading, reader.read(before, left, atMs));
    this.#plan = nextUsagePlan(before, reading, this.#inputs);
    return hasChanged(before, this.#plan);
  }

  #followed(requested: readonly DesiredValue[]): readonly DesiredValue[] {
    const values = withUsageBasedValues(requested, this.#plan, this.#inputs);
    if (this.#plan.mins === undefined) return values;
    return requested.map((original, index) => {
      const value = values[index] ?? original;
      if (value === original) return value;
      const known = this.#replacements.get(original);
      if (known?.desired === value.desired && known.loan === value.loan) return known;
      this.#replacements.set(original, value);
      return value;
    });
  }

  #warnings(values: readonly DesiredValue[], planned: PlannedPods): readonly string[] {
    const { ofLimits, ineffective } = planned;
    const claims = protectionClaims(values, this.#configured.layout.kubepods);
    this.#told = shortfallsToReport(this.#told, shortfalls(claims, this.#tree));
    return [
      ...unknownRequestWarnings(planned.values).map(({ message }) => message),
      ...ancestorWarnings(this.#told).map(({ message }) => message),
      ...limitSummaries(ofLimits),
      ...usageWarnings(this.#plan).map(({ message }) => message),
      ...ineffectiveValueSummaries(ineffective),
    ];
  }
}

function inputsOf(configured: Configured, snapshot?: CgroupSnapshot): QosInputs {
  return qosInputs({ ...configured, pods: [], snapshot, warnings: [] });
}

function usageReaders(configured: Configured, inputs: QosInputs, tree: FileTree): readonly UsageReader[] {
  const { policy, machine } = configured;
  const isFollowed = followsUsage(policy);
  return [
    ...(isFollowed && releaseRules(policy).isTiered ? [new LowReader(inputs, tree)] : []),
    ...(isFollowed && !isSafeSoft(policy) ? [new MinReader(inputs, tree)] : []),
    ...(policy.protectsServices ? [new ServiceReader(configured, tree, machine.pageSizeBytes)] : []),
  ];
}
