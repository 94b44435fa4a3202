import { expect, it } from 'vitest';
import { rehearseEviction } from '../../../../agent/cli/run/warm-up.ts';
import { policyOf } from '../../../fakes/eviction.ts';
import { FakeClock } from '../../../fakes/fake-clock.ts';

it('the rehearsal runs an eviction to its end without waiting, whatever thresholds are configured', async () => {
  const written = await rehearseEviction(policyOf([]), new FakeClock());
  expect(written.join('\n')).toMatch(/"kind":"evicting".*"unfinished".*"outcome":"gone"/s);
});
