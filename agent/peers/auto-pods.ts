import { warning } from '#cgroup/warning.ts';
import { childController } from '../deadline.ts';
import { EXIT, Failure } from '../exit.ts';
import type { PodSnapshot } from '../model/pod.ts';
import type { Clock, PodSource, PodUpdate, SourcedSnapshot } from '../ports.ts';
import { askWithTimeout } from './polling.ts';

/** One of the sources that `auto` chooses from. */
export interface AutoSource {
  /** As in the configuration, such as `kubelet:https://127.0.0.1:10250`; it determines the evictor. */
  readonly name: string;
  /** undefined: the source does not exist at the moment, which is not an error. Throws Failure. */
  list(signal: AbortSignal): Promise<PodSnapshot | undefined>;
  /** Set for a source that is too costly to poll. From the first time that it is needed, its latest update is used instead. */
  readonly watch?: PodSource['watch'];
}

export interface AutoPodsOptions {
  /** The sources in order of preference. */
  readonly sources: readonly AutoSource[];
  readonly everyMs: number;
  readonly deadlineMs: number;
  /** How long to wait for an unavailable source before failing over. */
  readonly failoverAfterMs: number;
  readonly clock: Clock;
}

/** How often to probe for a better source than the current one. */
const BETTER_EVERY_MS = 30_000;
/** How often to probe after a failover, as long as the lost source is simply down. A failed connection costs nothing. */
const LOST_EVERY_MS = 3000;

type Answer =
  | { readonly kind: 'taken'; readonly index: number; readonly snapshot: SourcedSnapshot }
  | Failure
  | undefined;

/**
 * Uses the best available source. The current one is kept through a short outage: a restarted kubelet is back in seconds,
 * and the runtime knows neither requests nor priorities, so failing over and back would rewrite every limit twice. A better
 * source takes over as soon as it responds.
 */
export function autoPods(options: AutoPodsOptions): PodSource {
  return {
    name: 'auto',
    list: async (signal) => {
      const answer = await best(options, options.sources.length, signal);
      if (answer instanceof Failure) throw answer;
      return answer?.snapshot;
    },
    watch: async (onUpdate, signal) => {
      await watch(options, onUpdate, signal);
    },
  };
}

/**
 * Wraps a source so that it is used only if the manifests, which come after it, would miss a pod. Once used, it stays in use, so
 * that the choice does not flip whenever the node's last such pod comes or goes.
 */
export function lastResort(
  source: PodSource<PodSnapshot>,
  exists: () => boolean,
  manifests: AutoSource,
): AutoSource {
  let isTaken = false;
  return {
    name: source.name,
    list: async (signal) => {
      if (!exists()) return undefined;
      const listed = await source.list(signal);
      isTaken ||=
        listed.pods.some(({ isStatic }) => !isStatic) || (await manifests.list(signal)) === undefined;
      return isTaken ? listed : undefined;
    },
  };
}

async function watch(
  options: AutoPodsOptions,
  onUpdate: (update: PodUpdate) => void,
  signal: AbortSignal,
): Promise<void> {
  const { clock, everyMs } = options;
  let pause = childController(signal);
  const sources = options.sources.map((source, index) =>
    withLatestUpdate(source, signal, () => {
      inUse.hasNews(index);
      pause.abort();
    }),
  );
  const inUse = new SourceInUse({ ...options, sources });
  let last: string | PodSnapshot | undefined;
  const isOver = (): boolean => signal.aborted;
  while (!isOver()) {
    const askedAtMs = clock.nowMs();
    const update = await inUse.ask(signal);
    if (isOver()) return;
    const mark = dedupKey(update);
    if (mark !== last) onUpdate(update);
    last = mark;
    await clock.sleep(Math.max(0, everyMs - (clock.nowMs() - askedAtMs)), pause.signal);
    if (pause.signal.aborted) pause = childController(signal);
  }
}

