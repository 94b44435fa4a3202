import { beforeEach, describe, expect, it } from 'vitest';
import { restoreJournal } from '#agent/act/memory-qos/restore.ts';
import { liftThrottles } from '#agent/act/memory-qos/temporary-writes.ts';
import { UnitLimits } from '#agent/act/systemd/unit-limits.ts';
import type { LimitWriter, PinnedLimitTarget } from '#cgroup/tree/limit-port.ts';
import { applyWrites } from '#cgroup/write/apply.ts';
import { emptyJournal, recordWrites } from '#cgroup/write/journal.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';
import type { UnitFailure } from '#cgroup/write/systemd-unit.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { FakeJournal, FakeLimitFiles } from '#test/fakes/memory-qos/limit-files.ts';
import { FakeUnits } from '#test/fakes/systemd/fake-units.ts';

const SLICE = 'kubepods.slice/kubepods-pod1.slice';
const UNIT = 'kubepods-pod1.slice';
const NEW_CGROUP = {
  'memory.min': '0\n',
  'memory.low': '0\n',
  'memory.high': 'max\n',
  'memory.max': 'max\n',
  'memory.oom.group': '0\n',
};
const HIGH: PinnedLimitTarget = { cgroup: SLICE, file: 'memory.high', inode: 1n };
const AWAY: UnitFailure = { kind: 'failed', why: 'away', error: 'systemd does not answer' };
const DENIED: UnitFailure = { kind: 'failed', why: 'denied', error: 'systemd does not let this user' };
const REMEDY = 'memoryQos.writer: auto writes the file instead';

let files: FakeLimitFiles;
let units: FakeUnits;
let clock: FakeClock;
let unavailableReasons: (string | undefined)[];
let setting: LimitWriter | 'auto';
let limits: UnitLimits;
let isLimited: boolean;

beforeEach(() => {
  files = new FakeLimitFiles().with(SLICE, 1n, NEW_CGROUP).with('kubepods/pod1', 1n, NEW_CGROUP);
  units = new FakeUnits(files).with(UNIT, SLICE);
  clock = new FakeClock();
  unavailableReasons = [];
  setting = 'auto';
  isLimited = false;
  const told = (whyUnavailable: string | undefined): void => {
    unavailableReasons.push(whyUnavailable);
  };
  const parts = {
    direct: files,
    units,
    tree: files.tree(),
    pageSizeBytes: 4096,
    clock,
    onAvailability: told,
  };
  limits = new UnitLimits({ ...parts, writer: () => setting, isFloodLimited: () => isLimited });
});

function texts(cgroup = SLICE) {
  return Object.fromEntries(
    Object.entries(files.contents()).flatMap(([key, text]) =>
      key.startsWith(`${cgroup}/`) ? [[key.slice(cgroup.length + 1), text]] : [],
    ),
  );
}

describe('a flood limit', () => {
  it('is not stored in the unit by a write of another value, which lifts it', async () => {
    isLimited = true;
    files.put(SLICE, { 'memory.high': '8192\n' });

    await limits.write({ ...HIGH, file: 'memory.low' }, '4096\n');

    expect(units.calls).toEqual([`${UNIT} MemoryLow=4096`]);
    expect(texts()['memory.high']).toBe('max\n');
  });

  it('is lifted after a kill without systemd, even under memoryQos.writer: systemd', async () => {
    setting = 'systemd';
    files.put(SLICE, { 'memory.high': '8192\n' });
    const record = {
      ...HIGH,
      before: 'max\n',
      written: '4096',
      restoreTo: 'max',
      isFloodLimit: true,
    } as const;
    const journal = new FakeJournal(recordWrites(emptyJournal('boot'), [record]), []);

    const { results } = await liftThrottles({ files: limits, journal }, 'killed', clock);

    expect(results).toMatchObject([{ outcome: 'written', writer: 'cgroupfs' }]);
    expect(texts()['memory.high']).toBe('max\n');
  });
});

