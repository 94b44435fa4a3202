import { expect, it } from 'vitest';
import type { Observation } from '#agent/model/observation.ts';
import { EventReporter } from '#agent/run/event-reporter.ts';
import { Replay } from '#agent/tools/capture/replay/replay.rules.ts';
import { derivedThresholds } from '#config/eviction/derived.ts';
import { FakeClock } from '../fakes/clocks/fake-clock.ts';
import { evictionStep } from '../fakes/eviction/agent-wiring.ts';
import { hard, observationOf } from '../fakes/eviction/eviction.ts';
import { rising, SIGNAL } from '../fakes/eviction/growing-pods.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { memoryPod } from '../fakes/eviction/ranking.ts';

const NODE = { hasKubelet: true, capacityBytes: 8n << 30n };
const policy = policyOf(derivedThresholds([hard(SIGNAL, '100Mi')], NODE, 'kubelet'), {
  evictsGrowingPod: true,
  withinRequests: 'never',
});

/** A node of 3840Mi, on which the pods hold this much. */
function observed(second: number, held: [string, number][]): Observation {
  const left = held.reduce((rest, [, mi]) => rest - mi, 3840);
  return observationOf(
    second,
    { [SIGNAL]: `${left}Mi` },
    { pods: held.map(([name, mi]) => memoryPod(name, mi)) },
  );
}

function agent(evictions: 'on' | 'dry') {
  const clock = new FakeClock();
  const step = evictionStep({ clock, reporter: new EventReporter([], clock, 'enforce') });
  const evictor = { name: 'cgroup', evict: () => Promise.resolve({ kind: 'gone' } as const) } as const;
  const chosen = new Set<string>();
  const see = async ({ atMs, readings, pods, usage = new Map(), layout }: Observation) => {
    await clock.advance(atMs - clock.nowMs());
    const input = { atMs, signals: { readings, layout, unavailableReasons: [] }, pods: { pods, ageMs: 0 } };
    const reader = {
      signals: () => input.signals,
      pods: () => input.pods,
      usage: () => usage,
      isRunning: () => true,
      placeOf: () => undefined,
    };
    const decision = await step.run(input, reader, {
      policy,
      evictor,
      evictions,
      maxSampleAgeMs: 3000,
      isTraced: true,
    });
    for (const { pod } of decision.evictions) chosen.add(pod.name);
  };
  return { see, chosen };
}

it('the agent, dry-run and replay choose the same pods for two leaks', async () => {
  const [enforcing, dry, replay] = [agent('on'), agent('dry'), new Replay(policy)];
  const replayed: string[] = [];
  for (let at = 0; at < 330; at += 1) {
    const held = Object.entries({ steady: 3000, first: rising(40)(at), second: rising(40)(at - 200) });
    const observation = observed(
      at,
      held.filter(([name]) => !enforcing.chosen.has(name)),
    );
    await Promise.all([enforcing.see(observation), dry.see(observation)]);
    const { evict } = replay.tick(observation);
    if (evict !== null) replayed.push(evict.name);
  }
  expect([[...enforcing.chosen], [...dry.chosen], replayed]).toEqual(
    new Array(3).fill(['first', 'steady', 'second']),
  );
});

it('dry-run does not mistake a shortage that it leaves unresolved for a second one', async () => {
  const dry = agent('dry');
  for (let at = 0; at < 1600; at += 4)
    await dry.see(
      observed(at, [
        ['steady', 3000],
        ['leaker', 20 + at / 2],
      ]),
    );
  expect([...dry.chosen]).toEqual(['leaker']);
});
