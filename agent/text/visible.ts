import { ODD_SPACE } from '#config/text/odd-spaces.ts';

const UNSEEN = new RegExp(
  `${/[\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/.source}|${ODD_SPACE.source}`,
  'g',
);

/**
 * Escapes control characters, line breaks and bidirectional controls, so that a pod's name can neither move the cursor
 * nor start a new line. Odd spaces are escaped too, since a name that has one would look right.
 */
export function visible(text: string): string {
  return visibleJson(text.replace(/[\u0000-\u001f]/g, escaped));
}

/** Escapes all but printable ASCII, so that the length of the result is its width on any terminal. */
export function visibleAscii(text: string): string {
  return text.replace(/[^ -~]/g, escaped);
}

/** The same JSON, with the characters escaped that `visible` escapes and JSON.stringify leaves raw. */
export function visibleJson(json: string): string {
  return json.replace(UNSEEN, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
