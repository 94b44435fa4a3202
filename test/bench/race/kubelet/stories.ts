import type { PodPlan } from '../plans.ts';

export const NODE_MIB = 3072;
/** So that kubepods has a limit of its own, well below the node's memory. */
export const RESERVED_MIB = 1024;
/** On this node both what `protect` derives and earlyoom's default of 10%. The kubelet's is 100. */
export const THRESHOLD_MIB = 300;

export const CONTESTANTS = ['protect', 'earlyoom', 'kubelet'] as const;
export type ContestantName = (typeof CONTESTANTS)[number];

export interface Story {
  /** What is to become of the story's pods: ended before the kernel does it, left alone, or left to the kubelet and the kernel. */
  readonly aim: 'end' | 'survive' | 'spare';
  readonly pods: readonly PodPlan[];
  /** How far above the threshold memory is at the start. */
  readonly leadMib: number;
  /** Where memory runs short; on the node unless stated. */
  readonly limit?: 'kubepods';
  /** What its pod's page cache leaves of the kubelet's `memory.available`. Below 100, the kubelet evicts whoever else runs. */
  readonly cacheLeavesMib?: number;
  readonly timeoutMs: number;
  readonly owner?: 'Deployment' | 'Job';
  readonly hasBudget?: true;
  readonly preStop?: 'quick' | 'long';
  /** What has to hold as well. */
  readonly also?: 'SIGTERM and preStop' | 'DisruptionTarget' | 'frozen once';
  /** Runs of `protect`, where they are more than those of the others. */
  readonly runs?: number;
}

/** On the node in every story. `bystander` is over its request, so it is the one that a needless eviction hits. */
export const NEIGHBOURS: readonly PodPlan[] = [
  { name: 'database', class: 'Guaranteed', requestMib: 256, limitMib: 256, kind: 'hold', heldMib: 200 },
  { name: 'web', class: 'Burstable', requestMib: 192, limitMib: 384, kind: 'hold', heldMib: 128 },
  { name: 'bystander', class: 'BestEffort', kind: 'hold', heldMib: 40 },
];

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

export const STORIES = {
  steady: { ...STEADY, runs: 20 },
  unpaced: { ...STEADY, pods: [{ ...LEAKER, mibPerSecond: UNPACED }], leadMib: 700, runs: 20 },
  slow: {
    ...STEADY,
    pods: [{ ...LEAKER, kind: 'leak', mibPerSecond: 10, heldMib: 128 }],
    leadMib: 40,
    preStop: 'quick',
    also: 'SIGTERM and preStop',
  },
  'pre-stop': { ...STEADY, preStop: 'long' },
  several: { ...STEADY, pods: [1, 2, 3].map((n) => ({ ...LEAKER, name: `leaker-${n}` })), leadMib: 600 },
  deployment: { ...STEADY, owner: 'Deployment' },
  job: { ...STEADY, owner: 'Job', also: 'DisruptionTarget' },
  budget: { ...STEADY, aim: 'spare', owner: 'Deployment', hasBudget: true, also: 'frozen once' },
  kubepods: { ...STEADY, limit: 'kubepods' },
  // Its file is sized at the start. It is reread for longer than the kubelet's interval.
  'hot-cache': {
    aim: 'survive',
    pods: [{ name: 'indexer', class: 'BestEffort', kind: 'read', mibPerSecond: 500, goalMib: 1500 }],
    leadMib: 400,
    cacheLeavesMib: 200,
    timeoutMs: 13_000,
  },
  // It looks like `steady` until it stops, 50 MiB short of the threshold.
  'near-miss': {
    aim: 'survive',
    pods: [{ ...LEAKER, name: 'starter', goalMib: 150 }],
    leadMib: 200,
    timeoutMs: 6000,
  },
} as const satisfies Record<string, Story>;

export type StoryName = keyof typeof STORIES;

/** One run. */
export interface Entry {
  readonly contestant: ContestantName;
  readonly story: StoryName;
  readonly seed: number;
}
