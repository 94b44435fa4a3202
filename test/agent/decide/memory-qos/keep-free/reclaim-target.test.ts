import { describe, expect, it } from 'vitest';
import { fastestReaders } from '#agent/decide/memory-qos/keep-free/read-activity.ts';
import { reclaimedWorkloads } from '#agent/decide/memory-qos/keep-free/reclaimed-from.ts';
import { FullNode, mibOf } from '#test/fakes/memory-qos/full-node.ts';

const TIER = 'kubepods/besteffort';
const BACKUP_POD = `${TIER}/a`;
const BACKUP = `${BACKUP_POD}/tar`;
const DATABASE = 'kubepods/burstable/b/db';
const IDLE = `${TIER}/c/idle`;
const PROXY = `${TIER}/d/proxy`;
const SERVICE = 'system.slice/cron';

function usualNode(changes = {}) {
  return new FullNode({
    [BACKUP]: { cache: 200 },
    [DATABASE]: { cache: 400 },
    [IDLE]: { cache: 900 },
    [PROXY]: { cache: 50, mapped: 50 },
    ...changes,
  });
}

function lastReason(node, cgroup) {
  return node.requests.findLast((request) => request.cgroup === cgroup)?.reason;
}

describe('reclaim target, step 1: the candidate with the highest score that is not refaulting', () => {
  it('is the largest idle cache when a pod allocates', () => {
    const node = usualNode();
    expect(Object.keys(node.play(4, { allocates: 100 }))).toEqual([IDLE]);
    expect(lastReason(node, IDLE)).toBe('making-room');
  });

  it('is a backup for nearly all of the bytes that it reads, although other workloads have more cache', () => {
    const node = usualNode();
    expect(node.play(30, { reads: { [BACKUP]: 500 } })[BACKUP]).toBeGreaterThan(14_700);
    expect(lastReason(node, BACKUP)).toBe('streaming');
    expect([node.at(DATABASE).cache, node.at(PROXY).cache]).toEqual([400, 50]);
  });

  it('is a new backup before a database with 4Gi of cache has lost 150Mi to it', () => {
    const node = usualNode({ [BACKUP]: { cache: 0 }, [DATABASE]: { cache: 4096 } });
    expect(node.play(5, { reads: { [BACKUP]: 500 } })[DATABASE]).toBeLessThan(150);
  });

  it('is a large idle cache, and not a workload that reads 10 MiB/s', () => {
    const node = usualNode({ [IDLE]: { cache: 8000 } });
    expect(Object.keys(node.play(30, { reads: { [DATABASE]: 10 } }))).toEqual([IDLE]);
  });

  it('is a new flood before a slow reader has lost much of its cache to it', () => {
    const node = usualNode({ [BACKUP]: { cache: 0 }, [IDLE]: { cache: 600 } });
    node.play(10, { reads: { [IDLE]: 20 } });
    expect(lastReason(node, IDLE)).toBe('streaming');
    const asked = node.play(1, { reads: { [BACKUP]: 1000, [IDLE]: 20 } });
    expect(asked[IDLE]).toBeLessThan(250);
  });

  it('is still the backup at its next burst, four seconds later', () => {
    const node = usualNode();
    node.play(2, { reads: { [BACKUP]: 800 } });
    node.play(4, {});
    expect(node.play(0.5, { reads: { [BACKUP]: 800 } })[BACKUP]).toBeGreaterThan(360);
  });

  it('is never a busy database or a small program while eight pods stream', () => {
    const node = usualNode();
    const reads = Object.fromEntries([1, 2, 3, 4, 5, 6, 7, 8].map((index) => [`${TIER}/s${index}/cp`, 50]));
    node.play(20, { reads, rereads: { [DATABASE]: 5 } });
    expect(node.requests.filter(({ cgroup }) => [DATABASE, PROXY, 'kubepods'].includes(cgroup))).toEqual([]);
  });

  it.each([
    ['spares a database that has reread 9Mi', { rereads: { [DATABASE]: 9 } }, false],
    ['does not spare a database that has reread 6Mi', { rereads: { [DATABASE]: 6 } }, true],
    ['spares a scan with 3% of rereads', { rereads: { [DATABASE]: 12 }, reads: { [DATABASE]: 388 } }, false],
    [
      'does not spare a scan with 1% of rereads',
      { rereads: { [DATABASE]: 10 }, reads: { [DATABASE]: 990 } },
      true,
    ],
  ])('%s', (_, load, isAsked) => {
    const node = usualNode({ [DATABASE]: { cache: 3000 } });
    node.play(0.5, { allocates: 100 });
    node.play(1, { ...load, allocates: 50 });
    node.play(1, { allocates: 50 });
    expect(DATABASE in node.play(1, { allocates: 100 })).toBe(isAsked);
  });

  it('is the database again a minute after its last reread', () => {
    const node = usualNode({ [DATABASE]: { cache: 3000 }, [IDLE]: { cache: 2000 } });
    node.play(2, { rereads: { [DATABASE]: 50 } });
    expect(node.play(58, { allocates: 20 })[DATABASE]).toBeUndefined();
    expect(node.play(5, { allocates: 20 })[DATABASE]).toBeGreaterThan(0);
  });

  it.each([
    ['replaces its own cache at its limit', (own) => (own.limitEvents += 1)],
    ['is being swapped out', (own) => (own.swap += 50)],
  ])('is not a container whose pgsteal only rises because it %s', (_, change) => {
    const node = usualNode();
    const asked = node.play(3, { allocates: 100 }, () => {
      node.at(BACKUP).reclaimed += 50;
      change(node.at(BACKUP));
    });
    expect(Object.keys(asked)).toEqual([IDLE]);
  });

  it('is not a container that is refaulting at its own limit', () => {
    const node = usualNode({ [DATABASE]: { cache: 3000 } });
    const thrash = () => {
      for (const key of ['reclaimed', 'refaults', 'limitEvents']) node.at(DATABASE)[key] += 2;
    };
    node.play(1, { allocates: 100 }, thrash);
    expect(Object.keys(node.play(2, { allocates: 100 }, thrash))).toEqual([IDLE]);
  });

  it('is not a database that warmed up long ago, while the agent took no samples', () => {
    const node = usualNode();
    node.play(1, { allocates: 40 });
    node.at(DATABASE).cache += 200;
    node.atMs += 3_600_000;
    expect(Object.keys(node.play(2, { allocates: 100 }))).toEqual([IDLE]);
  });
});

