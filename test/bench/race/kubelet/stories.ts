import type { Workload } from './workloads.ts';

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
  readonly pods: readonly Workload[];
  /** How far above the threshold memory is at the start. */
  readonly leadMib: number;
  /** Where memory runs short; on the node unless stated. */
  readonly limit?: 'kubepods';
  /** What its pod's page cache leaves of the kubelet's `memory.available`. Below 100, the kubelet evicts whoever else runs. */
  readonly cacheLeavesMib?: number;
  readonly timeoutMs: number;
  /** What has to hold as well. */
  readonly also?: 'SIGTERM and preStop' | 'DisruptionTarget' | 'frozen once';
  /** Runs of `protect`, where they are more than those of the others. */
  readonly runs?: number;
}

const SMALL = { class: 'Burstable', requestMib: 16, kind: 'hold', heldMib: 24 } as const;

/**
 * On the node in every story. In the kubelet's order `bystander`, `small-low` and `large` come before a leaker. The memory of none would
 * put the shortage off for long, so none may go in its place.
 */
export const NEIGHBOURS: readonly Workload[] = [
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
  { name: 'large', class: 'Burstable', requestMib: 64, kind: 'hold', heldMib: 500 },
  { name: 'bystander', class: 'BestEffort', kind: 'hold', heldMib: 40, priority: 'low' },
  { name: 'small-low', ...SMALL, priority: 'low' },
  { name: 'small-high', ...SMALL, priority: 'high' },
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
