import { beforeEach, describe, expect, it } from 'vitest';
import { componentFailureText } from '#agent/text/component-failure.ts';
import { MemoryQosHarness, UNTOUCHED, want } from '#test/fakes/memory-qos/reconciler-harness.ts';

const [ROOT, POD, NEW_POD] = ['kubepods', 'kubepods/pod1', 'kubepods/pod2'];
const FULL = { code: 'ENOSPC', message: 'no space left' };

let scene: MemoryQosHarness;
beforeEach(async () => {
  scene = new MemoryQosHarness()
    .with(ROOT, 1n, UNTOUCHED)
    .with(POD, 2n, UNTOUCHED)
    .with(NEW_POD, 3n, UNTOUCHED);
  plan({ [ROOT]: 40960n, [POD]: 8192n });
  await scene.turn(0);
});

function plan(lows: Record<string, bigint>) {
  scene.wanted = Object.entries(lows).map(([cgroup, bytes]) => want(cgroup, 'memory.low', bytes));
  scene.use({});
}

function reset(...cgroups: readonly string[]) {
  for (const cgroup of cgroups) scene.files.put(cgroup, { 'memory.low': '0\n' });
}

const lows = () =>
  [ROOT, POD, NEW_POD].map((cgroup) => Number(scene.files.contents()[`${cgroup}/memory.low`]));
const journalled = () => scene.files.calls.filter((call) => call.startsWith('journal')).length;
const failures = () => scene.reporter.failures.map(componentFailureText);

it('a repair adds no record to the journal', async () => {
  reset(ROOT, POD);
  await scene.turn(1000);
  expect([lows(), journalled()]).toEqual([[40960, 8192, 0], 1]);
});

describe('on a full disk', () => {
  beforeEach(() => {
    scene.journal.failure = FULL;
  });

  it('resets are repaired in the same batch in which a new pod cannot be recorded', async () => {
    plan({ [ROOT]: 40960n, [POD]: 8192n, [NEW_POD]: 4096n });
    reset(ROOT, POD);
    await scene.turn(1000);
    expect(lows()).toEqual([40960, 8192, 0]);
  });

  it('every later reset is repaired at once, and the failure stays reported', async () => {
    plan({ [ROOT]: 40960n, [POD]: 8192n, [NEW_POD]: 4096n });
    for (let second = 1; second <= 50; second += 1) {
      reset(ROOT, POD);
      await scene.turn(second * 1000);
      expect(lows()).toEqual([40960, 8192, 0]);
      expect(failures()).toContainEqual(expect.stringContaining('no space left'));
    }
  });

  it('a repair ends the failure once there is space, even if no new value is wanted any more', async () => {
    plan({ [ROOT]: 40960n, [POD]: 8192n, [NEW_POD]: 4096n });
    await scene.turn(1000);
    plan({ [ROOT]: 40960n, [POD]: 8192n });
    scene.journal.failure = undefined;
    reset(ROOT);
    await scene.turn(2000);
    expect([lows(), failures()]).toEqual([[40960, 8192, 0], []]);
  });

  it('a memory.high that relief has raised without a record stays raised', async () => {
    scene.journal.failure = undefined;
    scene.wanted = [want(POD, 'memory.high', 8192n)];
    scene.use({});
    await scene.turn(1000);
    scene.journal.failure = FULL;
    scene.files.put(POD, { 'memory.high': '16384\n' });
    for (const atMs of [2000, 3000, 9000]) await scene.turn(atMs);
    expect(scene.files.contents()[`${POD}/memory.high`]).toBe('16384\n');
  });

  it.each([53248n, 20480n])(
    'a memory.low that is planned at %d gets its last recorded value, until there is space again',
    async (bytes) => {
      plan({ [ROOT]: bytes, [POD]: 8192n });
      await scene.turn(1000);
      reset(ROOT);
      expect(await scene.turn(2000)).toContainEqual(
        expect.objectContaining({
          kind: 'write',
          to: '40960',
          reason: expect.stringContaining('last value') as string,
        }),
      );
      expect(lows()).toEqual([40960, 8192, 0]);
      scene.journal.failure = undefined;
      await scene.turn(13_000);
      expect([lows(), failures()]).toEqual([[Number(bytes), 8192, 0], []]);
      expect(scene.journal.journal.records.get(`${ROOT}/memory.low`)?.before).toBe('0\n');
    },
  );

  it('a memory.min does not get an outdated value back, since that could pin too much', async () => {
    scene.journal.failure = undefined;
    scene.wanted = [want(POD, 'memory.min', 8192n)];
    scene.use({});
    await scene.turn(1000);
    scene.journal.failure = FULL;
    scene.wanted = [want(POD, 'memory.min', 4096n)];
    scene.use({});
    scene.files.put(POD, { 'memory.min': '0\n' });
    for (const atMs of [2000, 3000]) await scene.turn(atMs);
    expect(scene.files.contents()[`${POD}/memory.min`]).toBe('0\n');
  });

  it('a cgroup that was recreated under its name is not written', async () => {
    scene.with(POD, 9n, UNTOUCHED);
    for (const atMs of [1000, 2000]) await scene.turn(atMs);
    expect(lows()).toEqual([40960, 0, 0]);
  });

  it('keeping memory free still counts on the repair of a reset', async () => {
    plan({ [ROOT]: 40960n, [POD]: 8192n, [NEW_POD]: 4096n });
    await scene.turn(1000);
    const isRepaired = (cgroup: string) =>
      scene.loop.planned.isAboutToBeRepaired({ cgroup, file: 'memory.low', current: '0' });
    expect([isRepaired(POD), isRepaired(NEW_POD)]).toEqual([true, false]);
  });
});
