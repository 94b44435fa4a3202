import { warning } from '../../cgroup/warning.ts';
import { EXIT, Failure } from '../exit.ts';
import type { PodSnapshot } from '../model/pod.ts';
import type { Clock, PodSource, PodUpdate, SourcedSnapshot } from '../ports.ts';
import { askWithTimeout } from './polling.ts';

/** One of the sources that `auto` can take. */
export interface AutoSource {
  /** As the configuration would name it, such as `kubelet:https://127.0.0.1:10250`; it decides who can evict. */
  readonly name: string;
  /** undefined: it is not there at the moment, which is no fault. Throws Failure. */
  list(signal: AbortSignal): Promise<PodSnapshot | undefined>;
}

export interface AutoPodsOptions {
  /** The best first. */
  readonly sources: readonly AutoSource[];
  readonly everyMs: number;
  readonly deadlineMs: number;
  /** How long a source that went away is waited for before another one is taken. */
  readonly patienceMs: number;
  readonly clock: Clock;
}

/** How often it is looked whether a better source than the one in use answers. */
const BETTER_EVERY_MS = 30_000;

type Answer =
  | { readonly kind: 'taken'; readonly index: number; readonly snapshot: SourcedSnapshot }
  | Failure
  | undefined;

/**
 * The best of several sources that answers. The one that was taken is kept while it is away for a short time: a kubelet that
 * is restarted is back in seconds, and what the runtime knows of the same pods is less (no requests, no priorities), so
 * that to change over and back would change every value twice. A better one is taken as soon as it answers.
 */
export function autoPods(parts: AutoPodsOptions): PodSource {
  return {
    name: 'auto',
    list: async (signal) => {
      const answer = await best(parts, parts.sources.length, signal);
      if (answer instanceof Failure) throw answer;
      return answer?.snapshot;
    },
    watch: async (told, signal) => {
      await watch(parts, told, signal);
    },
  };
}

async function watch(
  parts: AutoPodsOptions,
  told: (news: PodUpdate) => void,
  signal: AbortSignal,
): Promise<void> {
  const { clock, everyMs } = parts;
  const inUse = new SourceInUse(parts);
  let last: string | PodSnapshot | undefined;
  const isOver = (): boolean => signal.aborted;
  while (!isOver()) {
    const askedAtMs = clock.nowMs();
    const news = await inUse.ask(signal);
    if (isOver()) return;
    const mark = markOf(news);
    if (mark !== last) told(news);
    last = mark;
    await clock.sleep(Math.max(0, everyMs - (clock.nowMs() - askedAtMs)), signal);
  }
}

/** What has to differ for somebody to be told again: the very list, or the sentence. */
function markOf(news: PodUpdate): string | PodSnapshot {
  switch (news.kind) {
    case 'pods':
      return news.snapshot;
    case 'unavailable':
      return news.failure.message;
    case 'none':
      return '';
  }
}

/** Which source is in use, and since when it has not answered. */
class SourceInUse {
  readonly #parts: AutoPodsOptions;
  #index: number | undefined;
  #goodAtMs = Number.NEGATIVE_INFINITY;
  #soughtAtMs = Number.NEGATIVE_INFINITY;
  /** As last reported, including the warnings about sources that were skipped. */
  #snapshot: SourcedSnapshot | undefined;

  constructor(parts: AutoPodsOptions) {
    this.#parts = parts;
  }

  async ask(signal: AbortSignal): Promise<PodUpdate> {
    const nowMs = this.#parts.clock.nowMs();
    const { patienceMs, sources } = this.#parts;
    const current = this.#index === undefined ? undefined : sources[this.#index];
    if (this.#index === undefined || current === undefined) return this.#takeBest(sources.length, signal);
    if (nowMs - this.#soughtAtMs >= BETTER_EVERY_MS && this.#index > 0) {
      this.#soughtAtMs = nowMs;
      const better = await this.#betterThan(this.#index, signal);
      if (better !== undefined) return better;
    }
    const answer = await askOne(current, this.#parts, signal);
    if (answer !== undefined && !(answer instanceof Failure)) return this.#keep(answer, current.name);
    if (nowMs - this.#goodAtMs > patienceMs) return this.#takeBest(sources.length, signal);
    return { kind: 'unavailable', failure: answer ?? gone(current.name) };
  }

  async #takeBest(count: number, signal: AbortSignal): Promise<PodUpdate> {
    const answer = await best(this.#parts, count, signal);
    if (answer === undefined) {
      this.#index = undefined;
      return { kind: 'none' };
    }
    if (answer instanceof Failure) return { kind: 'unavailable', failure: answer };
    return this.#take(answer);
  }

  async #betterThan(index: number, signal: AbortSignal): Promise<PodUpdate | undefined> {
    const answer = await best(this.#parts, index, signal);
    return answer === undefined || answer instanceof Failure ? undefined : this.#take(answer);
  }

  #take({ index, snapshot }: Extract<Answer, { kind: 'taken' }>): PodUpdate {
    const nowMs = this.#parts.clock.nowMs();
    this.#index = index;
    this.#goodAtMs = nowMs;
    this.#soughtAtMs = nowMs;
    this.#snapshot = snapshot;
    return { kind: 'pods', snapshot };
  }

  #keep({ pods, warnings }: PodSnapshot, source: string): PodUpdate {
    this.#goodAtMs = this.#parts.clock.nowMs();
    // The same pods stay the same value, so that nobody works through them again.
    if (this.#snapshot?.pods !== pods) this.#snapshot = { pods, warnings, source };
    return { kind: 'pods', snapshot: this.#snapshot };
  }
}

/** The first of the best `count` sources that answers; else why the best that is there does not; else undefined. */
async function best(parts: AutoPodsOptions, count: number, signal: AbortSignal): Promise<Answer> {
  const failures: Failure[] = [];
  for (const [index, source] of parts.sources.slice(0, count).entries()) {
    const answer = await askOne(source, parts, signal);
    if (answer instanceof Failure) failures.push(answer);
    else if (answer !== undefined) {
      const passedOver = failures.map(({ message }) =>
        warning('pods-source', `${message}; the pods are taken from ${source.name}`),
      );
      const warnings = [...passedOver, ...answer.warnings];
      return { kind: 'taken', index, snapshot: { pods: answer.pods, warnings, source: source.name } };
    }
  }
  return failures[0];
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
  return new Failure(EXIT.unavailable, `${name}, which the pods came from, is not there any more`);
}