/** Wraps a watchable source so that its `list` returns the latest update. The first `list` starts the watch. */
function withLatestUpdate(source: AutoSource, signal: AbortSignal, onUpdate: () => void): AutoSource {
  const { name, watch: startWatch } = source;
  if (startWatch === undefined) return source;
  let latest: Promise<PodUpdate> | undefined;
  return {
    name,
    list: async () => {
      latest ??= new Promise((resolve) => {
        void startWatch((update) => {
          resolve(update);
          latest = Promise.resolve(update);
          onUpdate();
        }, signal);
      });
      const update = await latest;
      if (update.kind === 'unavailable') throw update.failure;
      return update.kind === 'pods' ? update.snapshot : undefined;
    },
  };
}

/** The key for deduplicating updates: the snapshot's identity, or the error message. */
function dedupKey(update: PodUpdate): string | PodSnapshot {
  switch (update.kind) {
    case 'pods':
      return update.snapshot;
    case 'unavailable':
      return update.failure.message;
    case 'none':
      return '';
  }
}

/** Which source is in use, and since when it has not answered. */
class SourceInUse {
  readonly #options: AutoPodsOptions;
  #index: number | undefined;
  #goodAtMs = Number.NEGATIVE_INFINITY;
  /** The index of the best source that has ever been in use. */
  #bestIndex = Number.POSITIVE_INFINITY;
  #probeAtMs = Number.NEGATIVE_INFINITY;
  #hasListedPods = false;
  /** The snapshot that was last reported, including the warnings about sources that were skipped. */
  #snapshot: SourcedSnapshot | undefined;

  constructor(options: AutoPodsOptions) {
    this.#options = options;
  }