describe('reclaim target, step 2: if every candidate is refaulting', () => {
  it('the candidate that is reading the most is chosen', () => {
    const node = new FullNode({ [BACKUP]: { cache: 600 }, [DATABASE]: { cache: 1000 } });
    const load = { rereads: { [BACKUP]: 200, [DATABASE]: 20 } };
    node.play(2, load);
    expect(node.play(20, load)[DATABASE]).toBeUndefined();
    expect(lastReason(node, BACKUP)).toBe('displacing');
  });
});

describe('reclaim target, step 3: the top-level cgroups', () => {
  it.each([
    [63, ['kubepods']],
    [90, [`${TIER}/p0/app`]],
  ])('are chosen only if no workload has 64Mi of reclaimable cache: %iMi', (mib, targets) => {
    const small = Array.from({ length: 20 }, (_, index) => [
      `${TIER}/p${index}/app`,
      { cache: index === 0 ? mib : 50 },
    ]);
    expect(Object.keys(new FullNode(Object.fromEntries(small)).play(0.2, { allocates: 100 }))).toEqual(
      targets,
    );
  });
});

describe('the slow turnover of idle cache', () => {
  it('replaces all unprotected memory in ten minutes beside a backup, starting with the largest idle cache', () => {
    const node = new FullNode({ [BACKUP]: { cache: 1000 }, [IDLE]: { cache: 4800 } });
    node.play(5, { reads: { [BACKUP]: 400 } });
    const asked = node.play(60, { reads: { [BACKUP]: 400 } });
    expect(asked[IDLE] / 600).toBeCloseTo(1, 1);
  });

  it('does not delay reclaim from a refaulting candidate while the top-level cgroups have nothing to reclaim', () => {
    const node = new FullNode({ [BACKUP]: { cache: 5800 } });
    node.play(5, { rereads: { [BACKUP]: 400 } });
    node.answer = ({ cgroup }) => ({ kind: cgroup === BACKUP ? 'reclaimed' : 'partial' });
    let leastFree = node.free;
    node.at(BACKUP).cache = 50_000;
    node.play(20, { rereads: { [BACKUP]: 400 } }, () => {
      leastFree = Math.min(leastFree, node.free);
    });
    expect(leastFree).toBeGreaterThan(100);
  });

  it('goes to the top-level cgroups if every candidate is refaulting', () => {
    const node = new FullNode({ [BACKUP]: { cache: 5800 } });
    node.play(5, { rereads: { [BACKUP]: 400 } });
    expect(node.play(60, { rereads: { [BACKUP]: 400 } }).kubepods / 600).toBeCloseTo(1, 1);
  });
});

