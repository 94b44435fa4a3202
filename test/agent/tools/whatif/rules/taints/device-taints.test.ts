import { describe, expect, it } from 'vitest';
import type { DeviceName, DeviceTaint, DeviceTaintEffect, DeviceTaintRule } from '#agent/model/device.ts';
import type { Toleration } from '#agent/model/pod.ts';
import {
  claimEviction,
  type DeviceEviction,
  deviceEviction,
  deviceTaintEffect,
  earliest,
  selects,
  taintsOfDevice,
  toleratesDevice,
  untoleratedOfDevice,
} from '#agent/tools/whatif/rules/taints/device-taints.ts';

const GPU: DeviceName = { driver: 'gpu.example.com', pool: 'n1', device: 'gpu-0' };
const taint = (effect: DeviceTaintEffect, more: Partial<DeviceTaint> = {}): DeviceTaint => ({
  key: 'unhealthy',
  value: '',
  effect,
  timeAddedMs: 100_000,
  ...more,
});
/** Tolerates with Exists; seconds where they are given. */
const tol = (effect: string, seconds?: number, more: Partial<Toleration> = {}): Toleration => ({
  key: 'unhealthy',
  operator: 'Exists',
  value: '',
  effect,
  ...(seconds === undefined ? {} : { tolerationSeconds: BigInt(seconds) }),
  ...more,
});
const allocatable = (taints: readonly DeviceTaint[], tolerations: readonly Toleration[]): boolean =>
  untoleratedOfDevice(taints, tolerations) === undefined;
const evictionOf = (taints: readonly DeviceTaint[], ...tolerations: readonly Toleration[]) =>
  deviceEviction({ ...GPU, tolerations }, taints);
const secondOf = (eviction: DeviceEviction | undefined) =>
  eviction?.atMs === undefined ? eviction : eviction.atMs / 1000;

describe('device taints', () => {
  it.each<[string, readonly DeviceTaint[], readonly Toleration[], boolean, number | undefined]>([
    ['a device without taints is allocatable and evicts no pod', [], [], true, undefined],
    ['the effect None does nothing', [taint('None')], [], true, undefined],
    ['NoSchedule prevents allocation, and evicts no pod', [taint('NoSchedule')], [], false, undefined],
    ['a tolerated NoSchedule allows allocation', [taint('NoSchedule')], [tol('NoSchedule')], true, undefined],
    ['NoExecute evicts pods at the time it is added', [taint('NoExecute')], [], false, 100],
    [
      'a NoExecute that is tolerated for 30 s evicts after 30 s',
      [taint('NoExecute')],
      [tol('NoExecute', 30)],
      true,
      130,
    ],
    [
      'the shortest toleration counts if it is listed last',
      [taint('NoExecute')],
      [tol('NoExecute', 30), tol('NoExecute', 10, { key: '' })],
      true,
      110,
    ],
    [
      'the shortest toleration counts if it is listed first',
      [taint('NoExecute')],
      [tol('NoExecute', 10, { key: '' }), tol('NoExecute', 30)],
      true,
      110,
    ],
    [
      'one toleration without tolerationSeconds prevents eviction',
      [taint('NoExecute')],
      [tol('NoExecute', 30), tol('NoExecute')],
      true,
      undefined,
    ],
    [
      'a toleration without an effect allows allocation, but does not prevent eviction',
      [taint('NoExecute')],
      [tol('')],
      true,
      100,
    ],
    ['negative tolerationSeconds count as 0', [taint('NoExecute')], [tol('NoExecute', -5)], true, 100],
    [
      'negative tolerationSeconds win over 30 s',
      [taint('NoExecute')],
      [tol('NoExecute', 30), tol('NoExecute', -5)],
      true,
      100,
    ],
    [
      'a toleration of another key does not match',
      [taint('NoExecute')],
      [tol('NoExecute', 30, { key: 'x' })],
      false,
      100,
    ],
    ['a toleration of another effect does not match', [taint('NoExecute')], [tol('NoSchedule')], false, 100],
    [
      'a toleration of another value does not match',
      [taint('NoExecute', { value: 'v' })],
      [tol('NoExecute', 9, { operator: 'Equal', value: 'w' })],
      false,
      100,
    ],
    [
      'the operator Gt does not match',
      [taint('NoExecute', { value: '9' })],
      [tol('NoExecute', 9, { operator: 'Gt', value: '1' })],
      false,
      100,
    ],
    [
      'tolerationSeconds are ignored for NoSchedule',
      [taint('NoSchedule')],
      [tol('NoSchedule', 5)],
      true,
      undefined,
    ],
    [
      'the earliest of several taints sets the eviction time',
      [
        taint('NoExecute', { timeAddedMs: 200_000 }),
        taint('NoExecute', { key: 'hot', timeAddedMs: 150_000 }),
      ],
      [tol('NoExecute', 0)],
      false,
      150,
    ],
    [
      'a taint that is tolerated forever does not set the eviction time',
      [taint('NoExecute'), taint('NoExecute', { key: 'hot', timeAddedMs: 150_000 })],
      [tol('NoExecute'), tol('NoExecute', 7, { key: 'hot' })],
      true,
      157,
    ],
  ])('%s', (...row) => {
    const [, taints, tolerations, canBeAllocated, at] = row;
    expect([allocatable(taints, tolerations), secondOf(evictionOf(taints, ...tolerations))]).toEqual([
      canBeAllocated,
      at,
    ]);
  });
  it('the first taint that prevents allocation is reported', () => {
    const taints = [taint('None'), taint('NoSchedule', { key: 'a' }), taint('NoExecute')];
    expect(untoleratedOfDevice(taints, [])).toBe(taints[1]);
    expect(untoleratedOfDevice(taints, [tol('', undefined, { key: 'a' })])).toBe(taints[2]);
  });
  it('an eviction names the deciding device, taint and toleration', () => {
    const toleration = tol('NoExecute', 30);
    expect(evictionOf([taint('NoExecute')], toleration)).toEqual({
      device: GPU,
      taint: taint('NoExecute'),
      toleration,
      afterSeconds: 30n,
      atMs: 130_000,
    });
    const timeless: DeviceTaint = { key: 'unhealthy', value: '', effect: 'NoExecute' };
    expect(evictionOf([timeless])).toEqual({ device: GPU, taint: timeless, afterSeconds: 0n });
  });
  it.each<[string, Toleration, boolean]>([
    ['Lt', tol('', undefined, { operator: 'Lt', value: '10' }), false],
    ['Equal', tol('', undefined, { operator: 'Equal', value: '9' }), true],
    ['no operator', tol('', undefined, { operator: '', value: '9' }), true],
    ['an unknown operator', tol('', undefined, { operator: 'In', value: '9' }), false],
  ])('a toleration with %s matches only if that means Equal', (_what, toleration, expected) => {
    expect(toleratesDevice(toleration, taint('NoSchedule', { value: '9' }))).toBe(expected);
  });
});

