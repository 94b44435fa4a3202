import type { Entry, Lru, PodResult, Result, VariantName } from './entries.ts';
import { type PodPlan, plannedHighMib, type StoryName, storyOf } from './stories.ts';

/** Why a run says nothing, because its story did not take place; undefined if it did. */
export function whyInvalid(result: Result): string | undefined {
  const { pods: plans, restartOf } = storyOf(result.story);
  const crashed = result.pods.find(({ endedBy }) => endedBy === 'itself');
  if (crashed !== undefined) return `${crashed.name} crashed`;
  const own = result.pods.filter((_, index) => !plans[index]?.isExtra);
  const isHurt = result.isCut || result.pods.some((pod) => isLost(result.story, pod));
  if (isHurt) return result.agent === null ? 'it is not healthy without nodeqos' : undefined;
  if (result.failure !== null) return result.failure;
  if (restartOf !== undefined && result.agent?.restartCpuMs === null) return 'the agent was not restarted';
  return whyHarmless(result, own);
}

function whyHarmless({ story, variant }: Result, own: readonly PodResult[]): string | undefined {
  const { aim, pods: plans } = storyOf(story);
  if (['survives', 'steady', 'flood', 'unprotected', 'backup', 'squeezed'].includes(aim)) return undefined;
  if (aim === 'cache') {
    const isSpared = variant === 'none' && story !== 'db-stream' && own.every((pod) => pod.refaults === 0);
    return isSpared ? 'the neighbour took no page cache' : undefined;
  }
  return own.every((pod, index) => hasPassedHigh(pod, plans[index]))
    ? undefined
    : 'it stayed below memory.high';
}

/** It has ended, and its story does not call for that: only a leaker or a squeezed program may meet its limit, and only a growing pod may go for the node. */
export function isLost(story: StoryName, { name, endedBy }: PodResult): boolean {
  const { aim, pods } = storyOf(story);
  const { isGrowingPod = false, isExtra = false } = pods.find((pod) => pod.name === name) ?? {};
  if (endedBy === null || isGrowingPod) return false;
  return isExtra || endedBy !== 'limit' || !['leaks', 'held', 'squeezed'].includes(aim);
}

/** A Guaranteed pod has none, and must meet its limit. */
function hasPassedHigh({ highEvents, peakMib }: PodResult, plan: PodPlan | undefined): boolean {
  return highEvents > 0 || peakMib >= ((plan && plannedHighMib(plan)) ?? plan?.limitMib ?? 0);
}

/** The story whose runs stand for this one under a variant. */
function playedStory(story: StoryName, variant: VariantName): StoryName {
  const { restartOf, withoutEnforcing } = storyOf(story);
  return variant === 'none' ? (restartOf ?? withoutEnforcing ?? story) : story;
}

export interface Selection {
  readonly stories: readonly StoryName[];
  readonly variants: readonly VariantName[];
  readonly lrus: readonly Lru[];
  readonly runs: number;
}

/** Only servers have a neighbour to do without, only the stories about memory.high need a factor, and `keepFree` is compared under a steady load. */
export function isPlayed(story: StoryName, variant: VariantName): boolean {
  const { aim, variants } = storyOf(story);
  if (variant === 'previous') return isPlayed(story, 'recommended');
  if (variants !== undefined) return variants.includes(variant);
  if (variant === 'dry-run') return story === 'db-filled';
  if (variant === 'alone') return aim === 'cache';
  if (['keep-none', 'tiered', 'tiered-keep-none'].includes(variant)) return aim === 'steady';
  return !['factor', 'throttled'].includes(variant) || !['cache', 'steady', 'survives'].includes(aim);
}

/** The runs without a valid result. The variants of a story follow each other, in an order that turns with each round. */
export function remainingEntries(
  { stories, variants, lrus, runs }: Selection,
  results: readonly Result[],
): readonly Entry[] {
  const key = ({ story, variant, lru, round }: Entry): string => [story, variant, lru, round].join();
  const finished = new Set(results.filter((one) => whyInvalid(one) === undefined).map(key));
  const rounds = Array.from({ length: runs }, (_, index) => index + 1);
  const entries = rounds.flatMap((round) =>
    stories.flatMap((story) => {
      const due = variants.filter((variant) => isPlayed(story, variant));
      const turn = (round - 1) % due.length;
      const turned = [...due.slice(turn), ...due.slice(0, turn)];
      return lrus.flatMap((lru) =>
        turned.map((variant) => ({ story: playedStory(story, variant), variant, lru, round })),
      );
    }),
  );
  return [...new Map(entries.map((entry) => [key(entry), entry])).values()].filter(
    (entry) => !finished.has(key(entry)),
  );
}

/** A pod in one valid run. */
export interface PodRun extends PodResult {
  readonly isCut: boolean;
  /** Without the CPU that a restart of the agent took from it, on this node with one CPU. Infinite if it never finished. */
  readonly jobMs: number;
  readonly systemOomKills: number;
  /** Of the whole node. */
  readonly allocationStalls?: number;
  readonly agentCpuMs?: number;
  readonly verdict?: string;
  readonly failureCause?: string;
  /** The pace that the story's neighbour reached. */
  readonly floodMibPerSecond?: number;
}

/** `results` are those of one LRU. */
export function podRuns(
  results: readonly Result[],
  story: StoryName,
  variant: VariantName,
  name: string,
): readonly PodRun[] {
  return results
    .filter((one) => one.story === playedStory(story, variant) && one.variant === variant)
    .filter((one) => whyInvalid(one) === undefined)
    .flatMap(({ pods, isCut, agent, allocationStalls }) =>
      pods
        .filter((pod) => pod.name === name)
        .map((pod) => {
          const isSuccessStatus = !isCut && !isLost(story, pod);
          const { jobMs = Number.POSITIVE_INFINITY } = pod;
          return {
            ...pod,
            isCut,
            allocationStalls,
            agentCpuMs: agent?.cpuMs,
            verdict: agent?.verdict,
            failureCause: agent?.failureCause,
            floodMibPerSecond: pods.find(({ name: other }) => other === 'neighbour')?.mibPerSecond,
            jobMs: isSuccessStatus ? jobMs - (agent?.restartCpuMs ?? 0) : Number.POSITIVE_INFINITY,
            systemOomKills: agent?.systemOomKills ?? 0,
          };
        }),
    );
}
