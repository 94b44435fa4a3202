import { describe, expect, it } from 'vitest';
import { reclaimedWorkloads } from '#agent/decide/memory-qos/keep-free/reclaimed-from.ts';
import { NOTHING_KEPT, nextStep } from '#agent/decide/memory-qos/keep-free/step.ts';

const bytes = (mib) => BigInt(Math.round(mib * 2 ** 20));
const mibOf = (amount) => Number(amount) / 2 ** 20;
const sum = (amounts) => amounts.reduce((total, mib) => total + mib, 0);
const STEP_MS = 50;

/** A full node that keeps 200Mi free. A request to a top-level cgroup takes a share from each workload in it. Amounts are in Mi. */
class Node {
  atMs = 0;
  free = 200;
  keeping = NOTHING_KEPT;
  exposed = [];
  asked = {};
  reasons = {};
  readings = 0;
  answer = () => ({ kind: 'reclaimed' });
  workloads = new Map();

  constructor(workloads) {
    for (const [cgroup, workload] of Object.entries(workloads)) this.add(cgroup, workload);
  }

  add(cgroup, workload) {
    const nothing = {
      cache: 0,
      dirty: 0,
      protected: 0,
      reclaimed: 0,
      reread: 0,
      limitEvents: 0,
      inherited: 0,
    };
    this.workloads.set(cgroup, { cgroup, ...nothing, ...workload });
  }

  /** `rates` are in Mi a second: `reads` of new data and `rereads` by workload, and what somebody `allocates`. */
  play(seconds, { reads = {}, rereads = {}, allocates = 0 }, eachStep = () => undefined) {
    this.asked = {};
    const share = STEP_MS / 1000;
    for (let ms = 0; ms < 1000 * seconds; ms += STEP_MS) {
      this.atMs += STEP_MS;
      for (const one of this.workloads.values()) {
        const mib = ((reads[one.cgroup] ?? 0) + (rereads[one.cgroup] ?? 0)) * share;
        one.cache += mib;
        one.reread += (rereads[one.cgroup] ?? 0) * share;
        this.free -= mib;
      }
      this.free -= allocates * share;
      eachStep();
      for (let step = this.#step(); step.request !== undefined; )
        step = this.#step(this.#reclaim(step.request));
    }
    return this.asked;
  }

  #in(cgroup) {
    return [...this.workloads.values()].filter((one) => `${one.cgroup}/`.startsWith(`${cgroup}/`));
  }

  #reclaim(request) {
    const { cgroup, reason } = request;
    const mib = mibOf(request.bytes);
    const result = this.answer(request);
    this.asked[cgroup] = (this.asked[cgroup] ?? 0) + mib;
    this.reasons[cgroup] = reason;
    if (result.kind === 'reclaimed') {
      const spare = (one) => (one.cgroup === cgroup ? one.cache : Math.max(one.cache - one.protected, 0));
      const total = sum(this.#in(cgroup).map(spare));
      for (const one of this.#in(cgroup)) {
        const given = (mib * spare(one)) / total;
        one.cache -= given;
        one.reclaimed += given;
      }
      this.free += mib;
    }
    return { request, result, hasLowEvents: false };
  }

