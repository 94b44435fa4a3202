import { expect, it } from 'vitest';
import { INITIAL_EVICTION_STATE } from '#agent/decide/eviction/state/state.ts';
import { type SkipReason, withheldFor } from '#agent/decide/eviction/verdict/reasons.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import type { EventReporter } from '#agent/run/event-reporter.ts';
import { EvictionNotices } from '#agent/run/eviction/notices.ts';

it("a disk shortage is reported when the reason changes, and not whenever the pods' disk usage does", async () => {
  const events: AgentEvent[] = [];
  const reporter = { event: (event: AgentEvent) => Promise.resolve(void events.push(event)) };
  const notices = new EvictionNotices(reporter as unknown as EventReporter);
  const signal = 'nodefs.inodesFree';
  const holding = (held: bigint): SkipReason => ({
    kind: 'pods-hold-little',
    signal,
    held,
    needed: 500n,
    holder: { kind: 'images' },
  });
  for (const reason of [holding(10n), holding(11n), { kind: 'no-statistics' } as const, holding(12n)]) {
    const withheld = [{ signal, ...withheldFor(reason) } as const];
    const decision = { thresholds: [], thresholdsMet: [], conditions: [], evictions: [], withheld };
    await notices.decided(decision, INITIAL_EVICTION_STATE, { evictions: 'on' });
  }
  expect(events.map((event) => 'why' in event && /\d+ inodes|statistics/.exec(event.why)?.[0])).toEqual([
    '10 inodes',
    'statistics',
    '12 inodes',
  ]);
});

it.each<[string, 'on' | 'dry', readonly (SkipReason['kind'] | undefined)[], readonly string[]]>([
  [
    'the last real reason stays',
    'on',
    ['no-statistics', 'same-sample', 'same-sample'],
    ['no-statistics', 'no-statistics', 'no-statistics'],
  ],
  [
    'an agent that has evicted waits',
    'on',
    ['no-statistics', undefined, 'same-sample'],
    ['no-statistics', 'same-sample'],
  ],
  ['an agent that only logs has nothing to wait for', 'dry', [undefined, 'same-sample'], []],
])('between two samples of a signal, %s', async (...[, evictions, kinds, shown]) => {
  const logged: AgentEvent[] = [];
  const reporter = { event: (event: AgentEvent) => Promise.resolve(void logged.push(event)) };
  const notices = new EvictionNotices(reporter as unknown as EventReporter);
  const reasons: unknown[] = [];
  for (const kind of kinds) {
    const withheld =
      kind === undefined
        ? []
        : [{ signal: 'imagefs.available', ...withheldFor({ kind } as SkipReason) } as const];
    const decision = { thresholds: [], thresholdsMet: [], conditions: [], evictions: [], withheld };
    const reported = await notices.decided(decision, INITIAL_EVICTION_STATE, { evictions });
    reasons.push(...reported.withheld.map(({ reason }) => reason));
  }
  expect(reasons).toEqual(shown);
  expect(logged).toMatchObject([...new Set(shown)].map((reason) => ({ reason })));
});
