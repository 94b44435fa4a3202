import type { StoryName } from './stories.ts';

/** User-mode Linux is much faster than emulation, but has only one CPU. */
export const MACHINES = {
  uml: { cpus: 1, swapMib: 0, runs: 20, title: 'User-mode Linux, one CPU, no swap' },
  qemu: { cpus: 2, swapMib: 64, runs: 3, title: 'qemu, two CPUs, 64 MiB of swap' },
} as const;

export const CONTESTANTS = [
  'nodeqos',
  'nodeqos-no-lookahead',
  'nodeqos-default',
  'earlyoom',
  'oomd',
  'oomd-quick',
  'kernel',
] as const;

export type MachineName = keyof typeof MACHINES;
export type ContestantName = (typeof CONTESTANTS)[number];

/** One run. */
export interface Entry {
  readonly machine: MachineName;
  readonly story: StoryName;
  readonly contestant: ContestantName;
  readonly seed: number;
}

/** What became of a pod. Times count from the start of the story. */
export interface PodFate {
  readonly name: string;
  readonly isBystander: boolean;
  readonly hasStarted: boolean;
  readonly doneMs: number | null;
  readonly ended: { readonly atMs: number; readonly by: 'contestant' | 'kernel' | 'itself' } | null;
}

/** What the machine saw in a run. */
export interface Measurement {
  readonly pods: readonly PodFate[];
  /** The lowest MemAvailable, less the contestant's own protected page cache. */
  readonly lowestMib: number;
  /** The longest time between two samples, for which the whole machine stood still. */
  readonly longestGapMs: number;
  /** null for a contestant without a process of its own. */
  readonly cost: { readonly cpuPercent: number; readonly residentMib: number } | null;
  /** nodeqos' audit records of the run, for finding out why it lost. */
  readonly records: readonly string[];
}

/** A line of the results file. */
export interface Result extends Entry, Measurement {
  readonly hostLoad: number;
}
