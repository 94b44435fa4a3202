import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { savedSummary } from '#agent/assembly/agent/node/summary-reader.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';

it('keeps the previous summary for at most two seconds while its file is rewritten in place', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'nodeqos-summary-'));
  onTestFinished(() => {
    rmSync(folder, { recursive: true });
  });
  const path = join(folder, 'summary.json');
  const clock = new FakeClock();
  const saved = savedSummary(path, clock);
  const seen: (string | undefined)[] = [];
  for (const text of ['{"a":1}', '', '{"a', '{"a":22}', '{', '{"', '{"a']) {
    writeFileSync(path, text);
    seen.push(saved.now().summary?.text);
    await clock.advance(1000);
  }
  expect(seen).toEqual(['{"a":1}', '{"a":1}', '{"a":1}', '{"a":22}', '{"a":22}', '{"a":22}', '{"a']);
});
