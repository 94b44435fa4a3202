import { describe, expect, it } from 'vitest';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { type LimitTarget, targetKey } from '#cgroup/tree/limit-port.ts';
import type { MemoryFile } from '#cgroup/tree/memory-files.ts';
import type { Outcome, WriteResult } from '#cgroup/write/apply.ts';
import {
  type Drift,
  type DriftObservation,
  type DriftState,
  driftAtStart,
  observeDrift,
  updateDrift,
} from '#cgroup/write/drift.ts';
import { emptyJournal, recordWrites } from '#cgroup/write/journal.ts';
import { type JournalRecord } from '#cgroup/write/journal-record.ts';

const MINUTE = 60_000;
const CGROUP = 'kubepods/pod1';
const KEY = `${CGROUP}/memory.low`;

function entry(current: string | null, desired: string, cgroup: string | null = CGROUP): PlanEntry {
  return {
    level: 'pod',
    namespace: 'a',
    pod: 'b',
    uid: null,
    container: null,
    qosClass: 'Burstable',
    cgroup,
    file: 'memory.low',
    current,
    desired,
    action: 'write',
    reason: '',
  };
}

function record(changes: Partial<JournalRecord> = {}): JournalRecord {
  return { cgroup: CGROUP, file: 'memory.low', inode: 7n, before: '0\n', written: '4096', ...changes };
}

const NOTHING: DriftState = { unconfirmed: new Set(), histories: new Map() };
const UNSURE: DriftState = { unconfirmed: new Set([KEY]), histories: new Map() };

interface Looked extends Partial<DriftObservation> {
  readonly record?: JournalRecord;
}

/** One place that reads `current` where 4096 is wanted; it differs unless it reads that. */
function tick(current: string | null, changes: Looked = {}): DriftObservation {
  const { record: ours = record(), ...others } = changes;
  return {
    differing: current === '4096' ? [] : [entry(current, '4096')],
    records: new Map([[targetKey(ours), ours]]),
    inFlight: new Set(),
    desiredAt: () => '4096',
    inodeOf: () => 7n,
    likelyWriter: (cgroup) => `the writer of ${cgroup}`,
    ...others,
  };
}

const DRIFT: Drift = { cgroup: CGROUP, file: 'memory.low', wrote: '4096', found: '8192' };

function result(outcome: Outcome, file: MemoryFile = 'memory.low'): WriteResult<LimitTarget> {
  return { write: { cgroup: CGROUP, file }, outcome, error: null };
}

describe('what is drift', () => {
  it.each<[string, DriftState, DriftObservation, readonly Drift[]]>([
    ['a file that reads other than nodeqos wrote', NOTHING, tick('8192'), [DRIFT]],
    [
      'a file that somebody put back to what it was',
      NOTHING,
      tick('0'),
      [{ ...DRIFT, found: '0', reset: { likelyWriter: `the writer of ${CGROUP}` } }],
    ],
    ['not a file that reads what nodeqos wrote', NOTHING, tick('4096'), []],
    ['not a file that nodeqos never wrote', NOTHING, tick('8192', { records: new Map() }), []],
    [
      'not a file of which something else is wanted by now',
      NOTHING,
      tick('8192', { record: record({ written: '12288' }) }),
      [],
    ],
    ['not a cgroup that was made anew', NOTHING, tick('8192', { inodeOf: () => 8n }), []],
    ['not a cgroup that is gone', NOTHING, tick('8192', { inodeOf: () => undefined }), []],
    ['not a file that is being written', NOTHING, tick('8192', { inFlight: new Set([KEY]) }), []],
    ['not a file that cannot be read', NOTHING, tick(null), []],
    ['not a place without a cgroup', NOTHING, tick('4096', { differing: [entry('8192', '4096', null)] }), []],
    ['not what reads as before a first write that may not have happened', UNSURE, tick('0'), []],
    ['what reads neither so nor as written after such a write', UNSURE, tick('8192'), [DRIFT]],
    [
      'not what reads as before a later write that may not have happened',
      UNSURE,
      tick('8192', { record: record({ previous: '8192\n' }) }),
      [],
    ],
    [
      'what reads as before the first write when the later one may not have happened',
      UNSURE,
      tick('0', { record: record({ previous: '8192\n' }) }),
      [{ ...DRIFT, found: '0', reset: { likelyWriter: `the writer of ${CGROUP}` } }],
    ],
    [
      'anything after a write that may not have happened to a file that was no limit',
      UNSURE,
      tick('8192', { record: record({ before: 'junk' }) }),
      [DRIFT],
    ],
  ])('%s', (_, state, seen, drifts) => {
    const found = observeDrift(state, seen, 0);
    expect(found.drifts).toEqual(drifts);
    expect(found.paused).toEqual(new Set());
  });

  it('is reported once while it lasts, and again when it is another value', () => {
    let { state, drifts } = observeDrift(NOTHING, tick('8192'), 0);
    ({ state, drifts } = observeDrift(state, tick('8192'), 1000));
    expect(drifts).toEqual([]);
    ({ state, drifts } = observeDrift(state, tick('12288'), 2000));
    expect(drifts).toEqual([{ ...DRIFT, found: '12288' }]);
  });

  it.each([
    ['it was written', (state: DriftState) => updateDrift(state, [result('written')], [])],
    ['the file read as it should', (state: DriftState) => observeDrift(state, tick('4096'), 500).state],
  ])('is reported again when the same value comes back after %s', (_, repaired) => {
    const first = observeDrift(NOTHING, tick('8192'), 0).state;
    expect(observeDrift(repaired(first), tick('8192'), 1000).drifts).toEqual([DRIFT]);
  });

  it.each([
    ['a write of it failed', (state: DriftState) => updateDrift(state, [result('failed')], [])],
    [
      'another file was written',
      (state: DriftState) => updateDrift(state, [result('written', 'memory.min')], []),
    ],
    [
      'it is being written',
      (state: DriftState) => observeDrift(state, tick('4096', { inFlight: new Set([KEY]) }), 500).state,
    ],
  ])('is not reported again after %s', (_, notRepaired) => {
    const first = observeDrift(NOTHING, tick('8192'), 0).state;
    expect(observeDrift(notRepaired(first), tick('8192'), 1000).drifts).toEqual([]);
  });

  it('is reported for a cgroup that was recreated as of any other', () => {
    const first = observeDrift(NOTHING, tick('8192'), 0).state;
    const anew = tick('8192', { inodeOf: () => 8n, record: record({ inode: 8n }) });
    expect(observeDrift(first, anew, 1000).drifts).toEqual([DRIFT]);
  });
});

