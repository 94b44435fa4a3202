import { beforeEach, describe, expect, it } from 'vitest';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import { eventLine } from '#agent/report/log/event-line.ts';
import { MemoryQosHarness, PODS, UNTOUCHED, want } from '#test/fakes/memory-qos/reconciler-harness.ts';

let scene = new MemoryQosHarness();
beforeEach(() => {
  scene = new MemoryQosHarness().with('pods', 7n, UNTOUCHED);
  scene.wanted = [want('pods', 'memory.min', 8192n), want('pods', 'memory.high', 'max')];
});

describe('a reconcile pass', () => {
  it('journals, writes and reports only the values that differ', async () => {
    expect(await scene.loop.reconcile(PODS, 0)).toEqual({
      write: 1,
      keep: 1,
      missing: 0,
      leftAlone: 0,
      notInForce: 0,
      inFlight: 1,
    });
    await scene.loop.idle(0);
    expect(scene.files.calls).toEqual([
      'read pods/memory.min',
      'journal pods/memory.min',
      'write pods/memory.min "8192\\n"',
    ]);
    expect(scene.events).toEqual([
      {
        kind: 'write',
        pod: null,
        container: null,
        cgroup: 'pods',
        file: 'memory.min',
        from: '0',
        to: '8192',
        reason: 'memory.min of pods',
        outcome: 'written',
      },
      { kind: 'plan-applied', written: 1, failed: 0, wanted: 0 },
    ]);
    expect(scene.loop.totals).toMatchObject({ hasWritten: true, lacksAccess: false, failures: new Set() });
  });

  it('logs the first write of a usage-based value, and its later adjustments only at debug level', async () => {
    const levels = async (bytes: bigint, atMs: number): Promise<readonly string[]> => {
      scene.wanted = [{ ...want('pods', 'memory.low', bytes), followsUsage: true }];
      const events = await scene.turn(atMs, [...PODS]);
      return events.map((event) => `${event.kind} ${eventLine({ event, mode: 'enforce', wallMs: 0 }).level}`);
    };
    expect(await levels(8192n, 0)).toContain('write info');
    expect(await levels(16384n, 60_000)).toEqual(['write debug']);
  });

  it('writes and reports nothing if all values are as desired', async () => {
    await scene.turn(0);
    scene.files.calls.length = 0;
    expect(await scene.turn(1000)).toEqual([]);
    expect(scene.files.calls).toEqual([]);
  });

  it('drops its queued writes at a reload to dry-run', async () => {
    scene.with('more', 8n, UNTOUCHED);
    scene.wanted = [want('pods', 'memory.min', 8192n), want('more', 'memory.min', 8192n)];
    await scene.loop.reconcile(PODS, 0);
    scene.use({ mode: 'dry-run' });
    await scene.loop.idle(0);
    expect(scene.files.calls.filter((call) => call.startsWith('write')).length).toBeLessThan(2);
  });

  it('starts at most maxWritesPerTick writes', async () => {
    scene.with('more', 8n, UNTOUCHED);
    scene.wanted = [want('pods', 'memory.min', 8192n), want('more', 'memory.min', 8192n)];
    scene.use({ maxWritesPerTick: 1 });
    const first = await scene.turn(0);
    const second = await scene.turn(1000);
    expect([first, second].map((events) => events.filter(({ kind }) => kind === 'write').length)).toEqual([
      1, 1,
    ]);
    expect(scene.files.contents()).toMatchObject({
      'pods/memory.min': '8192\n',
      'more/memory.min': '8192\n',
    });
  });

  it('skips a memory.high that throttling relief takes over, without counting it towards maxWritesPerTick', async () => {
    scene.with('more', 8n, UNTOUCHED).with('rest', 9n, UNTOUCHED);
    scene.wanted = [
      want('pods', 'memory.min', 8192n),
      ...['more', 'pods', 'rest'].map((cgroup) => want(cgroup, 'memory.high', 8192n)),
    ];
    scene.use({ maxWritesPerTick: 2 });
    const asked: unknown[] = [];
    scene.startsRelieved = ({ cgroup }) => asked.push(cgroup) === 1;
    await scene.turn(0);
    expect(asked).toEqual(['more', 'pods']);
    expect(scene.files.contents()).toMatchObject({
      'pods/memory.min': '8192\n',
      'more/memory.high': 'max\n',
      'pods/memory.high': '8192\n',
      'rest/memory.high': 'max\n',
    });
  });

  it("reports the plan's warnings as one failure for as long as they last", async () => {
    const { rules } = scene;
    scene.use({ desired: (pods, atMs) => ({ ...rules.desired(pods, atMs), warnings: ['one', 'two'] }) });
    await scene.turn(0);
    expect(scene.reporter.failures).toEqual([{ component: 'plan', message: 'one; two' }]);
    expect(await scene.turn(1000)).toEqual([]);
    scene.use(rules);
    expect(await scene.turn(2000)).toMatchObject([{ part: 'plan', over: true }]);
  });

  it('writes nothing while the lock or the journal is unavailable, and catches up afterwards', async () => {
    scene.limits = undefined;
    expect(await scene.turn(0)).toEqual([]);
    expect(scene.files.calls).toEqual([]);
    expect(scene.loop.totals).toMatchObject({ hasWritten: false, lacksAccess: true, failures: new Set() });
    scene.limits = { files: scene.files, journal: scene.journal };
    expect((await scene.turn(1000)).map(({ kind }) => kind)).toEqual(['write', 'plan-applied']);
    expect(scene.loop.totals).toMatchObject({ hasWritten: true, lacksAccess: false, failures: new Set() });
  });

  it('does not report lacking access if there is nothing to write, or in dry-run', async () => {
    scene.limits = undefined;
    scene.wanted = [want('pods', 'memory.high', 'max')];
    await scene.turn(0);
    expect(scene.loop.totals.lacksAccess).toBe(false);
    scene.wanted = [want('pods', 'memory.min', 8192n)];
    scene.use({ mode: 'dry-run' });
    await scene.turn(30_000);
    expect(scene.loop.totals.lacksAccess).toBe(false);
  });

  it('writes nothing that it could not journal, says why once, and tries again later', async () => {
    scene.journal.failure = { code: 'ENOSPC', message: 'no space left' };
    const told = [...(await scene.turn(0)), ...(await scene.turn(1000)), ...(await scene.turn(2000))];
    expect(told).toEqual([
      {
        kind: 'trouble',
        part: 'journal',
        sentence: 'no new value is written, since the old values cannot be journalled: no space left',
        over: false,
      },
    ]);
    expect(scene.files.contents()['pods/memory.min']).toBe('0\n');
    expect(scene.loop.totals).toMatchObject({
      hasWritten: false,
      lacksAccess: false,
      failures: new Set(['ENOSPC']),
    });
    scene.journal.failure = undefined;
    const later = await scene.turn(60_000);
    expect(
      later.map((event) =>
        event.kind === 'trouble' ? `${event.part} over ${String(event.over)}` : event.kind,
      ),
    ).toEqual(['protection over false', 'journal over true', 'write', 'plan-applied']);
  });

  it('says once that a file cannot be written, and does not try at every tick', async () => {
    const failure = { kind: 'failed', code: 'EINVAL', error: '/mount/pods/memory.min: no' } as const;
    scene.files.failures.set('pods/memory.min', failure);
    const first = await scene.turn(0);
    expect(first[0]).toMatchObject({ kind: 'write', outcome: 'failed', error: '/mount/pods/memory.min: no' });
    expect(scene.loop.totals.failures).toEqual(new Set(['EINVAL']));
    scene.files.calls.length = 0;
    expect(await scene.turn(1000)).toEqual([]);
    expect(scene.files.calls).toEqual([]);
  });
});

