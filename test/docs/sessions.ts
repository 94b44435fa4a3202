import { spawnSync } from 'node:child_process';
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { captures } from './markdown.ts';

/** The `console` blocks of a page. */
export function sessionsIn(page: string): readonly string[] {
  return captures(readFileSync(page, 'utf8'), /```console\n(.*?)```/gs);
}

/** Runs the README's first session in a clone or an installed package. Returns the distinct warnings. */
export function expectReadmeSession(directory: string): readonly string[] {
  const [session = ''] = sessionsIn(join(directory, 'README.md'));
  expect(session.split(/^\$ /m).length).toBeGreaterThan(5);
  return expectSession(session, directory);
}

/** The pages show the agent's lines without their time and level. */
const LOG_PREFIX = /^\S+Z \w+: /gm;
const ALIAS = `alias nodeqos="'$PWD/dist/nodeqos.mjs'"\n`;

/**
 * Types a session into bash. Each command must end with one of the `statuses`, and print the lines that the session shows,
 * in that order. Returns the distinct warnings.
 */
export function expectSession(
  session: string,
  directory = '.',
  statuses = [0],
  variables: NodeJS.ProcessEnv = {},
): readonly string[] {
  const place = new TempFolder();
  onTestFinished(() => {
    place.remove();
  });
  symlinkSync(process.execPath, place.path('node'));
  const env = { ...variables, PATH: `${place.folder}:${variables['PATH'] ?? process.env['PATH'] ?? ''}` };
  const [, ...steps] = session
    .replace(`$ ${ALIAS}`, '')
    .replaceAll('\\\n', '')
    .replaceAll('/dev/shm/node', place.path('tree'))
    .split(/^\$ /m);
  const warnings = steps.flatMap((step) => {
    const [command = '', ...lines] = step.trimEnd().split('\n');
    const shown = lines.filter((line) => line !== '');
    const { status, stdout, stderr } = spawnSync('bash', ['-O', 'expand_aliases', '-c', ALIAS + command], {
      cwd: directory,
      env,
      encoding: 'utf8',
    });
    expect(statuses, `${command}\n${stderr}`).toContain(status);
    expect(
      stdout
        .replaceAll(LOG_PREFIX, '')
        .split('\n')
        .filter((line) => shown.includes(line)),
      command,
    ).toEqual(shown);
    return stderr.match(/(?<=^|^\S+Z )warning: .*/gm) ?? [];
  });
  return [...new Set(warnings)];
}
