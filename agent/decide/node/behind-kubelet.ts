import type { ConfigProblem } from '#config/diagnostic.ts';
import type { BothSettings, Capacities } from '#config/eviction/capacity.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import { amountText, isDiskSignal } from '../signals/usage.ts';

/** A threshold of nodeqos.yaml that has no effect, with its key and the reason. */
export interface UselessThreshold {
  readonly path: string;
  readonly message: string;
}

/**
 * The configured thresholds that are useless beside a kubelet, because one of its hard thresholds is met first or at the same
 * time.
 */
export function thresholdsBehindKubelet(
  kubelet: KubeletSettings,
  { profile, eviction }: NodeQosSettings,
  { hasKubelet, capacityBytes }: NodeFacts,
): readonly UselessThreshold[] {
  return thresholdsBesideKubelet(eviction, hasKubelet).flatMap((own) => {
    const capacity = own.signal === 'memory.available' ? capacityBytes : undefined;
    const first = kubelet.evictionThresholds.find((other) => covers(other, own, capacity));
    if (first === undefined) return [];
    const isDerivable = profile === 'protect' && own.signal === 'memory.available';
    const remedy = isDerivable
      ? 'raise it, or delete eviction.thresholds to have one derived'
      : `${isDiskSignal(own.signal) ? '' : 'raise it, or '}leave this signal to the kubelet`;
    return {
      path: `eviction.thresholds.${own.type}`,
      message: `${own.signal} of ${configuredValueText(own)} has no effect alongside the kubelet, whose own ${configuredValueText(first)} is met no later; ${remedy}`,
    };
  });
}

/** The configured disk thresholds that can be met before the kubelet's, which is when the kubelet deletes unused images. */
export function diskThresholdsBeforeKubelet(
  { kubelet, nodeqos }: BothSettings,
  { bySignal }: Capacities,
  hasKubelet: boolean,
): readonly ConfigProblem[] {
  return thresholdsBesideKubelet(nodeqos.eviction, hasKubelet).flatMap((own) => {
    const { signal, type } = own;
    const hard = kubelet.evictionThresholds.find((one) => one.signal === signal && one.type === 'hard');
    if (!isDiskSignal(signal) || (hard !== undefined && covers(hard, own, bySignal.get(signal)))) return [];
    const isComparable = hard === undefined || 'quantity' in hard.value === 'quantity' in own.value;
    const verb = isComparable || bySignal.has(signal) ? 'is' : 'may be';
    const comparison =
      hard === undefined
        ? "has no counterpart among the kubelet's hard thresholds"
        : `${verb} above the kubelet's own ${configuredValueText(hard)}`;
    return {
      path: ['eviction', 'thresholds', type],
      message: `${signal} of ${configuredValueText(own)} ${comparison}, so nodeqos can evict pods before the kubelet frees space, as by deleting unused images; set this threshold in the KubeletConfiguration instead`,
    };
  });
}

/** The thresholds that nodeqos.yaml sets explicitly; empty unless nodeqos evicts for them alongside a kubelet. */
function thresholdsBesideKubelet(
  { enabled, actsByProfile, alongsideKubelet, thresholds = [] }: NodeQosSettings['eviction'],
  hasKubelet: boolean,
): readonly Threshold[] {
  const acts = actsByProfile === true ? hasKubelet : alongsideKubelet === 'act';
  return acts && enabled ? thresholds.filter(({ derived }) => !derived) : [];
}

/** Whether this kubelet threshold is a hard one that is met no later than nodeqos' `own`. */
function covers({ signal, type, value }: Threshold, own: Threshold, capacity: bigint | undefined): boolean {
  if (signal !== own.signal || type !== 'hard') return false;
  if ('percentage' in value && 'percentage' in own.value) return value.percentage >= own.value.percentage;
  if ('quantity' in value && 'quantity' in own.value) return value.quantity >= own.value.quantity;
  return capacity !== undefined && amountIn(value, capacity) >= amountIn(own.value, capacity);
}

/** Formats a threshold's amount or percentage as it would be written in a configuration. */
export function configuredValueText({ signal, value }: Threshold): string {
  return 'quantity' in value
    ? amountText(signal, value.quantity)
    : `${Number((value.percentage * 100).toFixed(3))}%`;
}
