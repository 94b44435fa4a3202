import type { AllocatableDevice } from '#agent/model/device-allocation.ts';

/**
 * Tests a device against a selector. Returns undefined if the device lacks an attribute that is read, which the scheduler treats as
 * an error.
 */
export type DeviceTest = (device: AllocatableDevice) => boolean | undefined;

const STRING = String.raw`"[^"\\]*"|'[^'\\]*'`;
const COMPARISON = new RegExp(
  String.raw`^device\.(?:driver|attributes\[(${STRING})\]\.(\w+))\s*(==|!=)\s*(${STRING}|true|false|0|-?[1-9]\d*)$`,
);

/**
 * Recognises the CEL selectors that drivers ship with their classes: the driver or an attribute compared with a literal,
 * joined by `&&`. Returns undefined for any other expression, whose result is then not known.
 */
export function deviceTest(expressions: readonly string[]): DeviceTest | undefined {
  const tests: DeviceTest[] = [];
  for (const part of expressions.flatMap((expression) => expression.split('&&'))) {
    const [, domain, name = '', operator, literal] = COMPARISON.exec(part.trim()) ?? [];
    if (literal === undefined) return undefined;
    const expected = literal.startsWith("'") ? `"${literal.slice(1, -1)}"` : literal;
    tests.push(({ driver, attributes }) => {
      const actual = domain === undefined ? `"${driver}"` : attributes.get(`${domain.slice(1, -1)}/${name}`);
      return actual === undefined ? undefined : (actual === expected) === (operator === '==');
    });
  }
  return (device) => {
    for (const test of tests) {
      const result = test(device);
      if (result !== true) return result;
    }
    return true;
  };
}
