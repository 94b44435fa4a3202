import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { splitJsonList } from '#config/text/json-list.ts';

/** The value that the pieces make, or undefined where the text is not taken apart. */
function putTogether(text: string): unknown {
  const pieces = splitJsonList(text);
  return pieces === undefined
    ? undefined
    : { ...pieces.frame, items: [...pieces.items].map((item): unknown => JSON.parse(item)) };
}

describe('splitting a JSON List', () => {
  it.each([
    [
      'what kubectl prints',
      '{\n  "kind": "List",\n  "items": [\n    {"a": 1},\n    {"b": [2]}\n  ],\n  "metadata": {}\n}\n',
    ],
    ['brackets and quotes in strings', '{"k":"]}\\"","items":[{"a":"}\\\\"},{"b":"[\\"{"}]}'],
    ['a string whose value is "items"', '{"kind":"items","items":[{}]}'],
    ['an item with its own list named items', '{"l":[["items"]],"items":[{"items":[3]}]}'],
    ['whitespace of all kinds', ' \t\r\n{ "items"\t:\r\n[ {} \n,\t{"a":{}} ] }'],
  ])('gives the same value as parsing the whole text: %s', (_, text) => {
    expect(putTogether(text)).toEqual(JSON.parse(text));
  });

  it.each([
    ['a list', '[{"items":[]}]'],
    ['a map without items', '{"kind":"Pod","metadata":{"items":[]}}'],
    ['items that are no list', '{"items":{"a":1}}'],
    ['an item that is no map', '{"items":[1]}'],
    ['an item that is a list', '{"items":[[]]}'],
    ['no items', '{"items": [ ], "kind": "List"}'],
    ['a nested list named items that comes first', '{"m":{"items":[{}]},"items":[{}]}'],
    ['a comma too many at the end', '{"items":[{},]}'],
    ['a comma too many at the start', '{"items":[,{}]}'],
    ['two commas', '{"items":[{},,{}]}'],
    ['items that do not end', '{"items":[{}'],
    ['an item that does not end', '{"items":[{"a":[}'],
    ['a string that does not end', '{"items":[{"a'],
    ['a key that does not end', '{"ite'],
    ['a map that does not end', '{"items":[{}]'],
    ['invalid JSON beside the items', '{"a":,"items":[{}]}'],
    ['text after the map', '{"items":[{}]} x'],
    ['two lists named items', '{"items":[{}],"items":[{}]}'],
    ['YAML', 'items:\n- {}\n'],
    ['an empty text', ''],
  ])('returns undefined for: %s', (_, text) => {
    expect(putTogether(text)).toBeUndefined();
  });

  it.each(['{"items":[{}{}]}', '{"items":[{}:{}]}'])('yields an item that does not parse for: %s', (text) => {
    expect(() => putTogether(text)).toThrow(SyntaxError);
  });

  it('gives the same value as parsing the whole text, for any JSON that it splits', () => {
    const record = fc.dictionary(fc.string(), fc.jsonValue());
    const lists = fc.record({
      before: record,
      items: fc.array(record, { minLength: 1 }),
      after: record,
      blanks: fc.constantFrom(0, 1, 2),
    });
    fc.assert(
      fc.property(lists, ({ before, items, after, blanks }) => {
        const text = JSON.stringify({ before, items, after }, undefined, blanks);
        const value = putTogether(text);
        // A map beside the list may have a key of that name: then it is left to be parsed whole.
        if (value === undefined) expect(JSON.stringify([before, after])).toContain('"items"');
        else expect(JSON.stringify(value)).toBe(JSON.stringify(JSON.parse(text)));
      }),
    );
  });
});
