import type { OverrideSettings } from '../../../../config/nodeqos/overrides.ts';
import type { Pod } from '../../../model/pod.ts';
import { overrideOf } from '../../overrides/resolve.ts';
import { effectiveGroup, type GroupRules, rankingPriority } from '../../pods/group-priority.ts';
import { isCritical, isCriticalPriority } from '../../pods/pod.ts';
import { priorityOf } from '../../pods/priority.ts';
import type { MemoryAccounting } from '../signals/accounting.ts';

/** Pods that the operator never wants evicted (nodeqos.yaml eviction.protected): any of the three protects. */
interface ProtectedPods {
  readonly namespaces: readonly string[];
  /** A pod that carries any one of these labels with this value is protected. */
  readonly labels: ReadonlyMap<string, string>;
  readonly priorityAtLeast?: number;
}

export interface EligibilityRules extends GroupRules {
  readonly unmeasured: 'skip' | 'evict';
  /** Default: `last`. */
  readonly withinRequests?: 'last' | 'never';
  readonly protected: ProtectedPods;
  readonly accounting?: MemoryAccounting | undefined;
  readonly overrides?: OverrideSettings | undefined;
  /** Why a pod is skipped for now, such as a pending eviction or a backoff; undefined if it is not. */
  readonly heldBack?: (pod: Pod) => string | undefined;
}

/** Why a pod may not be evicted. */
export interface Exclusion {
  /** What it is counted as in "no pod may be evicted (2 critical, 1 protected)". */
  readonly kind:
    | 'critical'
    | 'of unknown priority'
    | 'evicted a moment ago'
    | 'terminating'
    | 'protected'
    | 'unmeasured'
    | 'spared by eviction.withinRequests: never';
  /** The rest of a sentence that starts with "skipped: ". */
  readonly why: string;
}

/** A pod with its usage and request of the starved resource. */
export interface PodConsumption {
  readonly pod: Pod;
  /** undefined: not measured. */
  readonly usage: bigint | undefined;
  /** undefined: the resource cannot be requested. */
  readonly request: bigint | undefined;
  readonly exceeds: boolean;
}

const UNMEASURED = 'it is unmeasured (eviction.unmeasured: evict would allow it)';
const PRIORITY_UNKNOWN = 'it may be critical, since the container runtime does not know its priority';

/**
 * Why a pod may not be evicted, for any cause; undefined if it may. The first rule that applies is the reason, in the
 * ranking and in the summary alike. If groups count, a group's priority protects a pod just as its own does.
 */
export function exclusionOf(pod: Pod, isMeasured: boolean, rules: EligibilityRules): Exclusion | undefined {
  if (isCritical(pod)) return { kind: 'critical', why: criticalReason(pod) };
  // The remaining rules are nodeqos' own.
  if (rules.compat === 'kubelet') return undefined;
  if (pod.mayBeCritical === true) return { kind: 'of unknown priority', why: PRIORITY_UNKNOWN };
  const group = effectiveGroup(pod, rules);
  if (group !== undefined && isCriticalPriority(group.priority)) {
    return {
      kind: 'critical',
      why: `its group ${group.root} is critical, its priority being ${group.priority}`,
    };
  }
  const held = rules.heldBack?.(pod);
  if (held !== undefined) return { kind: 'evicted a moment ago', why: held };
  if (pod.terminating) return { kind: 'terminating', why: 'it is already terminating' };
  const protection = protectionReason(pod, rules);
  if (protection !== undefined) return { kind: 'protected', why: protection };
  if (!isMeasured && rules.unmeasured === 'skip') return { kind: 'unmeasured', why: UNMEASURED };
  return undefined;
}

/** `exclusionOf` for a ranked pod, which `eviction.withinRequests` can spare as well. */
export function candidateExclusion(
  candidate: PodConsumption,
  rules: EligibilityRules,
): Exclusion | undefined {
  const exclusion = exclusionOf(candidate.pod, candidate.usage !== undefined, rules);
  if (exclusion !== undefined || rules.compat === 'kubelet') return exclusion;
  return rules.withinRequests === 'never' && isWithinRequest(candidate)
    ? { kind: 'spared by eviction.withinRequests: never', why: 'eviction.withinRequests is never' }
    : undefined;
}

/** Whether it is known to use no more than its request; never true for PIDs, which have no request. */
export function isWithinRequest({ usage, request, exceeds }: PodConsumption): boolean {
  return usage !== undefined && request !== undefined && !exceeds;
}

function criticalReason(pod: Pod): string {
  if (pod.isMirror) return 'it is the mirror of a static pod, which the kubelet would restart';
  if (pod.isStatic) return 'it is a static pod, which the kubelet would restart';
  return `it is critical, its priority ${pod.priority ?? 0} being at least 2000000000`;
}

function protectionReason(pod: Pod, all: EligibilityRules): string | undefined {
  const evict = overrideOf(pod, 'evict', all.overrides);
  if (evict?.value === 'never') return `${evict.source} says never`;
  const rules = all.protected;
  if (rules.namespaces.includes(pod.namespace)) {
    return `the configuration protects the namespace ${pod.namespace}`;
  }
  const label = [...rules.labels].find(([key, value]) => pod.labels.get(key) === value);
  if (label !== undefined) return `the configuration protects pods with the label ${label[0]}=${label[1]}`;
  const priority = Math.max(priorityOf(pod), rankingPriority(pod, all));
  return rules.priorityAtLeast !== undefined && priority >= rules.priorityAtLeast
    ? `the configuration protects priorities of at least ${rules.priorityAtLeast}`
    : undefined;
}
