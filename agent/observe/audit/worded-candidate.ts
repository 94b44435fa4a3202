// Audit logs of 0.1.0 have some facts of a ranking in words only. The sentences here are that release's, and never change.
import type { EvictionCandidate, Promoter } from '../../model/eviction.ts';

const PAGE_CACHE = /\(([0-9.]+)([KMGTPE]i) of it active page cache/;
const UNITS = ['bytes', 'Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'];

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
