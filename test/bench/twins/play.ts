import { setTimeout as sleep } from 'node:timers/promises';
import { containerId, isEnded, isRunning, type RacePod } from '../race/kubelet/evidence.ts';
import { NODE_MIB } from '../race/kubelet/stories.ts';
import { isPodOf, type StoryNode } from '../race/kubelet/story-node.ts';
import { DEPLOYMENTS, type Workload } from '../race/kubelet/workloads.ts';
import { seededStory } from '../race/plans.ts';
import { outcomeOf, type Result } from './deaths.ts';
import { type Entry, NEIGHBOURS, STORIES, type Story } from './stories.ts';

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

/** Plays a story on a node that stays up from run to run. A death while the story is set up counts too. */
export async function play(node: StoryNode, entry: Entry): Promise<Omit<Result, keyof Entry | 'hostLoad'>> {
  const story = seededStory<Story>(STORIES[entry.story], entry);
  const startMs = Date.now();
  if (entry.twin === 'protect') await node.untilAgentIsReady();
  const staged = await stage(node, story);
  const workers = story.pods.filter(({ kind }) => kind !== 'hold');
  const actors = staged.filter((pod) => workers.some((one) => isPodOf(one, pod)));
  await sleep(REST_MS + story.pauseMs);

  const seen = new Map(staged.map((pod) => [pod.metadata.uid, pod]));
  const look = async (): Promise<readonly RacePod[]> => {
    const pods = await node.pods();
    for (const pod of pods) seen.set(pod.metadata.uid, pod);
    return pods;
  };
  const watch = async (
    forMs: number,
    isOver?: (pods: readonly RacePod[]) => Promise<boolean>,
  ): Promise<boolean> => {
    const endMs = performance.now() + forMs;
    const end = await node.until('the story is over', async () => {
      const pods = await look();
      if (await isOver?.(pods)) return 'over';
      return performance.now() > endMs && 'late';
    });
    return end === 'over';
  };
  await begin(node, story, actors);
  const isPlayedOut = await watch(LONGEST_STORY_MS, (pods) => isAtItsEnd(node, story, actors, pods));
  await watch(AFTERMATH_MS);
  const trace = await node.step('finish');

  const present = await look();
  const evicted = [...seen.values()].filter(({ status }) => status.reason === 'Evicted');
  const evictions = node.evictionsSince(startMs);
  const noted = await node.step('evidence');
  const others = [...seen.values()].filter((pod) => !workers.some((one) => isPodOf(one, pod)));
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
  await node.step('fill', NODE_MIB);
  await node.removeAllBut(NEIGHBOURS.filter(({ name }) => !outcome.deaths.some(({ of }) => of === name)));
  return { ...outcome, isPlayedOut };
}

/** Gives the pods that are on the node when the story begins. */
async function stage(node: StoryNode, { pods, filler, leftMib }: Story): Promise<readonly RacePod[]> {
  await node.step('fill', NODE_MIB);
  const present = await node.pods();
  const missing = NEIGHBOURS.filter((one) => !present.some((pod) => isPodOf(one, pod)));
  const started = [...present, ...(await node.start([...missing, ...pods]))];
  if (filler !== undefined) {
    const heldMib = Number(await node.step('room')) - leftMib;
    return [...started, ...(await node.start([{ ...filler, heldMib }]))];
  }
  // MemAvailable is an estimate, which the first step moves by more or less than it takes.
  for (let steps = 0; steps < 2; steps += 1) await node.step('fill', leftMib);
  return started;
}

async function begin(
  node: StoryNode,
  { arrivals = [], rolled }: Story,
  actors: readonly RacePod[],
): Promise<void> {
  await node.step('begin', ...actors.map(containerId));
  await node.create(arrivals);
  if (rolled === undefined) return;
  const template = { metadata: { annotations: { revision: 'next' } } };
  await node.api.send('PATCH', `${DEPLOYMENTS}/${rolled}`, { spec: { template } });
}

async function isAtItsEnd(
  node: StoryNode,
  { arrivals = [], rolled, leaker }: Story,
  actors: readonly RacePod[],
  pods: readonly RacePod[],
): Promise<boolean> {
  const hasArrived = (workload: Workload): boolean => {
    const pod = pods.find((one) => isPodOf(workload, one));
    return pod === undefined || isRunning(pod) || isEnded(pod, pods);
  };
  if (!arrivals.every(hasArrived)) return false;
  if (
    rolled !== undefined &&
    !isRolledOut(await node.api.send<Deployment>('GET', `${DEPLOYMENTS}/${rolled}`))
  )
    return false;
  const working = actors.filter((pod) => !isEnded(pod, pods)).map(({ metadata }) => metadata.name);
  if (working.length === 0) return true;
  if (leaker !== undefined && working.includes(leaker)) return false;
  const done = (await node.step('done_pods')).split('\n');
  return working.every((name) => done.includes(name));
}

function isRolledOut({ metadata, spec, status }: Deployment): boolean {
  const counts = [status.replicas, status.updatedReplicas, status.availableReplicas];
  return (
    status.observedGeneration === metadata.generation && counts.every((count) => count === spec.replicas)
  );
}
