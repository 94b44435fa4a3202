import { expect, it } from 'vitest';
import { sizeOrShare } from '#config/nodeqos/value-schemas.ts';

it.each([
  [0, { quantity: 0n }],
  ['0', { quantity: 0n }],
  ['256Mi', { quantity: 268_435_456n }],
  [1_073_741_824, { quantity: 1_073_741_824n }],
  ['0%', { percentage: 0 }],
  ['2.5%', { percentage: 0.025 }],
])('memoryQos.keepFree accepts %j', (value, amount) => {
  expect(sizeOrShare().parse(value)).toEqual(amount);
});

it.each([
  [64, '64 is in bytes; did you mean 64Mi or 64%?'],
  ...['256m', '-1Mi', '100%', '-3%', 'max', '3 %', '256MB', '', 0.03, false].map((value) => [
    value,
    'write a size such as 256Mi, a percentage such as 3%, or 0',
  ]),
])('memoryQos.keepFree refuses %j', (value, message) => {
  expect(sizeOrShare().safeParse(value).error?.issues[0]?.message).toContain(message);
});