describe('drift', () => {
  it('is reported once and repaired', async () => {
    await scene.turn(0);
    scene.with('pods', 7n, { ...UNTOUCHED, 'memory.min': '4096\n' });
    expect(await scene.turn(1000)).toEqual([
      {
        kind: 'drift',
        pod: null,
        container: null,
        cgroup: 'pods',
        file: 'memory.min',
        wrote: '8192',
        found: '4096',
      },
      {
        kind: 'write',
        pod: null,
        container: null,
        cgroup: 'pods',
        file: 'memory.min',
        from: '4096',
        to: '8192',
        reason: 'memory.min of pods',
        outcome: 'written',
      },
      { kind: 'plan-applied', written: 1, failed: 0, wanted: 0 },
    ]);
  });

  it('that keeps recurring pauses the repairs for a while, and the likely writer is named', async () => {
    await scene.turn(0);
    const told: AgentEvent[] = [];
    for (let second = 1; second <= 6; second += 1) {
      scene.with('pods', 7n, { ...UNTOUCHED, 'memory.min': '4096\n' });
      told.push(...(await scene.turn(second * 1000)));
    }
    const drifts = told.flatMap((event) => (event.kind === 'drift' ? [event.leftAlone] : []));
    expect(drifts).toEqual([undefined, undefined, undefined, { likelyWriter: 'somebody', forMs: 600_000 }]);
    expect(scene.files.contents()['pods/memory.min']).toBe('4096\n');
    expect(await scene.loop.reconcile(PODS, 7000)).toMatchObject({ write: 1, leftAlone: 1, inFlight: 0 });
    expect(told.filter(({ kind }) => kind === 'trouble')).toMatchObject([
      { part: 'drift', sentence: expect.stringContaining('repairs of 1 are paused') as string, over: false },
    ]);
    await scene.loop.settle(8000);
    expect(scene.events.at(-1)).toMatchObject({ kind: 'trouble', part: 'drift', over: true });
  });

  it('is not reported for a recreated cgroup', async () => {
    await scene.turn(0);
    scene.with('pods', 9n, UNTOUCHED);
    expect((await scene.turn(1000)).map(({ kind }) => kind)).toEqual(['write', 'plan-applied']);
  });
});

