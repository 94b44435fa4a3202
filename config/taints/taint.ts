/** A node taint, verbatim. */
export interface Taint {
  readonly key: string;
  /** '' where it has none. */
  readonly value: string;
  readonly effect: string;
}

/** The valid effects of a node taint; case sensitive. */
export const TAINT_EFFECTS: readonly string[] = ['NoSchedule', 'PreferNoSchedule', 'NoExecute'];

/** What is wrong with a taint of a Node, and with which of its fields. */
interface TaintFault {
  readonly field: keyof Taint;
  /** Names the value and a remedy, without a final full stop. */
  readonly message: string;
}

/** Why the API would reject a taint (validation of NodeSpec.taints); undefined if it is valid. */
export function taintFault({ key, value, effect }: Taint): TaintFault | undefined {
  const ofKey = qualifiedNameFault(key);
  if (ofKey !== undefined)
    return { field: 'key', message: `${shown(key)} is not a valid taint key: ${ofKey}` };
  const ofValue = labelValueFault(value);
  if (ofValue !== undefined) {
    return { field: 'value', message: `${shown(value)} is not a valid taint value: ${ofValue}` };
  }
  if (TAINT_EFFECTS.includes(effect)) return undefined;
  const what = effect === '' ? 'a taint needs an effect' : `${shown(effect)} is not a taint effect`;
  return { field: 'effect', message: `${what}; use one of ${TAINT_EFFECTS.join(', ')} (case sensitive)` };
}

function shown(text: string): string {
  return JSON.stringify(text);
}

const LONGEST_NAME = 63;
const LONGEST_PREFIX = 253;
/** Letters and digits, with dashes, underscores and dots between them. */
const NAME = /^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$/;
const SUBDOMAIN = /^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$/;

/**
 * Validates a label or taint key: a name of at most 63 characters with an optional DNS subdomain prefix and slash (API
 * conventions: qualified name). Returns the end of an error message, or undefined if it is valid.
 */
export function qualifiedNameFault(text: string): string | undefined {
  const parts = text.split('/');
  if (parts.length > 2) return 'a key has at most one slash';
  const name = parts.at(-1) ?? '';
  const prefix = parts.length === 2 ? parts[0] : undefined;
  if (prefix !== undefined && (prefix.length > LONGEST_PREFIX || !SUBDOMAIN.test(prefix))) {
    return `a key prefix is a lowercase DNS name of at most ${LONGEST_PREFIX} characters`;
  }
  return name.length > LONGEST_NAME || !NAME.test(name)
    ? `a key is 1 to ${LONGEST_NAME} letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit`
    : undefined;
}

/** Validates a label or taint value, which may be empty; undefined if it is valid. */
export function labelValueFault(text: string): string | undefined {
  return text.length > LONGEST_NAME || (text !== '' && !NAME.test(text))
    ? `a value is at most ${LONGEST_NAME} letters, digits, dashes, underscores and dots, and begins and ends with a letter or digit`
    : undefined;
}
