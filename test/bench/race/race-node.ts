import { setTimeout as sleep } from 'node:timers/promises';
import {
  containerId,
  type Evidence,
  endedActors,
  exitOf,
  isEnded,
  joinRounds,
  measure,
  type RacePod,
  type Result,
} from './evidence.ts';
import type { Selection } from './judge.ts';
import { seededStory } from './plans.ts';
import {
  type Entry,
  extraLeadMib,
  isNodeqos,
  NEIGHBOURS,
  NODE_MIB,
  neighboursOf,
  RESERVED_MIB,
  STORIES,
  type Story,
  THRESHOLD_MIB,
} from './stories.ts';
import { isPodOf, StoryNode, type StoryNodeOptions } from './story-node.ts';
import { BUDGETS, heldMibOf, JOBS, type Workload } from './workloads.ts';

/** nodeqos remembers a fall of memory for this long, so an earlier one would give it a head start. */
const QUIET_MS = 5000;
const NOTICEABLE_MIB = 50;
/** The kubelet's interval: an eviction that it begins late still belongs to the story. */
const AFTERMATH_MS = 10_000;
/** nodeqos takes evictions within two minutes for one shortage. */
const BETWEEN_ROUNDS_MS = 120_000;
/** How long a peak is held once it is reached and has cost a pod: until the kubelet has looked again. */
const PEAK_MS = 12_000;
/** A peak that has cost no pod after this long has fitted. Until then, the node may only be stalling. */
const FITTED_AFTER_MS = 240_000;
const LOOP_POLL_MS = 1000;

type Run = Entry & { readonly startMs: number };
type Outcome = Omit<Result, keyof Entry | 'hostLoad'>;

interface Cast {
  readonly actors: readonly RacePod[];
  readonly others: readonly RacePod[];
}

/** A pod ended before its story began, as happens if the story starts at a contestant's threshold. */
export class EndedInSetup extends Error {}

/** A node with a kubelet and one contestant, which stays up from run to run. */
export class RaceNode {
  readonly #node: StoryNode;
  #quietSinceMs = 0;
  /** The neighbours of the last run that the next one may keep. */
  #reusable: readonly Workload[] = [];

  /** Boots one for `act`, which starts over if the machine breaks. */
  static async use(
    { contestant, stories }: Selection,
    linux: StoryNodeOptions['linux'],
    act: (node: RaceNode) => Promise<void>,
  ): Promise<void> {
    const options = {
      contestant,
      linux,
      lru: 'classic',
      reservedMib: RESERVED_MIB,
      hasJava: stories.includes('jvm'),
    } as const;
    await StoryNode.use(options, (node) => act(new RaceNode(node)));
  }

  private constructor(node: StoryNode) {
    this.#node = node;
  }

  async run(entry: Entry): Promise<Outcome> {
    const planned: Story = STORIES[entry.story];
    const story = seededStory(
      { ...planned, leadMib: planned.leadMib + extraLeadMib(entry.contestant) },
      entry,
    );
    const kept = (story.neighbours ?? NEIGHBOURS).filter((one) => this.#reusable.includes(one));
    await this.#clear(kept);
    // A container that was killed before would be restarted later each time.
    if (story.killsAgent && isNodeqos(entry.contestant)) await this.#node.replaceAgent();
    const startMs = Date.now();
    const neighbours = await this.#neighbours(story, kept);
    if (story.aim === 'loop') return await this.#loop(story, neighbours, { ...entry, startMs });
    let cast = await this.#stage(story, neighbours);
    await sleep(story.pauseMs);
    if (story.holdMs !== undefined) return await this.#hold(story, cast, { ...entry, startMs });
    let outcome = await this.#play(story, cast, { ...entry, startMs });
    for (let round = 2; round <= (story.rounds ?? 1); round += 1) {
      await sleep(BETWEEN_ROUNDS_MS);
      const survivors = outcome.pods.flatMap(({ name, endedBy }) => (endedBy === null ? name : []));
      cast = {
        actors: await this.#start(story.pods.map((plan) => ({ ...plan, name: `${plan.name}-${round}` }))),
        others: cast.others.filter(({ metadata }) => survivors.includes(metadata.name)),
      };
      await sleep(QUIET_MS);
      outcome = joinRounds(outcome, await this.#play(story, cast, { ...entry, startMs }));
    }
    this.#reusable = reusableAfter(story, outcome);
    return outcome;
  }

  async #play(story: Story, cast: Cast, run: Run): Promise<Outcome> {
    const node = this.#node;
    const { actors } = cast;
    const trace = await this.#trace(story, cast);
    const aftermath = sleep(AFTERMATH_MS);
    const unusedMib = story.cacheLeavesMib === undefined ? null : Number(await node.step('unused'));

    const ended = endedActors(trace, actors);
    const settled = await node.until('the API server knows who has ended', async () => {
      const pods = await node.pods();
      return ended.every((pod) => isEnded(pod, pods)) && pods;
    });
    const isJob = story.pods.some(({ owner }) => owner === 'Job');
    const jobReason = isJob && ended.length > 0 ? await this.#jobReason() : null;
    const aftermathEvidence = await this.#windUp(story, settled, aftermath, run);
    return { ...measure({ ...cast, ...aftermathEvidence, trace }), jobReason, unusedMib };
  }

  /** Counts the replacements during a peak. The machine ends with the run, so nothing is removed. */
  async #hold(story: Story, cast: Cast, { contestant, startMs }: Run): Promise<Outcome> {
    const node = this.#node;
    if (await node.isTainted()) throw new EndedInSetup('the node was tainted during the setup');
    const unusedAtStartMib = Number(await node.step('unused'));
    const bound = new Map<string, RacePod>();
    const tracing = this.#trace(story, cast);
    let trace: string | undefined;
    while (trace === undefined) {
      trace = await Promise.race([tracing, sleep(LOOP_POLL_MS / 4, undefined)]);
      for (const pod of await node.pods())
        if (pod.spec?.nodeName !== undefined) bound.set(pod.metadata.uid, pod);
    }
    for (const { metadata } of [...cast.actors, ...cast.others]) bound.delete(metadata.uid);
    const [after, noted] = [await node.pods(), await node.step('evidence')];
    const others = [...cast.others, ...bound.values()];
    const evidence = {
      ...cast,
      others,
      contestant,
      after,
      noted,
      trace,
      evictions: node.evictionsSince(startMs),
    };
    return {
      ...measure(evidence),
      jobReason: null,
      unusedMib: null,
      unusedAtStartMib,
      replacements: bound.size,
    };
  }

