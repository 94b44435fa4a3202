import { markdownTable, median, spread } from '../support/figures.ts';
import { LRUS, type Lru, type Result, VARIANT_NAMES, type VariantName } from './entries.ts';
import { verdicts } from './judge.ts';
import { type PodRun, podRuns, whyInvalid } from './runs.ts';
import { type Aim, STORY_NAMES, type StoryName, storyOf } from './stories.ts';

/** A cell, from a pod's runs under one variant and those that its ratios refer to. */
type Column = (runs: readonly PodRun[], base: readonly PodRun[]) => string;
type Figure = (run: PodRun) => number | null | undefined;

function valuesOf(runs: readonly PodRun[], figure: Figure): readonly number[] {
  return runs.flatMap((run) => figure(run) ?? []);
}

function plain(figure: Figure, unit = 1, digits = 0): Column {
  return (runs) =>
    spread(
      valuesOf(runs, figure).map((value) => value / unit),
      Math.max,
      digits,
    ).replaceAll('Infinity', '∞');
}

function ratioText(own: number, other: number): string {
  return Number.isFinite(own / other) ? (own / other).toFixed(2) : '-';
}

function ratio(figure: Figure): Column {
  return (runs, base) => {
    const [own = Number.NaN, other = Number.NaN] = [runs, base].map((some) => median(valuesOf(some, figure)));
    return ratioText(own, other);
  };
}

const fates: Column = (runs) => {
  const all = runs.flatMap(({ endedBy, isCut }) => endedBy ?? (isCut ? 'hung' : []));
  return (
    [...new Set(all)].map((fate) => `${fate} ${all.filter((one) => one === fate).length}`).join(', ') || '-'
  );
};

function least(figure: Figure): Column {
  return (runs) => spread(valuesOf(runs, figure), Math.min, 0);
}

const causes: Column = (runs) => {
  const names = [...new Set(runs.flatMap((run) => Object.keys(run.causes ?? {})))];
  return (
    names.map((name) => `${name} ${median(runs.map((run) => run.causes?.[name] ?? 0))}`).join(', ') || '-'
  );
};

const COMMON = {
  Runs: (runs) => String(runs.length),
  'Pages read again': plain((run) => run.refaults),
  'Ended by': fates,
  'Longest stall, s': plain((run) => run.longestStallMs, 1000, 1),
  'Stalled, s': plain((run) => run.stallMs, 1000, 1),
} satisfies Record<string, Column>;

const SERVING = {
  'Failed probes in a row': plain((run) => run.failedProbesInRow),
  'Throughput, ratio': ratio((run) => run.perSecond),
  'p99, ratio': ratio((run) => run.p99Ms),
};

const MEMORY = {
  'Page cache, Mi': least((run) => run.cacheMib),
  'Highest memory.min, Mi': plain((run) => run.highestMinMib),
};

interface Table {
  readonly title: string;
  readonly aims: readonly Aim[];
  readonly base: 'none' | 'alone';
  readonly columns: Readonly<Record<string, Column>>;
}

const TABLES: readonly Table[] = [
  {
    title: 'Two databases and a system service under a steady load',
    aims: ['steady'],
    base: 'none',
    columns: {
      ...COMMON,
      ...MEMORY,
      'Allocation stalls': plain((run) => run.allocationStalls),
      Queries: least((run) => run.transactions),
    },
  },
  {
    title: 'Two databases of 800Mi beside a flood, on a node of 8Gi',
    aims: ['flood'],
    base: 'none',
    columns: {
      Runs: COMMON.Runs,
      'Ended by': fates,
      'Page cache, Mi': MEMORY['Page cache, Mi'],
      'Swapped, Mi': plain((run) => run.swapMib),
      'Job, s': plain((run) => (Number.isFinite(run.jobMs) ? run.jobMs : undefined), 1000, 1),
      'Longest pause, ms': plain((run) => run.longestPauseMs),
      'Pages that its sidecar reread': plain((run) => run.sidecarRefaults),
      'Flood, MiB/s': least((run) => run.floodMibPerSecond),
      "The agent's CPU, s": plain((run) => run.agentCpuMs, 1000, 1),
    },
  },
  {
    title: 'Pods beyond their requests beside two protected databases, on a node of 8Gi',
    aims: ['unprotected'],
    base: 'none',
    columns: {
      Runs: COMMON.Runs,
      'Pages read again': COMMON['Pages read again'],
      'Ended by': fates,
      'Page cache, Mi': MEMORY['Page cache, Mi'],
      "The agent's CPU, s": plain((run) => run.agentCpuMs, 1000, 1),
    },
  },
  {
    title: "The first queries of databases after a neighbour's backup, and during it",
    aims: ['backup'],
    base: 'none',
    columns: {
      ...COMMON,
      'Queries a second': least((run) => run.perSecond),
      'p99, ms': plain((run) => run.p99Ms, 1, 2),
      'Recovery, s': plain((run) => run.recoveryMs, 1000, 1),
    },
  },
  {
    title: 'Programs that could use more memory',
    aims: ['squeezed'],
    base: 'none',
    columns: { ...COMMON, 'Pages by cause': causes, 'Queries a second': least((run) => run.perSecond) },
  },
  {
    title: 'Servers beside a neighbour; ratios to `alone`',
    aims: ['cache'],
    base: 'alone',
    columns: { ...COMMON, ...MEMORY, ...SERVING },
  },
  {
    title: 'Memory that gets short',
    aims: ['survives'],
    base: 'none',
    columns: { ...COMMON, ...MEMORY, 'Grew at, MiB/s': least((run) => run.mibPerSecond) },
  },
  {
    title: 'Programs near their limits; ratios to `none`',
    aims: ['fits', 'leaks', 'streams', 'held', 'saws'],
    base: 'none',
    columns: {
      ...COMMON,
      '`high` events': plain((run) => run.highEvents),
      'Changes of memory.high': plain((run) => run.highs.length - 1),
      'Job, s': plain((run) => run.jobMs, 1000, 1),
      'Job, ratio': ratio((run) => run.jobMs),
      ...SERVING,
    },
  },
];

