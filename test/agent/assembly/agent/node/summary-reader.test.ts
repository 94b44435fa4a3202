import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  type SummaryOptions,
  savedSummary,
  summaryReader,
} from '#agent/assembly/agent/node/summary-reader.ts';
import type { CachedSummary } from '#agent/peers/kubelet/kubelet-summary.ts';
import type { NodeReader } from '#agent/ports.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';

const SEEN: NodeReader = {
  signals: () => ({ readings: new Map(), layout: 'single', unavailableReasons: ['what the tree lacks'] }),
  pods: () => ({ pods: [], ageMs: 0 }),
  usage: () => new Map(),
  isRunning: () => false,
  placeOf: () => undefined,
};

const here = (clock: FakeClock = new FakeClock(), nodeName?: string): SummaryOptions => ({ clock, nodeName });

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'nodeqos-summary-'));
});
afterEach(() => {
  rmSync(folder, { recursive: true });
});

/** What is seen of memory through a summary with these figures. */
function memory(availableBytes: string, workingSetBytes: string) {
  const path = join(folder, 'summary.json');
  const time = '2024-01-01T00:00:00Z';
  writeFileSync(
    path,
    `{"node": {"memory": {"time": "${time}", "availableBytes": ${availableBytes}, "workingSetBytes": ${workingSetBytes}}}, "pods": []}`,
  );
  const { readings, unavailableReasons } = summaryReader(
    SEEN,
    savedSummary(path, new FakeClock()),
    here(),
  ).signals(0);
  const reading = readings.get('memory.available');
  return { available: reading?.available, capacity: reading?.capacity, unavailableReasons };
}

it('reads memory.available from a saved summary', () => {
  expect(memory('100', '300')).toEqual({ available: 100n, capacity: 400n, unavailableReasons: [] });
});

it('accepts a working set of twice the capacity, and rejects a larger one', () => {
  // As the kubelet writes what is below 0: an unsigned number that wrapped.
  expect(memory('18446744073709551516', '200')).toEqual({
    available: -100n,
    capacity: 100n,
    unavailableReasons: [],
  });
  expect(memory('18446744073709551515', '200')).toEqual({
    available: undefined,
    capacity: undefined,
    unavailableReasons: [
      'memory.available is not observed: more than twice its capacity of 99 bytes would be in use, which cannot be right',
    ],
  });
});

it('reports why a summary cannot be read, and uses it once it exists', () => {
  const path = join(folder, 'later.json');
  const reader = summaryReader(SEEN, savedSummary(path, new FakeClock()), here());
  const unavailableReasons = [`${path}: there is no such file; check the path`];
  expect(reader.signals(0)).toMatchObject({ readings: new Map(), unavailableReasons });
  expect(reader.usage([])).toEqual(new Map());
  writeFileSync(path, 'node: 7');
  expect(reader.signals(0).unavailableReasons).toEqual([
    `${path}: this is not a kubelet /stats/summary: it has no map "node"; save one with kubectl get --raw /api/v1/nodes/NAME/proxy/stats/summary`,
  ]);
  expect(reader.usage([])).toEqual(new Map());
  writeFileSync(path, summaryText(0));
  expect(reader.signals(0).unavailableReasons).toEqual([]);
  expect(reader.usage([]).get('u')).toEqual({ memoryWorkingSetBytes: 7n });
});

const STARTED_MS = new FakeClock().wallMs();

/** A summary with a sample so many milliseconds after the start of the clock. */
function summaryText(sampleMs: number): string {
  const time = new Date(STARTED_MS + sampleMs).toISOString();
  const pods = [{ podRef: { uid: 'u' }, memory: { workingSetBytes: 7 } }];
  return JSON.stringify({ node: { memory: { time, availableBytes: 1, workingSetBytes: 1 } }, pods });
}

describe('the summary of a kubelet', () => {
  /** A kubelet whose summary is set, seen with a clock of which both hands can be moved. */
  function seen() {
    let now: CachedSummary = { summary: undefined, whyUnavailable: 'nothing was told yet' };
    const hands = { nowMs: 0, wallMs: 0 };
    const clock = Object.assign(new FakeClock(), { wallMs: () => STARTED_MS + hands.wallMs });
    const reader = summaryReader(SEEN, { now: () => now }, here(clock));
    const report = (sampleMs: number, whyUnavailable?: string): void => {
      const summary = { file: 'the kubelet', text: summaryText(sampleMs) };
      now = { summary, ...(whyUnavailable === undefined ? {} : { whyUnavailable }) };
    };
    const look = (nowMs: number, wallMs = nowMs) => {
      hands.wallMs = wallMs;
      const { readings, unavailableReasons } = reader.signals(nowMs);
      return { atMs: readings.get('memory.available')?.atMs, unavailableReasons };
    };
    return { report, look, reader };
  }

  it('is unavailable before the first response', () => {
    const { look, reader } = seen();
    expect(look(0)).toEqual({ atMs: undefined, unavailableReasons: ['nothing was told yet'] });
    expect(reader.usage([])).toEqual(new Map());
  });

  it('is still used, with the error, when a newer one cannot be fetched', () => {
    const { report, look, reader } = seen();
    report(0, 'it is away');
    expect(look(10)).toEqual({ atMs: 0, unavailableReasons: ['it is away'] });
    expect(reader.usage([]).get('u')).toEqual({ memoryWorkingSetBytes: 7n });
  });

  it('keeps the time of a sample, however often it is received and however the clocks drift', () => {
    const { report, look } = seen();
    report(5000);
    expect(look(8000).atMs).toBe(5000);
    // The wall clock is read a little later than the other one, and is set right now and then.
    expect(look(9000, 9003).atMs).toBe(5000);
    expect(look(10_000, 2000).atMs).toBe(5000);
    report(5000);
    expect(look(11_000, 10_990).atMs).toBe(5000);
    report(10_000);
    expect(look(12_000).atMs).toBe(10_000);
  });

  it('clamps a sample time in the future to now, so that the sample ages normally', () => {
    const { report, look } = seen();
    report(3_600_000);
    expect(look(1000).atMs).toBe(1000);
    expect(look(50_000).atMs).toBe(1000);
  });
});

it('rejects the statistics of another node, and accepts those of its own', () => {
  const path = join(folder, 'summary.json');
  const memory = { time: '2024-01-01T00:00:00Z', availableBytes: 1, workingSetBytes: 1 };
  const write = (nodeName: string): void => {
    const pods = [{ podRef: { uid: 'u' }, memory: { workingSetBytes: 7 } }];
    writeFileSync(path, JSON.stringify({ node: { nodeName, memory }, pods }));
  };
  write('shelf-10');
  const reader = summaryReader(SEEN, savedSummary(path, new FakeClock()), here(new FakeClock(), 'shelf-1'));
  expect(reader.signals(0)).toMatchObject({
    readings: new Map(),
    unavailableReasons: [
      `${path}: these are the statistics of node shelf-10, and this is shelf-1; check stats.source or --stats`,
    ],
  });
  expect(reader.usage([])).toEqual(new Map());
  write('shelf-1');
  expect(reader.signals(0).unavailableReasons).toEqual([]);
  expect(reader.usage([]).get('u')).toEqual({ memoryWorkingSetBytes: 7n });
});

it('reports implausible values in a summary', () => {
  const path = join(folder, 'summary.json');
  writeFileSync(path, '{"node": {}, "pods": "y"}');
  expect(
    summaryReader(SEEN, savedSummary(path, new FakeClock()), here()).signals(0).unavailableReasons,
  ).toEqual(['pods is a string, not a list, so it is ignored; check who writes this summary']);
});
