import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { yamlText } from '#agent/tools/shared/yaml-text.ts';

describe('YAML output', () => {
  it.each([
    'no',
    'On',
    'y',
    'null',
    '~',
    '',
    '2026-01-01',
    '1:30',
    '1_000',
    '0b1',
    '010',
    '.inf',
    '<<',
    '=',
    'a: b',
    'a ',
  ])('quotes %j as key and as value', (text) => {
    expect(yamlText({ [text]: text })).toBe(`"${text}": "${text}"\n`);
  });

  it.each([
    ['x\u2028  injected: true', '"x\\u2028  injected: true"'],
    ['\u007f\u0085\u009b\ufeff\uffff', '"\\u007f\\u0085\\u009b\\ufeff\\uffff"'],
    ['\ud800', '"\ufffd"'],
    ['nodeqos.dev/v1alpha1', 'nodeqos.dev/v1alpha1'],
    [1e-7, '1.0e-7'],
    [1e21, '1.0e+21'],
    [0.9, '0.9'],
  ])('writes a value so that every YAML parser reads it alike (%#)', (value, text) => {
    expect(yamlText({ value })).toBe(`value: ${text}\n`);
  });

  it.each(['1.1', '1.2'] as const)('round-trips any string through a YAML %s parser', (version) => {
    fc.assert(
      fc.property(fc.array(fc.oneof(fc.string(), fc.string({ unit: 'binary' }))), (texts) => {
        expect(parse(yamlText({ texts }), { version })).toEqual({ texts });
      }),
    );
  });
});
