import { expect, it } from 'vitest';
import type { KeepFreeState } from '#agent/model/agent-state.ts';
import type { DoctorFacts } from '#agent/tools/doctor/rules/facts.ts';
import { keepFreeChecks } from '#agent/tools/doctor/rules/keep-free-checks.ts';
import { MIB } from '#config/numbers/bytes.ts';

const checksOf = (keepFree: KeepFreeState) =>
  keepFreeChecks({ own: { outcome: { keepFree } } } as DoctorFacts);
const GOAL = "up to 300Mi above the kernel's watermarks";

it.each<[string, KeepFreeState, string]>([
  ['ok', { keptBytes: 300n * MIB, freeBytes: 150n * MIB }, `${GOAL}; 150Mi is free now`],
  ['warning', { keptBytes: 300n * MIB, freeBytes: 7n * MIB }, `${GOAL}; 7Mi is free now`],
  [
    'ok',
    { keptBytes: 300n * MIB, freeBytes: 290n * MIB, limitedBy: 'little-cache' },
    `${GOAL}, because there is too little unprotected page cache to reclaim; 290Mi is free now`,
  ],
  [
    'warning',
    { keptBytes: 0n, freeBytes: 7n * MIB, limitedBy: 'unreachable-cache' },
    'nothing, because most page cache is in cgroups that the agent cannot reclaim from, such as the root cgroup; 7Mi is free now',
  ],
  [
    'warning',
    { keptBytes: 0n, limitedBy: 'unprotected-pods' },
    "nothing, because the pods' protection has not been written yet",
  ],
])('doctor reports free memory and the keep-free goal with the state %s for %o', (state, keepFree, found) => {
  expect(checksOf(keepFree)).toMatchObject([{ state, found }]);
});

it('doctor has no keep-free check if the agent keeps no memory free', () => {
  expect(checksOf({})).toEqual([]);
});
