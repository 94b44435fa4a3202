import type { Lru } from '#agent/model/node.ts';
import type { OomFigures } from '#agent/model/oom.ts';
import type { Container, Pod } from '#agent/model/pod.ts';
import type { ContainerHistory, ContainerSample, WatchedContainer } from '#agent/model/sizing.ts';
import { greatest } from '#config/numbers/bytes.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import {
  byContainer,
  historyOfOneReading,
  joinHistories,
  MAX_CONTAINERS,
  mostWorthKeeping,
} from './history.ts';
import {
  isGrowingStepwise,
  NO_NEED,
  needOf,
  nextStepwiseGrowth,
  type StepwiseGrowth,
  wasGrowingAtExit,
} from './need.ts';
import { riseBetween } from './samples.ts';
import { nextReadTotal, type PageCacheReadTotal, settledBytes } from './settled-cache.ts';
import { isJob, workloadKey } from './workload.ts';

/** A moment in monotonic time and in wall-clock time. */
export interface ClockTimes {
  readonly atMs: number;
  readonly wallMs: number;
}

/** A running container as it was last added to the history. */
interface RecordedContainer {
  readonly key: string;
  readonly pod: string;
  readonly container: Container;
  readonly sample: ContainerSample;
  readonly growth: StepwiseGrowth;
  readonly readTotal: PageCacheReadTotal;
  readonly atMs: number;
}

/**
 * Every container is recorded whenever the day's history is saved. A longer gap means that the agent was stopped, and does not
 * count as watched time.
 */
const LONGEST_GAP_MS = 30 * MINUTE_MS;
/** A peak that is 5% above the saved one is worth saving early. */
const SAVE_EARLY_DIVISOR = 20n;

/** The largest page size. memory.max is rounded down to whole pages, so it can be up to this much below the declared limit. */
const LARGEST_PAGE_BYTES = 65_536n;

/** Aggregates container samples into the history of one day. */
export class DailyHistory {
  #histories: Map<string, ContainerHistory>;
  /** By cgroup. */
  #noted = new Map<string, RecordedContainer>();
  /** Until when the watched time of each workload's container has been counted. It counts once, however many replicas there are. */
  readonly #watchedUntilMs = new Map<string, number>();
  #taken: ReadonlyMap<string, ContainerHistory>;
  #needsSaving = false;
  /** The node's LRU mode; undefined while it is not known. */
  lru: Lru | undefined;

  constructor(stored: readonly ContainerHistory[]) {
    this.#histories = byContainer(stored);
    this.#taken = new Map(this.#histories);
  }

  /** Whether there was an OOM kill or a higher peak since the last `take`. */
  get needsSaving(): boolean {
    return this.#needsSaving;
  }

