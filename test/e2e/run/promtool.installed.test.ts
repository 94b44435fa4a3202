import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { lacking } from '#test/package/support/tools.ts';
import { FLOUR, onCalmNode } from '../support/agent-on-node.ts';

function expectNoFault(input: string): void {
  const { status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' });
  expect({ status, said: stdout + stderr }).toEqual({ status: 0, said: '' });
}

describe.skipIf(lacking('what promtool says', { promtool: 'prometheus' }))('promtool finds no fault', () => {
  it('in the metrics after every kind of event', () => {
    expectNoFault(readFileSync('test/golden/metrics.txt', 'utf8'));
  });

  it(
    'in the metrics of a running agent that has evicted',
    onCalmNode(async (on) => {
      const agent = await on.started(['--enforce']);
      on.kernel.use(FLOUR.leaf, 290);
      await on.recorded(agent, 'eviction');
      expectNoFault((await on.ask('/metrics')).text);
    }),
  );
});
