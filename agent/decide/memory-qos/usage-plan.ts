// Plans the usage-based values, in one step for each reading. planner.ts uses them in place of the request-based values.

import { nextCap, type ProtectedUsage, REQUESTS_DO_NOT_FIT } from '#cgroup/memory-qos/cap.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { type Parents, parentLows } from '#cgroup/memory-qos/parent-lows.ts';
import {
  isProtectionFutile,
  planServices,
  type ServicePlan,
  type ServiceUsage,
  withoutProtection,
} from '#cgroup/memory-qos/services.ts';
import type { ExplainedLimit } from '#cgroup/memory-qos/throttling.ts';
import {
  type UsageBasedValues,
  usageBasedMinValues,
} from '#cgroup/memory-qos/usage-based-min/desired-values.ts';
import { leftToAgent } from '#cgroup/memory-qos/usage-based-min/single-reading-plan.ts';
import {
  type NodeMins,
  type NodeReading,
  nextChangeMs,
  nextNodeMins,
  type WrittenProtection,
} from '#cgroup/memory-qos/usage-based-min/track-node.ts';
import type { Limit, MemoryFile } from '#cgroup/tree/memory-files.ts';
import type { Warning } from '#cgroup/warning.ts';
import { floorUsage, type OwnValues } from '#cgroup/write/service-floors.ts';
import type { MemoryLeft } from './spare.ts';

/**
 * The values of one planning step. The next step starts from these rather than from the files, which dry-run does not write and
 * systemd resets.
 */
export interface UsagePlan {
  /** The memory.low of kubepods and of the Burstable tier. */
  readonly parents?: Parents<ExplainedLimit>;
  /** The upper bound of both `parents` values while the pods' requests do not fit on the node. */
  readonly cap?: Parents<bigint>;
  /** The memory.low of the system's services. */
  readonly services: ServicePlan;
  /** The node is almost out of memory, so the services get no protection. */
  readonly areServicesLifted: boolean;
  /** The memory.min of the pods, and the sums above them. */
  readonly mins?: {
    readonly node: NodeMins;
    readonly values: UsageBasedValues;
    /** When a value changes even if usage stays the same. */
    readonly changesAtMs: number;
  };
}

export const NO_USAGE_PLAN: UsagePlan = { services: { values: [], warnings: [] }, areServicesLifted: false };

/**
 * The usage that was read for one planning step. If a part is absent, its usage has not changed (scan-schedule.ts) or it is not
 * planned at all, so its values stay.
 */
export interface UsageReading {
  readonly left: MemoryLeft;
  /** The last reading of how much memory the pods' memory.low protects. Without it there is no cap. */
  readonly claims?: Parents<ProtectedUsage>;
  readonly parents?: ParentsReading;
  readonly services?: { readonly usage: readonly ServiceUsage[]; readonly own?: OwnValues };
  readonly mins?: { readonly node: NodeReading; readonly written: WrittenProtection };
}

export interface ParentsReading {
  /** Each pod with its memory.current; undefined if that is unknown. */
  readonly usageBytes: ReadonlyMap<QosPod, bigint | undefined>;
  /** The values now in the files. Only the first step starts from them. */
  readonly written?: Parents<Limit | undefined>;
}

export function nextUsagePlan(before: UsagePlan, reading: UsageReading, inputs: QosInputs): UsagePlan {
  const { claims, left } = reading;
  return {
    parents: nextParents(before, reading, inputs),
    cap:
      claims && left.cacheBudget && nextCap(before.cap, claims, left.cacheBudget, inputs.node.pageSizeBytes),
    services: nextServices(before, reading, inputs),
    areServicesLifted: liftsServices(before, left),
    mins: nextMins(before, reading, inputs),
  };
}

function nextParents(before: UsagePlan, { parents }: UsageReading, inputs: QosInputs): UsagePlan['parents'] {
  if (parents === undefined) return before.parents;
  const { usageBytes, written } = parents;
  const current = {
    rootLow: before.parents?.rootLow.limit ?? written?.rootLow,
    burstableLow: before.parents?.burstableLow.limit ?? written?.burstableLow,
  };
  return parentLows([...usageBytes.keys()], (pod) => usageBytes.get(pod), current, inputs);
}

