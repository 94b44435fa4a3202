import { CAUSE, EVICTION, type RecordedEviction } from '../../model/recorded-eviction.ts';
import { withFieldsFromWords } from './worded-candidate.ts';

/** Reads an audit record of the kind `evicting` or `eviction`, parsed from JSON or still in memory. Undefined for anything else. */
export function recordedEviction(record: unknown): RecordedEviction | undefined {
  const eviction = EVICTION.safeParse(record).data;
  const cause = CAUSE.safeParse(record).data;
  return eviction && cause && { ...eviction, rank: eviction.rank.map(withFieldsFromWords), cause };
}
