/**
 * Escapes control characters, line breaks and bidirectional controls, so that a pod's name can neither move the cursor
 * nor start a new line.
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
  return json.replace(/[\u007f-\u009f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g, escaped);
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
