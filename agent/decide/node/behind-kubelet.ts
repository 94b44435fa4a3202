import type { NodeFacts } from '#config/eviction/derived.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import { amountText } from '../signals/usage.ts';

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
  const acts = eviction.actsByProfile === true ? hasKubelet : eviction.alongsideKubelet === 'act';
  if (!acts || !eviction.enabled) return [];
  return (eviction.thresholds ?? []).flatMap((own) => {
    const first = kubelet.evictionThresholds.find(
      (other) => !own.derived && covers(other, own, capacityBytes),
    );
    if (first === undefined) return [];
    const forMemory =
      profile === 'protect'
        ? 'delete eviction.thresholds'
        : 'set profile: protect in place of eviction.thresholds';
    const remedy =
      own.signal === 'memory.available'
        ? `${forMemory} to have one derived`
        : 'leave this signal to the kubelet';
    return {
      path: `eviction.thresholds.${own.type}`,
      message: `${own.signal} of ${statedText(own)} has no effect alongside the kubelet, whose own ${statedText(first)} is met no later; raise it, or ${remedy}`,
    };
  });
}

/** Whether this kubelet threshold is a hard one that is met no later than nodeqos' `own`. */
function covers(
  { signal, type, value }: Threshold,
  own: Threshold,
  capacityBytes: bigint | undefined,
): boolean {
  if (signal !== own.signal || type !== 'hard') return false;
  if ('percentage' in value && 'percentage' in own.value) return value.percentage >= own.value.percentage;
  if ('quantity' in value && 'quantity' in own.value) return value.quantity >= own.value.quantity;
  // Comparing a quantity with a percentage needs the capacity, which is known here only for memory.available.
  if (signal !== 'memory.available' || capacityBytes === undefined) return false;
  return amountIn(value, capacityBytes) >= amountIn(own.value, capacityBytes);
}

/** A threshold's amount or percentage, as a configuration would state it. */
export function statedText({ signal, value }: Threshold): string {
  return 'quantity' in value
    ? amountText(signal, value.quantity)
    : `${Number((value.percentage * 100).toFixed(3))}%`;
}
