import { median } from '../support/figures.ts';
import { LRUS, type Lru, type Result, RUNS, type VariantName } from './entries.ts';
import { isLost, isPlayed, type PodRun, podRuns } from './runs.ts';
import {
  type Aim,
  DATABASE_MIB,
  type PodPlan,
  STORY_NAMES,
  type StoryName,
  storyOf,
  WARMING_MIB,
} from './stories.ts';

/** One pod of one story: its runs under the variant that is judged, and those to compare them with. */
interface Case {
  readonly story: StoryName;
  readonly runs: readonly PodRun[];
  readonly none: readonly PodRun[];
  readonly alone: readonly PodRun[];
}

interface Clause {
  readonly text: string;
  /** By default, it is about every story. */
  readonly aims?: readonly Aim[];
  /** It is about these of their stories. */
  readonly only?: readonly StoryName[];
  /** By default, it is about the pods that are no extras. */
  readonly isAbout?: (pod: PodPlan, index: number) => boolean;
  /** It is about these variants only. */
  readonly under?: readonly VariantName[];
  /** It is about this LRU only. */
  readonly on?: Lru;
  /** What it compares with. */
  readonly base?: 'none' | 'alone';
  /** What is wrong; false if nothing. */
  readonly fault: (one: Case) => string | false;
}

const WITH_ROOM = ['fits', 'leaks', 'streams'] as const;

/** These variants are judged only by the clauses that name them. */
const ONLY_IF_NAMED: readonly VariantName[] = ['keep-none', 'dry-run'];

const WITH_FACTOR = ['throttled', 'factor'] as const;

type Figure = 'jobMs' | 'refaults' | 'perSecond' | 'longestStallMs' | 'swapMib';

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

