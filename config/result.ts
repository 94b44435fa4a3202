/** A parser's result: a value or an error message. Parsers never throw on invalid input. */
export type Parsed<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly message: string };

/** A successful result. */
export function parsed<T>(value: T): Parsed<T> {
  return { ok: true, value };
}

/** A failed result. The message names the input and the problem, without a final full stop. */
export function refused(message: string): { readonly ok: false; readonly message: string } {
  return { ok: false, message };
}
