import { JVM } from './jvm.ts';
import type { Workload } from './workloads.ts';

export const NODE_MIB = 3072;
/** So that kubepods has a limit of its own, well below the node's memory. */
export const RESERVED_MIB = 1024;
/** On this node what `protect` derives, the chart's default for `evict.enabled=true`, and earlyoom's default of 10%. */
export const THRESHOLD_MIB = 300;
const KUBELET_THRESHOLD_MIB = 100;

/** The contestants that are nodeqos, with the chart's values beside `mode=enforce`. */
export const CHART_VALUES = {
  protect: 'profile=protect',
  'override-budgets': 'profile=protect,evict.overrideBudgets=true',
  evict: 'evict.enabled=true',
  'evict-without-taint': 'evict.enabled=true,config.api.taints=false',
} as const;
export type NodeqosName = keyof typeof CHART_VALUES;

export const CONTESTANTS = [...(Object.keys(CHART_VALUES) as NodeqosName[]), 'earlyoom', 'kubelet'] as const;
export type ContestantName = (typeof CONTESTANTS)[number];

export function isNodeqos(contestant: ContestantName): contestant is NodeqosName {
  return contestant in CHART_VALUES;
}

/**
 * How much more memory a contestant's stories start with. The default profile evicts as soon as the chart's 300Mi are crossed, so
 * it gets the same distance from that threshold as the kubelet alone has from its 100Mi.
 */
export function extraLeadMib(contestant: ContestantName): number {
  const isDefaultProfile = contestant === 'evict' || contestant === 'evict-without-taint';
  return isDefaultProfile ? THRESHOLD_MIB - KUBELET_THRESHOLD_MIB : 0;
}

export interface Story {
  /**
   * What is to become of the story's pods: ended before the kernel does it, left alone, or left to the kubelet and the kernel.
   * In a loop they come back for all of `timeoutMs`, and only the neighbours count.
   */
  readonly aim: 'end' | 'survive' | 'spare' | 'loop';
  /** The neighbours that may go for them to survive, of which at least one has to. The story ends at their goal. */
  readonly makeRoom?: readonly string[];
  /** How long the peak is held once it has cost a pod, while a controller replaces those that make room. */
  readonly holdMs?: number;
  /** How long its pods rest before they start. The agent measures a gain over at most the second half of a pod's life. */
  readonly settleMs?: number;
  /** The agent gets SIGKILL as soon as a pod is frozen. */
  readonly killsAgent?: true;
  readonly pods: readonly Workload[];
  /** In place of the usual ones. */
  readonly neighbours?: readonly Workload[];
  /** A neighbour that starts last, a few seconds before the story. */
  readonly newcomer?: Workload;
  /** Kernel memory outside the pods, which the kubelet counts as available. */
  readonly hiddenMib?: number;
  /** The API server is paused from the start until this long after a pod is frozen or has ended. */
  readonly apiPauseMs?: number;
  /** How many times its pods come, beside the same neighbours. */
  readonly rounds?: number;
  /** How far above the threshold memory is at the start. */
  readonly leadMib: number;
  /** Where memory runs short; on the node unless stated. */
  readonly limit?: 'kubepods';
  /** What its pod's page cache leaves of the kubelet's `memory.available`. Below 100, the kubelet evicts whoever else runs. */
  readonly cacheLeavesMib?: number;
  readonly timeoutMs: number;
  /** What has to hold as well. */
  readonly also?: 'SIGTERM and preStop' | 'DisruptionTarget' | 'frozen once' | 'held frozen';
  /** Runs of `protect`, if not three. The others get at most three. */
  readonly runs?: number;
}

const SMALL = { class: 'Burstable', requestMib: 16, kind: 'hold', heldMib: 24 } as const;

const LARGE = { name: 'large', class: 'Burstable', requestMib: 64, kind: 'hold', heldMib: 500 } as const;

const ALL_BUT_LARGE: readonly Workload[] = [
  {
    name: 'database',
    class: 'Guaranteed',
    requestMib: 128,
    limitMib: 128,
    kind: 'hold',
    heldMib: 100,
    priority: 'high',
  },
  { name: 'web', class: 'Burstable', requestMib: 96, limitMib: 192, kind: 'hold', heldMib: 64 },
  { name: 'bystander', class: 'BestEffort', kind: 'hold', heldMib: 40, priority: 'low' },
  { name: 'small-low', ...SMALL, priority: 'low' },
  { name: 'small-high', ...SMALL, priority: 'high' },
];

