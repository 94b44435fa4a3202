import type { Compatibility } from '#agent/decide/pods/resources.ts';
import { accountingRules, type MemoryAccounting } from '#agent/decide/signals/accounting.ts';
import { starvedResource } from '#agent/decide/signals/usage.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import {
  configuredThresholds,
  derivesThresholds,
  evictionThresholds,
  maxPodGracePeriodSeconds,
  pressureTransitionPeriodMs,
} from '#config/policy.ts';
import type { Signal, Threshold } from '#config/signal.ts';

/** The settings that govern evictions. */
export interface EvictionPolicy {
  readonly thresholds: readonly Threshold[];
  /** The thresholds at which the node's kubelet evicts; absent without a kubelet. They are only reported. */
  readonly kubeletThresholds?: readonly Threshold[];
  /**
   * Set if the thresholds come from nodeqos' settings or profile rather than from the KubeletConfiguration. A threshold that is
   * met only because of reclaimable page cache then causes no eviction.
   */
  readonly hasOwnThresholds?: true;
  /** Set by `profile: protect`, which evicts the pod that is growing beyond its request (protect/rule.ts). */
  readonly evictsGrowingPod?: true;
  /**
   * Set if `profile: protect` runs without a kubelet, so that nodeqos must also handle shortages that no growing pod explains.
   */
  readonly isLastResort?: true;
  readonly accounting?: MemoryAccounting;
  /** How long before a hard memory threshold is crossed a leaking pod may be evicted; absent if that is turned off. */
  readonly lookaheadMs?: number;
  /** How long a node condition stays true after its thresholds are no longer met. */
  readonly pressureTransitionPeriodMs: number;
  /** The maximum grace period of a soft eviction. If it is negative, the pod's own applies. */
  readonly maxPodGracePeriodSeconds: number;
  readonly unmeasured: NodeQosSettings['eviction']['unmeasured'];
  readonly withinRequests: NodeQosSettings['eviction']['withinRequests'];
  readonly limits: NodeQosSettings['eviction']['limits'];
  readonly protected: NodeQosSettings['eviction']['protected'];
  readonly overrides?: NodeQosSettings['overrides'];
  /** Whether a pod in a PodGroup is ranked by the group's priority instead of its own. */
  readonly groups: NodeQosSettings['eviction']['groups'];
  /**
   * Set by `eviction.budgetRefused: retry`: after a disruption budget refuses, ask again for a while before trying other pods.
   */
  readonly retriesBudgets?: true;
  /** Set by `eviction.budgetRefused: delete`: after a disruption budget refuses, delete the pod. */
  readonly overridesBudgets?: true;
  /**
   * Set if eviction.evictor is explicitly `api`. nodeqos then leaves stopping pods to the kubelet, and so cannot shorten a grace
   * period that has begun.
   */
  readonly neverKills?: true;
  /** How long a pod is skipped after an attempt to evict it has ended. A refused or restarted pod may be tried sooner. */
  readonly backOffMs: number;
  /** No new eviction starts while the pod list is older than this. */
  readonly maxPodListAgeMs: number;
  /** Which local storage limits are enforced; absent means `without-sidecars`. */
  readonly storageLimits?: 'none' | 'without-sidecars' | 'all';
  /** Whether to follow nodeqos' own rules, or to reproduce the kubelet's, including its known bugs. */
  readonly compat: Compatibility;
  /** The kubelet's release; absent if it is unknown. */
  readonly kubeletMinor?: number;
}

/** Merges both configurations into a policy; nodeqos' settings override the kubelet's in either compat mode. */
export function evictionPolicy(
  kubelet: KubeletSettings,
  nodeqos: NodeQosSettings,
  compat: Compatibility,
  node: NodeFacts,
): EvictionPolicy {
  const { lookaheadMs, availability, swap, stall, thresholds, budgetRefused, evictor } = nodeqos.eviction;
  const evictsGrowingPod = nodeqos.profile === 'protect' && compat === 'nodeqos' ? true : undefined;
  // `profile: protect` needs the eviction.stall settings even if memory is counted as the kubelet does.
  const accounting =
    compat === 'nodeqos' && derivesThresholds(nodeqos)
      ? { availability, swap, stall }
      : accountingRules(nodeqos.eviction, compat).accounting;
  return {
    evictsGrowingPod,
    isLastResort: node.hasKubelet ? undefined : evictsGrowingPod,
    thresholds:
      compat === 'kubelet'
        ? configuredThresholds(kubelet, nodeqos)
        : evictionThresholds(kubelet, nodeqos, node),
    kubeletThresholds: node.hasKubelet ? kubelet.evictionThresholds : undefined,
    ...(accounting && { accounting: { ...accounting, countsSlabInUse: evictsGrowingPod } }),
    lookaheadMs: lookaheadMs > 0 && compat === 'nodeqos' ? lookaheadMs : undefined,
    pressureTransitionPeriodMs: pressureTransitionPeriodMs(kubelet, nodeqos),
    maxPodGracePeriodSeconds: maxPodGracePeriodSeconds(kubelet, nodeqos),
    unmeasured: nodeqos.eviction.unmeasured,
    withinRequests: nodeqos.eviction.withinRequests,
    limits: nodeqos.eviction.limits,
    protected: nodeqos.eviction.protected,
    overrides: nodeqos.overrides,
    groups: nodeqos.eviction.groups,
    hasOwnThresholds: derivesThresholds(nodeqos) || thresholds !== undefined ? true : undefined,
    overridesBudgets: budgetRefused === 'delete' ? true : undefined,
    retriesBudgets: budgetRefused === 'retry' ? true : undefined,
    neverKills: evictor === 'api' ? true : undefined,
    backOffMs: nodeqos.eviction.backOffMs,
    maxPodListAgeMs: nodeqos.pods.maxAgeMs,
    storageLimits: enforcedStorageLimits(kubelet),
    compat,
    kubeletMinor: kubelet.version?.minor,
  };
}

/** Whether the rule of `profile: protect` handles shortages of this signal. Otherwise pods go in the kubelet's order. */
export function usesProtectRule(signal: Signal, { evictsGrowingPod }: EvictionPolicy): boolean {
  return evictsGrowingPod === true && starvedResource(signal) === 'memory';
}

const SIDECAR_LIMITS_SINCE_MINOR = 37;

/** An unknown kubelet version is assumed not to enforce the limits of sidecars, so that no pod is evicted on a guess. */
function enforcedStorageLimits({
  isStorageIsolationOff: isStorageIsolationOff,
  version,
}: KubeletSettings): NonNullable<EvictionPolicy['storageLimits']> {
  if (isStorageIsolationOff === true) return 'none';
  return (version?.minor ?? 0) >= SIDECAR_LIMITS_SINCE_MINOR ? 'all' : 'without-sidecars';
}
