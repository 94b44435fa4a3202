/**
 * "Odd spaces": characters that look like a space or are invisible, but are not whitespace in YAML or JSON. Web pages and chat
 * programs insert them.
 */
export const ODD_SPACE = /[\u00a0\u2000-\u200b\u202f\u205f\u2060\u3000\ufeff]/;

/** Names the first odd space of a text, such as `a no-break space (U+00A0)`; undefined if there is none. */
export function oddSpaceName(text: string): string | undefined {
  const character = ODD_SPACE.exec(text)?.[0];
  if (character === undefined) return undefined;
  return `${kindOf(character)} (${codePoint(character)})`;
}

function kindOf(character: string): string {
  if ('\u00a0\u2007\u202f'.includes(character)) return 'a no-break space';
  if (character === '\ufeff') return 'a byte order mark';
  return '\u200b\u2060'.includes(character) ? 'a zero-width space' : 'a typographic space';
}

/** The text with each odd space written as `<U+00A0>`. */
export function showOddSpaces(text: string): string {
  return text.replaceAll(new RegExp(ODD_SPACE, 'g'), (character) => `<${codePoint(character)}>`);
}

/** `U+00A0` */
export function codePoint(character: string): string {
  return `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
}