describe('a limit of a unit', () => {
  it.each(['auto', 'systemd'] as const)(
    "is set through systemd (%s), and the unit's other limits are preserved",
    async (writer) => {
      setting = writer;
      files.put(SLICE, { 'memory.min': '8192\n' });
      expect(await limits.write({ ...HIGH, file: 'memory.low' }, '4096\n')).toEqual({
        kind: 'written',
        writer: 'systemd',
      });
      expect(units.calls).toEqual([`${UNIT} MemoryMin=8192 MemoryLow=4096`]);
      expect(texts()).toEqual({ ...NEW_CGROUP, 'memory.min': '8192\n', 'memory.low': '4096\n' });
      expect(unavailableReasons).toEqual([undefined]);
    },
  );

  it("lowers memory.high in the file first, because systemd would block on the kernel's reclaim", async () => {
    await limits.write(HIGH, '4096\n');
    expect(files.calls.filter((call) => call.startsWith('write'))).toEqual([
      `write ${SLICE}/memory.high "4096\\n"`,
    ]);
    expect(units.keptOf(UNIT, 'MemoryHigh')).toBe(4096n);
  });

  it('is written without a call if systemd already has that value', async () => {
    units.with(UNIT, SLICE, { MemoryHigh: 4096n, MemoryMax: 8192n });
    expect(await limits.write(HIGH, '4096\n')).toEqual({ kind: 'written', writer: 'systemd' });
    expect([units.calls, texts()['memory.high']]).toEqual([[], '4096\n']);
  });

  it("is written serially with the unit's other limits, so that no write undoes another", async () => {
    const places = [HIGH, { ...HIGH, file: 'memory.low' as const }, { ...HIGH, file: 'memory.min' as const }];
    await Promise.all(places.map((place) => limits.write(place, '4096\n')));
    expect(units.calls).toEqual([
      `${UNIT} MemoryHigh=4096`,
      `${UNIT} MemoryLow=4096`,
      `${UNIT} MemoryMin=4096`,
    ]);
    expect(texts()).toEqual({
      ...NEW_CGROUP,
      'memory.min': '4096\n',
      'memory.low': '4096\n',
      'memory.high': '4096\n',
    });
  });

  it('is reported as vanished, without a call to systemd, if the cgroup was recreated', async () => {
    expect(await limits.write({ ...HIGH, inode: 2n }, '4096\n')).toEqual({
      kind: 'vanished',
      error: `${SLICE} was removed or recreated`,
    });
    expect([units.calls, texts()]).toEqual([[], NEW_CGROUP]);
  });

  it('fails if the file still has another value long after systemd accepted the new one', async () => {
    units.writesFiles = false;
    const writing = limits.write({ ...HIGH, file: 'memory.low' }, '4096\n');
    for (let step = 0; step < 300; step += 1) await clock.advance(20);
    expect(await writing).toEqual({
      kind: 'failed',
      code: 'EREADBACK',
      error: `${SLICE}/memory.low: found "0" after systemd was set to 4096: another writer, or another page size than planned`,
    });
    expect(clock.slept).toHaveLength(250);
  });

  it('is reported as vanished if the cgroup is recreated while systemd applies it', async () => {
    units.writesFiles = false;
    const writing = limits.write({ ...HIGH, file: 'memory.low' }, '4096\n');
    await clock.advance(0);
    files.with(SLICE, 2n, NEW_CGROUP);
    await clock.advance(20);
    expect(await writing).toEqual({ kind: 'vanished', error: `${SLICE}/memory.low is gone` });
  });
});

const WOULD_CHANGE =
  'systemd keeps max for memory.max of kubepods-pod1.slice, which reads 8192, and would write it along';

