import { seededStory } from '#test/bench/race/plans.ts';
import { listPods, meminfoMib, takeAuditRecords } from '#test/bench/support/guest.ts';
import { sleep } from '#test/kernel/guest/machine.ts';
import type { Entry, Measurement, PodFate } from '../entries.ts';
import { STORIES, type Story, THRESHOLD_MIB } from '../stories.ts';
import type { Contestant } from './contestant.ts';
import { Load, RacePod } from './pods.ts';

/** A contestant may end a second pod for a shortage that is over. */
const AFTERMATH_MS = 500;
/** A slow machine may need this much longer to fill the page cache. */
const OVERTIME_MS = 30_000;

interface Watched {
  readonly lowestMib: number;
  readonly longestGapMs: number;
  readonly endedMs: readonly (number | null)[];
}

/** Starts a story's pods beside the bystanders, lets it take its course, and removes them. */
export async function runStory(
  entry: Entry,
  bystanders: readonly RacePod[],
  contestant: Contestant | undefined,
): Promise<Measurement> {
  const story = seededStory<Story>(STORIES[entry.story], entry);
  // Only these may swap, so that swap is empty again after the story.
  const actors = story.pods.map((plan) => new RacePod(plan, true));
  await Promise.all(actors.map(({ load }) => load.ready));
  const protectedMib = contestant?.protectedCacheMib ?? 0;
  const ballast = await fillNode(THRESHOLD_MIB + story.leadMib + protectedMib);
  const pods = [...actors, ballast, ...bystanders];
  listPods(pods);
  await sleep(story.pauseMs + (contestant?.restMs ?? 0));

  const cpuBeforeMs = contestant?.cpuMs ?? 0;
  const watch = new Load(['watch', ...pods.map(({ load }) => load.child.pid ?? 0)]);
  await watch.ready;
  const startMs = performance.now();
  for (const { load } of actors) load.proceed();
  if (story.aim === 'survive') await sleep(story.timeoutMs);
  await untilSettled(actors, story.aim === 'survive' ? OVERTIME_MS : story.timeoutMs);
  if (story.aim === 'end') await sleep(AFTERMATH_MS);
  watch.proceed();
  await watch.closed;

  const watched = JSON.parse([...watch.lines.keys()].at(-1) ?? '') as Watched;
  const measurement = {
    cost:
      contestant === undefined
        ? null
        : {
            cpuPercent: (100 * (contestant.cpuMs - cpuBeforeMs)) / (performance.now() - startMs),
            residentMib: contestant.residentMib,
          },
    pods: await Promise.all(
      pods.map(async (pod, index) => ({
        isBystander: !actors.includes(pod),
        ...(await fateOf(pod, watched.endedMs[index] ?? null, startMs)),
      })),
    ),
    lowestMib: Math.max(0, Math.round(watched.lowestMib - protectedMib)),
    longestGapMs: watched.longestGapMs,
  };
  await Promise.all([...actors, ballast].map((pod) => pod.remove()));
  return { ...measurement, records: takeAuditRecords() };
}

/** Starts a pod within its request that leaves this much available, whatever the contestant itself takes. */
async function fillNode(availableMib: number): Promise<RacePod> {
  const heldMib = Math.round(meminfoMib('MemAvailable') - availableMib);
  if (heldMib < 0) throw new Error(`the node lacks ${-heldMib} MiB for this story`);
  const pod = new RacePod(
    { name: 'web', class: 'Burstable', requestMib: heldMib + 64, kind: 'hold', heldMib },
    false,
  );
  await pod.load.ready;
  return pod;
}

/** Until each pod has ended or reached its goal. */
async function untilSettled(pods: readonly RacePod[], timeoutMs: number): Promise<void> {
  const endMs = performance.now() + timeoutMs;
  while (performance.now() < endMs && pods.some(({ load }) => load.isRunning && !load.lines.has('done')))
    await sleep(100);
}

async function fateOf(
  pod: RacePod,
  endedMs: number | null,
  startMs: number,
): Promise<Omit<PodFate, 'isBystander'>> {
  const { lines, closed } = pod.load;
  if (endedMs !== null) await closed;
  const doneAtMs = lines.get('done');
  return {
    name: pod.plan.name,
    hasStarted: lines.has('started'),
    doneMs: doneAtMs === undefined ? null : Math.round(doneAtMs - startMs),
    ended: endedMs === null ? null : { atMs: endedMs, by: pod.endedBy },
  };
}
