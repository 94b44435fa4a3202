import { setTimeout as sleep } from 'node:timers/promises';
import { seededStory } from '../plans.ts';
import { containerId, endedActors, isEnded, measure, type RacePod, type Result } from './evidence.ts';
import {
  type ContestantName,
  type Entry,
  NEIGHBOURS,
  NODE_MIB,
  RESERVED_MIB,
  STORIES,
  type Story,
  THRESHOLD_MIB,
} from './stories.ts';
import { isPodOf, StoryNode } from './story-node.ts';
import { BUDGETS, heldMibOf, JOBS, type Workload } from './workloads.ts';

/** nodeqos remembers a fall of memory for this long, so an earlier one would give it a head start. */
const QUIET_MS = 5000;
const NOTICEABLE_MIB = 50;

/** A node with a kubelet, its neighbours and one contestant, which stays up from run to run. */
export class RaceNode {
  readonly #node: StoryNode;
  #quietSinceMs = 0;

  /** Boots one for `act`, which starts over if the machine breaks. */
  static async use(contestant: ContestantName, act: (node: RaceNode) => Promise<void>): Promise<void> {
    const options = { contestant, linux: '6.1', lru: 'classic', reservedMib: RESERVED_MIB } as const;
    await StoryNode.use(options, (node) => act(new RaceNode(node)));
  }

  private constructor(node: StoryNode) {
    this.#node = node;
  }

  /** A neighbour that ends after the story is counted in the next run: no time between two runs goes unjudged. */
  async run(entry: Entry): Promise<Omit<Result, keyof Entry | 'hostLoad'>> {
    const node = this.#node;
    const story = seededStory<Story>(STORIES[entry.story], entry);
    const startMs = Date.now();
    const others = await this.#neighbours();
    const actors = await this.#stage(story);
    await sleep(story.pauseMs);
    const trace = await node.step('trace', story.timeoutMs, ...actors.map(containerId));
    this.#quietSinceMs = performance.now();
    const unusedMib = story.cacheLeavesMib === undefined ? null : Number(await node.step('unused'));

    const ended = endedActors(trace, actors);
    const settled = await node.until('the API server knows who has ended', async () => {
      const pods = await node.pods();
      return ended.every((pod) => isEnded(pod, pods)) && pods;
    });
    const isJob = story.pods.some(({ owner }) => owner === 'Job');
    const jobReason = isJob && ended.length > 0 ? await this.#jobReason() : null;
    await node.removeAllBut(NEIGHBOURS);
    const after = [...settled.filter((pod) => !isNeighbour(pod)), ...(await node.pods())];
    const noted = await node.step('evidence');
    const evictions = node.evictionsSince(startMs);
    const { contestant } = entry;
    const measurement = measure({ contestant, actors, others, after, evictions, trace, noted });
    for (const { name, isActor, endedBy } of measurement.pods)
      if (!isActor && endedBy !== null) await node.remove((pod) => pod.metadata.name === name);
    return { ...measurement, jobReason, unusedMib };
  }

  /** Starts those that the last run has ended, or all at first. */
  async #neighbours(): Promise<readonly RacePod[]> {
    const present = (await this.#node.pods()).filter(isNeighbour);
    const missing = NEIGHBOURS.filter((one) => !present.some((pod) => isPodOf(one, pod)));
    if (missing.length === 0) return present;
    await this.#node.step('fill', heldMibOf(missing) + 2 * THRESHOLD_MIB);
    return [...present, ...(await this.#start(missing))];
  }

  /** Starts the story's pods, which wait for the signal, and leaves the node at rest at the story's distance from the threshold. */
  async #stage(story: Story): Promise<readonly RacePod[]> {
    const node = this.#node;
    const leftMib = THRESHOLD_MIB + story.leadMib;
    const fill = async (mib: number): Promise<void> => {
      if (Number(await node.step('fill', mib)) > NOTICEABLE_MIB) this.#quietSinceMs = performance.now();
    };
    // kubepods is filled by the leaker itself, while the node keeps room.
    const isPods = story.limit === 'kubepods';
    await fill(isPods ? NODE_MIB : heldMibOf(story.pods) + leftMib);
    const sizes = {
      ...(isPods && { heldMib: Number(await node.step('room')) - leftMib }),
      ...(story.cacheLeavesMib !== undefined && {
        fileMib: Number(await node.step('unused')) - story.cacheLeavesMib,
      }),
    };
    const actors = await this.#start(story.pods.map((plan) => ({ ...plan, ...sizes })));
    if (!isPods) await fill(leftMib);
    if (story.pods.some(({ hasBudget }) => hasBudget))
      await node.until('the budget counts its pod', () => this.#isBudgetKnown());
    await sleep(Math.max(0, this.#quietSinceMs + QUIET_MS - performance.now()));
    return actors;
  }

  async #start(workloads: readonly Workload[]): Promise<readonly RacePod[]> {
    const started = await this.#node.start(workloads);
    const pods = await this.#node.pods();
    const failed = started.find((pod) => isEnded(pod, pods));
    if (failed !== undefined) throw new Error(`a pod ended as it started: ${JSON.stringify(failed)}`);
    if (heldMibOf(workloads) > NOTICEABLE_MIB) this.#quietSinceMs = performance.now();
    return started;
  }

  async #isBudgetKnown(): Promise<boolean> {
    const [budget] = await this.#node.api.list<{ readonly status: { readonly currentHealthy: number } }>(
      BUDGETS,
    );
    return budget?.status.currentHealthy === 1;
  }

  async #jobReason(): Promise<string> {
    interface Job {
      readonly status: { readonly conditions?: readonly { readonly reason: string }[] };
    }
    const reason = async (): Promise<string | undefined> =>
      (await this.#node.api.list<Job>(JOBS))[0]?.status.conditions?.[0]?.reason;
    return await this.#node.until('the Job has failed', reason);
  }
}

function isNeighbour(pod: RacePod): boolean {
  return NEIGHBOURS.some((one) => isPodOf(one, pod));
}