describe('a limit that cannot be set through systemd', () => {
  it.each([
    ['systemd does not answer', AWAY.error, 'ECONNREFUSED', () => (units.failure = AWAY)],
    ['systemd goes away between two calls', AWAY.error, 'ECONNREFUSED', () => (units.setFailure = AWAY)],
    ['this user is not permitted', DENIED.error, 'EACCES', () => (units.setFailure = DENIED)],
    [
      'systemd has no such unit',
      `systemd has no unit ${UNIT}`,
      'ENOENT',
      () => (units = Object.assign(units, { read: () => new FakeUnits(files).read(UNIT) })),
    ],
    [
      'the unit has another cgroup',
      `${UNIT} of systemd has the cgroup user.slice/${UNIT}, which is another one`,
      'ENOTSUP',
      () => units.with(UNIT, `user.slice/${UNIT}`),
    ],
    [
      'the unit has no cgroup',
      `${UNIT} of systemd has no cgroup, which is another one`,
      'ENOTSUP',
      () => units.with(UNIT, ''),
    ],
    [
      'the call would change memory.max',
      WOULD_CHANGE,
      'EBUSY',
      () => {
        files.put(SLICE, { 'memory.max': '8192\n' });
      },
    ],
  ] as const)(
    'since %s, is written directly under auto and fails under systemd',
    async (_, because, code, make) => {
      make();
      const before = texts();
      setting = 'systemd';
      expect(await limits.write(HIGH, '4096\n')).toEqual({
        kind: 'failed',
        code,
        error: `${SLICE}/memory.high: ${because}; ${REMEDY}`,
      });
      expect(texts()).toEqual(before);
      setting = 'auto';
      expect(await limits.write(HIGH, '4096\n')).toEqual({ kind: 'written', writer: 'cgroupfs', because });
      expect(texts()).toEqual({ ...before, 'memory.high': '4096\n' });
    },
  );

  it('because its cgroup is not a unit, is written directly without a warning under auto, and fails under systemd', async () => {
    const place = { ...HIGH, cgroup: 'kubepods/pod1' };
    expect(await limits.write(place, '4096\n')).toEqual({ kind: 'written', writer: 'cgroupfs' });
    setting = 'systemd';
    expect(await limits.write(place, '8192\n')).toEqual({
      kind: 'failed',
      code: 'ENOTSUP',
      error: `kubepods/pod1/memory.high: kubepods/pod1 is not a systemd unit; ${REMEDY}`,
    });
    expect(texts('kubepods/pod1')['memory.high']).toBe('4096\n');
  });

  it("fails with the file's error if the file cannot be written either", async () => {
    units.failure = AWAY;
    files.failures.set(`${SLICE}/memory.high`, { kind: 'failed', code: 'EROFS', error: 'read-only' });
    expect(await limits.write(HIGH, '4096\n')).toEqual({ kind: 'failed', code: 'EROFS', error: 'read-only' });
  });

  it('causes one report when systemd becomes unavailable, and one when it is back', async () => {
    units.failure = AWAY;
    await limits.write(HIGH, '4096\n');
    units.failure = undefined;
    await limits.write(HIGH, '8192\n');
    expect(unavailableReasons).toEqual([AWAY.error, undefined]);
  });

  it('is written directly for a minute after systemd has denied this user', async () => {
    units.setFailure = DENIED;
    await limits.write(HIGH, '4096\n');
    units.setFailure = undefined;
    await clock.advance(59_999);
    expect(await limits.write(HIGH, '8192\n')).toMatchObject({ writer: 'cgroupfs', because: DENIED.error });
    expect(await limits.routeOf(HIGH)).toEqual({ writer: 'cgroupfs', because: DENIED.error });
    await clock.advance(1);
    expect(await limits.routeOf(HIGH)).toEqual({ writer: 'systemd' });
    expect(await limits.write(HIGH, '4096\n')).toEqual({ kind: 'written', writer: 'systemd' });
  });
});

it('the writer cgroupfs writes only files, and never calls systemd', async () => {
  setting = 'cgroupfs';
  expect(await limits.write(HIGH, '4096\n')).toEqual({ kind: 'written', writer: 'cgroupfs' });
  expect(await limits.routeOf(HIGH)).toEqual({ writer: 'cgroupfs' });
  expect([units.calls, unavailableReasons, texts()['memory.high']]).toEqual([[], [], '4096\n']);
});

it('a limit is read from the file', async () => {
  expect(await limits.read(HIGH)).toEqual({ kind: 'read', text: 'max\n', inode: 1n });
});