  get histories(): readonly ContainerHistory[] {
    return [...this.#histories.values()];
  }

  /** Adds the containers that have changed or ended to the history, or all containers if `isComplete` is set. */
  note(containers: readonly WatchedContainer[], now: ClockTimes, isComplete = false): void {
    const noted = new Map<string, RecordedContainer>();
    for (const one of containers) {
      // Ephemeral containers are for debugging, and are in no workload's template.
      if (one.container.type === 'ephemeral') continue;
      const known = this.#noted.get(one.cgroup);
      const isSame = known?.sample === one.latest && known.container === one.container;
      const untilMs = one.endedAtMs ?? (isComplete ? now.atMs : 0);
      noted.set(one.cgroup, isSame && known.atMs >= untilMs ? known : this.#note(one, known, now));
    }
    this.#noted = noted;
    if (this.#histories.size > MAX_CONTAINERS * 1.25) this.#prune();
  }

  noteOomKill(pod: Pod, container: Container, limit: OomFigures['limit'], { wallMs }: ClockTimes): void {
    if (container.type === 'ephemeral') return;
    const seen = historyOfOneReading(pod, container, NO_NEED, wallMs);
    const key = workloadKey(seen);
    const victim = [...this.#noted.values()].findLast((one) => one.key === key && one.pod === pod.name);
    const whose = whoseLimit(limit, pod, seen.limitBytes);
    if (whose === 'other') {
      this.#add(key, { ...seen, hasOtherOomKill: true });
      return;
    }
    this.#add(key, {
      ...seen,
      oomKills: 1,
      oomLimitBytes: whose === 'own' ? seen.limitBytes : undefined,
      wasCutShort: (victim !== undefined && wasGrowingAtExit(victim.growth, victim.sample.atMs)) || undefined,
    });
  }

  /** The day so far, to be stored. */
  take(): readonly ContainerHistory[] {
    this.#prune();
    this.#taken = new Map(this.#histories);
    this.#needsSaving = false;
    return this.histories;
  }

  /** Begins a new day. Running containers stay tracked. */
  startOver(stored: readonly ContainerHistory[]): void {
    this.#histories = byContainer(stored);
  }

  #note(
    one: WatchedContainer,
    known: RecordedContainer | undefined,
    { atMs, wallMs }: ClockTimes,
  ): RecordedContainer {
    const { pod, container, latest } = one;
    const need = needOf(one, this.lru);
    const seen = historyOfOneReading(pod, container, need, wallMs);
    const key = known?.key ?? workloadKey(seen);
    const growth = nextStepwiseGrowth(known?.growth, need.heldBytes, latest.atMs);
    const readTotal = nextReadTotal(known?.readTotal, one);
    const { refaultedBytes, stalledUs, highEvents } = riseBetween(known?.sample ?? latest, latest);
    const hasStart = known === undefined && one.isNew === true;
    this.#add(key, {
      ...seen,
      // Include memory.peak for a new container, since the pod list can report it only some time after its start.
      mostBytes: hasStart ? greatest(need.mostBytes ?? 0n, need.peakBytes ?? 0n) : need.mostBytes,
      settledBytes: this.lru === 'classic' ? undefined : settledBytes(readTotal, one, atMs),
      hasStart: hasStart || undefined,
      watchedMs: this.#countWatchedMs(key, known, atMs),
      ...leakEvidence(one, seen, growth, atMs),
      refaultedBytes,
      stalledUs,
      highEvents,
    });
    return { key, pod: pod.name, container, sample: latest, growth, readTotal, atMs };
  }

  /** The time since a container was last added to the history, less any of it that was already counted for another replica. */
  #countWatchedMs(key: string, known: RecordedContainer | undefined, atMs: number): number {
    const sinceMs = Math.max(known?.atMs ?? atMs, this.#watchedUntilMs.get(key) ?? 0);
    if (known !== undefined) this.#watchedUntilMs.set(key, atMs);
    return atMs - sinceMs > LONGEST_GAP_MS ? 0 : Math.round(atMs - sinceMs);
  }

  #add(key: string, addition: ContainerHistory): void {
    const before = this.#histories.get(key);
    this.#histories.set(key, before === undefined ? addition : joinHistories(before, addition));
    const { heldBytes = 0n, neededBytes = 0n, hasOtherOomKill } = this.#taken.get(key) ?? {};
    this.#needsSaving ||=
      addition.oomKills > 0 ||
      (addition.hasOtherOomKill === true && hasOtherOomKill === undefined) ||
      addition.heldBytes > heldBytes + heldBytes / SAVE_EARLY_DIVISOR ||
      addition.neededBytes > neededBytes + neededBytes / SAVE_EARLY_DIVISOR;
  }

  #prune(): void {
    if (this.#histories.size > MAX_CONTAINERS)
      this.#histories = byContainer(mostWorthKeeping([...this.#histories.values()]));
    const running = new Set([...this.#noted.values()].map(({ key }) => key));
    for (const key of this.#watchedUntilMs.keys()) if (!running.has(key)) this.#watchedUntilMs.delete(key);
  }
}

/**
 * Which limit caused an OOM kill. With `other`, the kill says nothing about the container's size, as when a resize has since
 * changed the limit.
 */
function whoseLimit(
  limit: OomFigures['limit'],
  { podLevel }: Pod,
  ownBytes: bigint | undefined,
): 'own' | 'node' | 'other' {
  if (limit === undefined || limit.of === 'inner') return 'other';
  if (limit.of === 'node' || limit.of === 'kubepods' || limit.of === 'tier') return 'node';
  // A kill at the pod's limit counts as the container's, since that limit is the sum of its containers', unless the pod has a
  // pod-level limit.
  if (ownBytes === undefined || (limit.of !== 'container' && podLevel !== undefined)) return 'other';
  return (limit.bytes ?? ownBytes) + LARGEST_PAGE_BYTES > ownBytes ? 'own' : 'other';
}

function leakEvidence(
  { pod, container, latest, endedAtMs }: WatchedContainer,
  seen: ContainerHistory,
  growth: StepwiseGrowth,
  atMs: number,
): Pick<ContainerHistory, 'isGrowing' | 'wasCutShort'> {
  const endsByItself = (isJob(seen) || container.type === 'init') && pod.disruption === undefined;
  if (endedAtMs === undefined || endsByItself)
    return { isGrowing: isGrowingStepwise(growth, atMs), wasCutShort: undefined };
  const wasGrowing = wasGrowingAtExit(growth, latest.atMs);
  // Growth within the request is no evidence of a leak: a rollout may have ended the container while it was warming up.
  const isOverRequest = growth.stepBytes > (seen.requestBytes ?? 0n);
  return { isGrowing: wasGrowing, wasCutShort: (wasGrowing && isOverRequest) || undefined };
}
