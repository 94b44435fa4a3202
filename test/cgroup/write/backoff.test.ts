import { describe, expect, it } from 'vitest';
import type { JournalFailure, LimitWrite, WriteResult } from '#cgroup/write/apply.ts';
import {
  allowance,
  isRefusal,
  NO_WRITE_BACKOFF,
  targetsInBackoff,
  updateBackoff,
  type WriteBackoff,
} from '#cgroup/write/backoff.ts';

const WRITE: LimitWrite = { cgroup: 'k', file: 'memory.min', desired: '4096' };

function failed(cgroup: string, code: string, desired = '4096'): WriteResult<LimitWrite> {
  return {
    write: { ...WRITE, cgroup, desired },
    outcome: 'failed',
    error: `${cgroup} says ${code}`,
    code,
  };
}

function ended(cgroup: string, outcome: 'written' | 'vanished'): WriteResult<LimitWrite> {
  return { write: { ...WRITE, cgroup }, outcome, error: null };
}

type Step = [nowMs: number, results: readonly WriteResult<LimitWrite>[], journal?: 'kept' | JournalFailure];

/** The state after the steps, and how many results of each were news. */
function after(...steps: readonly Step[]): {
  readonly backoff: WriteBackoff;
  readonly toReport: readonly number[];
} {
  let backoff = NO_WRITE_BACKOFF;
  const toReport: number[] = [];
  for (const [nowMs, results, journal] of steps) {
    const noted = updateBackoff(backoff, { results, journal }, nowMs);
    backoff = noted.backoff;
    toReport.push(noted.toReport.length);
  }
  return { backoff, toReport };
}

const NO_SPACE: JournalFailure = { code: 'ENOSPC', message: 'no space left' };
const NOT_KEPT = 'no new value is written, since the old values cannot be journalled: no space left';

describe('a file whose write has failed', () => {
  it('backs off for five seconds, then twice as long each time, up to five minutes', () => {
    const waits: number[] = [];
    let backoff = NO_WRITE_BACKOFF;
    let nowMs = 1000;
    for (let failures = 0; failures < 8; failures += 1) {
      backoff = updateBackoff(backoff, { results: [failed('k', 'EBUSY')], journal: 'kept' }, nowMs).backoff;
      const { untilMs = 0 } = backoff.targets.get('k/memory.min') ?? {};
      waits.push(untilMs - nowMs);
      expect(targetsInBackoff(backoff, untilMs - 1)).toEqual(new Set(['k/memory.min']));
      expect(targetsInBackoff(backoff, untilMs)).toEqual(new Set());
      nowMs = untilMs;
    }
    expect(waits).toEqual([5000, 10_000, 20_000, 40_000, 80_000, 160_000, 300_000, 300_000]);
  });

  it('is reported once, and again if the error or the value changes', () => {
    const { toReport } = after(
      [0, [failed('k', 'EBUSY')]],
      [9000, [failed('k', 'EBUSY')]],
      [90_000, [failed('k', 'EINVAL')]],
      [190_000, [failed('k', 'EINVAL', '8192')]],
      [290_000, [failed('k', 'EINVAL', '8192')]],
    );
    expect(toReport).toEqual([1, 0, 1, 1, 0]);
  });

  it.each(['written', 'vanished'] as const)(
    'leaves backoff once its outcome is %s, which is reported',
    (outcome) => {
      const { backoff, toReport } = after([0, [failed('k', 'EBUSY')]], [9000, [ended('k', outcome)]]);
      expect(backoff).toEqual(NO_WRITE_BACKOFF);
      expect(toReport).toEqual([1, 1]);
    },
  );

  it('is forgotten five minutes after its backoff ended, if it was not retried', () => {
    const start: Step = [0, [failed('k', 'EBUSY')]];
    expect(after(start, [304_999, []]).backoff.targets.size).toBe(1);
    expect(after(start, [305_000, []]).backoff.targets.size).toBe(0);
  });

  it('does not block other writes if the error was not a refusal', () => {
    const codes = ['EINVAL', 'EBUSY', 'EREADBACK', 'EIO'];
    const { backoff } = after([0, codes.map((code, index) => failed(`k${index}`, code))]);
    expect(backoff.blocker).toBeUndefined();
    expect(backoff.targets.size).toBe(4);
    expect(allowance(backoff, 64, 1)).toBe(64);
  });
});