describe('the desired state', () => {
  it('is cached per pod list, and recomputed for a new list, for new rules, and after 30 s', async () => {
    await scene.turn(0);
    await scene.turn(29_999);
    expect(scene.asked).toBe(1);
    await scene.turn(29_999, [...PODS]);
    expect(scene.asked).toBe(2);
    scene.use({ maxWritesPerTick: 3 });
    await scene.turn(30_000);
    expect(scene.asked).toBe(3);
    await scene.turn(60_000);
    expect(scene.asked).toBe(4);
  });

  it('updates usage-based values at the first pass after a change, without recomputing the rest', async () => {
    const { rules } = scene;
    const workedOutAtMs: number[] = [];
    scene.use({
      desired: (pods, atMs) => {
        workedOutAtMs.push(atMs);
        const desired = rules.desired(pods, atMs);
        const [first, ...others] = desired.values;
        const moved = first && [{ ...first, desired: 12288n }, ...others];
        return { ...desired, updateForUsage: (nowMs) => (nowMs === 2000 ? moved : undefined) };
      },
    });
    await scene.turn(0);
    expect(await scene.turn(1000)).toEqual([]);
    expect(await scene.turn(2000)).toContainEqual(expect.objectContaining({ kind: 'write', to: '12288' }));
    expect(await scene.turn(3000)).toEqual([]);
    expect(workedOutAtMs).toEqual([0]);
  });
});

