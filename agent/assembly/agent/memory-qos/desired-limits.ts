// Connects the planner (decide/memory-qos/planner.ts) to its readers, and keeps the latest plan.

import { limitSummaries, shortfallsToReport } from '#agent/decide/memory-qos/agent-warnings.ts';
import { ancestorWarnings } from '#agent/decide/memory-qos/ancestor-warnings.ts';
import { ineffectiveValueSummaries } from '#agent/decide/memory-qos/ineffective-values.ts';
import { oomRiskWarnings } from '#agent/decide/memory-qos/oom-risk.ts';
import type { PlanInputs } from '#agent/decide/memory-qos/plan-inputs.ts';
import { NO_PLAN, nextPlan, type PodPlan } from '#agent/decide/memory-qos/planner.ts';
import { qosInputs } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import {
  sumsWithUnknownRequests,
  unknownRequestWarnings,
} from '#agent/decide/memory-qos/unknown-requests.ts';
import { sumsWithUnlistedPods } from '#agent/decide/memory-qos/unlisted-pods.ts';
import { pinsTooMuch } from '#agent/decide/memory-qos/usage-based-min/reading-schedule.ts';
import { type UsageReading, usageWarnings } from '#agent/decide/memory-qos/usage-plan.ts';
import {
  kubeletSizes,
  type WritingKubelet,
  withoutKubeletSums,
} from '#agent/decide/memory-qos/writing-kubelet.ts';
import type { Pod } from '#agent/model/pod.ts';
import { LowReader } from '#agent/observe/memory-qos/low-reader.ts';
import { type PlannedPods, PodPlans } from '#agent/observe/memory-qos/pod-plans.ts';
import { ServiceReader } from '#agent/observe/memory-qos/service-reader.ts';
import { MinReader } from '#agent/observe/memory-qos/usage-based-min/min-reader.ts';
import type { UsageReader } from '#agent/observe/memory-qos/usage-reader.ts';
import type { AgentPlan, MemoryQosRules } from '#agent/run/memory-qos/rules.ts';
import {
  type AncestorShortfall,
  ancestorShortfalls,
  requiredProtections,
} from '#cgroup/memory-qos/ancestors.ts';
import type { DesiredValue, QosInputs } from '#cgroup/memory-qos/model.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupSnapshot } from '#cgroup/tree/snapshot.ts';

type Configured = Omit<PlanInputs, 'pods' | 'snapshot' | 'warnings'>;

/**
 * Returns a function that computes the desired cgroup values for each new pod list. `warn` is called only for the first pods that
 * these values put at risk of an OOM kill: the remedy is always the same, and each new Job would otherwise repeat the warning.
 */
export function desiredLimits(
  configured: Configured,
  tree: FileTree,
  runningKubelet: () => WritingKubelet | undefined = () => undefined,
  warn: (message: string) => void = () => undefined,
): MemoryQosRules['desired'] {
  const limits = new DesiredLimits(configured, tree);
  let hasWarned = false;
  return (pods, atMs, left = {}, isListIncomplete = false) => {
    const planned = limits.of(pods, runningKubelet(), left, atMs);
    const unlistedSums = isListIncomplete ? sumsWithUnlistedPods(configured) : undefined;
    const inputs = { ...configured, pods, snapshot: undefined, warnings: [] };
    for (const { message } of hasWarned ? [] : oomRiskWarnings(planned.values, inputs)) {
      warn(message);
      hasWarned = true;
    }
    return { ...planned, notLowered: unlistedSums ?? planned.notLowered };
  };
}

class DesiredLimits {
  readonly #configured: Configured;
  readonly #tree: FileTree;
  readonly #inputs: QosInputs;
  readonly #pods: PodPlans;
  /** The readers that the usage-based values need; empty if there are no such values. */
  readonly #readers: readonly UsageReader[];
  #plan = NO_PLAN;
  #reportedShortfalls: readonly AncestorShortfall[] = [];

