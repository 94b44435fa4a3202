import { expect, it } from 'vitest';
import { taintTiming } from '#agent/decide/eviction/protect/make-room-taint.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { hard } from '#test/fakes/eviction/eviction.ts';
import { contextAfter, failed, NOW_MS, orderFor, podNamed } from '#test/fakes/eviction/last-second.ts';

const DEFAULT_PROFILE = contextAfter({ pods: {}, policy: { evictsGrowingPod: undefined } });
const PROTECT = contextAfter({ pods: {} });
const FOR_MEMORY = orderFor('a', undefined, {}, hard('memory.available', '300Mi'));

it.each([
  ['memory.available', 'before-request'],
  ['allocatableMemory.available', 'before-request'],
  ['nodefs.available', undefined],
  ['nodefs.inodesFree', undefined],
  ['pid.available', undefined],
] as const)('in the default profile, an eviction for %s has the taint timing %s', (signal, expected) => {
  expect(taintTiming(orderFor('a', undefined, {}, hard(signal, '300')), DEFAULT_PROFILE)).toBe(expected);
});

it("an eviction for a pod's own storage limit sets no taint", () => {
  const trigger = { kind: 'storage-limit', limit: 'emptydirfs.limit', message: '' } as const;
  expect(taintTiming({ ...FOR_MEMORY, trigger }, DEFAULT_PROFILE)).toBeUndefined();
});

it('evicting a pod that is already terminating sets no taint', () => {
  const pod = { ...podNamed('a'), terminating: true };
  expect(taintTiming({ ...FOR_MEMORY, pod }, DEFAULT_PROFILE)).toBeUndefined();
});

it('under protect, an eviction at a user-configured threshold sets no taint unless it makes room for another pod', () => {
  expect(taintTiming(FOR_MEMORY, PROTECT)).toBeUndefined();
  expect(taintTiming(orderFor('a', 'db'), PROTECT)).toBe('before-request');
});

it.each([
  [1, 'once-deleted'],
  [3, 'before-request'],
])('a pod that was refused %i minutes ago has the taint timing %s', (minutes, expected) => {
  const evictions = failed('a', 'refused', { atMs: NOW_MS - minutes * MINUTE_MS });
  const state = { ...PROTECT.state, evictions };
  expect(taintTiming(FOR_MEMORY, { ...DEFAULT_PROFILE, state })).toBe(expected);
  expect(taintTiming(orderFor('a', 'db'), { ...PROTECT, state })).toBe(expected);
});
