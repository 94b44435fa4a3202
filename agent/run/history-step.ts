import { finishesWithin } from '../deadline.ts';
import { dayOf } from '../decide/sizing/history.ts';
import { LINGER_MS, recentHistories } from '../decide/sizing/recent.ts';
import { type ClockTimes, DailyHistory } from '../decide/sizing/today.ts';
import type { OomKill } from '../model/agent-event.ts';
import type { Lru } from '../model/node.ts';
import type { Pod } from '../model/pod.ts';
import type { ContainerHistory, PodOomCounters, WatchedContainer } from '../model/sizing.ts';
import type { Clock, HistoryStore } from '../ports.ts';
import type { EventReporter } from './event-reporter.ts';

/**
 * Today's history is saved at intervals of a quarter of the agent's uptime, within these bounds. After an OOM kill, or a peak
 * more than 5% above the saved one, the shortest interval applies.
 */
const STORE_EVERY_MS = { least: 10_000, most: 900_000 } as const;
const LAST_WRITE_MS = 500;

export interface HistoryDependencies {
  readonly clock: Clock;
  readonly reporter: Pick<EventReporter, 'reportFailure'>;
  readonly store: HistoryStore;
  readonly containers: { readonly all: readonly WatchedContainer[] };
  /** Whether the kernel uses the classic or the multi-generational LRU, which can be switched at run time. */
  lru(): Lru | undefined;
  readonly oomCounters: (pod: Pod) => PodOomCounters;
}

/**
 * The part of a tick that records each container's memory needs, for sizing requests and limits. It never waits for a disk write.
 */
export class HistoryStep {
  readonly #deps: HistoryDependencies;
  readonly #today: DailyHistory;
  readonly #startedAtMs: number;
  #day: string;
  #storedAtMs: number;
  #writing: Promise<void> | undefined;
  #pods: readonly Pod[] = [];
  /** Yesterday's history, kept until Prometheus has had time to scrape its last peaks. */
  #ended: { readonly histories: readonly ContainerHistory[]; readonly atMs: number } | undefined;

  constructor(deps: HistoryDependencies) {
    this.#deps = deps;
    this.#day = dayOf(deps.clock.wallMs());
    this.#today = new DailyHistory(deps.store.read(this.#day));
    this.#today.lru = deps.lru();
    this.#startedAtMs = deps.clock.nowMs();
    this.#storedAtMs = this.#startedAtMs;
  }

  /** `hasChanged` says whether any container may have changed since the last call. */
  run(pods: readonly Pod[], hasChanged: boolean, oomKills: readonly OomKill[]): void {
    const now = this.#now();
    this.#pods = pods;
    if (now.atMs - (this.#ended?.atMs ?? now.atMs) >= LINGER_MS) this.#ended = undefined;
    if (hasChanged) this.#today.note(this.#deps.containers.all, now);
    for (const kill of oomKills) this.#noteOomKill(kill, pods, now);
    const { least, most } = STORE_EVERY_MS;
    const everyMs = this.#today.needsSaving
      ? least
      : Math.min(Math.max((now.atMs - this.#startedAtMs) / 4, least), most);
    if (now.atMs - this.#storedAtMs >= everyMs) this.#writing ??= this.#store(now);
  }

  /** The histories that the metrics export. */
  recent(allocatableBytes: bigint | undefined): readonly ContainerHistory[] {
    const histories = [...(this.#ended?.histories ?? []), ...this.#today.histories];
    const { clock, oomCounters } = this.#deps;
    return recentHistories(histories, this.#pods, allocatableBytes, clock.wallMs(), oomCounters);
  }

  /** Saves today's history before the agent exits. */
  async close(): Promise<void> {
    const last = async (): Promise<void> => {
      await this.#writing;
      await this.#store(this.#now());
    };
    await finishesWithin(last(), LAST_WRITE_MS, this.#deps.clock);
  }

  #now(): ClockTimes {
    return { atMs: this.#deps.clock.nowMs(), wallMs: this.#deps.clock.wallMs() };
  }

  #noteOomKill(kill: OomKill, pods: readonly Pod[], now: ClockTimes): void {
    const isVictim = ({ namespace, name }: Pod): boolean =>
      namespace === kill.pod?.namespace && name === kill.pod.name;
    const pod = pods.find(isVictim) ?? this.#deps.containers.all.findLast((one) => isVictim(one.pod))?.pod;
    const container = pod?.containers.find(({ name }) => name === kill.container);
    if (pod !== undefined && container !== undefined)
      this.#today.noteOomKill(pod, container, kill.limit, now);
  }

  async #store(now: ClockTimes): Promise<void> {
    const { store, reporter, containers } = this.#deps;
    this.#storedAtMs = now.atMs;
    this.#today.lru = this.#deps.lru();
    this.#today.note(containers.all, now, true);
    const [day, histories] = [this.#day, this.#today.take()];
    this.#day = dayOf(now.wallMs);
    if (this.#day !== day) {
      this.#ended = { histories, atMs: now.atMs };
      this.#today.startOver(store.read(this.#day));
    }
    const failure = await (histories.length === 0 ? undefined : store.write(day, histories));
    this.#writing = undefined;
    await reporter.reportFailure('history', failure && `${failure}; the sizes of containers are not stored`);
  }
}
