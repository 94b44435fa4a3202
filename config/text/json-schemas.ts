// Building blocks for the schemas of nodeqos' own JSON files.
import * as z from 'zod';

/** An integer that was written as a JSON number. Readers give a bigint only beyond 2^53. */
export const integer = z.union([z.bigint(), z.number().refine(Number.isInteger).transform(BigInt)]);

/** An integer that is stored as a string, since JSON parsers keep numbers exact only up to 2^53. */
export function digits(form = /^-?[0-9]{1,30}$/): z.ZodCodec<z.ZodString, z.ZodBigInt> {
  return z.codec(z.string().regex(form), z.bigint(), { decode: BigInt, encode: String });
}

/** A field that counts as absent if it is invalid. */
export function lenient<T extends z.ZodType>(schema: T): z.ZodCatch<z.ZodOptional<T>> {
  return schema.optional().catch(undefined);
}

export function listOf<T extends z.ZodType>(item: T): z.ZodReadonly<z.ZodArray<T>> {
  return z.array(item).readonly();
}

/** undefined if the text is not JSON, or not of this shape. */
export function parseAs<T>(schema: z.ZodType<T>, text: string): T | undefined {
  try {
    return schema.safeParse(JSON.parse(text)).data;
  } catch {
    return undefined;
  }
}
