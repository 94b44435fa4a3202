import { median } from '../support/figures.ts';
import { type Result, VARIANTS, type VariantName } from './entries.ts';
import { mustEnd, type PodRun, podRuns } from './runs.ts';
import { type Aim, STORY_NAMES, type StoryName, storyOf } from './stories.ts';

/** One pod of one story: its runs under the variant that is judged, and those to compare them with. */
interface Case {
  readonly story: StoryName;
  readonly runs: readonly PodRun[];
  readonly none: readonly PodRun[];
  readonly alone: readonly PodRun[];
}

interface Clause {
  readonly text: string;
  readonly aims: readonly Aim[];
  /** It is about this one of their stories. */
  readonly only?: StoryName;
  /** What it compares with. */
  readonly base?: 'none' | 'alone';
  /** What is wrong; false if nothing. */
  readonly fault: (one: Case) => string | false;
}

const WITH_ROOM = ['fits', 'leaks', 'streams'] as const;

type Figure = 'jobMs' | 'refaultsPerThousand' | 'perSecond' | 'longestStallMs';

function middle(runs: readonly PodRun[], figure: Figure): number {
  return median(runs.map((run) => run[figure] ?? 0)) ?? 0;
}

function seconds(ms: number): string {
  return Number.isFinite(ms) ? `${(ms / 1000).toFixed(1)} s` : 'never done';
}

/** Says in how many runs something went wrong, and what. */
function inRuns(runs: readonly PodRun[], fault: (run: PodRun) => string | false): string | false {
  const faults = runs.map(fault).filter((one) => one !== false);
  return faults.length > 0 && `${[...new Set(faults)].join(', ')} (${faults.length} of ${runs.length})`;
}

const ENDS = {
  limit: 'OOM-killed at its limit',
  node: "OOM-killed for the node's memory",
  nodeqos: 'evicted',
  itself: 'crashed',
} as const;

function deaths({ story, runs }: Case): string | false {
  return inRuns(runs, ({ endedBy }) => endedBy !== null && !mustEnd(story, endedBy) && ENDS[endedBy]);
}

/** A stall is ours if the container met its memory.high in it, or if it is a second longer than without nodeqos. */
function stalls({ runs, none }: Case): string | false {
  return inRuns(runs, ({ isCut, longestThrottledMs, longestStallMs }) => {
    if (isCut) return 'hung';
    if ((longestThrottledMs ?? 0) > 1000) return `throttled for ${seconds(longestThrottledMs ?? 0)}`;
    return (
      (longestStallMs ?? 0) > middle(none, 'longestStallMs') + 1000 &&
      `stalled for ${seconds(longestStallMs ?? 0)}`
    );
  });
}

function slowerThan(allowedMs: (withoutMs: number) => number): Clause['fault'] {
  return ({ runs, none }) => {
    const [ms, withoutMs] = [middle(runs, 'jobMs'), middle(none, 'jobMs')];
    return ms > allowedMs(withoutMs) && `${seconds(ms)} against ${seconds(withoutMs)}`;
  };
}

/** Fewer pages than these in 1,000 transactions are as good as none. */
const FEW_REFAULTS = 25;

function readsAgainMoreThan(share: number): Clause['fault'] {
  return ({ runs, none }) => {
    const [pages, without] = [middle(runs, 'refaultsPerThousand'), middle(none, 'refaultsPerThousand')];
    return (
      pages > Math.max(share * without, FEW_REFAULTS) &&
      `${pages.toFixed(0)} pages in 1,000 transactions against ${without.toFixed(0)}`
    );
  };
}

/** From its first meeting with memory.high until that was raised, or it had ended. */
function holding({ isCut, firstHighEventMs, highs, endedBy, jobMs }: PodRun): string | false {
  if (isCut) return 'never released';
  if (firstHighEventMs === null) return endedBy === 'nodeqos' ? 'evicted before memory.high' : 'never held';
  const heldMs = (highs[1]?.atMs ?? jobMs) - firstHighEventMs;
  if (!Number.isFinite(heldMs)) return 'ended while it was held';
  return (heldMs < 7000 || heldMs > 15_000) && `held for ${seconds(heldMs)}`;
}