describe('dry-run', () => {
  beforeEach(() => {
    scene.use({ mode: 'dry-run' });
  });

  it('reports once what it would write, and opens nothing', async () => {
    expect(await scene.turn(0)).toEqual([
      {
        kind: 'write',
        pod: null,
        container: null,
        cgroup: 'pods',
        file: 'memory.min',
        from: '0',
        to: '8192',
        reason: 'memory.min of pods',
        outcome: 'wanted',
      },
      { kind: 'plan-applied', written: 0, failed: 0, wanted: 1 },
    ]);
    expect(await scene.turn(1000)).toEqual([]);
    expect(scene.files.calls).toEqual([]);
  });

  it('reports a write again when the desired or the current value changes', async () => {
    await scene.turn(0);
    scene.with('pods', 7n, { ...UNTOUCHED, 'memory.min': '4096\n' });
    expect((await scene.turn(1000))[0]).toMatchObject({ from: '4096', to: '8192', outcome: 'wanted' });
    scene.wanted = [want('pods', 'memory.min', 16_384n)];
    expect((await scene.turn(31_000))[0]).toMatchObject({ from: '4096', to: '16384', outcome: 'wanted' });
  });

  it('writes as soon as the mode is enforce', async () => {
    await scene.turn(0);
    scene.use({ mode: 'enforce' });
    expect((await scene.turn(1000))[0]).toMatchObject({ outcome: 'written' });
  });
});

it('names a file that cannot be read, and how many more there are', async () => {
  scene.with('more', 8n, UNTOUCHED);
  scene.wanted = [want('pods', 'memory.min', 8192n), want('more', 'memory.min', 8192n)];
  scene.with('pods', 7n, { 'memory.min': 'junk\n' }).with('more', 8n, { 'memory.min': '\n' });
  const [trouble] = await scene.turn(0);
  expect(trouble).toMatchObject({ kind: 'trouble', part: 'cgroups', over: false });
  const sentence = trouble?.kind === 'trouble' ? trouble.sentence : '';
  expect(sentence).toMatch(/^\/mount\/\S+\/memory\.min .*\(and 1 more\)$/);
});

it('clears the failures of cgroup files and of the journal once Memory QoS is turned off', async () => {
  scene.with('more', 8n, { 'memory.min': 'junk\n' });
  scene.wanted = [want('pods', 'memory.min', 8192n), want('more', 'memory.min', 8192n)];
  scene.journal.failure = { code: 'ENOSPC', message: 'no space left' };
  await scene.turn(0);
  expect(scene.reporter.failures).toHaveLength(2);
  await scene.loop.settle(1000);
  expect(scene.reporter.failures).toEqual([]);
});

describe('hasStartedWrites', () => {
  it('is true while there is something to write, and false afterwards', async () => {
    scene.with('more', 8n, UNTOUCHED);
    scene.wanted = [want('pods', 'memory.min', 8192n), want('more', 'memory.min', 8192n)];
    scene.use({ maxWritesPerTick: 1 });
    const begun: boolean[] = [];
    for (const atMs of [0, 1, 2, 3]) {
      await scene.turn(atMs);
      begun.push(scene.loop.hasStartedWrites);
    }
    expect(begun).toEqual([true, true, false, false]);
  });

  it.each<[string, () => void]>([
    [
      'the old values cannot be journalled',
      () => {
        scene.journal.failure = { code: 'ENOSPC', message: 'no space left' };
      },
    ],
    [
      'the file cannot be written',
      () => {
        scene.files.failures.set('pods/memory.min', { kind: 'failed', code: 'EACCES', error: 'no' });
      },
    ],
  ])('is false on the next pass once %s', async (_, spoil) => {
    spoil();
    await scene.turn(0);
    expect(scene.loop.hasStartedWrites).toBe(true);
    await scene.turn(1);
    expect(scene.loop.hasStartedWrites).toBe(false);
  });

  it('is false in dry-run, and without the journal', async () => {
    scene.use({ mode: 'dry-run' });
    await scene.turn(0);
    expect(scene.loop.hasStartedWrites).toBe(false);
    scene.limits = undefined;
    scene.use({ mode: 'enforce' });
    await scene.turn(1);
    expect(scene.loop.hasStartedWrites).toBe(false);
  });
});
