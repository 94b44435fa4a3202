// Decides when a threshold of `profile: protect` counts as met. The pods are then ranked, and rule.ts chooses the victim.

import type { Readings } from '#agent/model/node.ts';
import { isProtectThreshold, type Signal } from '#config/signal.ts';
import { unfrozenBytesPerMs } from '../freezing/ledger.ts';
import type { GrowthSample } from '../history/history.ts';
import { cacheInUseBytes } from '../history/samples.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import { type HardMemoryThreshold, hardMemoryThresholds } from '../thresholds/thresholds.ts';
import type { Context } from '../verdict/context.ts';
import { growthOf } from './growing-pods.ts';
import { headroomOf } from './headroom.ts';
import { untilDue } from './rule.ts';

/** The memory signals that are about to trigger the OOM killer or the kubelet, so that `profile: protect` should act now. */
export function signalsDueForEviction(context: Context): readonly Signal[] {
  const { state, observation, policy } = context;
  const { samples } = state.history;
  if (samples.at(-1)?.atMs !== observation.atMs) return [];
  return crossedProtectThresholds(samples, observation.readings, policy).flatMap(({ threshold, reading }) => {
    const headroom = headroomOf(threshold, reading, samples);
    if (untilDue(headroom, unfrozenBytesPerMs(state)).bytes >= 0n) return [];
    // Low memory alone is not enough: a pod must be growing, or the kubelet's own threshold must be crossed.
    const kubeletEvicts = policy.isLastResort !== true && (headroom.toKubeletBytes ?? 0n) < 0n;
    const { signal } = threshold;
    return kubeletEvicts || growthOf(signal, context).growingPods.length > 0 ? signal : [];
  });
}

/** The thresholds of `profile: protect` that are crossed once the page cache in use counts as used. */
export function crossedProtectThresholds(
  samples: readonly GrowthSample[],
  readings: Readings,
  { thresholds }: EvictionPolicy,
): readonly HardMemoryThreshold[] {
  return hardMemoryThresholds(thresholds, readings).filter(
    ({ threshold, reading, headroomBytes }) =>
      isProtectThreshold(threshold) && headroomBytes < cacheInUseBytes(samples, reading),
  );
}
