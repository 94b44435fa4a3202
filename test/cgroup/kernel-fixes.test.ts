import { expect, it } from 'vitest';
import { hasKernelFault } from '#cgroup/kernel-fixes.ts';

it.each([
  ['7.0.19', 'missedRefaults', false],
  ['7.1.0-rc3', 'missedRefaults', true],
  // A stable release fixes only its own series.
  ['7.2.40', 'missedRefaults', true],
  ['7.3.3-arch1-1', 'missedRefaults', true],
  ['7.3.4', 'missedRefaults', false],
  ['7.3.12+deb14-amd64', 'missedRefaults', false],
  ['7.4', 'missedRefaults', false],
  ['8.0.0', 'missedRefaults', false],
  ['6.12.117', 'reclaimOvershoots', true],
  ['6.12.118', 'reclaimOvershoots', false],
  ['6.17.200', 'reclaimOvershoots', true],
  ['6.18.64-1.el10', 'reclaimOvershoots', false],
  ['7.0.130', 'reclaimOvershoots', true],
  ['6.10.14', 'reclaimSwaps', true],
  ['6.11.0-9-generic', 'reclaimSwaps', false],
  ['5.10.0', 'endlessThrottling', false],
  ['7.5.0', 'leakingLow', true],
  ['unknown', 'leakingLow', undefined],
] as const)('Linux %s has the fault %s: %s', (release, fault, expected) => {
  expect(hasKernelFault(release, fault)).toBe(expected);
});
