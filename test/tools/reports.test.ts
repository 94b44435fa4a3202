import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { tallyOf } from './reports.js';

/** Reports are read from the working directory. */
function tallyOfReport(report: object): ReturnType<typeof tallyOf> {
  const before = process.cwd();
  onTestFinished(() => {
    process.chdir(before);
  });
  process.chdir(mkdtempSync(join(tmpdir(), 'nodeqos-reports-')));
  mkdirSync('reports');
  writeFileSync('reports/slow-tests.json', JSON.stringify(report));
  return tallyOf('slow');
}

describe('the tally of a suite that ran no test', () => {
  it('has a failure if the run failed', () => {
    expect(tallyOfReport({ success: false, testResults: [] })).toEqual({
      passed: 0,
      failures: [expect.stringContaining('reports/slow-tests.json: the run failed outside any test')],
      skipped: 0,
    });
  });

  it('has no failure if its tests were skipped', () => {
    const testResults = [{ assertionResults: [{ status: 'skipped' }] }];
    expect(tallyOfReport({ success: true, testResults })).toEqual({ passed: 0, failures: [], skipped: 1 });
  });
});
