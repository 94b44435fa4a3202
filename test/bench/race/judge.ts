import { markdownTable, spread } from '../support/figures.ts';
import type { Ender, PodFate, Result } from './evidence.ts';
import {
  CONTESTANTS,
  type Entry,
  isNodeqos,
  neighboursOf,
  STORIES,
  type Story,
  type StoryName,
  THRESHOLD_MIB,
} from './stories.ts';

const RUNS = 3;

type Verdict = 'won' | 'lost' | 'invalid';

/** Who may end a story's pods. The kubelet's own evictions know no budgets. */
const ENDERS: Readonly<Record<Exclude<Story['aim'], 'loop'>, readonly (Ender | null)[]>> = {
  end: ['nodeqos', 'earlyoom', 'kubelet'],
  spare: ['kernel', 'kubelet'],
  survive: [],
};

/** What a story asks of this contestant. One that overrides budgets has to do as well as if there were none. */
function storyOf({ story: name, contestant }: Entry): Story {
  const story: Story = STORIES[name];
  if (contestant !== 'override-budgets') return story;
  const neighbours = story.neighbours?.map((one) => ({ ...one, hasBudget: undefined }));
  return story.aim === 'spare' ? { ...story, aim: 'end', also: undefined } : { ...story, neighbours };
}

/** A run is invalid if its story did not take place, such as a leaker that never leaked. Nobody wins that. */
export function verdict(result: Result): Verdict {
  const { pods, oomKills } = result;
  const story = storyOf(result);
  const { aim, makeRoom, killsAgent } = story;
  const actors = pods.filter(({ isActor }) => isActor);
  const lost = pods.filter(({ isActor, endedBy }) => !isActor && endedBy !== null);
  if (aim === 'loop') return verdictOfLoop(result, lost);
  if (pods.some(({ endedBy }) => endedBy === 'itself')) return 'invalid';
  if (story.holdMs !== undefined) return verdictOfHeldPeak(result, lost);
  // The agent is killed only once it has frozen a pod.
  const isUnfrozen = pods.every(({ freezes }) => freezes.length === 0);
  if (killsAgent && isNodeqos(result.contestant) && isUnfrozen) return 'invalid';
  if (lost.length > (makeRoom?.length ?? 1)) return 'lost';
  if (lost.some(({ name }) => !mayBeLost(story).includes(name))) return 'lost';
  const mayBeOomKilled = [...actors, ...lost.filter(({ name }) => isHeldByBudget(name, story))];
  if (oomKills.length > mayBeOomKilled.filter(({ endedBy }) => endedBy === 'kernel').length) return 'lost';
  if (actors.every(({ endedBy }) => endedBy === null)) return verdictIfAllLive(result, actors);
  const isRight = ({ notes, endedBy, hasHitOwnLimit }: PodFate): boolean =>
    notes.includes('started') && (ENDERS[aim].includes(endedBy) || (aim === 'end' && hasHitOwnLimit));
  return actors.every(isRight) ? 'won' : 'lost';
}

/** With such a neighbour, nodeqos defers to the kubelet and the kernel. */
function isHeldByBudget(name: string, story: Story): boolean {
  return neighboursOf(story).some((one) => one.name === name && one.hasBudget === true);
}

/** The neighbours that a run may cost. */
function mayBeLost(story: Story): readonly string[] {
  if (story.makeRoom !== undefined) return story.makeRoom;
  if (story.aim !== 'end' || story.pods.some(({ priority }) => priority !== 'high')) return [];
  return neighboursOf(story).flatMap(({ name, priority }) => (priority === 'high' ? [] : name));
}

