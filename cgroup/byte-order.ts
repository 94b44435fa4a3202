const FIRST_SURROGATE = 0xd800;
const AFTER_SURROGATES = 0xe000;

/**
 * Orders strings by their UTF-8 bytes, which is the order of their code points. JavaScript's own `<` compares UTF-16
 * units and puts characters beyond U+FFFF before U+E000.
 */
export function compareBytewise(a: string, b: string): number {
  if (a === b) return 0;
  const length = Math.min(a.length, b.length);
  for (let index = 0; index < length; index += 1) {
    const left = a.charCodeAt(index);
    const right = b.charCodeAt(index);
    if (left !== right) return codePointOrder(left) - codePointOrder(right);
  }
  return a.length - b.length;
}

/** The sort key of a UTF-16 unit. Surrogates, which encode the greatest code points, are shifted to come last. */
function codePointOrder(unit: number): number {
  if (unit >= AFTER_SURROGATES) return unit - (AFTER_SURROGATES - FIRST_SURROGATE);
  return unit >= FIRST_SURROGATE ? unit + (0x10000 - AFTER_SURROGATES) : unit;
}

const SURROGATE_OR_ABOVE = /[\ud800-\uffff]/;

/** Sorts names bytewise in place. The native sort is equivalent, and far faster, below the surrogate range. */
export function sortBytewise(names: string[]): string[] {
  return names.some((name) => SURROGATE_OR_ABOVE.test(name)) ? names.sort(compareBytewise) : names.sort();
}
