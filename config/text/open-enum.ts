// A command may read an agent of a later release, which can report states and reasons that did not exist in this one.
import * as z from 'zod';

/** A value that only a newer agent knows. It is kept as reported, so that JSON output passes it on and text output can quote it. */
type Unrecognised = string & z.$brand<'Unrecognised'>;

/** One of the known values, or a newer one. The compiler rejects a lookup that does not allow for the latter. */
export type Open<T extends string> = T | Unrecognised;

/** Use this in place of `z.enum` for a state or reason in an agent's response. agent/text/unrecognised.ts words a newer value. */
export function openEnum<const T extends string>(known: readonly [T, ...T[]]): z.ZodType<Open<T>> {
  return z.union([z.enum(known), z.string().brand<'Unrecognised'>()]);
}