/** The kernel may kill the leaker: beyond `eviction.limits.perOwner`, it is left to the kubelet's backoff. */
function verdictOfLoop({ pods, oomKills }: Result, lost: readonly PodFate[]): Verdict {
  if (lost.some(({ endedBy }) => endedBy === 'itself')) return 'invalid';
  if (lost.length > 1 || oomKills.some((cgroup) => !cgroup.startsWith('/kubepods'))) return 'lost';
  const hasLeaked = ({ notes, endedBy }: PodFate): boolean =>
    notes.includes('started') && endedBy !== null && endedBy !== 'itself';
  return pods.some(hasLeaked) ? 'won' : 'invalid';
}

/** The important pod has to live, only the Deployment's pods may go, and at most one of them may come back. */
function verdictOfHeldPeak(result: Result, lost: readonly PodFate[]): Verdict {
  const { pods, oomKills, replacements = 0 } = result;
  const actors = pods.filter(({ isActor }) => isActor);
  const isHarmed =
    actors.some(({ endedBy }) => endedBy !== null) || lost.some(({ name }) => !name.startsWith('low-'));
  return isHarmed || oomKills.length > 0 || replacements > 1 ? 'lost' : verdictIfAllLive(result, actors);
}

function verdictIfAllLive(
  { story, pods, lowestMib, unusedMib }: Result,
  actors: readonly PodFate[],
): Verdict {
  const { aim, makeRoom }: Story = STORIES[story];
  if (aim !== 'survive') return lowestMib < THRESHOLD_MIB ? 'lost' : 'invalid';
  // The peak has fitted after all.
  if (makeRoom !== undefined && pods.every(({ endedBy }) => endedBy === null)) return 'invalid';
  const isSuccessStatus = actors.every(({ notes }) => notes.includes('done'));
  return isSuccessStatus && (unusedMib === null || unusedMib < THRESHOLD_MIB) ? 'won' : 'invalid';
}

const ALSO: Readonly<Record<NonNullable<Story['also']>, (actor: PodFate, result: Result) => boolean>> = {
  'SIGTERM and preStop': ({ notes }) => notes.includes('SIGTERM') && notes.includes('preStop'),
  DisruptionTarget: (_, { jobReason }) => jobReason === 'PodFailurePolicy',
  'frozen once': ({ freezes }) => freezes.length === 1 && freezes[0]?.end === 'thawed',
  'held frozen': ({ freezes }) => freezes.some(({ forMs }) => forMs >= STORIES['paused-api'].apiPauseMs),
};

/** Whether what the story asks for besides has held. */
export function holdsAlso(result: Result): boolean {
  const { also } = storyOf(result);
  return also === undefined || result.pods.every((pod) => !pod.isActor || ALSO[also](pod, result));
}

export interface Selection {
  readonly contestant: Entry['contestant'];
  readonly stories: readonly StoryName[];
  readonly runs: number | undefined;
  readonly firstSeed?: number;
}

/** The runs without a valid result, seed by seed, so that an interrupted race has some of each story. */
export function remainingEntries(
  { contestant, stories, runs, firstSeed = 1 }: Selection,
  results: readonly Result[],
): readonly Entry[] {
  const key = (one: Entry): string => [one.contestant, one.story, one.seed].join();
  const finished = new Set(results.filter((one) => verdict(one) !== 'invalid').map(key));
  return stories
    .flatMap((story) => {
      const { runs: more = RUNS }: Story = STORIES[story];
      const length = runs ?? (contestant === 'protect' ? more : Math.min(more, RUNS));
      return Array.from({ length }, (_, index) => ({ contestant, story, seed: firstSeed + index }));
    })
    .toSorted((a, b) => a.seed - b.seed)
    .filter((entry) => !finished.has(key(entry)));
}

/**
 * Splits what remains into the runs of each machine. A pod that returns tests what the agent and the kubelet remember, such as
 * spared pods and taints, so each of its runs gets a new machine. The other stories share one.
 */
