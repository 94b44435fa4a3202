import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

const CONFIG = { test: { globals: true, reporters: ['json'], outputFile: 'reports/tests.json' } };

it.each([
  { failures: 1, status: 0, counted: /^FLAKY shaky: Error: run 1 .*\ntests: 2 passed, 0 failed\n$/ },
  { failures: 2, status: 1, counted: /^FAILED shaky: Error: run 2 .*\ntests: 1 passed, 1 failed\n$/ },
])('with one rerun, $failures failures in a row give status $status', ({ failures, status, counted }) => {
  const cwd = mkdtempSync(join(tmpdir(), 'nodeqos-reruns-'));
  onTestFinished(() => {
    rmSync(cwd, { recursive: true });
  });
  writeFileSync(join(cwd, 'vitest.config.mjs'), `export default ${JSON.stringify(CONFIG)}`);
  writeFileSync(join(cwd, 'steady.test.mjs'), "it('steady', () => {})");
  writeFileSync(
    join(cwd, 'shaky.test.mjs'),
    `import fs from 'node:fs';
    it('shaky', () => {
      fs.appendFileSync('runs', '.');
      const { size } = fs.statSync('runs');
      if (size <= ${failures}) throw new Error('run ' + size);
    })`,
  );
  const tool = (name: string, ...args: string[]) =>
    spawnSync(process.execPath, [resolve('test/tools', name), ...args], {
      cwd,
      env: { NODEQOS_RERUNS: '1' },
      encoding: 'utf8',
    });

  expect(tool('vitest.js').status).toBe(status);
  const count = tool('count-tests.js', 'reports/tests.json');
  expect(count.stdout).toMatch(counted);
  expect(count.status).toBe(status);
});
