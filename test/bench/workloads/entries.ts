import { RECOMMENDED } from '#config/nodeqos/recommended.ts';
import { type StoryName, THROTTLING_FACTOR } from './stories.ts';

/** Beside a kubelet, the default profile only logs its evictions. */
const ONLY_LOGGED = { evictor: 'dry' } as const;

const TIERED = { ...RECOMMENDED, reservationPolicy: 'TieredReservation' } as const;

/** What a user states in nodeqos.yaml. `alone` is `none` without the neighbour's use of memory. `previous` runs an earlier build. */
export const VARIANTS = {
  alone: undefined,
  none: undefined,
  kubelet: {
    mode: 'enforce',
    memoryQos: { throttlingFactor: THROTTLING_FACTOR, reservationPolicy: 'TieredReservation' },
    eviction: ONLY_LOGGED,
  },
  recommended: { mode: 'enforce', memoryQos: RECOMMENDED, eviction: ONLY_LOGGED },
  previous: { mode: 'enforce', memoryQos: RECOMMENDED, eviction: ONLY_LOGGED },
  'dry-run': { mode: 'dry-run', memoryQos: RECOMMENDED },
  factor: {
    mode: 'enforce',
    memoryQos: { ...RECOMMENDED, throttlingFactor: 0.8 },
    eviction: ONLY_LOGGED,
  },
  'keep-none': { mode: 'enforce', memoryQos: { ...RECOMMENDED, keepFree: 0 }, eviction: ONLY_LOGGED },
  tiered: { mode: 'enforce', memoryQos: TIERED, eviction: ONLY_LOGGED },
  'tiered-keep-none': { mode: 'enforce', memoryQos: { ...TIERED, keepFree: 0 }, eviction: ONLY_LOGGED },
  protect: { mode: 'enforce', profile: 'protect' },
  throttled: { mode: 'enforce', profile: 'protect', memoryQos: { throttlingFactor: THROTTLING_FACTOR } },
} as const;

export type VariantName = keyof typeof VARIANTS;
export const VARIANT_NAMES = Object.keys(VARIANTS) as VariantName[];

export const LRUS = ['classic', 'multi-generational'] as const;
export type Lru = (typeof LRUS)[number];

/** The runs of each story that a verdict needs. */
export const RUNS = 3;

/** One run. */
export interface Entry {
  readonly story: StoryName;
  readonly variant: VariantName;
  readonly lru: Lru;
  readonly round: number;
}

/** What its cgroup says of a container. Times count from the start of its program. */
export interface Observed {
  readonly peakMib: number;
  readonly cacheMib: number;
  readonly swapMib: number;
  /** The highest memory.min of its pod that a sample saw. */
  readonly highestMinMib: number;
  readonly highEvents: number;
  /** Pages of files and of swap that were reclaimed and read again. */
  readonly refaults: number;
  /** The same for its sidecar; absent without one. */
  readonly sidecarRefaults?: number;
  /** PSI's `some`. The three are null on a kernel without PSI. */
  readonly stallMs: number | null;
  /** The longest stretch for at least half of which it was stalled. */
  readonly longestStallMs: number | null;
  /** The longest of those in which it met its memory.high. */
  readonly longestThrottledMs: number | null;
  /** Its memory.high at first and after each change; null is `max`. */
  readonly highs: readonly { readonly atMs: number; readonly mib: number | null }[];
  readonly firstHighEventMs: number | null;
}

/** What the clients of a program saw. */
export interface Work {
  /** Until its fixed amount of work was done, or a leaker had died. */
  readonly jobMs?: number;
  readonly transactions?: number;
  readonly perSecond?: number;
  /** Before the neighbour's backup. */
  readonly perSecondBefore?: number;
  readonly p99Ms?: number;
  readonly failedProbesInRow?: number;
  /** Until a database answered nearly as fast as it does with all of its cache. */
  readonly recoveryMs?: number;
  /** The longest that it took to read or allocate 4Mi. */
  readonly longestPauseMs?: number;
  /** The pace at which it really grew, or read. */
  readonly mibPerSecond?: number;
}

export interface PodResult extends Observed, Work {
  readonly name: string;
  /** The pages that it reread, by the cause that the agent gave them. */
  readonly causes?: Readonly<Record<string, number>>;
  /** `limit` and `node` are the OOM killer, for its own limit and for the whole node. */
  readonly endedBy: 'limit' | 'node' | 'nodeqos' | 'itself' | null;
}

export interface Measurement {
  readonly pods: readonly PodResult[];
  /** It hung, and was not waited for. */
  readonly isCut: boolean;
  /** Why the story did not come to its end. */
  readonly failure: string | null;
  readonly tookMs: number;
  readonly lowestAvailableMib: number;
  /** How often a task of the node had to reclaim for itself: `allocstall` in /proc/vmstat. */
  readonly allocationStalls?: number;
  readonly agent: {
    readonly cpuMs: number;
    /** Null unless it was restarted. */
    readonly restartCpuMs: number | null;
    readonly kubepodsMinMib: number;
    readonly kubepodsLowMib: number;
    /** Of the agent and of systemd's services, which belong to no story. */
    readonly systemOomKills: number;
    readonly records: readonly string[];
    /** Its verdict on protection at the end; absent if it did not answer. */
    readonly verdict?: string;
    /** The code of the likely cause of its last failure; absent if there was none. */
    readonly failureCause?: string;
  } | null;
}

export interface Result extends Entry, Measurement {
  readonly hostLoad: number;
}