export function byMachine(selection: Selection, results: readonly Result[]): readonly Selection[] {
  const returns = (name: StoryName): boolean => {
    const { aim, rounds, holdMs }: Story = STORIES[name];
    return aim === 'loop' || rounds !== undefined || holdMs !== undefined;
  };
  const shared = { ...selection, stories: selection.stories.filter((story) => !returns(story)) };
  const single = remainingEntries({ ...selection, stories: selection.stories.filter(returns) }, results).map(
    ({ contestant, story, seed }) => ({ contestant, stories: [story], runs: 1, firstSeed: seed }),
  );
  return remainingEntries(shared, results).length === 0 ? single : [shared, ...single];
}

const HEAD = [
  'Story',
  'Contestant',
  'Won',
  'Its pods ended by',
  'Other pods ended by',
  'Memory back, s',
  'Left, MiB',
  'Also',
];

/** The results in Markdown. */
export function resultTable(results: readonly Result[]): string {
  const valid = results.filter((one) => verdict(one) !== 'invalid');
  const rows = Object.keys(STORIES).flatMap((story) =>
    CONTESTANTS.flatMap((contestant) => {
      const runs = valid.filter((one) => one.story === story && one.contestant === contestant);
      return runs.length === 0 ? [] : [[`\`${story}\``, contestant, ...cells(runs)]];
    }),
  );
  const load = spread(
    results.map(({ hostLoad }) => hostLoad),
    Math.max,
    1,
  );
  return `Valid runs: ${valid.length} of ${results.length}. Load of the host: ${load}.\n\n${markdownTable(HEAD, rows)}`;
}

function cells(runs: readonly Result[]): readonly string[] {
  const pods = runs.flatMap((one) => one.pods);
  return [
    `${runs.filter((one) => verdict(one) === 'won').length} of ${runs.length}`,
    enders(pods.filter(({ isActor }) => isActor)),
    enders(pods.filter(({ isActor }) => !isActor)),
    spread(
      runs.flatMap(({ backMs }) => (backMs === null ? [] : backMs / 1000)),
      Math.max,
      1,
    ),
    spread(
      runs.map(({ lowestMib }) => lowestMib),
      Math.min,
      0,
    ),
    alsoCell(runs),
  ];
}

/** Such as `kernel 2, kubelet 1`. */
function enders(pods: readonly PodFate[]): string {
  const all = pods.flatMap(({ endedBy }) => endedBy ?? []);
  const counts = [...new Set(all)].toSorted().map((by) => `${by} ${all.filter((one) => one === by).length}`);
  return counts.join(', ') || '-';
}

const STALLING: readonly StoryName[] = [
  'stall',
  'killed-agent',
  'step-back',
  'step-back-smaller',
  'step-back-larger',
  'step-back-hidden',
];

function alsoCell(runs: readonly Result[]): string {
  const [first] = runs;
  const { aim, also }: Partial<Story> = first === undefined ? {} : storyOf(first);
  if (aim === 'loop') return loopCell(runs);
  if (first?.replacements !== undefined)
    return `replacements on the node: ${runs.map(({ replacements }) => replacements).join(', ')}`;
  if (first !== undefined && STALLING.includes(first.story))
    return `stalled for ${spread(
      runs.map(({ stallMs }) => stallMs / 1000),
      Math.max,
      1,
    )} s`;
  if (also === undefined) return '';
  const count = `${also}: ${runs.filter(holdsAlso).length} of ${runs.length}`;
  if (!also.includes('frozen')) return count;
  const actors = runs.flatMap(({ pods }) => pods.filter(({ isActor }) => isActor));
  const frozenMs = actors.flatMap(({ freezes }) => freezes.map(({ forMs }) => forMs));
  return frozenMs.length === 0 ? '' : `${count}, for ${spread(frozenMs, Math.max, 0)} ms`;
}

/** One pod can be killed and restarted many times. */
function loopCell(runs: readonly Result[]): string {
  const notes = runs.flatMap(({ pods }) => pods.flatMap((pod) => pod.notes));
  const leaks = notes.filter((note) => note === 'started').length;
  return `leaks: ${leaks}, OOM kills: ${runs.flatMap(({ oomKills }) => oomKills).length}`;
}
