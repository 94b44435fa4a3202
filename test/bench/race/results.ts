import {
  CONTESTANTS,
  type ContestantName,
  type Entry,
  MACHINES,
  type MachineName,
  type Result,
} from './entries.ts';
import { STORIES, type StoryName, seeded, THRESHOLD_MIB } from './stories.ts';

/** A run is invalid if its story did not take place, such as a leaker that never leaked. Nobody wins that. */
export function verdict({ story, pods, lowestMib }: Result): 'won' | 'lost' | 'invalid' {
  if (pods.some(({ ended }) => ended?.by === 'itself')) return 'invalid';
  if (pods.some(({ isBystander, ended }) => isBystander && ended !== null)) return 'lost';
  const own = pods.filter(({ isBystander }) => !isBystander);
  // To end a pod that has done nothing yet is a mistake of the contestant, not of the story.
  if (own.some(({ hasStarted, ended }) => !hasStarted && ended !== null)) return 'lost';
  if (own.some(({ hasStarted }) => !hasStarted)) return 'invalid';
  const isAnyEnded = own.some(({ ended }) => ended !== null);
  const { aim } = STORIES[story];
  if (aim === 'end') {
    if (!isAnyEnded && lowestMib >= THRESHOLD_MIB) return 'invalid';
    return own.every(({ ended }) => ended?.by === 'contestant') ? 'won' : 'lost';
  }
  if (isAnyEnded) return 'lost';
  if (own.every(({ doneMs }) => doneMs !== null)) return 'won';
  return aim === 'finish' ? 'lost' : 'invalid';
}

export interface Selection {
  readonly machine: MachineName;
  readonly runs: number;
  readonly stories: readonly StoryName[];
  readonly contestants: readonly ContestantName[];
}

/** The runs without a valid result, seed by seed, so that an interrupted race has about as many of each. */
export function remainingEntries(
  { machine, runs, stories, contestants }: Selection,
  results: readonly Result[],
): readonly Entry[] {
  const key = (one: Entry): string => [one.machine, one.story, one.contestant, one.seed].join();
  const finished = new Set(results.filter((one) => verdict(one) !== 'invalid').map(key));
  return Array.from({ length: runs }, (_, index) => index + 1)
    .flatMap((seed) => {
      const shuffled = stories.toSorted((a, b) => seeded(a, seed) - seeded(b, seed));
      return contestants.flatMap((contestant) =>
        shuffled.map((story) => ({ machine, story, contestant, seed })),
      );
    })
    .filter((entry) => !finished.has(key(entry)));
}

const HEAD = [
  'Story',
  'Contestant',
  'Won',
  'Leakers ended by it / the kernel',
  'Innocents ended by it / the kernel',
  'Time, s',
  'Left, MiB',
  'CPU, %',
  'Resident, MiB',
];

/** The results in Markdown, a table for each machine. */
export function resultTables(results: readonly Result[]): string {
  return Object.entries(MACHINES)
    .flatMap(([machine, { title }]) => {
      const all = results.filter((one) => one.machine === machine);
      if (all.length === 0) return [];
      const valid = all.filter((one) => verdict(one) !== 'invalid');
      const rows = Object.keys(STORIES).flatMap((story) =>
        CONTESTANTS.flatMap((contestant) => {
          const runs = valid.filter((one) => one.story === story && one.contestant === contestant);
          return runs.length === 0 ? [] : [[story, contestant, ...cells(runs)]];
        }),
      );
      const load = spread(
        all.map(({ hostLoad }) => hostLoad),
        Math.max,
        0,
      );
      const gap = spread(
        all.map(({ longestGapMs }) => longestGapMs),
        Math.max,
        0,
      );
      return [
        `### ${title}`,
        `Valid runs: ${valid.length} of ${all.length}. Load of the host: ${load}. Longest pause of the machine in a run: ${gap} ms.`,
        [HEAD, HEAD.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |`).join('\n'),
      ];
    })
    .join('\n\n');
}

function cells(runs: readonly Result[]): readonly string[] {
  const fates = runs.flatMap(({ story, pods }) =>
    pods.map(({ isBystander, hasStarted, ended }) => ({
      isLeaker: !isBystander && hasStarted && STORIES[story].aim === 'end',
      by: ended?.by,
    })),
  );
  const ended = (isLeaker: boolean): string =>
    ['contestant', 'kernel']
      .map((by) => fates.filter((one) => one.isLeaker === isLeaker && one.by === by).length)
      .join(' / ');
  const costs = runs.flatMap(({ cost }) => cost ?? []);
  return [
    `${runs.filter((one) => verdict(one) === 'won').length} of ${runs.length}`,
    fates.some(({ isLeaker }) => isLeaker) ? ended(true) : '-',
    ended(false),
    spread(
      runs.flatMap((one) => secondsOf(one) ?? []),
      Math.max,
      1,
    ),
    spread(
      runs.map(({ lowestMib }) => lowestMib),
      Math.min,
      0,
    ),
    median(costs.map(({ cpuPercent }) => cpuPercent))?.toFixed(1) ?? '-',
    median(costs.map(({ residentMib }) => residentMib))?.toFixed(0) ?? '-',
  ];
}

/** Until the last leaker was gone, or the throttled container had finished; undefined if that never happened. */
function secondsOf({ story, pods }: Result): number | undefined {
  const { aim } = STORIES[story];
  const times = pods
    .filter(({ isBystander }) => !isBystander)
    .map(({ ended, doneMs }) => (aim === 'end' ? ended?.atMs : doneMs));
  return aim !== 'survive' && times.every((ms) => typeof ms === 'number')
    ? Math.max(...times) / 1000
    : undefined;
}

/** `median (worst)`. */
function spread(values: readonly number[], worst: (...all: number[]) => number, digits: number): string {
  const middle = median(values);
  return middle === undefined ? '-' : `${middle.toFixed(digits)} (${worst(...values).toFixed(digits)})`;
}

function median(values: readonly number[]): number | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const [low, high] = [Math.floor, Math.ceil].map((round) => sorted[round((sorted.length - 1) / 2)]);
  return low === undefined || high === undefined ? undefined : (low + high) / 2;
}
