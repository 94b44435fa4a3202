import { expect, it } from 'vitest';
import { rehearseEviction } from '#agent/assembly/agent/eviction/warm-up.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';

it('the warm-up runs a simulated eviction to completion without waiting, whatever thresholds are configured', async () => {
  const written = await rehearseEviction(policyOf([]), new FakeClock());
  expect(written.join('\n')).toMatch(/"kind":"evicting".*"unfinished".*"outcome":"gone"/s);
});