function deaths(...ends: readonly (keyof typeof ENDS)[]): Clause['fault'] {
  return ({ story, runs }) =>
    inRuns(
      runs,
      (run) => run.endedBy !== null && ends.includes(run.endedBy) && isLost(story, run) && ENDS[run.endedBy],
    );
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

/** So few pages, 100Ki, are as good as none. */
const FEW_REFAULTS = 25;

function readsAgainMoreThan(allowed: (without: number) => number): Clause['fault'] {
  return ({ runs, none }) => {
    const [pages, without] = [middle(runs, 'refaults'), middle(none, 'refaults')];
    return pages > Math.max(allowed(without), FEW_REFAULTS) && `${pages} pages against ${without}`;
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

function endlessHold({ isCut, firstHighEventMs, highs, jobMs }: PodRun): string | false {
  if (isCut) return 'never released';
  const heldMs = (highs[1]?.atMs ?? jobMs) - (firstHighEventMs ?? jobMs);
  return heldMs > 15_000 && `held for ${seconds(heldMs)}`;
}

function isServer({ isExtra, isService }: PodPlan): boolean {
  return !isExtra && !isService;
}

function isUnprotected({ isBeyondRequest = false }: PodPlan): boolean {
  return isBeyondRequest;
}

function isProtected(pod: PodPlan): boolean {
  return !pod.isExtra && !isUnprotected(pod);
}

const PAGES_PER_MIB = 256;

function keepsLessThan(mib: number): Clause['fault'] {
  return ({ runs }) => inRuns(runs, ({ cacheMib }) => cacheMib < mib && `${cacheMib}Mi`);
}

function storyList(stories: readonly StoryName[]): string {
  return stories.map((story) => `\`${story}\``).join(', ');
}

function keepsShare(percent: number, only: readonly StoryName[]): Clause {
  return {
    text: `A database keeps ${percent}% of its page cache in ${storyList(only)}`,
    only,
    under: ['recommended'],
    isAbout: isProtected,
    fault: keepsLessThan((percent * DATABASE_MIB) / 100),
  };
}

function holdsAfter(only: readonly StoryName[]): Clause {
  return {
    text: `The agent's verdict on protection is \`holds\` after ${storyList(only)}`,
    only,
    under: ['recommended'],
    isAbout: (_, index) => index === 0,
    fault: ({ runs }) => inRuns(runs, ({ verdict = 'no answer' }) => verdict !== 'holds' && verdict),
  };
}

/** The classic LRU honours memory.low by itself, so a failure is expected only on the other. */
function failsAfter(only: readonly StoryName[], variant: VariantName, cause: string): Clause {
  return {
    text: `Protection fails with the likely cause \`${cause}\` after ${storyList(only)}`,
    only,
    under: [variant],
    on: 'multi-generational',
    isAbout: (_, index) => index === 0,
    fault: ({ runs }) =>
      inRuns(runs, ({ verdict = 'no answer', failureCause = 'no cause' }) =>
        verdict === 'fails' ? failureCause !== cause && failureCause : verdict,
      ),
  };
}

/** The agent must give this cause to four fifths of the pages that the kernel counts as reread. */
function hasCause(cause: string, story: StoryName, variant: VariantName): Clause {
  return {
    text: `In \`${story}\`, 80% of a database's rereads have the cause \`${cause}\``,
    only: [story],
    under: [variant],
    isAbout: isServer,
    fault: ({ runs }) =>
      inRuns(runs, ({ refaults, causes }) => {
        const pages = causes?.[cause] ?? 0;
        return (pages === 0 || pages < 0.8 * refaults) && `${pages} of ${refaults} pages`;
      }),
  };
}

const CLAUSES: readonly Clause[] = [
  { text: 'The kernel kills nobody but a leaker', isAbout: () => true, fault: deaths('limit', 'node') },
  {
    text: 'It kills neither the agent nor a service of systemd',
    isAbout: (_, index) => index === 0,
    fault: ({ runs }) => inRuns(runs, ({ systemOomKills }) => systemOomKills > 0 && 'it did beside this pod'),
  },
  {
    text: 'Nobody is evicted but a pod that grows beyond its request until the node is short',
    isAbout: () => true,
    fault: deaths('nodeqos'),
  },
  {
    text: 'A leaker without a limit is evicted before the kernel kills it',
    only: ['slab-leak', 'db-leak'],
    under: ['protect'],
    isAbout: ({ isGrowingPod = false }) => isGrowingPod,
    fault: ({ runs }) => inRuns(runs, ({ endedBy }) => endedBy === 'node' && ENDS.node),
  },
  {
    text: 'No story about memory that is short or shared hangs',
    aims: ['cache', 'steady', 'survives', 'flood', 'unprotected', 'backup'],
    isAbout: (_, index) => index === 0,
    fault: ({ runs }) => inRuns(runs, ({ isCut }) => isCut && 'hung'),
  },
  {
    text: 'No program fails three probes in a row',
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
    text: 'Nor does a sawtooth on a node without room',
    aims: ['saws'],
    under: ['protect'],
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
    under: WITH_FACTOR,
    fault: ({ runs }) =>
      inRuns(runs, ({ highs }) => highs.some(({ mib }) => mib === null || mib !== highs[0]?.mib) && 'lifted'),
  },
  {
    text: 'A leaker on a node without room is held, and released after 7 to 15 s',
    aims: ['held'],
    under: WITH_FACTOR,
    fault: ({ runs }) => inRuns(runs, holding),
  },
  {
    text: 'A sawtooth on a node without room is released after 15 s at most',
    aims: ['saws'],
    under: WITH_FACTOR,
    fault: ({ runs }) => inRuns(runs, endlessHold),
  },
  {
    text: 'Beside a neighbour beyond its request, a server reads again at most 2% of the pages that it does without Memory QoS',
    only: [
      'db-single',
      'db-reread',
      'db-stream',
      'db-grow',
      'nginx',
      'db-roomy',
      'db-filled',
      'db-service-stream',
      'db-service-leak',
    ],
    under: ['protect'],
    on: 'classic',
    isAbout: isServer,
    base: 'none',
    fault: readsAgainMoreThan((without) => 0.02 * without),
  },
  {
    text: 'At the limit of kubepods, a server reads again at most 2% of the pages that it does without Memory QoS',
    only: ['db-limit'],
    under: ['protect'],
    isAbout: isServer,
    base: 'none',
    fault: readsAgainMoreThan((without) => 0.02 * without),
  },
  {
    text: 'On a full node and at the limit of kubepods, servers and the service read again under a tenth of the pages that they do without Memory QoS, or under 1,000',
    only: ['db-filled', 'db-limit'],
    under: ['recommended'],
    base: 'none',
    fault: readsAgainMoreThan((without) => Math.max(0.1 * without, 1000)),
  },
  {
    text: 'Beside a flood, on a busy CPU, and on a node with swap, a database keeps 95% of its page cache',
    only: [
      'flood-250',
      'flood-500',
      'flood-1000',
      'flood-busy-cpu',
      'flood-starved',
      'flood-sidecar',
      'flood-sidecar-request',
      'flood-swap',
      'flood-110-pods',
      'flood-restarted',
      'flood-late-start',
    ],
    under: ['recommended'],
    isAbout: isProtected,
    fault: keepsLessThan(0.95 * DATABASE_MIB),
  },
  keepsShare(100, ['flood-2000', 'flood-unpaced']),
  keepsShare(85, ['flood-sudden-fast']),
  keepsShare(70, ['flood-sudden-starved']),
  {
    text: 'A job that streams and then allocates finishes without a pause of over a second',
    only: ['flood-and-allocation'],
    isAbout: isUnprotected,
    fault: ({ runs }) =>
      inRuns(runs, ({ longestPauseMs = Infinity }) => longestPauseMs > 1000 && seconds(longestPauseMs)),
  },
  {
    text: 'The sidecar of a flooding pod rereads nothing',
    only: ['flood-sidecar', 'flood-sidecar-request'],
    isAbout: isUnprotected,
    fault: ({ runs }) =>
      inRuns(runs, ({ sidecarRefaults }) => sidecarRefaults !== 0 && `${sidecarRefaults} pages`),
  },
  {
    text: 'While memory.low is reset again and again, a database keeps all of its page cache',
    only: STORY_NAMES.filter((story) => story.startsWith('reset-')),
    under: ['recommended'],
    isAbout: isProtected,
    fault: keepsLessThan(DATABASE_MIB),
  },
  {
    text: 'Beside pods beyond their requests, a protected database keeps 95% of its page cache',
    aims: ['unprotected'],
    isAbout: isProtected,
    fault: keepsLessThan(0.95 * DATABASE_MIB),
  },
  {
    text: 'Beside a flood, a pod beyond its request rereads less than its own size, or no more than without Memory QoS',
    only: STORY_NAMES.filter((story) => story.startsWith('unprotected-')),
    isAbout: isUnprotected,
    base: 'none',
    fault: ({ runs, none }) =>
      inRuns(runs, ({ refaults, peakMib }) => {
        const without = middle(none, 'refaults');
        return (
          refaults > Math.max(peakMib * PAGES_PER_MIB, without) && `${refaults} pages against ${without}`
        );
      }),
  },
  {
    text: 'A database that warms up beyond its request has 90% of its data cached after 30 s, and rereads less than twice its size',
    only: ['warm-up'],
    isAbout: isUnprotected,
    fault: (one) =>
      keepsLessThan(0.9 * WARMING_MIB)(one) ||
      inRuns(one.runs, ({ refaults }) => refaults >= 2 * WARMING_MIB * PAGES_PER_MIB && `${refaults} pages`),
  },
  {
    text: 'After a backup, a database beyond its request answers at least as many queries as without Memory QoS',
    only: ['db-backup-unprotected'],
    base: 'none',
    fault: ({ runs, none }) => {
      const [own, without] = [middle(runs, 'perSecond'), middle(none, 'perSecond')];
      return own < without && `${own} a second against ${without}`;
    },
  },
  holdsAfter(['flood-1000', 'flood-late-start', 'flood-full-request', 'flood-starved', 'db-small-request']),
  failsAfter(['flood-full-request', 'flood-agent-restart'], 'keep-none', 'not-in-force'),
  failsAfter(['db-leak'], 'recommended', 'no-unprotected-cache'),
  {
    text: 'Protection holds for a job that rereads its input after it has deleted its scratch files',
    only: ['scratch-files'],
    fault: ({ runs }) =>
      inRuns(runs, ({ verdict = 'no answer', causes }) =>
        // Without rereads, no verdict could fail.
        verdict === 'holds'
          ? (causes?.['beyond-request'] ?? 0) < PAGES_PER_MIB && 'reread under 1Mi'
          : verdict,
      ),
  },
  {
    text: 'Beside a flood, idle anonymous memory beyond a request is swapped no more than without Memory QoS',
    only: ['flood-swap'],
    under: ['recommended'],
    isAbout: isUnprotected,
    base: 'none',
    fault: ({ runs, none }) => {
      const [mib, withoutMib] = [middle(runs, 'swapMib'), middle(none, 'swapMib')];
      return mib > withoutMib && `${mib}Mi against ${withoutMib}Mi`;
    },
  },
  hasCause('limit', 'db-too-large', 'recommended'),
  hasCause('throttled', 'db-throttled', 'factor'),
  hasCause('within-request', 'db-filled', 'dry-run'),
  hasCause('beyond-request', 'db-small-request', 'recommended'),
  {
    text: 'No protected server or service reads again a quarter more than without',
    aims: ['cache', 'steady'],
    isAbout: isProtected,
    base: 'none',
    fault: readsAgainMoreThan((without) => 1.25 * without),
  },
  {
    text: 'Nor does a system service, for protection that nobody uses',
    only: ['service-unused', 'service-cache', 'slab'],
    isAbout: ({ isService = false }) => isService,
    base: 'none',
    fault: readsAgainMoreThan((without) => 1.25 * without),
  },
  {
    text: 'An aim only: a database has 95% of the throughput that it has alone',
    aims: ['cache'],
    // Several databases take the one CPU from each other.
    only: ['db-single'],
    base: 'alone',
    fault: ({ runs, alone }) => {
      const share = middle(runs, 'perSecond') / middle(alone, 'perSecond');
      return share < 0.95 && `${(100 * share).toFixed(0)}%`;
    },
  },
];

export interface Verdict {
  readonly variant: VariantName;
  readonly lru: Lru;
  readonly clause: string;
  /** `open`: nothing is wrong so far, but runs are missing. */
  readonly outcome: 'holds' | 'fails' | 'open';
  readonly faults: readonly string[];
}

/** Each clause on each LRU: under `recommended` and `protect`, each with and without a factor, and under `kubelet` for the stories that it must pass. */
export function verdicts(results: readonly Result[]): readonly Verdict[] {
  return LRUS.flatMap((lru) =>
    (['recommended', 'factor', 'protect', 'throttled', 'kubelet', ...ONLY_IF_NAMED] as const).flatMap(
      (variant) =>
        CLAUSES.filter(({ on = lru }) => on === lru).flatMap((clause) => {
          const stories = STORY_NAMES.filter((story) => isJudged(clause, story, variant));
          const own = results.filter((one) => one.lru === lru);
          return stories.length === 0 ? [] : [verdictOf(clause, { variant, lru }, stories, own)];
        }),
    ),
  );
}

function isJudged({ aims, only, under }: Clause, story: StoryName, variant: VariantName): boolean {
  const { aim, isForBothProfiles = false } = storyOf(story);
  if (aims?.includes(aim) === false || only?.includes(story) === false) return false;
  if (!(under?.includes(variant) ?? !ONLY_IF_NAMED.includes(variant))) return false;
  return variant === 'kubelet' ? isForBothProfiles : isPlayed(story, variant);
}

function verdictOf(
  { text, base, fault, isAbout = ({ isExtra }) => !isExtra }: Clause,
  { variant, lru }: Pick<Verdict, 'variant' | 'lru'>,
  stories: readonly StoryName[],
  results: readonly Result[],
): Verdict {
  const judged = stories.flatMap((story) =>
    storyOf(story)
      .pods.filter(isAbout)
      .map(({ name }) => {
        const under = (one: VariantName): readonly PodRun[] => podRuns(results, story, one, name);
        const needed = base === undefined ? [variant] : [variant, base];
        const found =
          needed.every((one) => under(one).length > 0) &&
          fault({ story, runs: under(variant), none: under('none'), alone: under('alone') });
        return {
          faults: found === false ? [] : [`${story}, ${name}: ${found}`],
          isComplete: needed.every((one) => under(one).length >= RUNS),
        };
      }),
  );
  const faults = judged.flatMap((one) => one.faults);
  const withoutFault = judged.every(({ isComplete }) => isComplete) ? 'holds' : 'open';
  return { variant, lru, clause: text, outcome: faults.length > 0 ? 'fails' : withoutFault, faults };
}