  constructor(configured: Configured, tree: FileTree) {
    this.#configured = configured;
    this.#tree = tree;
    this.#inputs = inputsOf(configured);
    this.#pods = new PodPlans(configured, this.#inputs, tree);
    this.#readers = usageReaders(configured, this.#inputs, tree);
  }

  of(pods: readonly Pod[], kubelet: WritingKubelet | undefined, left: MemoryLeft, atMs: number): AgentPlan {
    const planned = this.#pods.of(pods, atMs);
    const { snapshot, plans } = planned;
    const inputs = inputsOf(this.#configured, snapshot);
    const qosPods = plans.map(({ pod }) => pod);
    for (const reader of this.#readers) reader.list(qosPods);
    this.#step(plans, inputs, left, atMs);
    const toWrite = (): readonly DesiredValue[] =>
      withoutKubeletSums(this.#plan.values.filter(isWritable), kubelet);
    const unknown = this.#plan.values.filter(({ needsRequest }) => needsRequest === true);
    return {
      values: toWrite(),
      podPlans: plans,
      sizeOf: planned.sizeOf,
      left: unknown,
      notLowered: sumsWithUnknownRequests(unknown, this.#configured),
      ...(kubelet && kubeletSizes(qosPods, kubelet, this.#inputs)),
      warnings: [...(kubelet?.warnings ?? []), ...this.#warnings(planned)],
      ancestors: this.#reportedShortfalls,
      updateForUsage: (nowMs, leftNow = {}) =>
        this.#step(plans, inputs, leftNow, nowMs) ? toWrite() : undefined,
      isCapped: () => this.#plan.usage.cap !== undefined,
      pinsTooMuch: (spareBytes) => pinsTooMuch(this.#plan.usage.mins?.node, spareBytes),
    };
  }

  /** Takes the planner's next step, and returns whether that has changed a value. */
  #step(pods: readonly PodPlan[], inputs: QosInputs, left: MemoryLeft, atMs: number): boolean {
    const before = this.#plan;
    const reading: UsageReading = { left };
    for (const reader of this.#readers) Object.assign(reading, reader.read(before.usage, left, atMs));
    this.#plan = nextPlan(before, pods, reading, inputs);
    return this.#plan.values !== before.values;
  }

  #warnings({ ofLimits, ineffective }: PlannedPods): readonly string[] {
    const { values } = this.#plan;
    const claims = requiredProtections(values.filter(isWritable), this.#configured.layout.kubepods);
    this.#reportedShortfalls = shortfallsToReport(
      this.#reportedShortfalls,
      ancestorShortfalls(claims, this.#tree),
    );
    return [
      ...unknownRequestWarnings(values).map(({ message }) => message),
      ...ancestorWarnings(this.#reportedShortfalls).map(({ message }) => message),
      ...limitSummaries(ofLimits),
      ...usageWarnings(this.#plan.usage).map(({ message }) => message),
      ...ineffectiveValueSummaries(ineffective),
    ];
  }
}

/**
 * A value is not written if its request is unknown, which makes it meaningless, or if the capacity is unknown: it would then be `max`,
 * which the kernel takes as unlimited.
 */
function isWritable({ needsRequest, needsCapacity }: DesiredValue): boolean {
  return needsRequest !== true && needsCapacity !== true;
}

function inputsOf(configured: Configured, snapshot?: CgroupSnapshot): QosInputs {
  return qosInputs({ ...configured, pods: [], snapshot, warnings: [] });
}

function usageReaders(configured: Configured, inputs: QosInputs, tree: FileTree): readonly UsageReader[] {
  const { policy, machine } = configured;
  const {
    hasUsageBasedLow: hasUsageBasedLow,
    hasUsageBasedMin: hasUsageBasedMin,
    protectsServices,
  } = policy.scheme;
  return [
    ...(hasUsageBasedLow ? [new LowReader(inputs, tree)] : []),
    ...(hasUsageBasedMin ? [new MinReader(inputs, tree)] : []),
    ...(protectsServices ? [new ServiceReader(configured, tree, machine.pageSizeBytes)] : []),
  ];
}