/** In the kubelet's order, `bystander`, `small-low` and `large` come before most leakers. */
export const NEIGHBOURS: readonly Workload[] = [...ALL_BUT_LARGE, LARGE];

const SWINGS_MIB: Readonly<Record<string, number>> = {
  'small-low': 16,
  'small-high': 24,
  bystander: 28,
  large: 30,
};
const SWINGING = NEIGHBOURS.map((one): Workload => {
  const goalMib = SWINGS_MIB[one.name];
  return goalMib === undefined ? one : { ...one, kind: 'swing', goalMib, mibPerSecond: 7 };
});

const LEAKER = {
  name: 'leaker',
  class: 'Burstable',
  requestMib: 32,
  kind: 'deaf',
  mibPerSecond: 100,
} as const;
const STEADY = { aim: 'end', pods: [LEAKER], leadMib: 200, timeoutMs: 90_000 } as const;
/** More than any machine reaches. */
const UNPACED = 1e6;
/** It starts just within its request, and the kubelet would evict most neighbours first. */
const SERVICE = { ...LEAKER, kind: 'leak', priority: 'high', requestMib: 512, heldMib: 500 } as const;
const CREEPING = {
  aim: 'end',
  pods: [{ ...SERVICE, mibPerSecond: 5 }],
  leadMib: 50,
  timeoutMs: 480_000,
} as const;

/** It goes 300 MiB beyond its request and leaves about 140. The kubelet then checks at least once more. */
function burst(mibPerSecond: number, timeoutMs: number): Story {
  const pods = [{ ...SERVICE, name: 'burster', mibPerSecond, goalMib: 312 }];
  return { aim: 'survive', pods, leadMib: 152, timeoutMs };
}

const SCAVENGER = {
  name: 'scavenger',
  class: 'BestEffort',
  kind: 'hold',
  heldMib: 600,
  priority: 'low',
} as const;

/** It takes 360 MiB where 340 are left. From much closer, so young a pod would show no substantial gain in time. */
function peak(mibPerSecond: number, limitMib?: number): Story {
  return {
    aim: 'survive',
    pods: [
      { ...SERVICE, name: 'important', requestMib: 256, limitMib, heldMib: 250, mibPerSecond, goalMib: 360 },
    ],
    neighbours: [...ALL_BUT_LARGE, SCAVENGER],
    makeRoom: [SCAVENGER.name],
    leadMib: 40,
    timeoutMs: 600_000,
  };
}

function lowPods(count: number, heldMib: number): readonly Workload[] {
  return Array.from({ length: count }, (_, at) => ({ ...SCAVENGER, name: `low-${at + 1}`, heldMib }));
}

const SIX_SMALL = lowPods(6, 100);
const THREE_LEVELS = [...lowPods(3, 110), { ...LARGE, name: 'middle', requestMib: 300, heldMib: 350 }];
const ONE_TINY_POD: readonly Workload[] = [
  ...SIX_SMALL.map((pod) => ({ ...pod, priority: undefined })),
  { ...SCAVENGER, name: 'tiny', heldMib: 12 },
];
const HELD_BY_BUDGET = [{ ...SCAVENGER, hasBudget: true }] as const;
const FOUR_SMALL = lowPods(4, 95);
const FOUR_WITH_BUDGETS = FOUR_SMALL.map((pod): Workload => ({ ...pod, hasBudget: true }));
const NOT_LOW = ALL_BUT_LARGE.filter(({ priority }) => priority !== 'low');

interface Peak {
  readonly mibPerSecond: number;
  readonly goalMib: number;
  /** MemAvailable at the start. */
  readonly leftMib: number;
}

/** These take all that is left. */
const SLOW: Peak = { mibPerSecond: 5, goalMib: 260, leftMib: 260 };
const FAST: Peak = { mibPerSecond: 40, goalMib: 320, leftMib: 300 };

