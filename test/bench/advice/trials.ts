import type { Lru, Measurement } from '../workloads/entries.ts';

/**
 * The programs of `bench:workloads` and three more, each with a limit that it fits in. `spike` holds 200Mi for two seconds,
 * `start-peak` only for an instant at its start, and `locked` keeps 150Mi of a file locked in memory.
 */
export const LIMITS_MIB = {
  nginx: 256,
  locked: 256,
  'start-peak': 256,
  jvm: 512,
  node: 256,
  redis: 128,
  sort: 256,
  shm: 256,
  build: 256,
  sqlite: 256,
  postgres: 256,
  'pg-dump': 128,
  stream: 256,
  spike: 256,
} as const;

export type Program = keyof typeof LIMITS_MIB;
export const PROGRAMS = Object.keys(LIMITS_MIB) as Program[];

export interface Size {
  readonly requestMib: number;
  readonly limitMib: number;
}

/** `watch`: alone, under an agent in dry-run. `check`: beside a noisy neighbour, under the profile. */
export interface Trial extends Size {
  readonly program: Program;
  readonly aim: 'watch' | 'check';
  readonly lru: Lru;
}

export interface Outcome extends Omit<Measurement, 'lowestAvailableMib'> {
  /** The program's working set and the memory that cannot be reclaimed, ten times a second while it ran. */
  readonly workingSetsMib: readonly number[];
  readonly heldMib: number;
  /** What `nodeqos advise` said of it afterwards. */
  readonly advice?: {
    readonly code: string;
    readonly sentence: string;
    readonly suggested: { readonly requestBytes?: number; readonly limitBytes?: number } | null;
  };
}
