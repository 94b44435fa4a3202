import { describe, expect, it } from 'vitest';
import { eventLine } from '#agent/report/log/event-line.ts';
import { dryRunEvent } from '#agent/run/eviction/notices.ts';
import { hard, Story } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { memoryPod, type UsedPod, used } from '#test/fakes/eviction/ranking.ts';

/** The dry run's line when 100Mi are missing to the threshold. */
function lineFor(pods: readonly UsedPod[], minimumReclaim?: string): string {
  const story = new Story(policyOf([hard('memory.available', '300Mi', minimumReclaim)]));
  story.look(0, { 'memory.available': '200Mi' }, { pods });
  return story.orders
    .map((order) => eventLine({ event: dryRunEvent(order, undefined), wallMs: 0, mode: 'dry-run' }).line)
    .join();
}

describe("an eviction's log line", () => {
  const web = memoryPod('web', 500);

  it.each([
    [[web], 'priority 0; first to be evicted. '],
    [[web, used('new')], 'priority 0; second in the ranking, after skipping default/new (unmeasured). '],
    [
      [web, used('new'), used('newer')],
      'third in the ranking, after skipping default/new (unmeasured) and 1 more. ',
    ],
  ])("gives the victim's rank and the pods skipped before it (%#)", (pods, place) => {
    expect(lineFor(pods)).toContain(place);
  });
});

it.each([
  [99, undefined, true],
  [100, undefined, false],
  [100, '1Mi', true],
])(
  'in dry-run with 100Mi missing, for a pod of %iMi and a minimum reclaim of %s, says that the pod is not enough: %s',
  (mebibytes, reclaim, isSaid) => {
    expect(
      lineFor([memoryPod('web', mebibytes)], reclaim).includes('This pod alone would not be enough'),
    ).toBe(isSaid);
  },
);
