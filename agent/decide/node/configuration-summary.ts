// Summarises what a configuration does, for `check`, the agent's start-up log and `status`.

import { thresholdAmountText } from '#agent/text/threshold-amount.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { Scheme } from '#config/scheme.ts';
import type { ConfigurationSummary } from '#config/summary.ts';
import { type EvictionModeInputs, evictionMode } from './eviction-mode.ts';

type EvictionContext = Pick<EvictionModeInputs, 'kubelet' | 'evictor'>;
type MemoryQosPart = Omit<ConfigurationSummary, 'mode' | 'evictions'>;

const MEMORY_QOS_OFF: MemoryQosPart = {
  protection: { min: 'none', low: 'none', services: false },
  keepFree: null,
  throttlingFactor: null,
  overrides: { protection: false, throttling: false },
};

export function configurationSummary(
  { mode, memoryQos, eviction }: NodeQosSettings,
  policy: MemoryQosPolicy,
  context: EvictionContext,
): ConfigurationSummary {
  return {
    mode,
    ...(memoryQos.enabled ? memoryQosPart(policy) : MEMORY_QOS_OFF),
    evictions: { ...evictionAction(eviction, context), hasKubelet: context.kubelet !== undefined },
  };
}

function memoryQosPart({ scheme, memoryThrottlingFactor, overrides }: MemoryQosPolicy): MemoryQosPart {
  return {
    protection: { min: scheme.min, low: scheme.low, services: scheme.protectsServices },
    keepFree: keepFreeSetting(scheme),
    throttlingFactor: memoryThrottlingFactor,
    overrides: {
      protection: canOverride(overrides, 'protection'),
      throttling: canOverride(overrides, 'memory-high') || canOverride(overrides, 'throttling-factor'),
    },
  };
}

function canOverride(
  overrides: MemoryQosPolicy['overrides'],
  name: 'protection' | 'memory-high' | 'throttling-factor',
): boolean {
  if (overrides === undefined) return false;
  return overrides.annotations.allow.includes(name) || overrides.rules.some(({ set }) => name in set);
}

function keepFreeSetting({ keepFree }: Scheme): string | null {
  if (keepFree === undefined) return null;
  if (keepFree === 'default') return keepFree;
  const isZero = 'quantity' in keepFree ? keepFree.quantity === 0n : keepFree.percentage === 0;
  return isZero ? null : thresholdAmountText(keepFree, 'memory.available');
}

/**
 * What the settings do about evictions. It assumes the mode `enforce`, so that even in dry-run the summary tells settings that only
 * log evictions from settings that would carry them out.
 */
function evictionAction(
  eviction: NodeQosSettings['eviction'],
  context: EvictionContext,
): Omit<ConfigurationSummary['evictions'], 'hasKubelet'> {
  const { evictions, because } = evictionMode({ ...context, eviction, mode: 'enforce' });
  if (evictions === 'on') return { action: 'evict' };
  if (evictions === 'off') return { action: 'none' };
  const isLeftToKubelet = context.kubelet !== undefined && eviction.alongsideKubelet === 'observe';
  return isLeftToKubelet ? { action: 'leave-to-kubelet' } : { action: 'log', because };
}