describe('writes that may not have happened', () => {
  it('are all of the journal at the start', () => {
    const journal = recordWrites(emptyJournal(null), [record(), record({ file: 'memory.high' })]);
    expect(driftAtStart(journal)).toEqual({
      unconfirmed: new Set([KEY, `${CGROUP}/memory.high`]),
      histories: new Map(),
    });
  });

  it.each<[string, DriftObservation, boolean]>([
    ['the file reads as written', tick('4096'), false],
    ['the file reads otherwise', tick('0'), true],
    ['the file cannot be read', tick(null), true],
    ['it is being written', tick('4096', { inFlight: new Set([KEY]) }), true],
    ['something else is wanted that the file reads', tick('4096', { desiredAt: () => '0' }), true],
    [
      'something else is wanted, and the file reads as written',
      tick('4096', { differing: [entry('4096', '0')], desiredAt: () => '0' }),
      false,
    ],
    ['the journal has it no more', tick('0', { records: new Map() }), false],
  ])('stay so or not when %s', (_, seen, stays) => {
    expect(observeDrift(UNSURE, seen, 0).state.unconfirmed.has(KEY)).toBe(stays);
  });

  it.each<[Outcome, boolean]>([
    ['failed', true],
    ['written', false],
    ['vanished', false],
  ])('a write that has %s', (outcome, isUnsure) => {
    for (const state of [NOTHING, UNSURE]) {
      expect(updateDrift(state, [result(outcome)], []).unconfirmed.has(KEY)).toBe(isUnsure);
    }
  });

  it('and one that was journalled and not begun', () => {
    expect(updateDrift(NOTHING, [], [{ cgroup: CGROUP, file: 'memory.low' }]).unconfirmed).toEqual(
      new Set([KEY]),
    );
  });

  it('changes nothing when nothing has ended', () => {
    expect(updateDrift(UNSURE, [], [])).toBe(UNSURE);
  });
});

/** Looks at the times given, each finding 8192 and repairing it; gives for each the truce in minutes, 0, or undefined. */
function fight(minutes: readonly number[]): { truces: readonly (number | undefined)[]; state: DriftState } {
  let state = NOTHING;
  const truces = minutes.map((minute) => {
    const seen = observeDrift(state, tick('8192'), minute * MINUTE);
    state = seen.paused.size === 0 ? updateDrift(seen.state, [result('written')], []) : seen.state;
    const [drift] = seen.drifts;
    return drift === undefined ? undefined : (drift.leftAlone?.forMs ?? 0) / MINUTE;
  });
  return { truces, state };
}

