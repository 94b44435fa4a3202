import * as z from 'zod';
import { parseDuration } from '../numbers/duration.ts';
import { likelySize } from '../numbers/missing-unit.ts';
import { percentNumber } from '../numbers/percent.ts';
import { parseQuantity, quantityToInteger } from '../numbers/quantity.ts';
import type { Amount } from '../signal.ts';
import { parseTaintAddition, type Taint } from '../taints/taint.ts';
import { checkPageAddress } from './listen-address.ts';

/** A Go duration, in milliseconds. `longest` is inclusive; its `text` is for messages. */
export function duration(
  lowest: 'zero-allowed' | 'above-zero',
  longest?: { readonly ms: number; readonly text: string },
): z.ZodType<number, string> {
  return z
    .string({ error: 'write a duration with its unit, such as 5s' })
    .transform((text, context): number => {
      const parsed = parseDuration(text);
      if (!parsed.ok) return refuse(context, parsed.message);
      if (parsed.value < 0 || (parsed.value === 0 && lowest === 'above-zero')) {
        return refuse(
          context,
          `${text} is too short; write a duration ${lowest === 'above-zero' ? 'above 0s' : 'of 0s or more'}`,
        );
      }
      if (longest !== undefined && parsed.value > longest.ms) {
        return refuse(context, `${text} is too long; write a duration of at most ${longest.text}`);
      }
      return parsed.value;
    });
}

/** A size in bytes above 0, as a quantity or a whole number. */
export function size(): z.ZodType<bigint, string | number> {
  return z.union([z.string(), z.int()]).transform((value, context): bigint => {
    const parsed = parseQuantity(String(value));
    if (!parsed.ok) return refuse(context, parsed.message);
    const bytes = quantityToInteger(parsed.value);
    return bytes > 0n
      ? bytes
      : refuse(context, `${value} is not a valid size; write one above 0, such as 64Mi`);
  });
}

/** A size in bytes of 0 or more, or `max`. */
export function sizeOrMax(): z.ZodType<bigint | 'max', string | number> {
  return z
    .union([z.string(), z.int()])
    .transform(
      (value, context) =>
        parseSizeOrMax(String(value)) ??
        refuse(context, `${value} is not a valid size; write one such as 512Mi, or max`),
    );
}

/** A percentage from 0% to below 100%, as a share: 0.1 is 10%. */
export function shareBelowOne(): z.ZodType<number, string> {
  return z.string({ error: 'write a percentage, such as 10%' }).transform((text, context): number => {
    const parsed = percentNumber(text);
    if (!parsed.ok) return refuse(context, parsed.message);
    return parsed.value >= 0 && parsed.value < 100
      ? parsed.value / 100
      : refuse(context, `${text} is out of range; write 0% or more and less than 100%`);
  });
}

/** A size of 0 or more, or a percentage of the node's memory below 100%. */
export function sizeOrShare(): z.ZodType<Amount, string | number> {
  const forms = 'write a size such as 256Mi, a percentage such as 3%, or 0';
  return z.union([z.string(), z.int()], { error: forms }).transform((value, context): Amount => {
    const text = String(value);
    const percent = percentNumber(text);
    if (percent.ok && percent.value >= 0 && percent.value < 100) return { percentage: percent.value / 100 };
    const meant = likelySize(text, true);
    if (meant !== undefined) return refuse(context, `${text} is in bytes; did you mean ${meant}?`);
    const quantity = parseSizeOrMax(text);
    return typeof quantity === 'bigint' ? { quantity } : refuse(context, `${text} is not valid; ${forms}`);
  });
}

/** A listen address that other hosts cannot reach. */
export function pageAddress(): z.ZodType<string, string> {
  return z.string().transform((text, context): string => {
    const checked = checkPageAddress(text);
    return checked.ok ? checked.value : refuse(context, checked.message);
  });
}

/** A taint that evicts, the way `kubectl taint` adds one: key=value:NoExecute or key:NoExecute. */
export function noExecuteTaint(): z.ZodType<Taint, string> {
  return z.string().transform((text, context): Taint => {
    const taint = parseTaintAddition(text, 'NoExecute');
    if (!taint.ok) return refuse(context, taint.message);
    return taint.value.effect === 'NoExecute'
      ? taint.value
      : refuse(context, `${text} does not evict pods; use the NoExecute effect or remove the taint`);
  });
}

/** A string that matches `form`; `forms` describes it in the error message. */
export function textOf(form: RegExp, forms: string): z.ZodString {
  return z.string().regex(form, { error: `has an unsupported format; write ${forms}` });
}

function refuse(context: z.core.$RefinementCtx, message: string): never {
  context.addIssue({ code: 'custom', message });
  return z.NEVER;
}

/** Bytes from a quantity, or `max`; undefined for anything else. */
export function parseSizeOrMax(text: string): bigint | 'max' | undefined {
  if (text === 'max') return text;
  const quantity = parseQuantity(text);
  // 512m is half a byte, and always a typo for 512Mi.
  return quantity.ok && quantity.value.unscaled >= 0n && !/[mun]$/.test(text)
    ? quantityToInteger(quantity.value)
    : undefined;
}
