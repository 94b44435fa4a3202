import { spawnSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { TempFolder } from '../fakes/files/temp-folder.ts';

/**
 * Types the README's console session into bash, in a clone or an installed package at `directory`. Each command must succeed
 * and print the lines that the README shows, in that order. Returns the distinct warnings.
 */
export function expectReadmeSession(directory: string): readonly string[] {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  symlinkSync(process.execPath, place.path('node'));
  const env = { PATH: `${place.folder}:${process.env['PATH'] ?? ''}` };
  const [, session = ''] =
    /```console\n(.*?)```/s.exec(readFileSync(join(directory, 'README.md'), 'utf8')) ?? [];
  const [, alias = '', ...steps] = session
    .replaceAll('\\\n', '')
    .replaceAll('/dev/shm/node', place.path('tree'))
    .split(/^\$ /m);
  expect(steps.length).toBeGreaterThan(3);
  const warnings = steps.flatMap((step) => {
    const [command = '', ...shown] = step.trimEnd().split('\n');
    const { status, stdout, stderr } = spawnSync('bash', ['-O', 'expand_aliases', '-c', alias + command], {
      cwd: directory,
      env,
      encoding: 'utf8',
    });
    expect(status, `${command}\n${stderr}`).toBe(0);
    expect(
      stdout.split('\n').filter((line) => shown.includes(line)),
      command,
    ).toEqual(shown);
    return stderr.split('\n').filter((line) => line.startsWith('warning: '));
  });
  return [...new Set(warnings)];
}