describe('a conflict with another writer', () => {
  it('ends with leaving the value alone, said once with the likely writer', () => {
    const { state } = fight([0, 1, 2]);
    const seen = observeDrift(state, tick('8192'), 3 * MINUTE);
    const likelyWriter = `the writer of ${CGROUP}`;
    expect(seen.drifts).toEqual([{ ...DRIFT, leftAlone: { likelyWriter, forMs: 10 * MINUTE } }]);
    expect(seen.paused).toEqual(new Set([KEY]));
    for (const current of ['8192', '12288', null]) {
      const later = observeDrift(seen.state, tick(current), 13 * MINUTE - 1);
      expect(later.drifts).toEqual([]);
      expect(later.paused).toEqual(new Set([KEY]));
    }
    const over = observeDrift(seen.state, tick('8192'), 13 * MINUTE);
    expect(over.drifts).toEqual([]);
    expect(over.paused).toEqual(new Set());
  });

  it.each<[string, readonly number[], readonly (number | undefined)[]]>([
    ['three repairs within five minutes and one more wanted', [0, 2, 4, 4.9], [0, 0, 0, 10]],
    ['the first of three was five minutes ago: no fight', [0, 2, 4, 5], [0, 0, 0, 0]],
    ['repairs two minutes apart are none', [0, 2, 4, 6, 8, 10], [0, 0, 0, 0, 0, 0]],
    [
      'twice as long after each next one, an hour at most',
      [
        ...[0, 1, 2, 3],
        ...[20, 21, 22, 23, 24],
        ...[50, 51, 52, 53, 54],
        ...[100, 101, 102, 103, 104],
        ...[170, 171, 172, 173, 174],
      ],
      [
        ...[0, 0, 0, 10],
        ...[undefined, 0, 0, 0, 20],
        ...[undefined, 0, 0, 0, 40],
        ...[undefined, 0, 0, 0, 60],
        ...[undefined, 0, 0, 0, 60],
      ],
    ],
    [
      'as long as a first one when the last has been over for an hour',
      [0, 1, 2, 3, 14, 73, 74, 75, 76],
      [0, 0, 0, 10, undefined, 0, 0, 0, 10],
    ],
    [
      'twice as long when it has been over for less',
      [0, 1, 2, 3, 14, 69, 70, 71, 72],
      [0, 0, 0, 10, undefined, 0, 0, 0, 20],
    ],
  ])('%s', (_, minutes, truces) => {
    expect(fight(minutes).truces).toEqual(truces);
  });

  it('remains a conflict when something else is wanted, and not when the cgroup is another one', () => {
    const { state } = fight([0, 1, 2, 3]);
    const wanted = tick('8192', { differing: [entry('8192', '12288')], desiredAt: () => '12288' });
    expect(observeDrift(state, wanted, 4 * MINUTE).paused).toEqual(new Set([KEY]));
    const anew = tick('8192', { inodeOf: () => 8n });
    expect(observeDrift(state, anew, 4 * MINUTE)).toEqual({
      state: NOTHING,
      drifts: [],
      routine: new Set(),
      paused: new Set(),
    });
  });

  it('is forgotten, all of it, when it is long over', () => {
    const { state } = fight([0, 1, 2, 3]);
    expect(observeDrift(state, tick('4096'), 73 * MINUTE - 1).state.histories.size).toBe(1);
    expect(observeDrift(state, tick('4096'), 73 * MINUTE).state).toEqual(NOTHING);
    const one = fight([0]).state;
    expect(observeDrift(one, tick('4096'), 5 * MINUTE - 1).state.histories.size).toBe(1);
    expect(observeDrift(one, tick('4096'), 5 * MINUTE).state).toEqual(NOTHING);
  });

  it('about one value leaves the others of a cgroup alone', () => {
    const { state } = fight([0, 1, 2, 3]);
    const other = { ...entry('8192', '4096'), file: 'memory.high' } as const;
    const ours = record({ file: 'memory.high' });
    const both = tick('8192', {
      differing: [entry('8192', '4096'), other],
      records: new Map([record(), ours].map((one) => [targetKey(one), one])),
    });
    const seen = observeDrift(state, both, 4 * MINUTE);
    expect(seen.drifts).toEqual([{ ...DRIFT, file: 'memory.high' }]);
    expect(seen.paused).toEqual(new Set([KEY]));
  });
});

describe('a return to the original value', () => {
  /** Whether repairs are paused after each of six returns within a minute. */
  function pauses(original: string): readonly boolean[] {
    const ours = record({ before: `${original}\n` });
    let state = NOTHING;
    return [1, 2, 3, 4, 5, 6].map((round) => {
      const seen = observeDrift(state, tick(original, { record: ours }), round * 10_000);
      state = seen.paused.has(KEY) ? seen.state : updateDrift(seen.state, [result('written')], []);
      return seen.paused.has(KEY);
    });
  }

  it('is always repaired if the original protects less', () => {
    expect(pauses('1024')).not.toContain(true);
  });

  it('is a conflict if the original protects more', () => {
    expect(pauses('16384')).toEqual([false, false, false, true, true, true]);
  });
});
