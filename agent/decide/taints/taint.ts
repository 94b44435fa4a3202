import type { Taint } from '#agent/model/node.ts';

/** A taint as kubectl writes it: key=value:Effect, or key:Effect without a value. */
export function taintText({ key, value, effect }: Taint): string {
  return `${key}${value === '' ? '' : `=${value}`}:${effect}`;
}

/** Taints are identified by key and effect, regardless of value. */
export function isSameTaint(a: Pick<Taint, 'key' | 'effect'>, b: Pick<Taint, 'key' | 'effect'>): boolean {
  return a.key === b.key && a.effect === b.effect;
}

/** The taint of a node that is cordoned. */
const CORDON_TAINT: Taint = { key: 'node.kubernetes.io/unschedulable', value: '', effect: 'NoSchedule' };

export function isCordonTaint(taint: Taint): boolean {
  return isSameTaint(taint, CORDON_TAINT);
}

/**
 * A node's taints, plus the cordon as a taint. The scheduler reads spec.unschedulable directly, whatever the taints
 * are, and checks for a toleration of that taint (scheduler: NodeUnschedulable).
 */
export function withCordon(taints: readonly Taint[], isUnschedulable: boolean): readonly Taint[] {
  return isUnschedulable && !taints.some(isCordonTaint) ? [...taints, CORDON_TAINT] : taints;
}