  #step(answer) {
    const topLevel = ['kubepods', 'system.slice'].map((cgroup) => ({
      cgroup,
      cleanCacheBytes: bytes(sum(this.#in(cgroup).map((one) => one.cache))),
      unprotectedBytes: bytes(sum(this.#in(cgroup).map((one) => Math.max(one.cache - one.protected, 0)))),
      unprotectedDirtyBytes: 0n,
    }));
    const reading = {
      atMs: this.atMs,
      memory: { freeBytes: bytes(this.free), cleanCacheBytes: 0n, hasSwap: false },
      answer,
      topLevel: () => topLevel,
      workloads: () => {
        this.readings += 1;
        return [...this.workloads.values()].map((one) => ({
          cgroup: one.cgroup,
          cacheBytes: bytes(one.cache),
          reclaimedBytes: bytes(one.reclaimed),
          rereadBytes: bytes(one.reread),
          limitEvents: BigInt(one.limitEvents),
          inheritedBytes: bytes(one.inherited),
        }));
      },
      holding: (cgroup) => {
        const one = this.workloads.get(cgroup);
        return (
          one && {
            cleanBytes: bytes(one.cache - one.dirty),
            dirtyBytes: bytes(one.dirty),
            excessBytes: bytes(one.cache - one.protected),
            parentExcessBytes: bytes(one.cache + one.inherited - (one.podProtected ?? one.protected)),
          }
        );
      },
    };
    const rules = { keepFreeBytes: bytes(200), exposedServices: new Set(this.exposed), mustYield: false };
    const step = nextStep(this.keeping, reading, rules);
    this.keeping = step.keeping;
    return step;
  }
}

const [BACKUP, DATABASE, IDLE, SERVICE] = [
  'kubepods/a/tar',
  'kubepods/b/db',
  'kubepods/c/idle',
  'system.slice/cron',
];
/** The room is 1,600Mi, so a workload keeps 200Mi. */
const usual = (backup = {}) =>
  new Node({ [BACKUP]: { cache: 400, ...backup }, [DATABASE]: { cache: 400 }, [IDLE]: { cache: 600 } });

describe('a workload that streams', () => {
  it('pays for nearly all of its flood, from its first second', () => {
    const node = usual();
    const asked = node.play(30, { reads: { [BACKUP]: 500 } });
    expect(asked[BACKUP]).toBeGreaterThan(14_700);
    expect(node.reasons[BACKUP]).toBe('streaming');
    expect(node.workloads.get(DATABASE).cache).toBeGreaterThan(320);
    expect(Object.keys(asked).sort()).toEqual(['kubepods', BACKUP]);
  });

  it('is remembered between its bursts', () => {
    const node = usual();
    node.play(1, { reads: { [BACKUP]: 800 } });
    node.play(4, {});
    expect(node.play(0.5, { reads: { [BACKUP]: 800 } }).kubepods ?? 0).toBeLessThanOrEqual(16);
  });

  it('shares the cost with other streams in proportion to their reads', () => {
    const asked = usual().play(30, { reads: { [BACKUP]: 300, [IDLE]: 100 } });
    expect(asked[BACKUP] / asked[IDLE]).toBeGreaterThan(2.5);
    expect(asked[BACKUP] / asked[IDLE]).toBeLessThan(3.5);
  });

  it('first gets an eighth of the room from everybody, if it is new', () => {
    const node = usual();
    node.play(1, { allocates: 20 });
    node.add(SERVICE, {});
    const asked = node.play(5, { reads: { [SERVICE]: 250 } });
    expect(node.workloads.get(SERVICE).cache).toBeGreaterThan(190);
    expect(asked[SERVICE]).toBeGreaterThan(950);
  });

  it("does not pay for another pod's allocation", () => {
    const asked = usual({ cache: 2000 }).play(4, { reads: { [BACKUP]: 20 }, allocates: 200 });
    expect(asked[BACKUP]).toBeGreaterThan(40);
    expect(asked[BACKUP]).toBeLessThanOrEqual(1.5 * 4 * 20);
  });

  it('is never asked for protected cache, which the kernel would not spare', () => {
    const node = usual({ cache: 0, protected: 900 });
    expect(Object.keys(node.play(2, { reads: { [BACKUP]: 400 } }))).toEqual(['kubepods']);
    expect(node.play(5, { reads: { [BACKUP]: 400 } })[BACKUP]).toBeGreaterThan(1500);
    expect(node.workloads.get(BACKUP).cache).toBeGreaterThan(900);
  });

  it("is not asked for cache that its pod's protection covers", () => {
    const node = usual({ cache: 0, podProtected: 900 });
    expect(Object.keys(node.play(2, { reads: { [BACKUP]: 400 } }))).toEqual(['kubepods']);
  });

  it('keeps its pod within its protection whenever kubepods is asked, if a removed container has left cache there', () => {
    const node = usual({ cache: 0, inherited: 800, podProtected: 1000 });
    const backup = node.workloads.get(BACKUP);
    const podUsages = [];
    node.answer = ({ cgroup }) => {
      if (cgroup === 'kubepods') podUsages.push(backup.cache + backup.inherited);
      return { kind: 'reclaimed' };
    };
    node.play(60, { reads: { [BACKUP]: 300 }, allocates: 5 });
    expect(podUsages.length).toBeGreaterThan(10);
    expect(Math.max(...podUsages)).toBeLessThan(1000);
  });

  it('still gets its eighth of the room if that inherited cache could not be protected anyway', () => {
    const node = usual({ cache: 0, inherited: 800, podProtected: 500 });
    node.play(10, { reads: { [BACKUP]: 300 } });
    expect(node.workloads.get(BACKUP).cache).toBeGreaterThan(140);
  });

  it('is not asked for dirty pages', () => {
    const node = usual();
    const backup = node.workloads.get(BACKUP);
    const asked = node.play(2, { reads: { [BACKUP]: 200 } }, () => {
      backup.dirty = backup.cache - 8;
    });
    expect(Object.keys(asked)).toEqual(['kubepods']);
  });

  it('is not asked while it replaces its own cache at its limit', () => {
    const node = usual();
    const backup = node.workloads.get(BACKUP);
    const asked = node.play(3, { allocates: 100 }, () => {
      backup.reclaimed += 50;
      backup.limitEvents += 1;
    });
    expect(Object.keys(asked)).toEqual(['kubepods']);
  });

  it("is not asked if it is a service, and the services' protection is lifted", () => {
    const node = new Node({ [SERVICE]: { cache: 600 }, [IDLE]: { cache: 2000 } });
    node.exposed = ['system.slice'];
    expect(Object.keys(node.play(2, { reads: { [SERVICE]: 200 } }))).toEqual(['kubepods']);
  });

  it('is not blamed for what it read long ago, while the agent had no reason to look', () => {
    const node = usual();
    node.play(1, { allocates: 40 });
    node.workloads.get(DATABASE).cache += 900;
    node.atMs += 3_600_000;
    expect(Object.keys(node.play(2, { allocates: 100 }))).toEqual(['kubepods']);
  });

  it.each([
    ['gave less than it was asked for', { kind: 'partial' }],
    ['cannot be written to', { kind: 'failed', code: 'EACCES', error: 'denied' }],
    ['has just ended', { kind: 'vanished', error: 'gone' }],
  ])('rests for a second if it %s, which is no failure', (_, result) => {
    const node = usual();
    node.play(2, { reads: { [BACKUP]: 400 } });
    node.answer = ({ cgroup }) => (cgroup === BACKUP ? result : { kind: 'reclaimed' });
    const asked = node.play(2, { reads: { [BACKUP]: 400 } });
    expect([asked[BACKUP], node.free > 180]).toEqual([32, true]);
    expect(node.keeping.rests.get(BACKUP).error).toBeUndefined();
  });
});

describe('a workload that mostly rereads', () => {
  it('is paid for by the largest other workload, as long as nobody is hurt', () => {
    const node = usual();
    const asked = node.play(2, { rereads: { [DATABASE]: 100 } });
    expect(asked[IDLE]).toBeGreaterThan(100);
    expect([asked[DATABASE], node.reasons[IDLE]]).toEqual([undefined, 'making-room']);
  });

  it("does not make that workload pay for another pod's allocation", () => {
    const node = new Node({ [DATABASE]: { cache: 100 }, [IDLE]: { cache: 4000 } });
    const asked = node.play(3, { rereads: { [DATABASE]: 2 }, allocates: 600 });
    expect(asked[IDLE] ?? 0).toBeLessThanOrEqual(1.5 * 3 * 2);
    expect(asked.kubepods).toBeGreaterThan(1700);
  });

  it('is still named as the reason after the one that made room has streamed a little', () => {
    const node = usual();
    node.play(4, { rereads: { [DATABASE]: 100 } });
    node.play(1.5, { reads: { [IDLE]: 100 } });
    expect(node.reasons[IDLE]).toBe('streaming');
    expect(reclaimedWorkloads(node.keeping.episodes, node.atMs)[0]).toMatchObject({
      cgroup: IDLE,
      reason: 'making-room',
    });
  });

  it('pays for itself for a minute after another one has reread a tenth of its cache', () => {
    const node = new Node({ [BACKUP]: { cache: 1000 }, [DATABASE]: { cache: 600 } });
    node.play(1, { rereads: { [BACKUP]: 200, [DATABASE]: 80 } });
    node.play(1, { rereads: { [BACKUP]: 200 } });
    const asked = node.play(55, { rereads: { [BACKUP]: 200 } });
    expect([asked[DATABASE], node.reasons[BACKUP]]).toEqual([undefined, 'displacing']);
    expect(node.play(6, { rereads: { [BACKUP]: 200 } })[DATABASE]).toBeGreaterThan(0);
  });
});

describe('the top-level cgroups', () => {
  it('give enough in a flood to replace the room in ten minutes, so that idle cache leaves', () => {
    const node = usual();
    node.play(10, { reads: { [BACKUP]: 100 } });
    const { kubepods } = node.play(600, { reads: { [BACKUP]: 100 } });
    expect(kubepods).toBeGreaterThan(1500);
    expect(kubepods).toBeLessThan(1700);
  });

  it('pay for a slow reader alone', () => {
    expect(Object.keys(usual().play(120, { reads: { [BACKUP]: 1 } }))).toEqual(['kubepods']);
  });
});

describe("the workloads' counters", () => {
  it('are not read at rest, and twice a second in a steady flood', () => {
    const node = usual();
    node.play(10, {});
    expect(node.readings).toBe(0);
    node.play(10, { reads: { [BACKUP]: 1000 } });
    const before = node.readings;
    node.play(10, { reads: { [BACKUP]: 1000 } });
    expect(node.readings - before).toBeGreaterThanOrEqual(20);
    expect(node.readings - before).toBeLessThanOrEqual(22);
  });
});

it('the report names who has given how much, until a minute after the last request', () => {
  const node = usual();
  const asked = node.play(20, { reads: { [BACKUP]: 300, [IDLE]: 100 } });
  const report = (laterMs) =>
    reclaimedWorkloads(node.keeping.episodes, node.atMs + laterMs).map((one) => [
      one.cgroup,
      mibOf(one.bytes),
    ]);
  expect(report(58_000)).toEqual([BACKUP, IDLE].map((cgroup) => [cgroup, expect.closeTo(asked[cgroup])]));
  expect(report(60_000)).toEqual([]);
});
