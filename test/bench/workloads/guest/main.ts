// Runs in the machine: plays the story of each entry, and answers with what it saw.

import { readFileSync } from 'node:fs';
import { listPods, meminfoMib, serveEntries } from '#test/bench/support/guest.ts';
import { HAS_PSI, sleep } from '#test/kernel/guest/machine.ts';
import { type Entry, type Measurement, VARIANTS } from '../entries.ts';
import { type Aim, storyOf } from '../stories.ts';
import { Agent } from './agent.ts';
import { Container } from './container.ts';
import { onFreshNode, reserve, selectBuild, setUpNode, switchLru } from './node.ts';
import { PLAYS } from './plays.ts';
import { SCENES } from './shortages.ts';

const SAMPLE_MS = 100;
/** For the stories that count pages and deaths rather than stalls. */
const COARSE_SAMPLE_MS = 1000;
const COUNTED: readonly Aim[] = ['steady', 'survives', 'flood', 'unprotected', 'backup', 'squeezed'];
/** A run is cut once a container has been throttled for this long in all: it has lost by then. */
const HUNG_MS = HAS_PSI ? 6000 : 60_000;
/** For a container that relief holds on a node without room, which includes a leaker that nobody evicts. */
const HELD_TOO_LONG_MS = 20_000;
/** For any other hang. */
const LONGEST_MS = 500_000;

function allocationStalls(): number {
  const counters = readFileSync('/proc/vmstat', 'utf8').matchAll(/^allocstall_\w+ (\d+)$/gm);
  return [...counters].reduce((sum, [, count]) => sum + Number(count), 0);
}

/** Samples the containers until the story is over or hangs. */
async function watch(
  pods: readonly Container[],
  aim: Aim,
  played: Promise<string | null>,
): Promise<Omit<Measurement, 'pods' | 'agent'>> {
  const startMs = performance.now();
  const hangs = ({ plan, throttledMs }: Container): boolean =>
    !plan.isExtra &&
    aim !== 'squeezed' &&
    throttledMs.reduce((sum, ms) => sum + ms, 0) >
      (aim === 'held' || aim === 'saws' || plan.isGrowingPod ? HELD_TOO_LONG_MS : HUNG_MS);
  const stallsBefore = allocationStalls();
  let lowestMib = Number.POSITIVE_INFINITY;
  for (;;) {
    const failure = await Promise.race([
      played,
      sleep(COUNTED.includes(aim) ? COARSE_SAMPLE_MS : SAMPLE_MS).then(() => undefined),
    ]);
    // A neighbour is sampled only at its end, since each reading takes from the one CPU.
    for (const pod of pods) if (!pod.plan.isExtra) pod.sample();
    lowestMib = Math.min(lowestMib, meminfoMib('MemAvailable'));
    const tookMs = Math.round(performance.now() - startMs);
    if (failure !== undefined || tookMs > LONGEST_MS || pods.some(hangs))
      return {
        isCut: failure === undefined,
        failure: failure ?? null,
        tookMs,
        lowestAvailableMib: Math.round(lowestMib),
        allocationStalls: allocationStalls() - stallsBefore,
      };
  }
}

async function measure({ story, variant, lru }: Entry): Promise<Measurement> {
  const { aim, pods: plans, swapMib = 0, reservedMib = 0, kubelet = {} } = storyOf(story);
  const settings = VARIANTS[variant];
  switchLru(lru);
  await selectBuild(variant === 'previous');
  let played: Promise<string | null> | undefined;
  const measurement = await onFreshNode(swapMib, async () => {
    const pods = plans.map((plan) => new Container(plan, swapMib));
    const [subject] = pods;
    if (subject === undefined) throw new Error(`${story} has no pods`);
    listPods(pods.filter(({ plan }) => !plan.isService));
    reserve(reservedMib);
    for (const pod of pods) if (pod.plan.hasPause) pod.startPause();
    const stage = { subject, pods, agent: undefined, isAlone: variant === 'alone' };
    await SCENES[story]?.(stage);
    const reserved = { systemReserved: { memory: `${reservedMib}Mi` } };
    const agent = settings && (await Agent.start(settings, { ...reserved, ...kubelet }));
    played = PLAYS[story]({ ...stage, agent }).then(() => null, String);
    const seen = await watch(pods, aim, played);
    const results = pods.map((pod) => pod.result());
    const causes = await agent?.rereadCauses();
    return {
      pods: results.map((result) => ({ ...result, causes: causes?.get(result.name) })),
      ...seen,
      agent: (await agent?.stop()) ?? null,
    };
  });
  // A story that was cut ends with its pods.
  await played;
  return measurement;
}

await setUpNode();
await serveEntries(async (json) => await measure(JSON.parse(json) as Entry));