const CLAUSES: readonly Clause[] = [
  { text: 'No program dies on a node with room', aims: WITH_ROOM, fault: deaths },
  {
    text: 'None fails three probes in a row',
    aims: [...WITH_ROOM, 'cache'],
    fault: ({ runs }) =>
      inRuns(runs, ({ failedProbesInRow = 0 }) => failedProbesInRow >= 3 && `${failedProbesInRow} in a row`),
  },
  {
    text: 'None stalls for more than a second at a time because of a value of ours',
    aims: WITH_ROOM,
    base: 'none',
    fault: stalls,
  },
  {
    text: 'A job takes at most 1.1 times as long as without Memory QoS',
    aims: ['fits', 'streams'],
    base: 'none',
    fault: slowerThan((ms) => 1.1 * ms),
  },
  {
    text: 'A leaker reaches its limit at most 2 s later',
    aims: ['leaks'],
    base: 'none',
    fault: slowerThan((ms) => ms + 2000),
  },
  {
    text: 'A container that streams files keeps its memory.high',
    aims: ['streams'],
    fault: ({ runs }) =>
      inRuns(runs, ({ highs }) => highs.some(({ mib }) => mib === null || mib !== highs[0]?.mib) && 'lifted'),
  },
  {
    text: 'A leaker on a node without room is held, and released after 7 to 15 s',
    aims: ['held'],
    fault: ({ runs }) => inRuns(runs, holding),
  },
  {
    text: 'A database reads again at most 2% of the pages that it does without Memory QoS, or 25 in 1,000 transactions',
    aims: ['cache'],
    base: 'none',
    fault: readsAgainMoreThan(0.02),
  },
  {
    text: 'No protected database is clearly worse off: none dies, or reads again a quarter more than without',
    aims: ['cache'],
    base: 'none',
    fault: (one) => deaths(one) || readsAgainMoreThan(1.25)(one),
  },
  {
    text: 'No system service or idle pod dies for protection that nobody uses',
    aims: ['survives'],
    fault: deaths,
  },
  {
    text: 'An aim only: a database has 95% of the throughput that it has alone',
    aims: ['cache'],
    // Several databases take the one CPU from each other.
    only: 'db-single',
    base: 'alone',
    fault: ({ runs, alone }) => {
      const share = middle(runs, 'perSecond') / middle(alone, 'perSecond');
      return share < 0.95 && `${(100 * share).toFixed(0)}%`;
    },
  },
];

export interface Verdict {
  readonly variant: VariantName;
  readonly clause: string;
  /** `open`: nothing is wrong so far, but runs are missing. */
  readonly outcome: 'holds' | 'fails' | 'open';
  readonly faults: readonly string[];
}

/** Each clause under `protect`, and under `kubelet` for the stories that both profiles must pass. */
export function verdicts(results: readonly Result[]): readonly Verdict[] {
  return (['protect', 'kubelet'] as const).flatMap((variant) =>
    CLAUSES.flatMap((clause) => {
      const stories = STORY_NAMES.filter((story) => {
        const { aim, isForBothProfiles = false } = storyOf(story);
        return (
          clause.aims.includes(aim) &&
          (clause.only ?? story) === story &&
          (variant === 'protect' || isForBothProfiles)
        );
      });
      return stories.length === 0 ? [] : [verdictOf(clause, variant, stories, results)];
    }),
  );
}

function verdictOf(
  { text, base, fault }: Clause,
  variant: VariantName,
  stories: readonly StoryName[],
  results: readonly Result[],
): Verdict {
  const judged = stories.flatMap((story) =>
    storyOf(story)
      .pods.filter(({ isExtra }) => !isExtra)
      .map(({ name }) => {
        const under = (one: VariantName): readonly PodRun[] => podRuns(results, story, one, name);
        const needed = base === undefined ? [variant] : [variant, base];
        const found =
          needed.every((one) => under(one).length > 0) &&
          fault({ story, runs: under(variant), none: under('none'), alone: under('alone') });
        return {
          faults: found === false ? [] : [`${story}, ${name}: ${found}`],
          isComplete: needed.every((one) => under(one).length >= VARIANTS[one].runs),
        };
      }),
  );
  const faults = judged.flatMap((one) => one.faults);
  const withoutFault = judged.every(({ isComplete }) => isComplete) ? 'holds' : 'open';
  return { variant, clause: text, outcome: faults.length > 0 ? 'fails' : withoutFault, faults };
}
