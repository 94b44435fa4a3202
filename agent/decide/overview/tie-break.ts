import type { Signal } from '../../../config/signal.ts';
import type { Candidate } from '../eviction/ranking/candidate.ts';
import { evictionOrder } from '../eviction/ranking/rank.ts';
import { starvedResource } from '../eviction/signals/usage.ts';

const PROMOTIONS = {
  annotation: 'annotated evict: first',
  rule: 'a rule says evict: first',
  stuck: 'stuck at memory.high',
  growth: 'growing beyond its request',
  'stand-in': 'makes room for a growing pod',
} as const;

/** In a few words, the key of `evictionOrder` that puts a pod before the one whose turn is next. */
export function whyBefore(
  own: Candidate,
  after: Candidate | undefined,
  position: number,
  signal: Signal,
): string {
  if (after === undefined) return position === 1 ? 'the only one in line' : 'last in line';
  const other = `#${position + 1}`;
  if (own.firstBy === 'growth' && after.firstBy !== 'growth') return PROMOTIONS.growth;
  if (evictionOrder(signal)(own, after) > 0) return `chosen ahead of ${other}`;
  const isUnmeasured = own.usage === undefined && after.usage !== undefined;
  const isPids = starvedResource(signal) === 'pids';
  const byExcess = own.exceeds ? `further over than ${other}` : `nearer its request than ${other}`;
  const keys: readonly (readonly [decides: boolean, why: string])[] = [
    [isUnmeasured && !isPids, 'unmeasured'],
    [own.exceeds && !after.exceeds, `over its request, unlike ${other}`],
    [own.firstBy !== undefined && after.firstBy === undefined, PROMOTIONS[own.firstBy ?? 'stuck']],
    [own.isPriorityUnknown !== after.isPriorityUnknown, `priority of ${other} is unknown`],
    [own.priority < after.priority, `lower priority than ${other}`],
    [isUnmeasured, 'unmeasured'],
    [own.over > after.over, own.request === undefined ? `uses more than ${other}` : byExcess],
  ];
  return keys.find(([decides]) => decides)?.[1] ?? `ties with ${other}, first by name`;
}
