import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { hasSeenKubelet, recordSeenKubelet } from '#agent/observe/kubelet/seen-file.ts';

const SAMPLE = readFileSync('test/fixtures/state/kubelet-seen-1.json', 'utf8');
const BOOT_ID = '7d0f3a52-9c1e-4b86-a2d4-5e6f70819a2b';

let directory: string;
const path = () => join(directory, 'kubelet-seen.json');
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'nodeqos-seen-'));
});
afterEach(() => {
  rmSync(directory, { recursive: true });
});

it('reads the stored sample of version 1, which counts only in its own boot', () => {
  expect(hasSeenKubelet(directory, BOOT_ID)).toBe(false);
  writeFileSync(path(), SAMPLE);
  expect([hasSeenKubelet(directory, BOOT_ID), hasSeenKubelet(directory, 'another')]).toEqual([true, false]);
});

it('replaces the file of an earlier boot', () => {
  recordSeenKubelet(directory, `${BOOT_ID}-earlier`);
  expect(recordSeenKubelet(directory, BOOT_ID)).toBeUndefined();
  expect(JSON.parse(readFileSync(path(), 'utf8'))).toEqual(JSON.parse(SAMPLE));
});

it('counts a file that a full disk has left empty', () => {
  writeFileSync(path(), '');
  expect(hasSeenKubelet(directory, BOOT_ID)).toBe(true);
});

it('returns the failure if the directory is gone', () => {
  expect(recordSeenKubelet(join(directory, 'gone'), BOOT_ID)).toMatchObject({ code: 'ENOENT' });
});
