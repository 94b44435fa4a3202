import { markdownTable, spread } from '../support/figures.ts';
import type { Death, Result } from './deaths.ts';
import { type Entry, LRUS, STORY_NAMES, type StoryName, storyOf, TWINS } from './stories.ts';

/** A run counts unless a workload crashed, or the story stood still although nobody died. */
export function isValid({ deaths, isPlayedOut }: Result): boolean {
  return deaths.every(({ by }) => by !== 'itself') && (isPlayedOut || deaths.length > 0);
}

export interface Selection extends Pick<Entry, 'twin' | 'lru'> {
  readonly stories: readonly StoryName[];
  readonly runs: number;
  readonly firstSeed: number;
}

/** The runs without a valid result, seed by seed, so that an interrupted benchmark has some of each story. */
export function remainingEntries(
  { twin, lru, stories, runs, firstSeed }: Selection,
  results: readonly Result[],
): readonly Entry[] {
  const valid = results.filter((one) => one.twin === twin && isValid(one));
  return Array.from({ length: runs }, (_, index) =>
    stories.map((story) => ({ twin, lru, story, seed: firstSeed + index })),
  )
    .flat()
    .filter((entry) => !valid.some((one) => isSamePlay(one, entry)));
}

function isSamePlay(one: Entry, other: Entry): boolean {
  return one.lru === other.lru && one.story === other.story && one.seed === other.seed;
}

/** Those who died under `protect` and lived with the kubelet alone, but for the causes. */
export function extraDeaths(protect: Result, kubelet: Result): readonly Death[] {
  const { causes = [] } = storyOf(protect);
  const count = (deaths: readonly Death[], of: string): number =>
    deaths.filter((one) => one.of === of).length;
  return protect.deaths.filter(
    ({ of }, index) =>
      !causes.includes(of) && count(protect.deaths.slice(0, index + 1), of) > count(kubelet.deaths, of),
  );
}

/** Such as `batch by nodeqos 2, leaker by kernel 1`. */
export function deathList(deaths: readonly Death[]): string {
  const all = deaths.map(({ of, by, why }) => `${of} by ${by}${why === undefined ? '' : ` (${why})`}`);
  const counts = [...new Set(all)]
    .toSorted()
    .map((death) => `${death} ${all.filter((one) => one === death).length}`);
  return counts.join(', ') || 'nobody';
}

const HEAD = [
  'Story',
  'LRU',
  'Died with the kubelet alone',
  'Died under `protect`',
  'Pairs in which `protect` was worse',
];

/** The results in Markdown. */
export function resultTable(results: readonly Result[]): string {
  const valid = results.filter(isValid);
  const rows = STORY_NAMES.flatMap((story) =>
    LRUS.flatMap((lru) => {
      const runs = valid.filter((one) => one.story === story && one.lru === lru);
      return runs.length === 0 ? [] : [[`\`${story}\``, lru, ...cells(runs)]];
    }),
  );
  const load = spread(
    results.map(({ hostLoad }) => hostLoad),
    Math.max,
    1,
  );
  return `Valid runs: ${valid.length} of ${results.length}. Load of the host: ${load}.\n\n${markdownTable(HEAD, rows)}\n\n${totalsTable(results)}`;
}

function cells(runs: readonly Result[]): readonly string[] {
  const alone = runs.filter(({ twin }) => twin === 'kubelet');
  const guarded = runs.filter(({ twin }) => twin === 'protect');
  const pairs = guarded.flatMap((one) =>
    alone.filter((other) => isSamePlay(one, other)).map((other) => extraDeaths(one, other)),
  );
  const died = (own: readonly Result[]): string =>
    own.length === 0 ? '-' : `${deathList(own.flatMap(({ deaths }) => deaths))} (runs: ${own.length})`;
  return [
    died(alone),
    died(guarded),
    `${pairs.filter((extra) => extra.length > 0).length} of ${pairs.length}`,
  ];
}

function isHealthyAndImportant({ of }: Death, entry: Entry): boolean {
  const { pods, steps = [], leaker } = storyOf(entry);
  const all = [...pods, ...steps.flatMap((step) => (step.kind === 'start' ? step.workload : []))];
  const priority = all.find(({ name }) => name === of)?.priority;
  return of !== leaker && priority !== undefined && priority !== 'low';
}

const TOTALS: Readonly<Record<string, (death: Death, entry: Entry) => boolean>> = {
  Lost: () => true,
  'Healthy pods of high priority': isHealthyAndImportant,
  'OOM-killed': ({ by }) => by === 'kernel',
  'Evicted by the kubelet': ({ by }) => by === 'kubelet',
  'Evicted by nodeqos': ({ by }) => by === 'nodeqos',
  'Failed otherwise': ({ by }) => by === 'itself',
};

/** Adds up the first run of each story that both twins have played, valid or not, so that a repetition hides no death. */
function totalsTable(results: readonly Result[]): string {
  const firstRuns = (entry: Entry): readonly Result[] =>
    TWINS.flatMap((twin) => results.find((one) => one.twin === twin && isSamePlay(one, entry)) ?? []);
  const counted = results.filter(
    (one) => firstRuns(one).length === TWINS.length && firstRuns(one).includes(one),
  );
  const byTwin = TWINS.map((twin) => counted.filter((one) => one.twin === twin));
  const rows = Object.entries(TOTALS).map(([name, counts]) => [
    name,
    ...byTwin.map((runs) =>
      String(runs.flatMap((run) => run.deaths.filter((one) => counts(one, run))).length),
    ),
  ]);
  return markdownTable([`Pairs: ${counted.length / TWINS.length}`, 'Kubelet alone', '`protect`'], rows);
}
