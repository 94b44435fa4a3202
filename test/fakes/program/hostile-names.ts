/** Names that no API server accepts, but that a manifest, a capture or a runtime can bring. */
export const HOSTILE_NAMES = {
  markup: '<img src=x onerror="alert(1)">',
  escapes: 'a\u001b[2J\u001b]0;title\u0007\u009b31m',
  lines: 'b"} 1\r\nforged 1\u2028',
  rightToLeft: 'c\u202egnp.exe\u200f\u2066',
  wide: 'd漢字e\u0301😀█',
  long: `${'long-'.repeat(50)}end`,
} as const;

/** What moves the cursor, breaks a line or reorders text. */
export const CONTROL_CHARACTER = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/u;
