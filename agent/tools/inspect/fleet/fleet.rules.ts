import type { RankedPod } from '#agent/decide/eviction/ranking/entries.ts';
import type { MemoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { availableForThresholds } from '#agent/decide/signals/own-pages.ts';
import type { AgentReport } from '#agent/model/agent-report.ts';
import type { Lru, Readings } from '#agent/model/node.ts';
import type { ProtectionOutcome } from '#agent/model/rereads.ts';
import type { Assumption, VerdictEntry } from '#agent/model/verdict.ts';
import { byNumber, byText, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { formatLimit, kernelDefault } from '#cgroup/tree/memory-files.ts';
import type { Warning } from '#cgroup/warning.ts';
import { FORMER_THROTTLING_FACTOR } from '#config/kubelet/defaults.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { type MemoryQosPolicy, memoryQosPolicy, type WhatIf } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { NodeCondition, Signal, Threshold } from '#config/signal.ts';

/** How far a signal is from a threshold. */
export interface ThresholdMargin {
  readonly signal: Signal;
  readonly type: Threshold['type'];
  /** The amount that the threshold is compared with, which depends on `eviction.availability`. */
  readonly available: bigint;
  readonly threshold: bigint;
  /** `available` less `threshold`, as a share of the capacity; negative if the threshold is met. */
  readonly headroom: number;
}

/** The effect that Memory QoS would have on a node. */
interface MemoryQosEffect {
  readonly policy: MemoryQosPlan['policy'];
  /** The sums of memory.min and memory.low over the node's pods. */
  readonly minBytes: bigint;
  readonly lowBytes: bigint;
  /** Containers and pods with a memory.high. */
  readonly throttled: number;
  readonly writes: readonly PlanEntry[];
  readonly throttling: MemoryQosPlan['throttling'];
}

interface NodeIdentity {
  readonly name: string;
  /** null for a node of a cluster. */
  readonly capture: string | null;
}

export interface ReadNode extends NodeIdentity {
  /** The agent's mode and its verdict on protection, or why they are not known. */
  readonly agent: AgentReport;
  readonly conditions: readonly NodeCondition[];
  /** Whether a threshold is near or met, by the same rule as in `top`. */
  readonly isNear: boolean;
  /**
   * A threshold that is met as the kubelet counts memory, but not under `eviction.availability: honest`. A running kubelet acts on
   * it.
   */
  readonly metForKubelet: ThresholdMargin | null;
  /** null: no threshold has a reading. */
  readonly closest: ThresholdMargin | null;
  readonly pods: number;
  /** null if it is not known, as for every node that is read through the API. */
  readonly lru: Lru | null;
  /** The pod of `verdict`; null if no pod may be evicted. */
  readonly evictedFirst: RankedPod | null;
  /** The verdict for the met threshold that the agent would handle first, else for the signal of `closest`. */
  readonly verdict: VerdictEntry;
  readonly assumes: readonly Assumption[];
  readonly memoryQos: MemoryQosEffect;
  readonly warnings: readonly Warning[];
}

/** An entry of `nodes` in FleetReport. */
export type FleetNode = ReadNode | (NodeIdentity & { readonly error: string });

/** A hard threshold that is met, else the one with the least headroom. */
export function closestThreshold(
  thresholds: readonly Threshold[],
  readings: Readings,
  availableOf: typeof availableForThresholds = availableForThresholds,
): ThresholdMargin | null {
  const margins = thresholds.flatMap(({ signal, type, value }): readonly ThresholdMargin[] => {
    const reading = readings.get(signal);
    if (reading === undefined || reading.capacity <= 0n) return [];
    const { capacity } = reading;
    const available = availableOf(reading);
    const threshold = amountIn(value, capacity);
    return [
      { signal, type, available, threshold, headroom: Number(available - threshold) / Number(capacity) },
    ];
  });
  return (
    margins.toSorted(
      orderedBy<ThresholdMargin>(
        whereFirst(isHardMet),
        byNumber(({ headroom }) => headroom),
      ),
    )[0] ?? null
  );
}

/** The worst threshold that is met as the kubelet counts memory, but not under `eviction.availability: honest`. */
export function metOnlyForKubelet(
  thresholds: readonly Threshold[],
  readings: Readings,
): ThresholdMargin | null {
  const disputed = thresholds.filter(({ signal, value }) => {
    const reading = readings.get(signal);
    if (reading === undefined) return false;
    const threshold = amountIn(value, reading.capacity);
    return reading.available < threshold && availableForThresholds(reading) >= threshold;
  });
  return closestThreshold(disputed, readings, ({ available }) => available);
}

function isHardMet(margin: ThresholdMargin | null): boolean {
  return margin?.type === 'hard' && margin.headroom < 0;
}

function marginOf(node: FleetNode): ThresholdMargin | null {
  if ('error' in node) return null;
  return isHardMet(node.closest) ? node.closest : (node.metForKubelet ?? node.closest);
}

/** The agent's verdict on protection; undefined if it has given none. */
export function protectionOf(node: FleetNode): ProtectionOutcome | undefined {
  return 'agent' in node && node.agent.state === 'answered' ? node.agent.protection : undefined;
}

/**
 * Sorts nodes on which protection fails or is not in force first, then those with a met hard threshold, and then by least headroom. A
 * node whose headroom is unknown counts as having none.
 */
export const worstFirst = orderedBy<FleetNode>(
  whereFirst((node) => protectionOf(node)?.state === 'fails'),
  whereFirst((node) => protectionOf(node)?.state === 'not-in-force'),
  whereFirst((node) => isHardMet(marginOf(node))),
  byNumber((node) => marginOf(node)?.headroom ?? 0),
  byText(({ name }) => name),
  byText(({ capture }) => capture ?? ''),
);

interface ConfiguredNode {
  readonly kubelet: KubeletSettings;
  readonly nodeqos: NodeQosSettings;
  readonly policy: MemoryQosPolicy;
}

/**
 * The policy to preview, which is normally the one that `plan` uses. If neither a reservation policy nor a throttling factor is
 * configured, there would be nothing to preview, so this turns both on.
 */
export function previewedPolicy(
  { kubelet, nodeqos, policy }: ConfiguredNode,
  whatIf: WhatIf,
): MemoryQosPolicy {
  const isChosen =
    protectsRequests(policy.scheme) ||
    policy.memoryThrottlingFactor !== null ||
    (whatIf.reservationPolicy ?? nodeqos.memoryQos.reservationPolicy) !== undefined;
  if (isChosen) return policy;
  return memoryQosPolicy(kubelet, nodeqos, {
    ...whatIf,
    reservationPolicy: 'TieredReservation',
    throttlingFactor: FORMER_THROTTLING_FACTOR,
  });
}

/**
 * Summarises a plan. A file whose content is unknown is assumed to have the kernel's default, as it does while Memory QoS is off.
 */
export function memoryQosEffect({ policy, entries, throttling }: MemoryQosPlan): MemoryQosEffect {
  const isDefault = ({ file, desired }: PlanEntry): boolean => desired === formatLimit(kernelDefault(file));
  const limits = entries.filter((entry) => entry.action !== 'missing' && !isDefault(entry));
  const ofPods = (name: PlanEntry['file']): bigint =>
    limits
      .filter(({ level, file, desired }) => level === 'pod' && file === name && desired !== 'max')
      .reduce((sum, { desired }) => sum + BigInt(desired), 0n);
  return {
    policy,
    minBytes: ofPods('memory.min'),
    lowBytes: ofPods('memory.low'),
    throttled: limits.filter(({ file }) => file === 'memory.high').length,
    writes: entries.filter(
      (entry) => entry.action === 'write' && (entry.current !== null || !isDefault(entry)),
    ),
    throttling,
  };
}
