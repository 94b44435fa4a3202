import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { lookIntervalMs, reclaimToKeepFree } from '#agent/decide/memory-qos/keep-free.ts';

const MIB = 2 ** 20;
const bytes = (mib: number) => BigInt(mib * MIB);

/** Each cgroup has 500Mi of protected cache besides its unprotected cache. Amounts are in Mi. */
function decided(
  { keepFree = 100, free = 0, elsewhere = 0, dirty = 0, paused = '' },
  unprotected: Record<string, number>,
) {
  const cgroups = Object.entries(unprotected).map(([cgroup, mib]) => ({
    cgroup,
    cleanCacheBytes: bytes(500 + mib),
    unprotectedBytes: bytes(mib),
    unprotectedDirtyBytes: bytes(dirty),
  }));
  const cleanCacheBytes = cgroups.reduce((sum, one) => sum + one.cleanCacheBytes, bytes(elsewhere));
  const memory = { freeBytes: bytes(free), cleanCacheBytes };
  const { goalBytes, requests } = reclaimToKeepFree(bytes(keepFree), memory, cgroups, new Set([paused]));
  const asked: Record<string, number> = {};
  for (const request of requests)
    asked[request.cgroup] = (asked[request.cgroup] ?? 0) + Number(request.bytes) / MIB;
  return { goal: Number(goalBytes) / MIB, asked, sizes: requests.map((one) => Number(one.bytes) / MIB) };
}

describe('keeping memory free', () => {
  it('asks each cgroup for what is missing, in proportion to its unprotected cache', () => {
    expect(decided({ free: 20 }, { kubepods: 750, 'user.slice': 250, 'system.slice': 0 })).toEqual({
      goal: 100,
      asked: { kubepods: 60, 'user.slice': 20 },
      sizes: [16, 16, 16, 12, 16, 4],
    });
  });

  it('asks for nothing while enough is free, or less than 1Mi is missing', () => {
    for (const free of [99.5, 100, 5000]) expect(decided({ free }, { kubepods: 1000 }).asked).toEqual({});
  });

  it("also makes up for what lies below the kernel's watermarks", () => {
    expect(decided({ free: -10 }, { kubepods: 1000 }).asked).toEqual({ kubepods: 110 });
  });

  it('keeps at most a quarter of what is free or unprotected', () => {
    expect(decided({ free: 8 }, { kubepods: 112 })).toMatchObject({ goal: 30, asked: { kubepods: 22 } });
  });

  it("counts a writer's dirty pages for that quarter, but asks only for clean ones", () => {
    expect(decided({ dirty: 100 }, { kubepods: 60 })).toMatchObject({ goal: 40, asked: { kubepods: 40 } });
    expect(decided({ dirty: 150 }, { kubepods: 10 })).toMatchObject({ goal: 40, asked: { kubepods: 10 } });
  });

  it('keeps nothing free while most unprotected cache lies where it cannot ask', () => {
    expect(decided({ elsewhere: 401 }, { kubepods: 400 })).toMatchObject({ goal: 0, asked: {} });
    expect(decided({ elsewhere: 399 }, { kubepods: 400 })).toMatchObject({ goal: 100 });
  });

  it('goes on without a paused cgroup, unless that has most of the unprotected cache', () => {
    const unprotected = { 'init.scope': 30, kubepods: 900 };
    expect(decided({ paused: 'init.scope' }, unprotected).asked).toEqual({ kubepods: 100 });
    expect(decided({ paused: 'kubepods' }, unprotected).asked).toEqual({});
  });

  it('keeps nothing free if all cache is protected', () => {
    expect(decided({ free: -5 }, { kubepods: 0 })).toMatchObject({ goal: 0, asked: {} });
  });

  it('never asks a cgroup for more than its unprotected cache, or for more than 16Mi at once', () => {
    const amounts = fc.record({ keepFree: fc.nat(2000), free: fc.integer({ min: -200, max: 2000 }) });
    fc.assert(
      fc.property(amounts, fc.record({ a: fc.nat(900), b: fc.nat(30) }), (node, unprotected) => {
        const { asked, sizes, goal } = decided(node, unprotected);
        const { a = 0, b = 0 } = asked;
        expect([a <= unprotected.a, b <= unprotected.b]).toEqual([true, true]);
        expect(a + b).toBeLessThanOrEqual(Math.max(0, Math.min(goal, node.keepFree) - node.free));
        expect(sizes.filter((mib) => mib < 1 || mib > 16)).toEqual([]);
      }),
    );
  });

  it('looks again before 1 GiB/s could use up what is free, but not within 50 ms', () => {
    expect([-10, 0, 51, 128, 2048].map((mib) => lookIntervalMs(bytes(mib)))).toEqual([50, 50, 50, 125, 2000]);
  });
});
