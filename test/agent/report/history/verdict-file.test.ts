import { mkdirSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { verdictFile } from '#agent/report/history/verdict-file.ts';
import { FAILURE_CAUSES } from '#agent/text/failure-causes.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';

const SAMPLE = readFileSync('test/fixtures/state/verdict-1.json', 'utf8');
const NOW_MS = 2_000_000;

function storeWith(text: string | undefined) {
  const state = new TempFolder();
  onTestFinished(() => {
    state.remove();
  });
  if (text !== undefined) state.write('verdict.json', text);
  const warnings: string[] = [];
  const store = verdictFile(state.folder, '7c1d', (message) => void warnings.push(message));
  return { store, warnings, path: state.path('verdict.json') };
}

it('reads the stored sample of version 1, and writes all of it back', async () => {
  const { store, path } = storeWith(SAMPLE);
  const verdict = store.read(NOW_MS);
  expect(verdict).toMatchObject({
    containers: [{ latest: { lowEvents: 17n }, rereads: { balances: [{ bytes: 280n * MIB }] } }],
    failures: [{ failure: { cause: { workload: 'ops/backup (tar)' } }, isOngoing: true }],
  });
  await store.write({ containers: [], failures: [] }, NOW_MS);
  expect(store.read(NOW_MS)).toEqual({ containers: [], failures: [] });
  if (verdict !== undefined) await store.write(verdict, 905_000.5);
  expect(JSON.parse(readFileSync(path, 'utf8'))).toEqual(JSON.parse(SAMPLE));
});

it.each(['0.16.0', '0.17.0'])('reads the file of %s whole', async (release) => {
  const text = readFileSync(`test/fixtures/releases/${release}/state/verdict.json`, 'utf8');
  const released = { ...(JSON.parse(text) as object), bootId: '7c1d', savedAtMs: NOW_MS };
  const { store, path, warnings } = storeWith(JSON.stringify(released));
  await store.write(store.read(NOW_MS) ?? { containers: [], failures: [] }, NOW_MS);
  expect([JSON.parse(readFileSync(path, 'utf8')), warnings]).toEqual([released, []]);
});

it("keeps a container's ceiling and its rate of reading", async () => {
  const { store } = storeWith(SAMPLE);
  const added = { ceilingBytes: 900n * MIB, readBytesPerSecond: 1234.5 };
  const containers = store.read(NOW_MS)?.containers.map((one) => ({ ...one, ...added })) ?? [];
  await store.write({ containers, failures: [] }, NOW_MS);
  expect(store.read(NOW_MS)?.containers).toMatchObject([added]);
});

it('keeps the free memory and the readers of an unknown cause', async () => {
  const { store } = storeWith(undefined);
  const cause = FAILURE_CAUSES.unknown({
    freeBytes: 5000,
    readers: [{ name: 'a/b (c)', bytesPerSecond: 70 }],
  });
  const failures = [{ failure: { pod: 'shop/db', container: 'pg', at: '', cause }, isOngoing: true }];
  await store.write({ containers: [], failures }, NOW_MS);
  expect(store.read(NOW_MS)?.failures).toEqual(failures);
});

it('returns the error of a failed write', async () => {
  const { store, path } = storeWith(undefined);
  mkdirSync(path);
  expect(await store.write({ containers: [], failures: [] }, NOW_MS)).toContain('verdict.json');
});

it.each([
  ['is missing', undefined, NOW_MS],
  ['is from another boot', SAMPLE.replace('7c1d', '0000'), NOW_MS],
  ['was saved later than now, by the monotonic clock', SAMPLE, 1000],
])('returns no verdict and does not warn if the file %s', (_, text, nowMs) => {
  const { store, warnings } = storeWith(text);
  expect([store.read(nowMs), warnings]).toEqual([undefined, []]);
});

it.each([
  ['is empty', '', 'is damaged'],
  ['is cut short', SAMPLE.slice(0, 300), 'is damaged'],
  ['has an amount that is no number', SAMPLE.replace('"17"', '"many"'), 'is damaged'],
  ['has a later version', SAMPLE.replace('"schemaVersion":1', '"schemaVersion":2'), 'another version'],
])('returns no verdict and warns if the file %s', (_, text, problem) => {
  const { store, warnings } = storeWith(text);
  expect([store.read(NOW_MS), warnings]).toEqual([undefined, [expect.stringContaining(problem)]]);
});
