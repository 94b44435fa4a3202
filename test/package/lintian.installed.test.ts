import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { IS_FULL } from '../tools/sizes.ts';
import { builtPackage } from './support/built.ts';
import { lackingPackage } from './support/tools.ts';

const LONGEST_MS = 10 * 60_000;

describe.skipIf(!IS_FULL || lackingPackage('lintian on the package', { lintian: 'lintian' }))(
  'lintian',
  () => {
    it(
      'reports no error, warning or unused override for the package',
      () => {
        const options = ['--allow-root', '--tag-display-limit', '0', '--fail-on', 'error,warning'];
        const said = spawnSync('lintian', [...options, builtPackage()], {
          encoding: 'utf8',
          env: { ...process.env, LC_ALL: 'C.UTF-8' },
        });
        expect(said.stdout + said.stderr).toBe('');
        expect(said.status).toBe(0);
      },
      LONGEST_MS,
    );
  },
);

describe('the lintian overrides', () => {
  it('apply only to the bundled Node.js, and each has a comment with its reason', () => {
    const paragraphs = readFileSync('systemd/deb/lintian-overrides', 'utf8').trim().split('\n\n');
    for (const paragraph of paragraphs) {
      expect(paragraph).toMatch(/^# /);
      for (const line of paragraph.split('\n').filter((text) => !text.startsWith('#')))
        expect(line).toMatch(/^nodeqos: [a-z-]+ .*\[usr\/lib\/nodeqos\/node\]$/);
    }
  });
});
