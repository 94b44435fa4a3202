/**
 * A sentence of somebody else with clauses of nodeqos' own behind it. Some end with a full stop, such as those of the kubelet
 * and of an API server, and some with a blank after it; the end of what is said comes behind the last clause only.
 */
export function withClauses(sentence: string, clauses: readonly string[]): string {
  return clauses.length === 0 ? sentence : [withoutFullStop(sentence), ...clauses].join('; ');
}

/** A sentence without its full stop, for what goes on behind it. */
export function withoutFullStop(sentence: string): string {
  return sentence.replace(/(?<!\.)\.?\s*$/, '');
}

/** The most names that a sentence lists; more of them would hide it. */
const MOST_NAMES = 5;

/** Names for a sentence, in their order: the first five, and how many more there are. */
export function truncatedList(names: readonly string[]): string {
  const left = names.length - MOST_NAMES;
  return left > 0 ? `${names.slice(0, MOST_NAMES).join(', ')} and ${left} more` : names.join(', ');
}
