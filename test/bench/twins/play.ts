import { setTimeout as sleep } from 'node:timers/promises';
import { PODS } from '#test/kubelet/kubelet-node.ts';
import { containerId, isEnded, isRunning, type RacePod } from '../race/evidence.ts';
import { seededStory } from '../race/plans.ts';
import { NODE_MIB } from '../race/stories.ts';
import { isPodOf, type StoryNode } from '../race/story-node.ts';
import { DEPLOYMENTS, type Workload } from '../race/workloads.ts';
import { outcomeOf, type Result } from './deaths.ts';
import { type Entry, NEIGHBOURS, storyOf } from './stories.ts';
import type { Step, Story } from './story.ts';

/** So that filling the node is no part of the story. */
const REST_MS = 6000;
const LONGEST_STORY_MS = 120_000;
/** Longer than the kubelet's interval, so that it has its turn. */
const AFTERMATH_MS = 12_000;

interface Deployment {
  readonly metadata: { readonly generation: number };
  readonly spec: { readonly replicas: number };
  readonly status: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly updatedReplicas?: number;
    readonly availableReplicas?: number;
  };
}

/** Watches the pods for that long at most. Tells whether `isOver` ended it. */
type Watch = (
  forMs: number,
  isOver?: (pods: readonly RacePod[]) => boolean | Promise<boolean>,
) => Promise<boolean>;

/** Plays a story on a node that stays up from run to run. A death while the story is set up counts too. */
export async function play(node: StoryNode, entry: Entry): Promise<Omit<Result, keyof Entry | 'hostLoad'>> {
  const story = seededStory(storyOf(entry), entry);
  const startMs = Date.now();
  if (entry.twin === 'protect') await node.untilAgentIsReady();
  const staged = await stage(node, story);
  await sleep(REST_MS + story.pauseMs);
  const atRest = await node.pods();
  const workers = story.pods.filter(({ kind }) => kind !== 'hold');
  const actors = staged.filter((pod) => workers.some((one) => isPodOf(one, pod)) && !isEnded(pod, atRest));

  const seen = new Map(staged.map((pod) => [pod.metadata.uid, pod]));
  const look = async (): Promise<readonly RacePod[]> => {
    const pods = await node.pods();
    for (const pod of pods) seen.set(pod.metadata.uid, pod);
    return pods;
  };
  const watch: Watch = async (forMs, isOver) => {
    const endMs = performance.now() + forMs;
    const end = await node.until('the story is over', async () => {
      const pods = await look();
      if (await isOver?.(pods)) return 'over';
      return performance.now() > endMs && 'late';
    });
    return end === 'over';
  };
  await node.step('begin', ...actors.map(containerId));
  await takeSteps(node, story, watch);
  const isPlayedOut = await watch(LONGEST_STORY_MS, (pods) => isAtItsEnd(node, story, actors, pods));
  await watch(AFTERMATH_MS);
  const trace = await node.step('finish');

  const present = await look();
  const evicted = [...seen.values()].filter(({ status }) => status.reason === 'Evicted');
  const evictions = node.evictionsSince(startMs);
  const noted = await node.step('evidence');
  const others = [...seen.values()].filter(
    (pod) => !actors.some(({ metadata }) => metadata.uid === pod.metadata.uid),
  );
  const after = [...present, ...evicted];
  const outcome = outcomeOf(story, {
    contestant: entry.twin,
    actors,
    others,
    after,
    evictions,
    trace,
    noted,
  });
  return { ...outcome, isPlayedOut };
}

/** Clears the last story away, and gives the pods that are on the node when the story begins. */
async function stage(node: StoryNode, { pods, filler, leftMib }: Story): Promise<readonly RacePod[]> {
  await node.step('fill', NODE_MIB);
  const left = await node.pods();
  const isAlive = (one: Workload): boolean => left.some((pod) => isPodOf(one, pod) && !isEnded(pod, left));
  await node.removeAllBut(
    NEIGHBOURS.filter((one) => pods.some(({ name }) => name === one.name) && isAlive(one)),
  );
  // What the last story's pods have noted is no part of this one.
  await node.step('forget');
  const present = await node.pods();
  const missing = pods.filter((one) => !present.some((pod) => isPodOf(one, pod)));
  const started = [...present, ...(await node.start(missing))];
  if (filler !== undefined) {
    const heldMib = Number(await node.step('room')) - leftMib;
    return [...started, ...(await node.start([{ ...filler, heldMib }]))];
  }
  // MemAvailable is an estimate, which the first step moves by more or less than it takes.
  for (let steps = 0; steps < 2; steps += 1) await node.step('fill', leftMib);
  return started;
}

/** The story's clock stands still while a step waits for a deletion, so the later steps keep their distances. */
async function takeSteps(node: StoryNode, { steps = [] }: Story, watch: Watch): Promise<void> {
  let beginMs = performance.now();
  const watchUntil = (seconds: number): Promise<boolean> =>
    watch(beginMs + 1000 * seconds - performance.now());
  for (const step of steps) {
    await watchUntil(step.atSeconds);
    const after = step.kind === 'start' ? (step.after ?? []) : [];
    if (after.length > 0) {
      const sinceMs = performance.now();
      await watch(LONGEST_STORY_MS, (pods) => !pods.some(({ metadata }) => after.includes(metadata.name)));
      beginMs += performance.now() - sinceMs;
    }
    await take(node, step);
  }
  await watchUntil(
    Math.max(0, ...steps.map((step) => step.atSeconds + ('seconds' in step ? step.seconds : 0))),
  );
}

async function take(node: StoryNode, step: Step): Promise<void> {
  if (step.kind === 'start') await node.create([step.workload]);
  else if (step.kind === 'node') await node.step(...step.words);
  else if (step.kind === 'delete')
    await node.api.send('DELETE', `${PODS}?fieldSelector=metadata.name=${step.name}`);
  else {
    const template = { metadata: { annotations: { revision: 'next' } } };
    await node.api.send('PATCH', `${DEPLOYMENTS}/${step.name}`, { spec: { template } });
  }
}

async function isAtItsEnd(
  node: StoryNode,
  { leaker }: Story,
  actors: readonly RacePod[],
  pods: readonly RacePod[],
): Promise<boolean> {
  const living = pods.filter((pod) => !isEnded(pod, pods));
  if (living.some((pod) => !isRunning(pod) || pod.metadata.name === leaker)) return false;
  if (!(await node.api.list<Deployment>(DEPLOYMENTS)).every(isRolledOut)) return false;
  return await node.haveNoted(
    'done',
    actors.filter((pod) => !isEnded(pod, pods)),
  );
}

function isRolledOut({ metadata, spec, status }: Deployment): boolean {
  const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
  return (
    status.observedGeneration === metadata.generation && counts.every((count) => count === spec.replicas)
  );
}