it.each([
  ['auto', undefined, HIGH, { writer: 'systemd' }],
  ['auto', AWAY, HIGH, { writer: 'cgroupfs', because: AWAY.error }],
  ['systemd', AWAY, HIGH, { writer: 'systemd' }],
  ['auto', undefined, { ...HIGH, cgroup: 'kubepods/pod1' }, { writer: 'cgroupfs' }],
  ['cgroupfs', undefined, { ...HIGH, writer: 'systemd' }, { writer: 'systemd' }],
] as const)(
  'routeOf predicts which writer will be used (%s, case %#)',
  async (writer, whyUnavailable, place, way) => {
    setting = writer;
    units.failure = whyUnavailable;
    expect(await limits.routeOf(place)).toEqual(way);
    expect(unavailableReasons).toEqual('because' in way ? [way.because] : []);
  },
);

describe('restoring an original value', () => {
  const THROUGH: PinnedLimitTarget = { ...HIGH, writer: 'systemd' };
  beforeEach(async () => {
    await limits.write(HIGH, '4096\n');
    units.calls.length = 0;
    setting = 'cgroupfs';
  });

  it('goes through systemd if the value was written through it, whatever the setting is now', async () => {
    expect(await limits.write(THROUGH, 'max\n')).toEqual({ kind: 'written', writer: 'systemd' });
    expect(units.calls).toEqual([`${UNIT} MemoryHigh=18446744073709551615`]);
    expect(texts()).toEqual(NEW_CGROUP);
  });

  it('goes through systemd even if the file already has the original value', async () => {
    files.put(SLICE, { 'memory.high': 'max\n' });
    await limits.write(THROUGH, 'max\n');
    expect(units.keptOf(UNIT, 'MemoryHigh')).toBe(18446744073709551615n);
  });

  it('writes the file directly if the value was written directly', async () => {
    setting = 'systemd';
    expect(await limits.write({ ...HIGH, writer: 'cgroupfs' }, 'max\n')).toEqual({
      kind: 'written',
      writer: 'cgroupfs',
    });
    expect(units.calls).toEqual([]);
  });

  it.each([
    ['does not answer', AWAY.error, 'ECONNREFUSED', () => (units.failure = AWAY)],
    [
      'would change memory.max',
      WOULD_CHANGE,
      'EBUSY',
      () => {
        files.put(SLICE, { 'memory.max': '8192\n' });
      },
    ],
  ] as const)(
    "restores the file but reports a failure if systemd %s, because systemd may still hold the agent's value",
    async (_, why, code, make) => {
      make();
      const danger = 'systemd may still keep the value of nodeqos and write it again; run reset again';
      expect(await limits.write(THROUGH, 'max\n')).toEqual({
        kind: 'failed',
        code,
        error: `${SLICE}/memory.high: the file is restored, but ${why}: ${danger}`,
      });
      expect(texts()['memory.high']).toBe('max\n');
    },
  );

  it('writes only the file if the unit has gone meanwhile', async () => {
    units.with(UNIT, '');
    expect(await limits.write(THROUGH, 'max\n')).toMatchObject({ kind: 'written', writer: 'cgroupfs' });
  });

  it('writes the original text byte for byte if it was not a valid limit', async () => {
    expect(await limits.write(THROUGH, 'odd \n')).toEqual({ kind: 'written', writer: 'cgroupfs' });
    expect(texts()['memory.high']).toBe('odd \n');
  });
});

describe('systemd denying access to one unit', () => {
  const RESERVED: PinnedLimitTarget = { cgroup: 'system.slice', file: 'memory.min', inode: 1n };
  beforeEach(async () => {
    files.with('system.slice', 1n, NEW_CGROUP);
    units.with('system.slice', 'system.slice').setFailure = DENIED;
    await limits.write(RESERVED, '4096\n');
    units.setFailure = undefined;
  });

  it('does not affect other units', async () => {
    expect(await limits.routeOf(HIGH)).toEqual({ writer: 'systemd' });
    expect(await limits.write(HIGH, '4096\n')).toEqual({ kind: 'written', writer: 'systemd' });
    expect(await limits.routeOf(RESERVED)).toMatchObject({ writer: 'cgroupfs' });
  });

  it('stays reported until that unit is accepted', async () => {
    await clock.advance(60_000);
    await limits.write(HIGH, '4096\n');
    expect(new Set(unavailableReasons)).toEqual(new Set([`system.slice: ${DENIED.error}`]));
    await limits.write(RESERVED, '8192\n');
    expect(unavailableReasons.at(-1)).toBeUndefined();
  });
});

