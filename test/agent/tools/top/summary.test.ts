import { expect, it } from 'vitest';
import { nodeOverview } from '#agent/decide/overview/overview.ts';
import { nextEvictionLines } from '#agent/tools/top/summary.ts';
import { overviewInputs } from '#test/fakes/eviction/overview.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { memoryPod } from '#test/fakes/eviction/ranking.ts';

it('announces no eviction on a node without thresholds', () => {
  const overview = nodeOverview({ ...overviewInputs([memoryPod('web', 400)], '47Mi'), policy: policyOf([]) });
  const [headline = []] = nextEvictionLines(overview, 80);
  expect(headline.map(({ text }) => text).join('')).toBe(' NO THRESHOLD  first in the order: default/web');
});