function nextServices(before: UsagePlan, { services }: UsageReading, { node }: QosInputs): ServicePlan {
  if (services === undefined) return before.services;
  return planServices(services.usage, {
    node,
    previous: before.services.byCgroup,
    floorUsageOf: floorUsage(services.own),
  });
}

function liftsServices({ areServicesLifted }: UsagePlan, { availableWithSwapBytes }: MemoryLeft): boolean {
  return isProtectionFutile(availableWithSwapBytes, areServicesLifted);
}

/**
 * Whether the services have to be read. They need no updates while their protection is removed, but an agent that starts in a
 * shortage has to find them first.
 */
export function needsServices(before: UsagePlan, left: MemoryLeft): boolean {
  return !liftsServices(before, left) || before.services.byCgroup === undefined;
}

function nextMins(before: UsagePlan, { mins }: UsageReading, inputs: QosInputs): UsagePlan['mins'] {
  if (mins === undefined) return before.mins;
  const node = nextNodeMins(before.mins?.node, mins.node, mins.written);
  return { node, values: usageBasedMinValues(node, inputs), changesAtMs: nextChangeMs(node) };
}

/** The usage-based values that replace the request-based memory.min and memory.low. */
export function usageBasedValues(
  plan: UsagePlan,
  inputs: QosInputs,
): Partial<Record<MemoryFile, UsageBasedValues>> {
  return { 'memory.low': parentValues(plan, inputs), 'memory.min': plan.mins?.values };
}

/** The values of the system's services, which have no requests to start from. */
export function serviceValues({ services, areServicesLifted }: UsagePlan): readonly DesiredValue[] {
  return areServicesLifted ? withoutProtection(services.values) : services.values;
}

function parentValues({ parents, cap }: UsagePlan, { layout, policy, node }: QosInputs): UsageBasedValues {
  if (parents === undefined) return new Map();
  const low = (parent: keyof typeof parents, cgroup: string) => {
    const planned = capped(parents[parent], cap?.[parent]);
    // A command keeps the value that a running agent has written.
    const current = node.hasAgent === true ? node.current?.get(cgroup)?.low : undefined;
    const { limit, reason } =
      typeof current === 'bigint' && current > 0n ? leftToAgent(planned, current) : planned;
    return { desired: limit, reason, followsUsage: true } as const;
  };
  const values = new Map([[layout.burstable, low('burstableLow', layout.burstable)]]);
  return policy.scheme.hasRootLow ? values.set(layout.kubepods, low('rootLow', layout.kubepods)) : values;
}

function capped(value: ExplainedLimit, capBytes: bigint | undefined): ExplainedLimit {
  if (capBytes === undefined || (value.limit !== 'max' && value.limit <= capBytes)) return value;
  const reason = "the node cannot honour the pods' requests, so some of their page cache is left to reclaim";
  return { limit: capBytes, reason };
}

export function usageWarnings({ cap, services }: UsagePlan): readonly Warning[] {
  return [...(cap === undefined ? [] : [REQUESTS_DO_NOT_FIT]), ...services.warnings];
}

/** Whether a step has changed any value. A change of only the reason does not count. */
export function hasChanged(before: UsagePlan, after: UsagePlan): boolean {
  return (
    before.parents?.rootLow.limit !== after.parents?.rootLow.limit ||
    before.parents?.burstableLow.limit !== after.parents?.burstableLow.limit ||
    before.cap?.rootLow !== after.cap?.rootLow ||
    before.cap?.burstableLow !== after.cap?.burstableLow ||
    before.areServicesLifted !== after.areServicesLifted ||
    !areSameServices(before.services, after.services) ||
    !areSameMins(before.mins?.values, after.mins?.values)
  );
}

/** Compares by identity, since a service's value object is reused until the value changes. */
function areSameServices({ values: some }: ServicePlan, { values: others }: ServicePlan): boolean {
  return some.length === others.length && some.every((value, index) => value === others[index]);
}

function areSameMins(some: UsageBasedValues | undefined, others: UsageBasedValues | undefined): boolean {
  if (some === others) return true;
  if (some === undefined || some.size !== others?.size) return false;
  for (const [cgroup, one] of some) {
    const other = others.get(cgroup);
    if (one.desired !== other?.desired || one.pinning !== other.pinning) return false;
  }
  return true;
}