/** An extra has a row only where it was ended. */
function table({ title, aims, base, columns }: Table, results: readonly Result[]): readonly string[] {
  const rows = STORY_NAMES.filter((story) => aims.includes(storyOf(story).aim)).flatMap((story) =>
    storyOf(story).pods.flatMap(({ name, isExtra }) =>
      VARIANT_NAMES.flatMap((variant) => {
        const runs = podRuns(results, story, variant, name);
        if (!runs.some(({ endedBy }) => !isExtra || endedBy !== null)) return [];
        const cells = Object.values(columns).map((cell) => cell(runs, podRuns(results, story, base, name)));
        return [[story, name, variant, ...cells]];
      }),
    ),
  );
  return rows.length === 0
    ? []
    : [`### ${title}`, markdownTable(['Story', 'Pod', 'Variant', ...Object.keys(columns)], rows)];
}

/** The pages that a story's pods beyond their requests reread together, in each run under one variant. */
function unprotectedRereads(
  results: readonly Result[],
  story: StoryName,
  variant: VariantName,
): readonly number[] {
  const names = storyOf(story).pods.flatMap(({ name, isBeyondRequest }) => (isBeyondRequest ? [name] : []));
  if (names.length === 0) return [];
  return results
    .filter((one) => one.story === story && one.variant === variant)
    .map(({ pods }) => pods.reduce((sum, pod) => sum + (names.includes(pod.name) ? pod.refaults : 0), 0));
}

function comparison(results: readonly Result[]): readonly string[] {
  const rows = STORY_NAMES.filter((story) => storyOf(story).aim === 'unprotected').flatMap((story) => {
    const [none, previous, own] = [
      unprotectedRereads(results, story, 'none'),
      unprotectedRereads(results, story, 'previous'),
      unprotectedRereads(results, story, 'recommended'),
    ];
    const ratios = [none, previous].map((base) => ratioText(median(own), median(base)));
    const cells = [none, previous, own].map((pages) => spread(pages, Math.max, 0));
    return own.length === 0 ? [] : [[story, ...cells, ...ratios]];
  });
  const head = ['Story', '`none`', '`previous`', '`recommended`', 'Ratio to `none`', 'Ratio to `previous`'];
  return rows.length === 0
    ? []
    : ['### Pages that the pods beyond their requests reread together', markdownTable(head, rows)];
}

function section(lru: Lru, valid: readonly Result[]): readonly string[] {
  const results = valid.filter((one) => one.lru === lru);
  if (results.length === 0) return [];
  const lines = verdicts(results)
    .filter((verdict) => verdict.lru === lru)
    .flatMap(({ variant, clause, outcome, faults }) => [
      `- **${outcome}** under \`${variant}\`: ${clause}.`,
      ...faults.map((fault) => `  - ${fault}`),
    ]);
  return [
    `## The ${lru} LRU`,
    ...TABLES.flatMap((one) => table(one, results)),
    ...comparison(results),
    '### Verdicts',
    lines.join('\n'),
  ];
}

/** The results in Markdown: for each LRU, the tables and the verdicts. */
export function report(results: readonly Result[]): string {
  const valid = results.filter((one) => whyInvalid(one) === undefined);
  const load = spread(
    results.map(({ hostLoad }) => hostLoad),
    Math.max,
    0,
  );
  return [
    `Valid runs: ${valid.length} of ${results.length}. Load of the host: ${load}. Figures are medians, with the worst in brackets.`,
    ...LRUS.flatMap((lru) => section(lru, valid)),
  ].join('\n\n');
}
