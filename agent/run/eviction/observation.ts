import { awaitedDeletions } from '#agent/decide/eviction/pending/deletions.ts';
import { usageWithPending } from '#agent/decide/eviction/pending/pending.ts';
import { pendingEvictions, unansweredEviction } from '#agent/decide/eviction/state/record.ts';
import type { EvictionState } from '#agent/decide/eviction/state/state.ts';
import { hasStorageLimits } from '#agent/decide/eviction/storage-limits.ts';
import { neededUsage } from '#agent/decide/pacing/pod-usage.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { freshReadings, isUsageFresh } from '#agent/decide/signals/plausibility.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod, UsageByUid } from '#agent/model/pod.ts';
import type { NodeReader } from '#agent/ports.ts';
import { type EvictionRules, podList, type TickInput } from './rules.ts';

/** Builds the observation that a tick decides from. It reads only as much pod usage as the decision needs. */
export function observationOf(
  input: TickInput,
  { reader, rules }: { readonly reader: NodeReader; readonly rules: EvictionRules },
  state: EvictionState,
  markStuck: (usage: UsageByUid) => UsageByUid = (usage) => usage,
): Observation {
  const { atMs, signals, pods } = input;
  const readings = freshReadings(signals.readings, atMs, rules.maxSampleAgeMs);
  const { pods: list } = pods;
  const needed = rules.isTraced ? 'full' : neededUsage(state, readings, rules.policy, atMs);
  const detail = needed !== 'full' && checksStorage(reader, list, rules) ? 'totals' : needed;
  const readsUsage = detail !== undefined && list !== undefined && isUsageFresh(signals.readings, readings);
  const asked = unansweredEviction(state)?.pod;
  const unlistedPods = readsUsage && detail !== 'memory' ? (reader.unlistedPods?.(list) ?? 0) : 0;
  const usageNow = readsUsage ? markStuck(reader.usage(list, detail)) : undefined;
  return {
    ...podList(input),
    readings,
    unanswered: asked && podName(asked),
    evictsThroughApi: rules.evictor.name === 'api' ? true : undefined,
    unlistedPods: unlistedPods === 0 ? undefined : unlistedPods,
    usage:
      usageNow && usageWithPending(usageNow, [...pendingEvictions(state), ...awaitedDeletions(state, atMs)]),
    usageNow,
    layout: signals.layout,
    node: rules.node,
  };
}

function checksStorage(reader: NodeReader, pods: readonly Pod[] | undefined, rules: EvictionRules): boolean {
  return reader.isWithoutStorage !== true && hasStorageLimits(pods ?? [], rules.policy);
}
