import { humanBytes, humanDuration } from '#agent/text/human.ts';
import type { NodeFacts } from '#config/eviction/derived.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { amountIn } from '#config/numbers/percent.ts';
import { derivesThresholds } from '#config/policy.ts';
import type { Amount } from '#config/signal.ts';
import { configuredValueText } from './behind-kubelet.ts';

const NO_THRESHOLD: Amount = { quantity: 0n };

/**
 * `protect` waits until the kubelet's hard threshold is near, so with a higher soft threshold the kubelet handles slow leaks
 * first. Returns the warning, or undefined if no soft threshold comes first.
 */
export function softThresholdWarning(
  { evictionThresholds }: KubeletSettings,
  nodeqos: NodeQosSettings,
  { hasKubelet, capacityBytes }: NodeFacts,
): string | undefined {
  if (!nodeqos.eviction.enabled || !derivesThresholds(nodeqos)) return undefined;
  const ofMemory = evictionThresholds.filter(({ signal }) => signal === 'memory.available');
  const soft = ofMemory.find(({ type }) => type === 'soft');
  if (soft === undefined) return undefined;
  const hard = ofMemory.find(({ type }) => type === 'hard')?.value ?? NO_THRESHOLD;
  const leaks =
    capacityBytes !== undefined || ('quantity' in soft.value && 'quantity' in hard)
      ? leaksByRate(
          amountIn(soft.value, capacityBytes ?? 0n) - amountIn(hard, capacityBytes ?? 0n),
          soft.gracePeriodMs,
        )
      : leaksByNodeSize(soft.value, hard);
  if (leaks === undefined) return undefined;
  const whose = hasKubelet ? "the kubelet's" : 'once a kubelet runs with this file, its';
  return `${whose} soft threshold (memory.available below ${configuredValueText(soft)} for ${humanDuration(soft.gracePeriodMs)}) comes first for ${leaks}, and may evict a pod that is not growing; to leave these leaks to nodeqos, remove it and its grace period`;
}

function leaksByRate(gapBytes: bigint, gracePeriodMs: number): string | undefined {
  const bytesPerSecond = BigInt(Math.round((Number(gapBytes) * 1000) / gracePeriodMs));
  return gapBytes > 0n ? `leaks slower than about ${humanBytes(bytesPerSecond)}/s` : undefined;
}

/**
 * Describes on which node sizes the soft threshold is above the hard one. It is used when the capacity is unknown, so that a
 * percentage cannot be turned into a leak rate.
 */
function leaksByNodeSize(soft: Amount, hard: Amount): string | undefined {
  const shareOf = (amount: Amount): number => ('percentage' in amount ? amount.percentage : 0);
  const share = shareOf(soft) - shareOf(hard);
  const bytes = Number(amountIn(soft, 0n) - amountIn(hard, 0n));
  if (share <= 0 && bytes <= 0) return undefined;
  if (share >= 0 && bytes >= 0) return 'slow leaks';
  const size = humanBytes(BigInt(Math.round(-bytes / share)));
  return `slow leaks on nodes with ${share > 0 ? 'more' : 'less'} than ${size} of memory`;
}
