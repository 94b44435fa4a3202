import { expect, it } from 'vitest';
import { MetricSet, type Series } from '#agent/report/metrics/metric-set.ts';

it('prints scraped series as prom-client does, also repeated ones and odd labels', async () => {
  const series = [
    [{ pod: 'twice' }, 1],
    [{ pod: 'a "b" \\ c\nd' }, 2n ** 60n],
    [{ pod: 'twice' }, 0.25],
    [{ pod: 'unlimited' }, Number.POSITIVE_INFINITY],
  ] as const satisfies readonly Series[];
  const [direct, library] = [new MetricSet(), new MetricSet()];
  direct.scraped('size', 'A size.', ['pod'], () => [...series, [{ pod: 'unknown' }, undefined]]);
  const gauge = library.gauge('size', 'A size.', ['pod']);
  for (const [labels, value] of series) gauge.set(labels, Number(value));
  expect(await direct.text()).toBe(await library.registry.metrics());
});
