import { MINUTE_MS } from '../../../config/numbers/duration.ts';
import type { Container, Pod } from '../../model/pod.ts';
import type { ContainerHistory, ContainerSample, WatchedContainer } from '../../model/sizing.ts';
import { byContainer, joined, MAX_CONTAINERS, mostWorthKeeping, seenOnce } from './history.ts';
import { type Growth, isGrowing, NO_NEED, needOf, nextGrowth } from './need.ts';
import { riseBetween } from './samples.ts';
import { isJob, workloadKey } from './workload.ts';

/** A moment by both clocks. */
export interface Moment {
  readonly atMs: number;
  readonly wallMs: number;
}

/** A running container as it was last noted. */
interface Noted {
  readonly key: string;
  readonly container: Container;
  readonly sample: ContainerSample;
  readonly growth: Growth;
  readonly atMs: number;
}

/** Every container is noted when the day is stored. After a longer gap the agent was stopped, which is no watching. */
const LONGEST_GAP_MS = 30 * MINUTE_MS;
/** A peak is news if it is higher by a twentieth. */
const NEWS_DIVISOR = 20n;

/** Sums the samples of containers up into the history of one day. */
export class Today {
  #histories: Map<string, ContainerHistory>;
  /** By cgroup. */
  #noted = new Map<string, Noted>();
  /** Up to when the time of each workload's container is counted: once, however many replicas it has. */
  readonly #watchedUntilMs = new Map<string, number>();
  #taken: ReadonlyMap<string, ContainerHistory>;
  #hasNews = false;

  constructor(stored: readonly ContainerHistory[]) {
    this.#histories = byContainer(stored);
    this.#taken = new Map(this.#histories);
  }

  /** Whether there was an OOM kill or a higher peak since the last `take`. */
  get hasNews(): boolean {
    return this.#hasNews;
  }

  /** Notes the containers that have changed or ended, or with `isComplete` all. */
  note(containers: readonly WatchedContainer[], now: Moment, isComplete = false): void {
    const noted = new Map<string, Noted>();
    for (const one of containers) {
      const known = this.#noted.get(one.cgroup);
      const isSame = known?.sample === one.latest && known.container === one.container;
      const untilMs = one.endedAtMs ?? (isComplete ? now.atMs : 0);
      noted.set(one.cgroup, isSame && known.atMs >= untilMs ? known : this.#note(one, known, now));
    }
    this.#noted = noted;
    if (this.#histories.size > MAX_CONTAINERS * 1.25) this.#prune();
  }

  /** `isAtOwnLimit`: the limit that it ran into was the container's. */
  noteOomKill(pod: Pod, container: Container, isAtOwnLimit: boolean, { wallMs }: Moment): void {
    const seen = seenOnce(pod, container, NO_NEED, wallMs);
    this.#add(workloadKey(seen), {
      ...seen,
      oomKills: 1,
      oomLimitBytes: isAtOwnLimit ? seen.limitBytes : undefined,
    });
  }

  /** The day so far, to be stored. */
  take(): readonly ContainerHistory[] {
    this.#prune();
    this.#taken = new Map(this.#histories);
    this.#hasNews = false;
    return [...this.#histories.values()];
  }

  /** Begins another day. The running containers are followed on. */
  startOver(stored: readonly ContainerHistory[]): void {
    this.#histories = byContainer(stored);
  }

  #note(one: WatchedContainer, known: Noted | undefined, { atMs, wallMs }: Moment): Noted {
    const { pod, container, latest } = one;
    const need = needOf(one);
    const seen = seenOnce(pod, container, need, wallMs);
    const key = known?.key ?? workloadKey(seen);
    const growth = nextGrowth(known?.growth, need.heldBytes, latest.atMs);
    const { refaultedBytes, stalledUs, highEvents } = riseBetween(known?.sample ?? latest, latest);
    const sinceMs = Math.max(known?.atMs ?? atMs, this.#watchedUntilMs.get(key) ?? 0);
    if (known !== undefined) this.#watchedUntilMs.set(key, atMs);
    const isCutShort = one.endedAtMs !== undefined && !isJob(seen) && container.type !== 'init';
    this.#add(key, {
      ...seen,
      watchedMs: atMs - sinceMs > LONGEST_GAP_MS ? 0 : Math.round(atMs - sinceMs),
      isGrowing: isGrowing(growth, need.heldBytes, isCutShort ? latest.atMs : atMs, isCutShort),
      refaultedBytes,
      stalledUs,
      highEvents,
    });
    return { key, container, sample: latest, growth, atMs };
  }

  #add(key: string, addition: ContainerHistory): void {
    const before = this.#histories.get(key);
    this.#histories.set(key, before === undefined ? addition : joined(before, addition));
    const { heldBytes = 0n, neededBytes = 0n } = this.#taken.get(key) ?? {};
    this.#hasNews ||=
      addition.oomKills > 0 ||
      addition.heldBytes > heldBytes + heldBytes / NEWS_DIVISOR ||
      addition.neededBytes > neededBytes + neededBytes / NEWS_DIVISOR;
  }

  #prune(): void {
    if (this.#histories.size > MAX_CONTAINERS)
      this.#histories = byContainer(mostWorthKeeping([...this.#histories.values()]));
    const running = new Set([...this.#noted.values()].map(({ key }) => key));
    for (const key of this.#watchedUntilMs.keys()) if (!running.has(key)) this.#watchedUntilMs.delete(key);
  }
}