describe('a streaming workload is not reclaimed from', () => {
  it.each([
    ['within its memory.low', { [BACKUP]: { low: 900 } }],
    ['within its memory.min', { [BACKUP]: { min: 900 } }],
    ["within its pod's memory.low", { [BACKUP]: {}, [BACKUP_POD]: { low: 900 } }],
    [
      "within its pod's memory.low, beside inherited cache",
      { [BACKUP]: {}, [BACKUP_POD]: { low: 1200, cache: 300 } },
    ],
  ])('%s', (_, cgroups) => {
    const node = usualNode({ ...cgroups, [IDLE]: { cache: 3000 } });
    const load = { reads: { [BACKUP]: 400 } };
    expect(Object.keys(node.play(2, load))).toEqual([IDLE]);
    expect(node.play(5, load)[BACKUP]).toBeGreaterThan(1400);
  });

  it('if its cache is dirty', () => {
    const node = usualNode();
    const asked = node.play(2, { reads: { [BACKUP]: 200 } }, () => {
      node.at(BACKUP).dirty = node.at(BACKUP).cache - 8;
    });
    expect(Object.keys(asked)).toEqual([IDLE]);
  });

  it("if it is a service, and the services' protection is lifted", () => {
    const node = new FullNode({
      [SERVICE]: { cache: 600 },
      'system.slice': { cache: 3000 },
      [IDLE]: { cache: 2000 },
    });
    node.exposed = ['system.slice'];
    expect(Object.keys(node.play(2, { reads: { [SERVICE]: 200 } }))).toEqual([IDLE]);
  });

  it.each([
    ['freed less than was requested', { kind: 'partial' }],
    ['could not be written to', { kind: 'failed', code: 'EACCES', error: 'denied' }],
    ['seemed to be gone', { kind: 'vanished', error: 'gone' }],
  ])('for a second after it %s, and no error is reported', (_, result) => {
    const node = usualNode();
    node.play(2, { reads: { [BACKUP]: 400 } });
    node.answer = ({ cgroup }) => (cgroup === BACKUP ? result : { kind: 'reclaimed' });
    expect(node.play(1.9, { reads: { [BACKUP]: 400 } })[BACKUP]).toBe(32);
    expect(node.free).toBeGreaterThan(180);
    expect(node.state.backoffs.get(BACKUP).error).toBeUndefined();
  });
});

describe('the cache that removed cgroups have left', () => {
  it.each([TIER, BACKUP_POD, 'kubepods', 'system.slice'])(
    'is reclaimed through %s, to which it is charged',
    (holder) => {
      const node = usualNode({ [holder]: { cache: 2000 } });
      expect(Object.keys(node.play(1, { allocates: 100 }))).toEqual([holder]);
      expect(reclaimedWorkloads(node.state.episodes, node.atMs)).toMatchObject([
        { cgroup: holder, isLeftover: true },
      ]);
    },
  );

  it.each([
    ['in a pod with a memory.low', { [BACKUP_POD]: { cache: 2000, low: 1 } }],
    ['in a pod with a memory.min', { [BACKUP_POD]: { cache: 2000, min: 1 } }],
    ['while it is mapped', { [TIER]: { cache: 2000, mapped: 2000 } }],
    ['while it is dirty', { [TIER]: { cache: 2000, dirty: 2000 } }],
  ])('is left alone %s', (_, cgroups) => {
    expect(Object.keys(usualNode(cgroups).play(1, { allocates: 100 }))).toEqual([IDLE]);
  });

  it('is not requested again if one request made the kernel drop all of it', () => {
    const node = usualNode({ [TIER]: { cache: 2000 } });
    node.answer = () => {
      node.at(TIER).cache = 0;
      return { kind: 'reclaimed' };
    };
    expect(node.play(0.05, { allocates: 1000 })[TIER]).toBe(16);
  });

  it('is found after a pod was removed from a tier whose counters do not change', () => {
    const node = new FullNode({ [BACKUP]: { cache: 2000 }, [DATABASE]: { cache: 3000 } });
    node.play(1, { rereads: { [DATABASE]: 1 }, allocates: 20 });
    node.remove(BACKUP_POD);
    node.at(DATABASE).cache = 1000;
    node.play(0.6, { allocates: 400 });
    expect(Object.keys(node.play(1, { allocates: 100 }))).toEqual([TIER]);
  });
});

