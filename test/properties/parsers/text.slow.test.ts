import { quantityToScalar } from '@kubernetes/client-node/dist/util.js';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse, parseAllDocuments, stringify } from 'yaml';
import { parseQuantity, quantityToInteger } from '#config/numbers/quantity.ts';
import { isJsonTooDeep, JsonListScanner, jsonMapBounds, splitJsonList } from '#config/text/json-list.ts';
import { DEEPEST_LEVEL } from '#config/text/position.ts';
import { splitDocuments, splitItems } from '#config/text/yaml-split.ts';

/** Strings of what a scanner could take for structure. */
const tricky = fc.string({
  unit: fc.constantFrom('"', '\\', '[', ']', '{', '}', ',', 'ä', '\n', '---', '- ', 'items:', '#'),
});
const value = fc.oneof(tricky, fc.integer(), fc.array(tricky), fc.dictionary(tricky, fc.array(tricky)));
const map = fc.dictionary(tricky, value, { maxKeys: 3, noNullPrototype: true });
const maps = fc.array(map, { minLength: 1, maxLength: 5 });
const indent = fc.constantFrom(0, 2);

describe('the JSON scanners agree with JSON.parse', () => {
  it('on the items of a list that comes in chunks of any size', () => {
    const padded = fc
      .tuple(map, fc.constantFrom(0, 20_000))
      .map(([one, size]) => [one, '\\'.repeat(size / 2)]);
    const sizes = fc.array(fc.oneof(fc.integer({ min: 1, max: 9 }), fc.integer({ min: 1, max: 9999 })));
    let mostBatches = 0;
    fc.assert(
      fc.property(fc.array(padded), indent, sizes, (items, blanks, chunkSizes) => {
        const bytes = Buffer.from(JSON.stringify(items, undefined, blanks));
        const scanner = new JsonListScanner(1, 32 * 1024);
        let at = 1;
        for (const size of chunkSizes) {
          if (at + size >= bytes.length) break;
          expect(scanner.scan(bytes.subarray(at, at + size).toString('latin1'))).toBe('open');
          at += size;
        }
        expect(scanner.scan(bytes.subarray(at).toString('latin1'))).toBe('closed');
        const batches = scanner.cuts.map((end, index) =>
          bytes.subarray((scanner.cuts[index - 1] ?? 0) + 1, end),
        );
        expect(batches.flatMap((batch): unknown => JSON.parse(`[${batch.toString()}]`))).toEqual(items);
        mostBatches = Math.max(mostBatches, batches.length);
      }),
    );
    expect(mostBatches).toBeGreaterThan(2);
  });

  it('on maps that follow each other', () => {
    fc.assert(
      fc.property(maps, indent, fc.constantFrom('', '\n', ' \r\n'), (all, blanks, between) => {
        const text = all.map((one) => JSON.stringify(one, undefined, blanks)).join(between);
        expect([...jsonMapBounds(text)].map((bounds): unknown => JSON.parse(text.slice(...bounds)))).toEqual(
          all,
        );
      }),
    );
  });

  it('on a damaged List: if it is split and every item parses, the text was valid', () => {
    const damage = fc.constantFrom('', '"', '\\', '[', ']', '{', '}', ',', ' ');
    const attempt = (read: () => unknown): unknown => {
      try {
        return read();
      } catch {
        return 'invalid';
      }
    };
    fc.assert(
      fc.property(maps, fc.noBias(fc.nat()), damage, (items, place, put) => {
        const whole = JSON.stringify({ kind: 'List', items, metadata: {} });
        const at = place % whole.length;
        const text = whole.slice(0, at) + put + whole.slice(at + 1);
        const pieces = splitJsonList(text);
        if (pieces === undefined) return;
        expect(
          attempt(() => ({
            ...pieces.frame,
            items: [...pieces.items].map((item): unknown => JSON.parse(item)),
          })),
        ).toEqual(attempt(() => JSON.parse(text)));
      }),
      { numRuns: 500 },
    );
  });

  it('on the nesting depth, ignoring brackets inside strings', () => {
    fc.assert(
      fc.property(tricky, fc.integer({ min: -2, max: 2 }), (text, beyond) => {
        let nested: unknown = text;
        for (let level = 0; level < DEEPEST_LEVEL + beyond; level += 1) nested = [text, nested];
        expect(isJsonTooDeep(JSON.stringify(nested))).toBe(beyond > 0);
      }),
    );
  });
});

describe("YAML that is read in pieces equals the library's reading of the whole text", () => {
  it('as documents', () => {
    fc.assert(
      fc.property(maps, (all) => {
        const text = all.map((one) => stringify(one)).join('---\n');
        expect(splitDocuments(text).map((piece): unknown => parse(piece.text))).toEqual(
          parseAllDocuments(text).map((document) => document.toJS() as unknown),
        );
      }),
    );
  });

  it('as the items of a List', () => {
    fc.assert(
      fc.property(maps, fc.boolean(), (items, indentSeq) => {
        const text = stringify({ kind: 'List', items, metadata: {} }, { indentSeq });
        const pieces = splitItems({ text, linesBefore: 0 });
        expect({
          ...(parse(pieces?.frame.text ?? '') as object),
          items: pieces?.groups.flatMap((group): unknown => parse(group.text)),
        }).toEqual(parse(text));
      }),
    );
  });
});

describe('a quantity', () => {
  const amountOf = (text: string): bigint | undefined => {
    const quantity = parseQuantity(text);
    return quantity.ok ? quantityToInteger(quantity.value) : undefined;
  };

  it('with a unit has the same value as in the Kubernetes client', () => {
    const unit = fc.constantFrom('k', 'M', 'G', 'T', 'P', 'E', 'Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei');
    const largest = 2n ** 63n - 1n;
    fc.assert(
      fc.property(fc.oneof(fc.nat(9), fc.nat()), unit, (count, suffix) => {
        const expected = BigInt(quantityToScalar(`${count}${suffix}`));
        expect(amountOf(`${count}${suffix}`)).toBe(expected > largest ? largest : expected);
      }),
      { numRuns: 500 },
    );
  });

  it("without a unit is JavaScript's number rounded up, and text that is not a number is rejected", () => {
    const text = fc.string({ unit: fc.constantFrom(...'0159..+-e'.split('')), minLength: 1, maxLength: 6 });
    fc.assert(
      fc.property(text, (written) => {
        const number = Number(written);
        if (Number.isNaN(number)) expect(amountOf(written)).toBeUndefined();
        // Beyond these, a double is not exact.
        else if (Math.abs(number) < 2 ** 53 && !/e-\d{3}/.test(written))
          expect(amountOf(written)).toBe(BigInt(Math.sign(number) * Math.ceil(Math.abs(number))));
      }),
      { numRuns: 2000 },
    );
  });
});
