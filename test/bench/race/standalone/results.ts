import { markdownTable, median, spread } from '#test/bench/support/figures.ts';
import { seeded } from '../plans.ts';
import {
  CONTESTANTS,
  type ContestantName,
  type Entry,
  MACHINES,
  type MachineName,
  type Result,
} from './entries.ts';
import { STORIES, type StoryName, THRESHOLD_MIB } from './stories.ts';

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
          const runs = runsOf(valid, story, contestant);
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
        markdownTable(HEAD, rows),
        ...betterPeers(valid),
      ];
    })
    .join('\n\n');
}

function runsOf(results: readonly Result[], story: string, contestant: ContestantName): readonly Result[] {
  return results.filter((one) => one.story === story && one.contestant === contestant);
}

const PEERS = CONTESTANTS.filter((name) => !name.startsWith('nodeqos'));

/** The figures that contestants are compared by, as printed. `sign` is 1 if more is better. */
const FIGURES: readonly {
  readonly name: string;
  readonly sign: 1 | -1;
  readonly digits: number;
  readonly of: (runs: readonly Result[]) => number | undefined;
}[] = [
  { name: 'share of runs won', sign: 1, digits: 2, of: (runs) => wins(runs) / runs.length },
  { name: 'time', sign: -1, digits: 1, of: (runs) => median(times(runs)) },
  { name: 'worst time', sign: -1, digits: 1, of: (runs) => times(runs).toSorted((a, b) => b - a)[0] },
  { name: 'left', sign: 1, digits: 0, of: (runs) => median(left(runs)) },
  { name: 'least left', sign: 1, digits: 0, of: (runs) => Math.min(...left(runs)) },
];

/** Every figure in which a peer beats nodeqos, with the best of them; nothing unless both have raced. */
function betterPeers(results: readonly Result[]): readonly string[] {
  const compared = Object.keys(STORIES).flatMap((story) => {
    const own = runsOf(results, story, 'nodeqos');
    const peers = PEERS.map((name) => ({ name, runs: runsOf(results, story, name) })).filter(
      ({ runs }) => runs.length > 0,
    );
    if (own.length === 0 || peers.length === 0) return [];
    const figures = FIGURES.flatMap(({ name, sign, digits, of }) => {
      const printed = (runs: readonly Result[]): number => Number(of(runs)?.toFixed(digits));
      const [best] = peers
        .filter(({ runs }) => sign * (printed(runs) - printed(own)) > 0)
        .toSorted((a, b) => sign * (printed(b.runs) - printed(a.runs)));
      return best === undefined
        ? []
        : [`${name} ${printed(best.runs)} (${best.name}) against ${printed(own)}`];
    });
    return [{ story, figures }];
  });
  if (compared.length === 0) return [];
  const lines = compared.flatMap(({ story, figures }) =>
    figures.length === 0 ? [] : [`- \`${story}\`: ${figures.join('; ')}`],
  );
  return lines.length === 0
    ? ['No peer is better than `nodeqos`, but for its CPU and memory.']
    : ['Where a peer is better than `nodeqos`, but for its CPU and memory:', lines.join('\n')];
}

function wins(runs: readonly Result[]): number {
  return runs.filter((one) => verdict(one) === 'won').length;
}

function times(runs: readonly Result[]): readonly number[] {
  return runs.flatMap((one) => secondsOf(one) ?? []);
}

function left(runs: readonly Result[]): readonly number[] {
  return runs.map(({ lowestMib }) => lowestMib);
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
    `${wins(runs)} of ${runs.length}`,
    fates.some(({ isLeaker }) => isLeaker) ? ended(true) : '-',
    ended(false),
    spread(times(runs), Math.max, 1),
    spread(left(runs), Math.min, 0),
    median(costs.map(({ cpuPercent }) => cpuPercent))?.toFixed(1) ?? '-',
    median(costs.map(({ residentMib }) => residentMib))?.toFixed(0) ?? '-',
  ];
}

/** Until the last leaker was gone, or the throttled container had finished; undefined if that never happened. */
function secondsOf({ story, pods }: Result): number | undefined {
  const { aim } = STORIES[story];
  const ends = pods
    .filter(({ isBystander }) => !isBystander)
    .map(({ ended, doneMs }) => (aim === 'end' ? ended?.atMs : doneMs));
  return aim !== 'survive' && ends.every((ms) => typeof ms === 'number')
    ? Math.max(...ends) / 1000
    : undefined;
}
