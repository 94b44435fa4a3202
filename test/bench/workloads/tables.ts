import { markdownTable, median, spread } from '../support/figures.ts';
import { type Result, VARIANT_NAMES } from './entries.ts';
import { verdicts } from './judge.ts';
import { type PodRun, podRuns, whyInvalid } from './runs.ts';
import { STORY_NAMES, storyOf } from './stories.ts';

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

function ratio(figure: Figure): Column {
  return (runs, base) => {
    const [own = Number.NaN, other = Number.NaN] = [runs, base].map((some) => median(valuesOf(some, figure)));
    return Number.isFinite(own / other) ? (own / other).toFixed(2) : '-';
  };
}

const fates: Column = (runs) => {
  const all = runs.flatMap(({ endedBy, isCut }) => endedBy ?? (isCut ? 'hung' : []));
  return (
    [...new Set(all)].map((fate) => `${fate} ${all.filter((one) => one === fate).length}`).join(', ') || '-'
  );
};

const COMMON = {
  Runs: (runs) => String(runs.length),
  'Ended by': fates,
  'Failed probes in a row': plain((run) => run.failedProbesInRow),
  'Longest stall, s': plain((run) => run.longestStallMs, 1000, 1),
  'Stalled, s': plain((run) => run.stallMs, 1000, 1),
  'Pages read again': plain((run) => run.refaults),
} satisfies Record<string, Column>;

const SERVING = {
  'Throughput, ratio': ratio((run) => run.perSecond),
  'p99, ratio': ratio((run) => run.p99Ms),
};

const TABLES = [
  {
    title: 'Programs near their limits; ratios to `none`',
    base: 'none',
    columns: {
      ...COMMON,
      '`high` events': plain((run) => run.highEvents),
      'Changes of memory.high': plain((run) => run.highs.length - 1),
      'Job, s': plain((run) => (run.name === 'idle' ? undefined : run.jobMs), 1000, 1),
      'Job, ratio': ratio((run) => run.jobMs),
      ...SERVING,
    },
  },
  {
    title: 'Databases beside a neighbour; ratios to `alone`',
    base: 'alone',
    columns: {
      ...COMMON,
      'In 1,000 transactions': plain((run) => run.refaultsPerThousand),
      'Page cache, Mi': (runs: readonly PodRun[]) =>
        spread(
          valuesOf(runs, (run) => run.cacheMib),
          Math.min,
          0,
        ),
      ...SERVING,
    },
  },
] as const;

/** Neighbours have no rows and no clause, but their end is a cost. */
function endedExtras(results: readonly Result[]): readonly string[] {
  const lines = STORY_NAMES.flatMap((story) =>
    storyOf(story).pods.flatMap(({ name, isExtra }) =>
      VARIANT_NAMES.flatMap((variant) => {
        const runs = podRuns(results, story, variant, name);
        const ended = runs.filter(({ endedBy }) => isExtra && endedBy !== null);
        return ended.length === 0
          ? []
          : `- ${story}, ${name}, under \`${variant}\`: ${fates(ended, [])} of ${runs.length}`;
      }),
    ),
  );
  return lines.length === 0 ? [] : ['### Neighbours that were ended, and by whom', lines.join('\n')];
}

/** The results in Markdown: two tables, and the verdicts. */
export function report(results: readonly Result[]): string {
  const valid = results.filter((one) => whyInvalid(one) === undefined);
  const load = spread(
    results.map(({ hostLoad }) => hostLoad),
    Math.max,
    0,
  );
  const tables = TABLES.flatMap(({ title, base, columns }) => {
    const stories = STORY_NAMES.filter(
      (story) =>
        (storyOf(story).aim === 'cache') === (base === 'alone') && valid.some((one) => one.story === story),
    );
    const rows = stories.flatMap((story) =>
      storyOf(story).pods.flatMap(({ name, isExtra }) =>
        VARIANT_NAMES.flatMap((variant) => {
          const runs = podRuns(valid, story, variant, name);
          if (runs.length === 0 || isExtra) return [];
          const cells = Object.values<Column>(columns).map((cell) =>
            cell(runs, podRuns(valid, story, base, name)),
          );
          return [[story, name, variant, ...cells]];
        }),
      ),
    );
    return rows.length === 0
      ? []
      : [`### ${title}`, markdownTable(['Story', 'Pod', 'Variant', ...Object.keys(columns)], rows)];
  });
  const lines = verdicts(valid).flatMap(({ variant, clause, outcome, faults }) => [
    `- **${outcome}** under \`${variant}\`: ${clause}.`,
    ...faults.map((fault) => `  - ${fault}`),
  ]);
  return [
    `Valid runs: ${valid.length} of ${results.length}. Load of the host: ${load}. Figures are medians, with the worst in brackets.`,
    ...tables,
    ...endedExtras(valid),
    '### Verdicts',
    lines.join('\n'),
  ].join('\n\n');
}
