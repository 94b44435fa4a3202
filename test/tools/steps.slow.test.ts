import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';

function report(...statuses: readonly string[]): string {
  const assertionResults = statuses.map((status) => ({ status, fullName: 'it', failureMessages: ['why'] }));
  return JSON.stringify({ testResults: [{ assertionResults }] });
}

it('distinguishes a suite that passed from one that ran nothing and one that failed, whatever an earlier run left', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'nodeqos-steps-'));
  onTestFinished(() => {
    rmSync(cwd, { recursive: true });
  });
  const scripts = {
    'test:quick': `echo '${report('passed', 'skipped')}' > reports/quick-tests.json`,
    'test:uml': `echo '${report('skipped')}' > reports/uml-tests.json`,
    'test:peers': 'true',
    'test:kernel': `echo '${report('passed', 'failed')}' > reports/kernel-tests.json; false`,
  };
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ scripts }));
  mkdirSync(join(cwd, 'reports'));
  writeFileSync(join(cwd, 'reports/peers-tests.json'), report('passed'));
  const node = (...args: string[]) => spawnSync(process.execPath, args, { cwd, encoding: 'utf8' });

  const run = node(
    '--input-type=module',
    '--eval',
    `const steps = new (await import(${JSON.stringify(resolve('test/tools/steps.js'))})).Steps();
    for (const script of ${JSON.stringify(Object.keys(scripts))}) await steps.run(script);
    steps.conclude();`,
  );
  expect(
    run.stdout
      .replaceAll(/ +\d+ s +/g, ' ')
      .split('\n')
      .slice(-7, -2),
  ).toEqual([
    'FAILED it: why',
    'ok npm run test:quick: 1 passed, 0 failed, 1 skipped',
    'skipped npm run test:uml: 0 passed, 0 failed, 1 skipped',
    'skipped npm run test:peers',
    'FAILED npm run test:kernel: 1 passed, 1 failed',
  ]);
  expect(run.status).toBe(1);

  const count = node(resolve('test/tools/count-tests.js'));
  expect(count.stdout).toContain('FAILED reports/peers-tests.json: this report is missing\n');
  expect(count.stdout).toMatch(/\ntests: 2 passed, 7 failed, 2 skipped\n$/);
  expect(count.status).toBe(1);
});