describe('an unwritable tree', () => {
  const refused = (count: number, from = 0): readonly WriteResult<LimitWrite>[] =>
    Array.from({ length: count }, (_, index) => failed(`k${from + index}`, 'EROFS'));

  it('is assumed after three refusals in a row, in one batch or in several', () => {
    const blocker = { part: 'cgroups', message: 'k2 says EROFS', untilMs: 5007, forMs: 5000 };
    expect(after([7, refused(2)]).backoff.blocker).toBeUndefined();
    expect(after([7, refused(3)]).backoff.blocker).toEqual(blocker);
    const several = after([1, refused(1)], [2, refused(1, 1)], [7, refused(1, 2)]);
    expect(several.backoff.blocker).toEqual(blocker);
    expect(several.toReport).toEqual([1, 1, 1]);
  });

  it.each(['EROFS', 'EACCES', 'EPERM'])('counts %s as a refusal', (code) => {
    expect(isRefusal(failed('k', code))).toBe(true);
    expect(after([0, ['a', 'b', 'c'].map((cgroup) => failed(cgroup, code))]).backoff.blocker).toBeDefined();
  });

  it('does not count a vanished cgroup or another error as a refusal', () => {
    expect(isRefusal(failed('k', 'EBUSY'))).toBe(false);
    expect(isRefusal({ ...ended('k', 'vanished'), code: 'EROFS' })).toBe(false);
  });

  it('is not assumed if a write succeeded between the refusals, whereas a vanished cgroup does not reset the count', () => {
    const [first, second, third] = refused(3);
    const rows = (between: WriteResult<LimitWrite>) =>
      after([0, [first, second, between, third].filter((result) => result !== undefined)]).backoff;
    expect(rows(ended('x', 'written'))).toMatchObject({ blocker: undefined, consecutiveRefusals: 1 });
    expect(rows(ended('x', 'vanished'))).toMatchObject({
      blocker: { part: 'cgroups' },
      consecutiveRefusals: 3,
    });
  });

  it('is probed with one write after the backoff, then backs off twice as long with the same message', () => {
    const first = after([0, refused(3)]);
    expect(allowance(first.backoff, 64, 4999)).toBe(0);
    expect(allowance(first.backoff, 64, 5000)).toBe(1);
    expect(allowance(first.backoff, 0, 5000)).toBe(0);
    const second = after([0, refused(3)], [5000, refused(1, 3)]);
    expect(second.toReport).toEqual([3, 0]);
    expect(second.backoff.blocker).toEqual({
      part: 'cgroups',
      message: 'k2 says EROFS',
      untilMs: 15_000,
      forMs: 10_000,
    });
  });

  it('does not extend its backoff for refusals that arrive during it', () => {
    const { backoff } = after([0, refused(9)], [4999, refused(2, 9)]);
    expect(backoff.blocker).toMatchObject({ message: 'k2 says EROFS', untilMs: 5000, forMs: 5000 });
  });

  it('is unblocked by the first successful write', () => {
    const { backoff, toReport } = after([0, refused(3)], [5000, [ended('k0', 'written')]]);
    expect(backoff).toMatchObject({ blocker: undefined, consecutiveRefusals: 0 });
    expect(allowance(backoff, 64, 5000)).toBe(64);
    expect(toReport).toEqual([3, 1]);
  });
});

describe('a journal that cannot be written', () => {
  it('blocks writes during a backoff, with the reason', () => {
    const { backoff } = after([0, [], NO_SPACE]);
    expect(backoff.blocker).toEqual({ part: 'journal', message: NOT_KEPT, untilMs: 5000, forMs: 5000 });
    expect(allowance(backoff, 64, 4999)).toBe(0);
    expect(allowance(backoff, 64, 5000)).toBe(1);
  });

  it('backs off twice as long after the next failure, with the new message', () => {
    const readOnly = { code: 'EROFS', message: 'read-only' };
    expect(after([0, [], NO_SPACE], [5000, [], readOnly]).backoff.blocker).toEqual({
      part: 'journal',
      message: 'no new value is written, since the old values cannot be journalled: read-only',
      untilMs: 15_000,
      forMs: 10_000,
    });
  });

  it('blocks writes until it is written again, regardless of other results', () => {
    expect(after([0, [], NO_SPACE], [1, []]).backoff.blocker).toBeDefined();
    expect(after([0, [], NO_SPACE], [5000, [failed('k', 'EBUSY')], 'kept']).backoff.blocker).toBeUndefined();
  });

  it('is a separate blocker from an unwritable tree, which a successful journal write does not clear', () => {
    const refusals = ['a', 'b', 'c'].map((cgroup) => failed(cgroup, 'EROFS'));
    const both = after([0, refusals], [5000, [], NO_SPACE]).backoff.blocker;
    expect(both).toEqual({ part: 'journal', message: NOT_KEPT, untilMs: 10_000, forMs: 5000 });
    expect(after([0, refusals], [5000, [], 'kept']).backoff.blocker).toMatchObject({ part: 'cgroups' });
  });
});
