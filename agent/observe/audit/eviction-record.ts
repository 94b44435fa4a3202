import type { EvictionCandidate, Promoter } from '#agent/model/eviction.ts';
import { CAUSE, EVICTION, type RecordedEviction } from '#agent/model/recorded-eviction.ts';

/** Audit logs of 0.1.0 have some facts of a ranking in words only. The wording here is that release's, and never changes. */
const PAGE_CACHE = /\(([0-9.]+)([KMGTPE]i) of it active page cache/;
const UNITS = ['bytes', 'Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'];

/** Reads an audit record of the kind `evicting` or `eviction`, parsed from JSON or still in memory. Undefined for anything else. */
export function recordedEviction(record: unknown): RecordedEviction | undefined {
  const eviction = EVICTION.safeParse(record).data;
  const cause = CAUSE.safeParse(record).data;
  return eviction && cause && { ...eviction, rank: eviction.rank.map(withFieldsFromWords), cause };
}

/** An entry of an old record with the fields that a new one has. Only an old one lacks `reason`. */
export function withFieldsFromWords(candidate: EvictionCandidate): EvictionCandidate {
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

function promoterIn(firstBecause: string): Promoter {
  if (firstBecause.startsWith('annotation ')) return 'annotation';
  return firstBecause.startsWith('overrides.rules') ? 'rule' : 'stuck';
}
