import { execFile, execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { createOnce } from '#systemd/deb/create-once.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';

const BUILDS = 3;

let place: TempFolder;
beforeEach(() => {
  place = new TempFolder();
});
afterEach(() => {
  place.remove();
});

/** A stand-in for a command, which runs its script only once every build has called it. */
function synchronized(command: string, script: string): void {
  const wait = `echo >>${command}.calls; while [ $(wc -l <${command}.calls) -lt ${BUILDS} ]; do sleep 0.02; done`;
  chmodSync(place.write(command, `#!/bin/sh\n${wait}\n${script}\n`), 0o755);
}

it('the download cache lets several builds fetch and unpack the same package at once', async () => {
  const cwd = place.folder;
  mkdirSync(place.path('package'));
  place.write('package/LICENSE', 'text');
  execFileSync('tar', ['-czf', 'runtime-1.0.0.tgz', 'package'], { cwd });
  const digest = createHash('sha512').update(readFileSync(place.path('runtime-1.0.0.tgz')));
  const pinned = { name: 'runtime', version: '1.0.0', integrity: `sha512-${digest.digest('base64')}` };
  synchronized('npm', 'until [ "$1" = --pack-destination ]; do shift; done; cp runtime-1.0.0.tgz "$2"');
  synchronized('tar', 'command -p tar "$@"');
  const outfile = place.path('runtime.cjs');
  await build({ entryPoints: ['systemd/deb/runtime.ts'], outfile, bundle: true, platform: 'node' });

  const unpack = ['-p', `require('./runtime.cjs').unpackedArchive(${JSON.stringify(pinned)})`];
  const env = { PATH: `${cwd}:${process.env['PATH'] ?? ''}` };
  const runs = await Promise.all(
    Array.from({ length: BUILDS }, () => promisify(execFile)(process.execPath, unpack, { cwd, env })),
  );

  for (const folder of runs.map(({ stdout }) => stdout.trim())) {
    expect(readdirSync(dirname(folder))).toHaveLength(1);
    expect(readdirSync(folder)).toEqual(['LICENSE']);
    expect(readFileSync(join(folder, 'LICENSE'), 'utf8')).toBe('text');
  }
});

it('the download cache keeps nothing of a failed download', () => {
  expect(() => {
    createOnce(place.path('runtime.tgz'), (staged) => {
      writeFileSync(staged, 'the first half');
      throw new Error('connection lost');
    });
  }).toThrow('connection lost');
  expect(readdirSync(place.folder)).toEqual([]);
});