  /** The story's pods come and go by themselves, so the trace follows none of their containers. */
  async #loop(story: Story, others: readonly RacePod[], run: Run): Promise<Outcome> {
    const node = this.#node;
    await node.step('follow_kernel_log');
    // MemAvailable is an estimate, which the first step moves by more or less than it takes.
    for (let steps = 0; steps < 2; steps += 1) await node.step('fill', THRESHOLD_MIB + story.leadMib);
    await sleep(QUIET_MS);
    await node.step('begin');
    await node.create(story.pods);
    const seen = new Map<string, RacePod>();
    let pods: readonly RacePod[] = [];
    for (const endMs = performance.now() + story.timeoutMs; performance.now() < endMs; ) {
      await sleep(LOOP_POLL_MS);
      pods = await node.pods();
      for (const pod of pods) seen.set(pod.metadata.uid, pod);
    }
    const actors = [...seen.values()].filter((pod) => story.pods.some((one) => isPodOf(one, pod)));
    const aftermathEvidence = await this.#windUp(story, pods, sleep(AFTERMATH_MS), run);
    const trace = await node.step('finish');
    return { ...measure({ actors, others, ...aftermathEvidence, trace }), jobReason: null, unusedMib: null };
  }

  /** Removes the story's pods, whose last state is in `settled`, and collects what has happened by the end of the aftermath. */
  async #windUp(
    story: Story,
    settled: readonly RacePod[],
    aftermath: Promise<void>,
    { contestant, startMs }: Run,
  ): Promise<Omit<Evidence, keyof Cast | 'trace'>> {
    const node = this.#node;
    const kept = neighboursOf(story);
    await node.removeAllBut(kept);
    await aftermath;
    const after = [
      ...settled.filter((pod) => !kept.some((one) => isPodOf(one, pod))),
      ...(await node.pods()),
    ];
    const noted = await node.step('evidence');
    return { contestant, after, noted, evictions: node.evictionsSince(startMs) };
  }

  async #trace(story: Story, { actors, others }: Cast): Promise<string> {
    const { timeoutMs, apiPauseMs, makeRoom, killsAgent } = story;
    const node = this.#node;
    const args = [timeoutMs, ...actors.map(containerId)];
    const [first] = actors;
    if (makeRoom !== undefined && first !== undefined) {
      if (killsAgent) await node.step('kill_agent_at_freeze');
      await node.step('trace_until', first.metadata.name, 'done', 1, ...args);
      await this.#untilOneHasEnded([...actors, ...others]);
      await sleep(story.holdMs ?? PEAK_MS);
      return await node.step('finish');
    }
    if (apiPauseMs === undefined) return await node.step('trace', ...args);
    await node.whileApiIsPaused(async () => {
      await node.step('trace_until', '.trace', 'frozen', 0.05, ...args);
      await sleep(apiPauseMs);
    });
    return await node.step('whole_trace');
  }

  /** Asks only the API server, since a command would add to the node's stall. */
  async #untilOneHasEnded(cast: readonly RacePod[]): Promise<void> {
    for (const endMs = performance.now() + FITTED_AFTER_MS; performance.now() < endMs; ) {
      const pods = await this.#node.pods();
      if (cast.some((pod) => isEnded(pod, pods))) return;
      await sleep(LOOP_POLL_MS);
    }
  }

  /** One pod at a time: on a busy host, containerd times out if several exit at once. */
  async #clear(kept: readonly Workload[]): Promise<void> {
    const others = (await this.#node.pods()).filter((pod) => !kept.some((one) => isPodOf(one, pod)));
    for (const { metadata } of others) await this.#node.remove((pod) => pod.metadata.uid === metadata.uid);
    await this.#node.step('forget');
  }

  async #neighbours(
    { neighbours = NEIGHBOURS, hiddenMib = 0 }: Story,
    kept: readonly Workload[],
  ): Promise<readonly RacePod[]> {
    const running = await this.#node.pods();
    const fresh = neighbours.filter((one) => !kept.includes(one));
    await this.#node.step('fill', heldMibOf(fresh) + hiddenMib + 2 * THRESHOLD_MIB);
    await this.#node.step('hide', hiddenMib);
    return [...running, ...(await this.#start(fresh))];
  }

  /** Starts the story's pods, which wait for the signal, and leaves the node at rest at the story's distance from the threshold. */
  async #stage(story: Story, neighbours: readonly RacePod[]): Promise<Cast> {
    const node = this.#node;
    const leftMib = THRESHOLD_MIB + story.leadMib;
    const fill = async (mib: number): Promise<void> => {
      if (Number(await node.step('fill', mib)) > NOTICEABLE_MIB) this.#quietSinceMs = performance.now();
    };
    // kubepods is filled by the leaker itself, while the node keeps room.
    const isPods = story.limit === 'kubepods';
    // A neighbour that has just started counts as growing, and must not be evicted while the story's pods start.
    const startMib = leftMib + (story.makeRoom === undefined ? 0 : THRESHOLD_MIB);
    await fill(isPods ? NODE_MIB : heldMibOf([...story.pods, ...newcomersOf(story)]) + startMib);
    const sizes = {
      ...(isPods && { heldMib: Number(await node.step('room')) - leftMib }),
      ...(story.cacheLeavesMib !== undefined && {
        fileMib: Number(await node.step('unused')) - story.cacheLeavesMib,
      }),
    };
    const actors = await this.#start(story.pods.map((plan) => ({ ...plan, ...sizes })));
    await sleep(story.settleMs ?? 0);
    const others = [...neighbours, ...(await this.#start(newcomersOf(story)))];
    if (!isPods) await fill(leftMib);
    if ([...story.pods, ...neighboursOf(story)].some(({ hasBudget }) => hasBudget))
      await node.until('each budget counts its pod', () => this.#areBudgetsKnown());
    await sleep(Math.max(0, this.#quietSinceMs + QUIET_MS - performance.now()));
    await this.#requireRunning(others);
    return { actors, others };
  }

  async #start(workloads: readonly Workload[]): Promise<readonly RacePod[]> {
    const started = await this.#node.start(workloads);
    await this.#requireRunning(started);
    if (heldMibOf(workloads) > NOTICEABLE_MIB) this.#quietSinceMs = performance.now();
    return started;
  }

  async #requireRunning(started: readonly RacePod[]): Promise<void> {
    const pods = await this.#node.pods();
    const failed = started.find((pod) => isEnded(pod, pods));
    if (failed === undefined) return;
    const last = pods.find(({ metadata }) => metadata.uid === failed.metadata.uid) ?? failed;
    const exit = exitOf(last);
    const how = last.status.reason ?? (exit === undefined ? 'deleted' : `exit code ${exit.exitCode}`);
    // The next run starts from an empty node.
    this.#reusable = [];
    await this.#node.removeAllBut([]);
    throw new EndedInSetup(`the pod ${failed.metadata.name} ended during the setup (${how})`);
  }

  async #areBudgetsKnown(): Promise<boolean> {
    const budgets = await this.#node.api.list<{ readonly status: { readonly currentHealthy: number } }>(
      BUDGETS,
    );
    return budgets.every(({ status }) => status.currentHealthy === 1);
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

/**
 * nodeqos spares a pod only once, so a neighbour that it may have spared is replaced. The others stay, since starting pods takes
 * most of a run. A leaker that starts near its request ends far further over it than a small neighbour is.
 */
function reusableAfter({ neighbours = NEIGHBOURS, pods }: Story, outcome: Outcome): readonly Workload[] {
  const excessMib = ({ heldMib = 0, requestMib = 0 }: Workload): number => heldMib - requestMib;
  const mostMib = pods.every((one) => excessMib(one) > -NOTICEABLE_MIB) ? NOTICEABLE_MIB : 0;
  const survivors = outcome.pods.flatMap(({ name, endedBy }) => (endedBy === null ? name : []));
  return neighbours.filter((one) => excessMib(one) <= mostMib && survivors.includes(one.name));
}

function newcomersOf({ newcomer }: Story): readonly Workload[] {
  return newcomer === undefined ? [] : [newcomer];
}
