/**
 * Appends clauses to a message from elsewhere. Those of the kubelet and the API server may end in a full stop and a
 * space, which are removed first.
 */
export function withClauses(sentence: string, clauses: readonly string[]): string {
  return clauses.length === 0 ? sentence : [withoutFullStop(sentence), ...clauses].join('; ');
}

/** Strips the final full stop, so that the sentence can be continued. */
export function withoutFullStop(sentence: string): string {
  return sentence.replace(/(?<!\.)\.?\s*$/, '');
}

/** More names than this would drown the message. */
const MAX_NAMES = 5;

/** Joins the first five names and counts the rest. */
export function truncatedList(names: readonly string[]): string {
  const left = names.length - MAX_NAMES;
  return left > 0 ? `${names.slice(0, MAX_NAMES).join(', ')} and ${left} more` : names.join(', ');
}

/** a, b and c. */
export function listed(items: readonly string[]): string {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1) ?? ''}`;
}
