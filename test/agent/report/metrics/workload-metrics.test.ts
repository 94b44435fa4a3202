import { expect, it } from 'vitest';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { createMetrics, type Metrics } from '#agent/report/metrics/metrics.ts';
import { trialResult } from '#agent/tools/trial/trial.rules.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { exported } from '#test/fakes/cluster/sizes.ts';

async function seriesOf(metrics: Metrics, prefix: string): Promise<string[]> {
  return (await metrics.text()).split('\n').filter((line) => line.startsWith(prefix));
}

function nodeOf(count: number, parts: Partial<ContainerHistory> = {}): Promise<Metrics> {
  const histories = Array.from({ length: count }, (_, index) => exported(`w${index}`, 100, parts));
  return createMetrics('0', { workloads: () => histories });
}

it('has 11 series for each of 110 containers that have started today, and none names a pod', async () => {
  const series = await seriesOf(await nodeOf(110, { pod: 'its-pod' }), 'nodeqos_workload_');
  expect(series).toHaveLength(1210);
  expect(series.join()).not.toContain('its-pod');
});

it('exports series for at most 500 containers, and counts the rest', async () => {
  const metrics = await nodeOf(503);
  expect(await seriesOf(metrics, 'nodeqos_workload_replicas')).toHaveLength(500);
  expect(await seriesOf(metrics, 'nodeqos_workloads_omitted')).toEqual(['nodeqos_workloads_omitted 3']);
});

async function decide(
  metrics: Metrics,
  name: string,
  minute: number,
  candidate: Record<string, unknown> = {},
  kind = 'dry-run',
) {
  const pod = podOf({ name });
  const trigger = { kind: 'threshold', threshold: { signal: 'memory.available' } };
  const order = {
    pod,
    trigger,
    roomFor: candidate['roomFor'],
    candidates: [{ ...pod, ...candidate }],
  } as unknown as EvictionOrder;
  const outcome = { kind } as { kind: 'dry-run' };
  const event = { kind: 'eviction', order, evictor: 'dry', outcome, reactionMs: 0, tookMs: 0 } as const;
  await metrics.event({ event, wallMs: minute * 60_000, mode: 'dry-run' });
  return await seriesOf(metrics, 'nodeqos_workload_last_dry_run');
}

it('counts repeated dry-run decisions about the same pod as one eviction', async () => {
  const metrics = await nodeOf(0);
  const seconds = [];
  for (const minute of [1, 9, 17, 27]) seconds.push((await decide(metrics, 'a', minute))[0]?.split(' ')[1]);
  expect(seconds).toEqual(['60', '60', '60', '1620']);
});

it('keeps the first reason if dry-run later chooses the same pod for another reason', async () => {
  const metrics = await nodeOf(0);
  await decide(metrics, 'a', 1, { firstBy: 'growth' });
  expect(await decide(metrics, 'a', 2, { overRequest: 1n })).toEqual([
    expect.stringContaining('reason="growth"'),
  ]);
});

it.each([
  [{ firstBy: 'growth' }, 'growth'],
  [{ firstBy: 'stand-in' }, 'stand-in'],
  [{ firstBy: 'annotation' }, 'marked-first'],
  [{ overRequest: 1n }, 'over-request'],
  [{ overRequest: -1n }, 'ranking'],
])('exports the reason why dry-run chose a pod: %o', async (candidate, reason) => {
  expect(await decide(await nodeOf(0), 'a', 1, candidate)).toEqual([
    expect.stringContaining(`reason="${reason}"`),
  ]);
});

it('lets a trial report the workload for which a pod would have made room', async () => {
  const roomFor = { pod: podOf({ name: 'db' }), reason: 'lower-priority' };
  const [series = ''] = await decide(await nodeOf(0), 'batch', 1, { roomFor });
  const labels = Object.fromEntries(
    [...series.matchAll(/(\w+)="([^"]*)"/g)].map(([, key = '', value = '']) => [key, value]),
  );
  const rows = {
    last: [{ labels, value: 60 }],
    times: [],
    nodes: [],
    steps: [],
    uptime: [],
    blind: [],
    plain: [],
    workloads: [],
  };
  const [eviction] = trialResult(rows, () => true, { nodeOf: () => 'n1', nowSeconds: 90 }).evictions;
  expect(eviction).toMatchObject({ reason: 'lower-priority', roomFor: ['Pod default/db'] });
  expect(eviction?.why).toContain('whose request is too small');
});

it('exports only dry-run victims, and only the latest 100', async () => {
  const metrics = await nodeOf(0);
  expect(await decide(metrics, 'real', 1, {}, 'gone')).toEqual([]);
  for (let index = 0; index < 100; index += 1) await decide(metrics, `p${index}`, 1);
  const series = await decide(metrics, 'last', 2);
  expect(series).toHaveLength(100);
  expect(series.at(-1)).toContain('"last"');
});
