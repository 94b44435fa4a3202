// Summarises what a configuration does, for `check`, the agent's start-up log and `status`.

import { isClusterSource, isRuntimeSource } from '#agent/model/pod.ts';
import { thresholdAmountText } from '#agent/text/threshold-amount.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { Scheme } from '#config/scheme.ts';
import type { ConfigurationSummary } from '#config/summary.ts';
import {
  chooseEvictor,
  type EvictionModeInputs,
  evictionMode,
  evictorSetting,
  type UnavailableEvictors,
} from './eviction-mode.ts';

interface SummaryContext {
  /** The evidence that the node has a kubelet, as a clause for messages; undefined if it has none. */
  readonly kubelet: string | undefined;
  readonly podSource: string;
  readonly unavailable?: UnavailableEvictors;
}

type MemoryQosPart = Omit<ConfigurationSummary, 'mode' | 'evictions'>;

const MEMORY_QOS_OFF: MemoryQosPart = {
  protection: { min: 'none', low: 'none', services: false },
  keepFree: null,
  throttlingFactor: null,
  overrides: { protection: false, throttling: false },
};

/**
 * The source that the agent will use once all of them are up. On a kubelet's node, `auto` moves to the cluster as soon as that
 * answers, and otherwise to the runtime. `current` is the source in use, if there is one.
 */
export function expectedPodSource(
  named: string,
  node: { readonly hasKubelet: boolean; readonly lacksClusterAccess: boolean; readonly current?: string },
): string {
  const { hasKubelet, lacksClusterAccess, current = named } = node;
  if (named !== 'auto' || !hasKubelet || isClusterSource(current)) return current;
  return lacksClusterAccess ? 'cri:' : 'api';
}

export function configurationSummary(
  { mode, memoryQos, eviction }: NodeQosSettings,
  policy: MemoryQosPolicy,
  { kubelet, podSource, unavailable }: SummaryContext,
): ConfigurationSummary {
  const evictor = chooseEvictor(evictorSetting(eviction, kubelet !== undefined), podSource, unavailable);
  return {
    mode,
    ...(memoryQos.enabled ? memoryQosPart(policy) : MEMORY_QOS_OFF),
    ...(isRuntimeSource(podSource) && { lacksRequests: true }),
    evictions: evictionsSummary({ eviction, evictor, kubelet }),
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

/** How much memory is to be kept free, as the settings give it; null if none. */
export function keepFreeSetting({ keepFree }: Scheme): string | null {
  if (keepFree === undefined) return null;
  if (keepFree === 'default') return keepFree;
  const isZero = 'quantity' in keepFree ? keepFree.quantity === 0n : keepFree.percentage === 0;
  return isZero ? null : thresholdAmountText(keepFree, 'memory.available');
}

/**
 * What the settings do about evictions. It assumes the mode `enforce`, so that even in dry-run the summary tells settings that only
 * log evictions from settings that would carry them out.
 */
export function evictionsSummary(
  inputs: Omit<EvictionModeInputs, 'mode'>,
): ConfigurationSummary['evictions'] {
  const { evictions, because } = evictionMode({ ...inputs, mode: 'enforce' });
  const hasKubelet = inputs.kubelet !== undefined;
  if (evictions === 'on') return { action: 'evict', hasKubelet };
  if (evictions === 'off') return { action: 'none', hasKubelet };
  return hasKubelet && inputs.eviction.alongsideKubelet === 'observe'
    ? { action: 'leave-to-kubelet', hasKubelet }
    : { action: 'log', because, hasKubelet };
}
