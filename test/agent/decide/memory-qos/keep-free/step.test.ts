import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { INITIAL_KEEP_FREE_STATE, nextStep } from '#agent/decide/memory-qos/keep-free/step.ts';

const MIB = 2 ** 20;
const bytes = (mib) => BigInt(Math.round(mib * MIB));
const mibOf = (amount) => Number(amount) / MIB;

/** A node that answers each request at once. Each cgroup has 500Mi of protected cache besides `unprotected`. Amounts are in Mi. */
class Node {
  atMs = 0;
  keepFree = 100;
  free = 0;
  elsewhere = 0;
  dirty = 0;
  hasSwap = false;
  exposed = [];
  unprotected = { kubepods: 1000 };
  state = INITIAL_KEEP_FREE_STATE;
  cgroupReadings = 0;
  answer = () => ({ result: { kind: 'reclaimed' } });

  static with(changes) {
    return Object.assign(new Node(), changes);
  }

  get goal() {
    return { mib: mibOf(this.state.goal.bytes), limitedBy: this.state.goal.limitedBy };
  }

  /** One look, and the requests that follow it. */
  look() {
    const requests = [];
    const asked = {};
    let step = this.#step();
    for (; step.request !== undefined; step = this.#step(this.#reclaim(step.request))) {
      requests.push(step.request);
      asked[step.request.cgroup] = (asked[step.request.cgroup] ?? 0) + mibOf(step.request.bytes);
    }
    return {
      requests,
      asked,
      sizes: requests.map((one) => mibOf(one.bytes)),
      nextPollInMs: step.nextPollInMs,
    };
  }

  /** A look after `ms`, in which a flood in kubepods has taken `mib`. */
  lookAfter(ms, mib = 0) {
    this.atMs += ms;
    this.free -= mib;
    this.unprotected.kubepods += mib;
    return this.look();
  }

  #reclaim(request) {
    const answer = { request, hasLowEvents: false, ...this.answer(request) };
    if (answer.result.kind !== 'reclaimed') return answer;
    this.free += mibOf(request.bytes);
    this.unprotected[request.cgroup] -= mibOf(request.bytes);
    return answer;
  }

  #step(answer) {
    const cgroups = Object.entries(this.unprotected).map(([cgroup, mib]) => ({
      cgroup,
      cleanCacheBytes: bytes(500 + mib),
      unprotectedBytes: bytes(mib),
      unprotectedDirtyBytes: bytes(this.dirty),
    }));
    const cleanCacheBytes = cgroups.reduce((sum, one) => sum + one.cleanCacheBytes, bytes(this.elsewhere));
    const memory = { freeBytes: bytes(this.free), cleanCacheBytes, hasSwap: this.hasSwap };
    const topLevel = () => {
      this.cgroupReadings += 1;
      return cgroups;
    };
    const reading = {
      atMs: this.atMs,
      memory,
      answer,
      topLevel,
      workloads: () => [],
      hasResetBelow: () => false,
    };
    const rules = {
      keepFreeBytes: bytes(this.keepFree),
      exposedServices: new Set(this.exposed),
      mustYield: false,
    };
    const step = nextStep(this.state, reading, rules);
    this.state = step.state;
    return step;
  }
}