describe('the cost of choosing a reclaim target', () => {
  it('is a sample every four seconds on an idle node, and two samples a second in a steady flood', () => {
    const node = usualNode();
    node.play(10, {});
    expect(node.sampleCount).toBe(3);
    node.play(5, { reads: { [BACKUP]: 1000 } });
    node.sampleCount = 0;
    node.play(10, { reads: { [BACKUP]: 1000 } });
    expect(node.sampleCount).toBe(20);
  });

  it.each([
    ['beside a backup', { reads: { [BACKUP]: 1000 } }],
    ['while a pod allocates', { allocates: 1000 }],
  ])('is one reading for each request, and one a second for each protected database, %s', (_, load) => {
    const databases = [1, 2, 3, 4, 5].map((index) => [
      `kubepods/g${index}/db`,
      { cache: 40_000, low: 50_000 },
    ]);
    const node = usualNode({ ...Object.fromEntries(databases), [IDLE]: { cache: 20_000 } });
    node.play(5, load);
    node.candidatesRead = [];
    node.requests = [];
    node.play(4, load);
    expect(node.candidatesRead.filter((cgroup) => cgroup === 'kubepods/g1/db')).toHaveLength(4);
    expect(node.candidatesRead.length).toBeLessThan(1.2 * node.requests.length);
  });
});

describe('the keep-free report', () => {
  it('lists how much was reclaimed from each workload, until a minute after its last request', () => {
    const node = new FullNode({ [BACKUP]: { cache: 600 }, [IDLE]: { cache: 600 } });
    const asked = node.play(20, { reads: { [BACKUP]: 300, [IDLE]: 100 } });
    const report = (laterMs) =>
      reclaimedWorkloads(node.state.episodes, node.atMs + laterMs).map((one) => [
        one.cgroup,
        mibOf(one.bytes),
      ]);
    expect(report(58_000)).toEqual([BACKUP, IDLE].map((cgroup) => [cgroup, expect.closeTo(asked[cgroup])]));
    expect(report(60_000)).toEqual([]);
  });

  it('gives the reason that accounts for most of the reclaimed bytes, not the latest reason', () => {
    const node = usualNode({ [IDLE]: { cache: 1500 } });
    node.play(8, { allocates: 100 });
    node.play(2, { reads: { [IDLE]: 100 } });
    expect(lastReason(node, IDLE)).toBe('streaming');
    expect(reclaimedWorkloads(node.state.episodes, node.atMs)).toMatchObject([
      { cgroup: IDLE, reason: 'making-room' },
    ]);
  });

  it('names the fastest readers and their rates, until the samples are outdated', () => {
    const node = usualNode();
    node.play(30, { reads: { [BACKUP]: 300, [IDLE]: 100 } });
    const { activity } = node.state.selection;
    const readers = fastestReaders(activity, node.atMs);
    expect(
      readers.map(({ cgroup, bytesPerSecond }) => [cgroup, Math.round(mibOf(bytesPerSecond) / 10)]),
    ).toEqual([
      [BACKUP, 30],
      [IDLE, 10],
    ]);
    expect(fastestReaders(activity, node.atMs + 20_000)).toEqual([]);
  });
});