it.each([
  ['1\n', 'systemd'],
  ['0\n', 'cgroupfs'],
])('preserves a memory.zswap.writeback of %j by writing through %s', async (text, writer) => {
  units.with(UNIT, SLICE, { MemoryZSwapWriteback: 1n });
  files.put(SLICE, { 'memory.zswap.writeback': text });
  expect(await limits.write(HIGH, '4096\n')).toMatchObject({ kind: 'written', writer });
});

describe('an optional file of a unit', () => {
  const GROUP = { ...HIGH, file: 'memory.oom.group' } as const;

  it('memory.swap.max is set as a property, whatever systemd had stored for it', async () => {
    units.with(UNIT, SLICE, { MemorySwapMax: 8192n });
    files.put(SLICE, { 'memory.swap.max': '0\n' });
    expect(await limits.write({ ...HIGH, file: 'memory.swap.max' }, '4096\n')).toEqual({
      kind: 'written',
      writer: 'systemd',
    });
    expect(units.calls).toEqual([`${UNIT} MemorySwapMax=4096`]);
  });

  it.each([
    ['auto', { kind: 'written', writer: 'cgroupfs' }],
    ['systemd', { kind: 'failed', code: 'ENOTSUP' }],
  ] as const)(
    'memory.oom.group is never set through systemd, which has no such property (%s)',
    async (writer, result) => {
      setting = writer;
      expect(await limits.write(GROUP, '1\n')).toMatchObject(result);
      expect(units.calls).toEqual([]);
    },
  );

  it('does not keep reset from restoring the other properties', async () => {
    const journal = {
      journal: emptyJournal(null),
      stale: 0,
      forget: () => Promise.resolve(undefined),
      record: (records: readonly JournalRecord[]) => {
        journal.journal = recordWrites(journal.journal, records);
        return Promise.resolve(undefined);
      },
    };
    const ports = { files: limits, journal, interrupted: () => false };
    await applyWrites(
      [
        { ...HIGH, file: 'memory.low', desired: '4096' },
        { ...GROUP, desired: '1' },
      ],
      ports,
    );
    expect((await restoreJournal(ports)).results).toMatchObject([
      { outcome: 'written' },
      { outcome: 'written' },
    ]);
    expect(units.calls).toEqual([`${UNIT} MemoryLow=4096`, `${UNIT} MemoryLow=0`]);
    expect(texts()).toEqual(NEW_CGROUP);
  });
});

describe('a memory.high that was written directly, and then stored along with MemoryLow', () => {
  async function storedAlong() {
    const journal = {
      journal: emptyJournal(null),
      record: async (records: readonly JournalRecord[]) => {
        journal.journal = recordWrites(journal.journal, records);
        return undefined;
      },
    };
    const ports = { files: limits, journal, interrupted: () => false };
    setting = 'cgroupfs';
    await applyWrites([{ ...HIGH, desired: '40960' }], ports);
    setting = 'auto';
    await applyWrites([{ ...HIGH, file: 'memory.low', desired: '8192' }], ports);
    expect(units.calls).toEqual([`${UNIT} MemoryLow=8192 MemoryHigh=40960`]);
    return ports;
  }

  it('is lifted in systemd too, even if memoryQos.writer has changed since', async () => {
    const ports = await storedAlong();
    setting = 'cgroupfs';
    const { results } = await liftThrottles(ports, 'lifted', clock);
    expect(results).toMatchObject([{ outcome: 'written', writer: 'systemd' }]);
    expect(units.calls.at(-1)).toContain('MemoryHigh=');
  });

  it('is lifted in the file if the bus is unreachable, and that is reported as a failure', async () => {
    const ports = await storedAlong();
    units.failure = AWAY;
    const { results } = await liftThrottles(ports, 'lifted', clock);
    expect(results).toMatchObject([{ outcome: 'failed', error: expect.stringContaining('write it again') }]);
    expect(texts()['memory.high']).toBe('max\n');
  });
});