describe('the requests that keep memory free', () => {
  it("make up for what is missing in parts of 16Mi, including what lies below the kernel's watermarks", () => {
    expect(Node.with({ free: -10 }).look().sizes).toEqual([16, 16, 16, 16, 16, 16, 14]);
  });

  it.each([
    [100, 88, []],
    [100, 87, [13]],
    [1000, 985, []],
    [1000, 984, [16]],
  ])(
    'begin when an eighth of the goal or 16Mi are missing: for %iMi with %iMi free, %j',
    (keepFree, free, sizes) => {
      expect(Node.with({ keepFree, free, unprotected: { kubepods: 9000 } }).look().sizes).toEqual(sizes);
    },
  );

  it('go to each cgroup in proportion to its unprotected cache, even if each poll makes only one request', () => {
    const node = Node.with({ free: 100 });
    const cgroups = Array.from({ length: 40 }, () => {
      node.unprotected = { kubepods: 884, 'user.slice': 100, 'system.slice': 0 };
      return node.lookAfter(2000, 16).requests.map(({ cgroup }) => cgroup);
    }).flat();
    const count = (name) => cgroups.filter((cgroup) => cgroup === name).length;
    expect(['kubepods', 'user.slice', 'system.slice'].map(count)).toEqual([36, 4, 0]);
  });

  it('end at once when the setting is lowered, or memory is freed elsewhere', () => {
    for (const change of [{ keepFree: 16 }, { free: 5000 }]) {
      const node = Node.with({ keepFree: 200 });
      node.answer = () => Object.assign(node, change) && { result: { kind: 'reclaimed' } };
      expect(node.look().sizes).toEqual([16]);
    }
  });

  it('wait for the next poll if the last request has not changed free memory at all', () => {
    const node = Node.with({});
    node.answer = () => {
      node.free -= 16;
      return { result: { kind: 'reclaimed' } };
    };
    expect(node.look()).toMatchObject({ sizes: [16], nextPollInMs: 10 });
  });

  it('ask for page cache alone on a node with swap', () => {
    const kinds = (hasSwap) => Node.with({ free: 80, hasSwap }).look().requests;
    expect([kinds(true), kinds(false)]).toMatchObject([[{ isFileOnly: true }], [{ isFileOnly: false }]]);
  });

  it('spare the services while their protection is lifted', () => {
    const node = Node.with({
      unprotected: { kubepods: 500, 'system.slice': 900 },
      exposed: ['system.slice'],
    });
    expect(node.look().asked).toEqual({ kubepods: 96 });
  });

  it('never exceed the unprotected cache of a cgroup, the missing free memory, or 16Mi', () => {
    const amounts = fc.record({ keepFree: fc.nat(2000), free: fc.integer({ min: -200, max: 2000 }) });
    fc.assert(
      fc.property(amounts, fc.record({ a: fc.nat(900), b: fc.nat(30) }), (amount, unprotected) => {
        const { asked, sizes } = Node.with({ ...amount, unprotected: { ...unprotected } }).look();
        const { a = 0, b = 0 } = asked;
        expect([a <= unprotected.a, b <= unprotected.b]).toEqual([true, true]);
        expect(a + b).toBeLessThanOrEqual(Math.max(0, amount.keepFree - amount.free));
        expect(sizes.filter((mib) => mib < 1 || mib > 16)).toEqual([]);
      }),
    );
  });
});

describe('the goal for free memory', () => {
  const goalOf = (changes) => {
    const node = Node.with(changes);
    return { asked: node.look().asked, ...node.goal };
  };

  it('is at most a quarter of free memory plus unprotected cache', () => {
    expect(goalOf({ free: 8, unprotected: { kubepods: 112 } })).toEqual({
      mib: 30,
      limitedBy: 'little-cache',
      asked: { kubepods: 22 },
    });
  });

  it("counts a writer's dirty pages as unprotected cache, although only clean pages are requested", () => {
    expect(goalOf({ dirty: 100, unprotected: { kubepods: 60 } })).toMatchObject({
      mib: 40,
      asked: { kubepods: 40 },
    });
    expect(goalOf({ dirty: 150, unprotected: { kubepods: 10 } }).asked).toEqual({ kubepods: 10 });
  });

  it('is 0 while most unprotected cache is where the agent cannot reclaim it', () => {
    expect(goalOf({ elsewhere: 1001 })).toEqual({ mib: 0, limitedBy: 'unreachable-cache', asked: {} });
    expect(goalOf({ elsewhere: 800 })).toMatchObject({ mib: 100, limitedBy: undefined });
  });

  it('is 0 if all cache is protected, apart from a little in the root cgroup', () => {
    expect(goalOf({ free: -5, elsewhere: 3, unprotected: { kubepods: 0 } })).toEqual({
      mib: 0,
      limitedBy: 'little-cache',
      asked: {},
    });
  });

  it('rises at the next poll when a flood begins on a node without unprotected cache', () => {
    const node = Node.with({ free: 60, unprotected: { kubepods: 0 } });
    node.look();
    expect(node.lookAfter(50, 55).asked).toEqual({ kubepods: 10 });
  });
});