/** A peak for which only the pods of low priority may go. */
function peakBeside(others: readonly Workload[], { mibPerSecond, goalMib, leftMib }: Peak): Story {
  const story = peak(mibPerSecond);
  return {
    ...story,
    pods: story.pods.map((pod) => ({ ...pod, goalMib })),
    neighbours: [...NOT_LOW, ...others],
    makeRoom: others.flatMap(({ name, priority }) => (priority === 'low' ? name : [])),
    leadMib: leftMib - THRESHOLD_MIB,
  };
}

/** The same for a pod whose main container alone has a limit. Any three of its neighbours hold less than it gains. */
function limitedPeak(size: Peak): Story {
  const story = peakBeside(lowPods(12, 30), size);
  return { ...story, pods: story.pods.map((pod) => ({ ...pod, limitMib: 600, hasOtherContainers: true })) };
}

/** A peak that takes all that is left, beside a Deployment of low priority whose pods go through the scheduler. */
function peakBesideDeployment(replicas: number, heldMib: number, mibPerSecond: number): Story {
  const low = {
    ...SCAVENGER,
    name: 'low',
    owner: 'Deployment',
    isScheduled: true,
    replicas,
    heldMib,
  } as const;
  return { ...peakBeside([low], { ...FAST, mibPerSecond }), holdMs: 90_000 };
}

/** Every container of a Deployment leaks, beside neighbours of the default priority. */
function comeback(setting: Pick<Workload, 'delaySeconds' | 'priority'>): Story {
  const load = { kind: 'leak', requestMib: 128, heldMib: 100, mibPerSecond: 30 } as const;
  return {
    aim: 'loop',
    pods: [{ ...LEAKER, ...load, owner: 'Deployment', isScheduled: true, ...setting }],
    neighbours: NEIGHBOURS.map((one) => ({ ...one, priority: undefined })),
    leadMib: 300,
    timeoutMs: 360_000,
    runs: 1,
  };
}