  /** Called when a watched source has sent an update. If it is better than the source in use, the next poll probes it. */
  hasNews(index: number): void {
    if (index < (this.#index ?? 0)) this.#probeAtMs = Number.NEGATIVE_INFINITY;
  }

  async ask(signal: AbortSignal): Promise<PodUpdate> {
    const nowMs = this.#options.clock.nowMs();
    const { failoverAfterMs, sources } = this.#options;
    const current = this.#index === undefined ? undefined : sources[this.#index];
    if (this.#index === undefined || current === undefined) return this.#takeBest(sources.length, signal);
    if (nowMs >= this.#probeAtMs && this.#index > 0) {
      const better = await this.#betterThan(this.#index, signal);
      if (better !== undefined) return better;
    }
    const answer = await askOne(current, this.#options, signal);
    if (answer !== undefined && !(answer instanceof Failure)) {
      const isElsewhere = answer.pods.length === 0 && (await this.#hasPodsBelow(this.#index, signal));
      return isElsewhere ? this.#takeBest(sources.length, signal) : this.#keep(answer, current.name);
    }
    if (nowMs - this.#goodAtMs > failoverAfterMs) return this.#takeBest(sources.length, signal);
    return { kind: 'unavailable', failure: answer ?? gone(current.name) };
  }

  /**
   * Whether a less preferred source has pods. This is checked only until a first pod is listed, since the pods may turn up in any
   * source, as on a host that the cluster does not know.
   */
  async #hasPodsBelow(index: number, signal: AbortSignal): Promise<boolean> {
    if (this.#hasListedPods) return false;
    const sources = this.#options.sources.slice(index + 1);
    const answer = await best({ ...this.#options, sources }, sources.length, signal);
    return answer !== undefined && !(answer instanceof Failure) && answer.snapshot.pods.length > 0;
  }

  async #takeBest(count: number, signal: AbortSignal): Promise<PodUpdate> {
    const answer = await best(this.#options, count, signal);
    if (answer === undefined) {
      this.#index = undefined;
      return { kind: 'none' };
    }
    if (answer instanceof Failure) return { kind: 'unavailable', failure: answer };
    return this.#take(answer);
  }

  async #betterThan(index: number, signal: AbortSignal): Promise<PodUpdate | undefined> {
    const { clock, everyMs } = this.#options;
    const startMs = clock.nowMs();
    const answer = await best(this.#options, index, signal);
    const isRefused = answer instanceof Failure && answer.status !== EXIT.unavailable;
    // Probe a slow source rarely, because waiting for it delays the source in use.
    const isSlow = clock.nowMs() - startMs > everyMs;
    this.#probeAtMs = startMs + (isRefused || isSlow ? BETTER_EVERY_MS : this.#probeIntervalMs(index));
    if (answer === undefined || answer instanceof Failure) return undefined;
    const wouldLosePods = answer.snapshot.pods.length === 0 && (this.#snapshot?.pods.length ?? 0) > 0;
    return wouldLosePods ? undefined : this.#take(answer);
  }

  #probeIntervalMs(index: number): number {
    return index > this.#bestIndex ? LOST_EVERY_MS : BETTER_EVERY_MS;
  }

  #take({ index, snapshot }: Extract<Answer, { kind: 'taken' }>): PodUpdate {
    const nowMs = this.#options.clock.nowMs();
    this.#index = index;
    this.#goodAtMs = nowMs;
    this.#bestIndex = Math.min(this.#bestIndex, index);
    this.#probeAtMs = nowMs + this.#probeIntervalMs(index);
    this.#snapshot = snapshot;
    this.#hasListedPods ||= snapshot.pods.length > 0;
    return { kind: 'pods', snapshot };
  }

  #keep({ pods, warnings }: PodSnapshot, source: string): PodUpdate {
    this.#goodAtMs = this.#options.clock.nowMs();
    this.#hasListedPods ||= pods.length > 0;
    // Unchanged pods keep their snapshot, so they are not processed again.
    if (this.#snapshot?.pods !== pods) this.#snapshot = { pods, warnings, source };
    return { kind: 'pods', snapshot: this.#snapshot };
  }
}

/**
 * Picks the first of the top `count` sources that lists a pod. If none does, it picks the first that responds, unless a better
 * one is down: an empty directory of manifests says nothing about the pods of a kubelet that is slow to answer. Otherwise it
 * returns the first failure, or undefined if no source exists.
 */
async function best(options: AutoPodsOptions, count: number, signal: AbortSignal): Promise<Answer> {
  const failures: Failure[] = [];
  let empty: Extract<Answer, { kind: 'taken' }> | undefined;
  for (const [index, source] of options.sources.slice(0, count).entries()) {
    const answer = await askOne(source, options, signal);
    if (answer instanceof Failure) failures.push(answer);
    if (answer === undefined || answer instanceof Failure) continue;
    const { pods } = answer;
    // Pass on the warnings of a better source with an empty list, as for a wrong node name, only if this source lacks requests.
    const ofEmpty = pods.some(({ hasUnknownRequests }) => hasUnknownRequests)
      ? (empty?.snapshot.warnings ?? [])
      : [];
    const skipped = failures.map(({ message }) =>
      warning('pods-source', `${message}; reading pods from ${source.name}`),
    );
    const snapshot = { pods, warnings: [...skipped, ...ofEmpty, ...answer.warnings], source: source.name };
    if (pods.length > 0) return { kind: 'taken', index, snapshot };
    if (!failures.some(({ status }) => status === EXIT.unavailable))
      empty ??= { kind: 'taken', index, snapshot };
  }
  return empty ?? failures[0];
}

async function askOne(
  source: AutoSource,
  { deadlineMs, clock }: AutoPodsOptions,
  signal: AbortSignal,
): Promise<PodSnapshot | undefined | Failure> {
  const list = (within: AbortSignal): Promise<PodSnapshot | undefined> => source.list(within);
  return await askWithTimeout({ name: source.name, list, deadlineMs, clock }, signal);
}

function gone(name: string): Failure {
  return new Failure(EXIT.unavailable, `the pod source ${name} is no longer available`);
}
