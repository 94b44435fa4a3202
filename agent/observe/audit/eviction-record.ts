import type { EvictionCandidate, PromotionReason } from '#agent/model/eviction.ts';
import { CAUSE, EVICTION, type RecordedEviction } from '#agent/model/recorded-eviction.ts';

/**
 * Audit logs of 0.1.0 record some facts of a ranking only as text. This pattern matches that release's wording, so it never changes.
 */
const PAGE_CACHE = /\(([0-9.]+)([KMGTPE]i) of it active page cache/;
const UNITS = ['bytes', 'Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'];

/** Reads an audit record of the kind `evicting` or `eviction`, parsed from JSON or still in memory. Undefined for anything else. */
export function recordedEviction(record: unknown): RecordedEviction | undefined {
  const eviction = EVICTION.safeParse(record).data;
  const cause = CAUSE.safeParse(record).data;
  return eviction && cause && { ...eviction, rank: eviction.rank.map(withFieldsFromLegacyText), cause };
}

/** Adds the newer fields to a ranking entry of an old record by parsing its text. Only old entries lack `reason`. */
export function withFieldsFromLegacyText(candidate: EvictionCandidate): EvictionCandidate {
  const { reason, why, firstBecause } = candidate;
  if (reason !== undefined) return candidate;
  const [, amount, unit = ''] = PAGE_CACHE.exec(why) ?? [];
  const cacheBytes = Math.round(Number(amount) * 1024 ** UNITS.indexOf(unit));
  return {
    ...candidate,
    ...(firstBecause === undefined ? {} : { firstBy: promoterIn(firstBecause) }),
    ...(why.includes('; priority unknown (') ? { isPriorityUnknown: true } : {}),
    ...(Number.isFinite(cacheBytes) ? { pageCacheBytes: BigInt(cacheBytes) } : {}),
  };
}

function promoterIn(firstBecause: string): PromotionReason {
  if (firstBecause.startsWith('annotation ')) return 'annotation';
  return firstBecause.startsWith('overrides.rules') ? 'rule' : 'stuck';
}
