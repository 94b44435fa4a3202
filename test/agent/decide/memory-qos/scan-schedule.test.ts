import { expect, it } from 'vitest';
import { isUsageUnchanged } from '#agent/decide/memory-qos/scan-schedule.ts';
import { MIB } from '#config/numbers/bytes.ts';

const BEFORE = {
  currentBytes: 10_000n * MIB,
  cacheBytes: 0n,
  activeBytes: 0n,
  refaultedBytes: 0n,
  reclaimedBytes: 0n,
};

it.each([
  ['on a node with spare memory: yes', {}, true, true],
  ['on a full node: no', {}, false, false],
  ['during which a page was reclaimed: no', { reclaimedBytes: 4096n }, true, false],
  ['that is active page cache: no', { activeBytes: 100n * MIB }, true, false],
  ['that is large: no', { currentBytes: 10_400n * MIB }, true, false],
])('whether a parent cgroup counts as unchanged after a rise in usage %s', (_, change, hasRoom, expected) => {
  expect(isUsageUnchanged(BEFORE, { ...BEFORE, currentBytes: 10_100n * MIB, ...change }, hasRoom)).toBe(
    expected,
  );
});
