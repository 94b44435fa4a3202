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

describe('drift', () => {
  it.each<[string, DriftState, DriftObservation, readonly Drift[]]>([
    ['is reported for a file whose value differs from what nodeqos wrote', NOTHING, tick('8192'), [DRIFT]],
    [
      'is reported for a file that somebody reset to its original value',
      NOTHING,
      tick('0'),
      [{ ...DRIFT, found: '0', reset: { likelyWriter: `the writer of ${CGROUP}` } }],
    ],
    ['is not reported for a file that has the value that nodeqos wrote', NOTHING, tick('4096'), []],
    [
      'is not reported for a file that nodeqos never wrote',
      NOTHING,
      tick('8192', { records: new Map() }),
      [],
    ],
    [
      'is not reported for a file whose desired value has changed since the write',
      NOTHING,
      tick('8192', { record: record({ written: '12288' }) }),
      [],
    ],
    ['is not reported for a cgroup that was recreated', NOTHING, tick('8192', { inodeOf: () => 8n }), []],
    ['is not reported for a cgroup that is gone', NOTHING, tick('8192', { inodeOf: () => undefined }), []],
    [
      'is not reported for a file that is being written',
      NOTHING,
      tick('8192', { inFlight: new Set([KEY]) }),
      [],
    ],
    ['is not reported for a file that cannot be read', NOTHING, tick(null), []],
    [
      'is not reported for a planned value without a cgroup',
      NOTHING,
      tick('4096', { differing: [entry('8192', '4096', null)] }),
      [],
    ],
    ['is not reported for the original value after an unconfirmed first write', UNSURE, tick('0'), []],
    [
      'is reported for a value that is neither the original nor the written one after an unconfirmed first write',
      UNSURE,
      tick('8192'),
      [DRIFT],
    ],
    [
      'is not reported for the previous value after an unconfirmed later write',
      UNSURE,
      tick('8192', { record: record({ previous: '8192\n' }) }),
      [],
    ],
    [
      'is reported for the original value after an unconfirmed later write',
      UNSURE,
      tick('0', { record: record({ previous: '8192\n' }) }),
      [{ ...DRIFT, found: '0', reset: { likelyWriter: `the writer of ${CGROUP}` } }],
    ],
    [
      'is reported after an unconfirmed write to a file whose original content was not a valid limit',
      UNSURE,
      tick('8192', { record: record({ before: 'junk' }) }),
      [DRIFT],
    ],
  ])('%s', (_, state, seen, drifts) => {
    const found = observeDrift(state, seen, 0);
    expect(found.drifts).toEqual(drifts);
    expect(found.paused).toEqual(new Set());
  });

  it('is reported once while it lasts, and again if the value changes', () => {
    let { state, drifts } = observeDrift(NOTHING, tick('8192'), 0);
    ({ state, drifts } = observeDrift(state, tick('8192'), 1000));
    expect(drifts).toEqual([]);
    ({ state, drifts } = observeDrift(state, tick('12288'), 2000));
    expect(drifts).toEqual([{ ...DRIFT, found: '12288' }]);
  });

  it.each([
    ['it was written', (state: DriftState) => updateDrift(state, [result('written')], [])],
    ['the file had the desired value', (state: DriftState) => observeDrift(state, tick('4096'), 500).state],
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

  it('is reported afresh for a recreated cgroup', () => {
    const first = observeDrift(NOTHING, tick('8192'), 0).state;
    const anew = tick('8192', { inodeOf: () => 8n, record: record({ inode: 8n }) });
    expect(observeDrift(first, anew, 1000).drifts).toEqual([DRIFT]);
  });
});

describe('unconfirmed writes', () => {
  it('include every journal record at startup', () => {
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
    [
      'the desired value has changed, and the file already has it',
      tick('4096', { desiredAt: () => '0' }),
      true,
    ],
    [
      'the desired value has changed, and the file has the written one',
      tick('4096', { differing: [entry('4096', '0')], desiredAt: () => '0' }),
      false,
    ],
    ['the journal no longer has the record', tick('0', { records: new Map() }), false],
  ])('are kept or confirmed as expected when %s', (_, seen, stays) => {
    expect(observeDrift(UNSURE, seen, 0).state.unconfirmed.has(KEY)).toBe(stays);
  });

  it.each<[Outcome, boolean]>([
    ['failed', true],
    ['written', false],
    ['vanished', false],
  ])('are updated for a write that has %s', (outcome, isUnsure) => {
    for (const state of [NOTHING, UNSURE]) {
      expect(updateDrift(state, [result(outcome)], []).unconfirmed.has(KEY)).toBe(isUnsure);
    }
  });

  it('include a write that was journalled but never started', () => {
    expect(updateDrift(NOTHING, [], [{ cgroup: CGROUP, file: 'memory.low' }]).unconfirmed).toEqual(
      new Set([KEY]),
    );
  });

  it('are unchanged if no write has ended', () => {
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
  it('pauses the repair of the value, and is reported once with the likely writer', () => {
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
    ['pauses repairs when a fourth is needed within five minutes', [0, 2, 4, 4.9], [0, 0, 0, 10]],
    ['does not pause repairs if the first of three was five minutes ago', [0, 2, 4, 5], [0, 0, 0, 0]],
    ['does not pause repairs that are two minutes apart', [0, 2, 4, 6, 8, 10], [0, 0, 0, 0, 0, 0]],
    [
      'doubles the pause with each further conflict, up to an hour',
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
      'gets the initial pause again if the last pause ended an hour ago',
      [0, 1, 2, 3, 14, 73, 74, 75, 76],
      [0, 0, 0, 10, undefined, 0, 0, 0, 10],
    ],
    [
      'doubles the pause if the last one ended less than an hour ago',
      [0, 1, 2, 3, 14, 69, 70, 71, 72],
      [0, 0, 0, 10, undefined, 0, 0, 0, 20],
    ],
  ])('%s', (_, minutes, truces) => {
    expect(fight(minutes).truces).toEqual(truces);
  });

  it('continues if the desired value changes, but not if the cgroup is recreated', () => {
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

  it('is forgotten completely once it is long over', () => {
    const { state } = fight([0, 1, 2, 3]);
    expect(observeDrift(state, tick('4096'), 73 * MINUTE - 1).state.histories.size).toBe(1);
    expect(observeDrift(state, tick('4096'), 73 * MINUTE).state).toEqual(NOTHING);
    const one = fight([0]).state;
    expect(observeDrift(one, tick('4096'), 5 * MINUTE - 1).state.histories.size).toBe(1);
    expect(observeDrift(one, tick('4096'), 5 * MINUTE).state).toEqual(NOTHING);
  });

  it('over one file does not affect the other files of the cgroup', () => {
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
