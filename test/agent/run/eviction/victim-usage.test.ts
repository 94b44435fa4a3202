import { expect, it } from 'vitest';
import { dryEvictor } from '#agent/assembly/agent/eviction/evictors.ts';
import type { NodeReader } from '#agent/ports.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { evictionStep } from '#test/fakes/eviction/agent-wiring.ts';
import { hard, readingsOf } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, used } from '#test/fakes/eviction/ranking.ts';

const pods = ['small', 'large'].map(
  (name) => used(name, { uid: name, spec: { containers: [container('app')] } }).pod,
);

async function tick(isTraced: boolean) {
  const reads: string[] = [];
  const reader: NodeReader = {
    signals: (ms) => ({
      readings: readingsOf({ 'memory.available': '50Mi' }, ms),
      layout: 'single',
      unavailableReasons: [],
    }),
    pods: () => ({ pods, ageMs: 0 }),
    usage: (list, detail) => {
      reads.push(`${detail} of ${list.map(({ name }) => name).join()}`);
      const containers = detail === 'full' ? { containerMemoryBytes: new Map([['app', 7n * MI]]) } : {};
      // The pods grow from one reading to the next.
      return new Map(
        list.map(({ name }) => [
          name,
          {
            memoryWorkingSetBytes: BigInt((name === 'large' ? 200 : 100) + reads.length) * MI,
            ...containers,
          },
        ]),
      );
    },
    isRunning: () => true,
    placeOf: () => undefined,
  };
  const clock = new FakeClock();
  const step = evictionStep({ clock, reporter: new EventReporter([], clock, 'dry-run') });
  const policy = policyOf([hard('memory.available', '100Mi')]);
  const rules = {
    policy,
    evictor: dryEvictor,
    evictions: 'dry',
    maxSampleAgeMs: Infinity,
    isTraced,
  } as const;
  const { evictions } = await step.run(
    { atMs: 0, signals: reader.signals(0), pods: reader.pods(0) },
    reader,
    rules,
  );
  return { reads, order: evictions[0] };
}

it('ranks pods by their total usage, and reads per-container usage only for the victim', async () => {
  const { reads, order } = await tick(false);
  expect(reads).toEqual(['totals of small,large', 'full of large']);
  expect(order?.message).toContain('Container app was using 7Mi, request is 0');
  expect(order?.usage?.memoryWorkingSetBytes).toBe(201n * MI);
});

it('reads every pod in full for a trace, and produces the same eviction message', async () => {
  const { reads, order } = await tick(true);
  expect(reads).toEqual(['full of small,large']);
  expect(order?.message).toBe((await tick(false)).order?.message);
});
