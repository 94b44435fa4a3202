import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { TempFolder } from '../fakes/files/temp-folder.ts';

it('says how to install nodeqos if npm has left out the dependencies of the build', () => {
  const place = new TempFolder();
  const script = place.write('run-typescript.mjs', readFileSync('run-typescript.js', 'utf8'));
  const { status, stderr } = spawnSync(process.execPath, [script], { encoding: 'utf8' });
  place.remove();
  expect(status).toBe(1);
  expect(stderr).toMatch(/^nodeqos cannot be built.*npm pack && npm install --global \S+\n$/s);
});