export const STORIES = {
  steady: { ...STEADY, runs: 20 },
  unpaced: { ...STEADY, pods: [{ ...LEAKER, mibPerSecond: UNPACED }], leadMib: 700, runs: 20 },
  slow: {
    ...STEADY,
    pods: [{ ...LEAKER, kind: 'leak', mibPerSecond: 10, heldMib: 128, preStop: 'quick' }],
    leadMib: 40,
    also: 'SIGTERM and preStop',
  },
  'pre-stop': { ...STEADY, pods: [{ ...LEAKER, preStop: 'long' }] },
  several: { ...STEADY, pods: [1, 2, 3].map((n) => ({ ...LEAKER, name: `leaker-${n}` })), leadMib: 600 },
  deployment: { ...STEADY, pods: [{ ...LEAKER, owner: 'Deployment' }] },
  job: { ...STEADY, pods: [{ ...LEAKER, owner: 'Job' }], also: 'DisruptionTarget' },
  budget: {
    ...STEADY,
    aim: 'spare',
    pods: [{ ...LEAKER, owner: 'Deployment', hasBudget: true }],
    also: 'frozen once',
  },
  stall: {
    ...STEADY,
    aim: 'spare',
    pods: [
      { ...LEAKER, owner: 'Deployment', hasBudget: true, requestMib: 128, heldMib: 600, mibPerSecond: 30 },
    ],
    neighbours: ALL_BUT_LARGE.filter(({ limitMib }) => limitMib !== undefined),
    leadMib: 20,
  },
  kubepods: { ...STEADY, limit: 'kubepods' },
  'kubepods-unpaced': {
    ...STEADY,
    pods: [{ ...LEAKER, mibPerSecond: UNPACED }],
    leadMib: 400,
    limit: 'kubepods',
  },
  priority: { ...STEADY, pods: [SERVICE] },
  creeping: CREEPING,
  swinging: { ...CREEPING, pods: [{ ...SERVICE, mibPerSecond: 4 }], neighbours: SWINGING },
  newcomer: { ...STEADY, pods: [SERVICE], leadMib: 100, neighbours: ALL_BUT_LARGE, newcomer: LARGE },
  hidden: { ...STEADY, pods: [SERVICE], leadMib: 100, hiddenMib: 150 },
  'within-request': { ...STEADY, pods: [{ ...SERVICE, heldMib: 200, mibPerSecond: 30 }], leadMib: 140 },
  // The limit would fit if the neighbours of lower priority gave up what they hold beyond their requests.
  limited: { ...STEADY, pods: [{ ...SERVICE, limitMib: 1150 }], runs: 1 },
  jvm: { ...CREEPING, neighbours: [...ALL_BUT_LARGE, JVM], runs: 1 },
  // When the whole node is short, this kernel's reclaim can slow a leak so much that it needs no freeze.
  'paused-api': {
    ...STEADY,
    pods: [SERVICE],
    limit: 'kubepods',
    apiPauseMs: 4000,
    also: 'held frozen',
    runs: 1,
  },
  returning: { ...STEADY, pods: [{ ...SERVICE, mibPerSecond: 30 }], leadMib: 100, rounds: 3 },
  comeback: comeback({ delaySeconds: 10 }),
  'comeback-high': comeback({ delaySeconds: 0, priority: 'high' }),
  'slow-peak': peak(4),
  'slow-peak-limited': peak(4, 700),
  'fast-peak': peak(40),
  'fast-peak-limited': peak(40, 700),
  'slow-small-pods': peakBeside(SIX_SMALL, SLOW),
  'fast-small-pods': peakBeside(SIX_SMALL, FAST),
  'slow-replaced': peakBesideDeployment(6, 100, 10),
  'fast-replaced': peakBesideDeployment(6, 100, 40),
  'large-replaced': peakBesideDeployment(1, 600, 40),
  'slow-sidecar': limitedPeak(SLOW),
  'fast-sidecar': limitedPeak(FAST),
  'slow-levels': peakBeside(THREE_LEVELS, SLOW),
  'fast-levels': peakBeside(THREE_LEVELS, FAST),
  'slow-peak-budget': peakBeside(HELD_BY_BUDGET, SLOW),
  'fast-peak-budget': peakBeside(HELD_BY_BUDGET, FAST),
  outgrown: {
    ...peakBeside([{ ...SCAVENGER, heldMib: 250, hasBudget: true }], {
      mibPerSecond: 5,
      goalMib: 295,
      leftMib: 330,
    }),
    settleMs: 60_000,
  },
  'four-small-pods': {
    ...peakBeside(FOUR_SMALL, { mibPerSecond: 10, goalMib: 390, leftMib: 430 }),
    settleMs: 40_000,
  },
  'step-back': peakBeside(FOUR_WITH_BUDGETS, { mibPerSecond: 40, goalMib: 295, leftMib: 300 }),
  'step-back-smaller': peakBeside(FOUR_WITH_BUDGETS, { mibPerSecond: 40, goalMib: 275, leftMib: 300 }),
  'step-back-larger': peakBeside(FOUR_WITH_BUDGETS, FAST),
  'step-back-hidden': { ...peakBeside(FOUR_WITH_BUDGETS, FAST), hiddenMib: 150 },
  'one-tiny-pod': { ...peakBeside(ONE_TINY_POD, SLOW), makeRoom: ONE_TINY_POD.map(({ name }) => name) },
  'killed-agent': { ...peakBeside([SCAVENGER], FAST), killsAgent: true },
  'slow-burst': burst(20, 32_000),
  'fast-burst': burst(100, 16_000),
  // Its file is sized at the start. It is reread for longer than the kubelet's interval.
  'hot-cache': {
    aim: 'survive',
    pods: [{ name: 'indexer', class: 'BestEffort', kind: 'read', mibPerSecond: 500, goalMib: 1500 }],
    leadMib: 400,
    cacheLeavesMib: 200,
    timeoutMs: 13_000,
  },
} as const satisfies Record<string, Story>;

export type StoryName = keyof typeof STORIES;

/** All the pods beside the story's own. */
export function neighboursOf({ neighbours = NEIGHBOURS, newcomer }: Story): readonly Workload[] {
  return newcomer === undefined ? neighbours : [...neighbours, newcomer];
}

/** One run. */
export interface Entry {
  readonly contestant: ContestantName;
  readonly story: StoryName;
  readonly seed: number;
}