describe("a cgroup's backoff", () => {
  const unprotected = () => ({ kubepods: 3000, 'user.slice': 300 });

  it.each([
    ['freed less than was requested', { result: { kind: 'partial' } }],
    ['lost protected memory', { result: { kind: 'reclaimed' }, hasLowEvents: true }],
    ['could not be written', { result: { kind: 'failed', code: 'EACCES', error: 'denied' } }],
  ])('lasts a second if it %s, and other cgroups are reclaimed from meanwhile', (_, answer) => {
    const node = Node.with({ free: 4, unprotected: unprotected() });
    node.answer = ({ cgroup }) => (cgroup === 'kubepods' ? answer : { result: { kind: 'reclaimed' } });
    const kubepodsAfter = (ms) =>
      node.lookAfter(ms, 32).requests.filter(({ cgroup }) => cgroup === 'kubepods').length;
    expect(node.look().asked).toMatchObject({ kubepods: 16 });
    expect(node.free).toBe(100);
    expect([kubepodsAfter(100), kubepodsAfter(899), kubepodsAfter(1)]).toEqual([0, 0, 1]);
  });

  it('is not caused by the low events of kswapd, which runs below the watermarks', () => {
    const node = Node.with({ free: -40 });
    node.answer = () => ({ result: { kind: 'reclaimed' }, hasLowEvents: node.free <= 0 });
    expect(node.look().asked).toEqual({ kubepods: 128 });
  });

  it('ends with a retry of 0 bytes if the write had failed and enough memory is free by now', () => {
    const node = Node.with({ free: 80 });
    node.answer = () => ({ result: { kind: 'failed', code: 'EACCES', error: 'denied' } });
    node.look();
    node.free = 900;
    expect([node.lookAfter(999).sizes, node.lookAfter(1).sizes]).toEqual([[], [0]]);
    node.answer = () => ({ result: { kind: 'vanished', error: 'gone' } });
    expect([node.lookAfter(1000).sizes, node.lookAfter(1000).sizes]).toEqual([[0], []]);
  });
});

describe('the next poll of free memory', () => {
  it.each([
    [-10, 50],
    [64, 50],
    [256, 125],
    [1792, 500],
    [65_536, 1000],
  ])(
    'comes before 2 GiB/s could use up the goal and half the rest of %iMi on an idle node: in %i ms',
    (free, ms) => {
      expect(Node.with({ free, keepFree: 256, unprotected: { kubepods: 0 } }).look().nextPollInMs).toBe(ms);
    },
  );

  it('comes before four times the last rate could use up the free memory, even if reclaim has hidden the fall', () => {
    const node = Node.with({ free: 256, keepFree: 256, unprotected: { kubepods: 9000 } });
    node.look();
    expect([node.lookAfter(100, 128), node.lookAfter(50, 64), node.lookAfter(25, 64)]).toMatchObject([
      { nextPollInMs: 50 },
      { nextPollInMs: 50 },
      { nextPollInMs: 25 },
    ]);
  });

  it('allows for the fastest fall of the last 15 s, but never comes within 10 ms', () => {
    const node = Node.with({ free: 256, keepFree: 256, unprotected: { kubepods: 9000 } });
    node.look();
    node.lookAfter(10, 256);
    expect([100, 14_000, 900].map((ms) => node.lookAfter(ms).nextPollInMs)).toEqual([10, 10, 125]);
  });
});

describe('the top-level cgroups', () => {
  it.each([
    ['are not read while four times the goal is free', 1000, 0],
    ['are read only once while the goal is met', 100, 1],
  ])('%s', (_, free, readings) => {
    const node = Node.with({ free });
    for (let looks = 0; looks < 300; looks += 1) node.lookAfter(100);
    expect(node.cgroupReadings).toBe(readings);
  });

  it('are read once a second on an idle node that can keep less free than is configured', () => {
    const node = Node.with({ free: 60, unprotected: { kubepods: 180 } });
    for (let looks = 0; looks < 60; looks += 1) node.lookAfter(50);
    expect(node.cgroupReadings).toBe(3);
  });

  it('are read in a flood once for each quarter of the unprotected cache that is replaced', () => {
    const node = Node.with({ free: 100, unprotected: { kubepods: 1264 } });
    for (let looks = 0; looks < 60; looks += 1) node.lookAfter(10, 16);
    expect(node.cgroupReadings).toBe(3);
  });
});