describe('the earliest of several device evictions', () => {
  const at = (atMs: number | undefined, seconds: bigint, key: string): DeviceEviction => ({
    device: GPU,
    taint: taint('NoExecute', { key }),
    afterSeconds: seconds,
    ...(atMs === undefined ? {} : { atMs }),
  });
  it.each<[string, readonly DeviceEviction[], string | undefined]>([
    ['is undefined for an empty list', [], undefined],
    ['is the one with the earliest time', [at(5, 0n, 'a'), at(4, 9n, 'b')], 'b'],
    ['is one with a known time, ahead of those without', [at(undefined, 0n, 'a'), at(9, 9n, 'b')], 'b'],
    [
      'is the one with the fewest seconds if none has a time',
      [at(undefined, 2n, 'a'), at(undefined, 1n, 'b')],
      'b',
    ],
    ['is the one with the fewest seconds if the times are equal', [at(9, 2n, 'a'), at(9, 1n, 'b')], 'b'],
    ['is the first in a full tie', [at(9, 2n, 'a'), at(9, 2n, 'b')], 'a'],
  ])('%s', (_what, evictions, key) => {
    expect(earliest(evictions)?.taint.key).toBe(key);
  });
  it('is found across all devices of a claim', () => {
    const devices = ['gpu-0', 'gpu-1', 'gpu-2'].map((device) => ({ ...GPU, device, tolerations: [] }));
    const claim = { namespace: 'shop', name: 'c', devices, requests: [], reservedFor: [] };
    const times = new Map([
      ['gpu-1', 7000],
      ['gpu-2', 6000],
    ]);
    const eviction = claimEviction(claim, ({ device }) => {
      const timeAddedMs = times.get(device);
      return timeAddedMs === undefined ? [] : [taint('NoExecute', { timeAddedMs })];
    });
    expect([eviction?.device.device, eviction?.atMs]).toEqual(['gpu-2', 6000]);
    expect(claimEviction(claim, () => [])).toBeUndefined();
  });
});

describe('a DeviceTaintRule', () => {
  const rule = (selector?: Partial<DeviceName>): DeviceTaintRule => ({
    name: 'r',
    taint: taint('NoExecute'),
    ...(selector === undefined ? {} : { selector }),
  });
  it.each<[string, Partial<DeviceName> | undefined, boolean]>([
    ['without a selector selects no device', undefined, false],
    ['with an empty selector selects every device', {}, true],
    ['selects a device by its driver', { driver: GPU.driver }, true],
    ['does not select a device of another driver', { driver: 'x' }, false],
    ['does not select a device of another pool', { pool: 'n2' }, false],
    ['does not select a device of another name', { device: 'gpu-1' }, false],
    [
      'does not select a device if only some fields match',
      { driver: GPU.driver, pool: 'n1', device: 'gpu-1' },
      false,
    ],
    ['selects a device if all fields match', GPU, true],
  ])('%s', (_what, selector, expected) => {
    expect(selects(rule(selector), GPU)).toBe(expected);
  });
  it('adds its taint to those of the device', () => {
    const own = taint('NoExecute', { timeAddedMs: 1 });
    expect(taintsOfDevice({ ...GPU, taints: [own] }, [rule({}), rule(), rule({ pool: 'n1' })])).toEqual([
      own,
      taint('NoExecute'),
      taint('NoExecute'),
    ]);
  });
});

describe('the effect of a device’s taint', () => {
  it.each<[string, DeviceTaintEffect]>([
    ['None', 'None'],
    ['NoSchedule', 'NoSchedule'],
    ['NoExecute', 'NoExecute'],
    ['Later', 'None'],
  ])('%s is read as %s', (text, effect) => {
    expect(deviceTaintEffect(text)).toEqual({ ok: true, value: effect });
  });
  it.each([
    ['PreferNoSchedule', 'PreferNoSchedule'],
    ['', 'an empty effect'],
  ])('%j is rejected', (text, shown) => {
    expect(deviceTaintEffect(text)).toEqual({
      ok: false,
      message: `${shown} is not valid for a device taint; use None, NoSchedule or NoExecute`,
    });
  });
});
