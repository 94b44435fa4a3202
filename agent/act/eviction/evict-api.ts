import type { PlainRecord } from '../../../config/text/plain-value.ts';
import { withDeadline } from '../../deadline.ts';
import { FALLBACK_AFTER_MS } from '../../decide/eviction/pending/retry.ts';
import { isStaticOrMirror } from '../../decide/pods/pod.ts';
import type { EvictionOutcome } from '../../model/eviction.ts';
import type { ApiAnswer, ApiClient } from '../../peers/api/api-client.ts';
import { asked } from '../../peers/api/api-status.ts';
import type { Clock, EvictionTarget, Evictor } from '../../ports.ts';
import { withoutFullStop } from '../../text/sentences.ts';
import {
  type EvictedPodStatus,
  readEvictedPod,
  readVerdict,
  type Verdict,
  waitsFor,
} from './api-responses.ts';

/**
 * How long a pod may take to go after its grace, as with the other evictors: a second less than what a pending release is
 * granted, so that whoever tried is the one who says that it failed.
 */
const LONGEST_DYING_MS = 29_000;
/** How long a budget is asked again at least: a hard threshold gives a grace of a second, and budgets recover in seconds. */
const SHORTEST_BUDGET_MS = 15_000;
/** Where the server does not say when to ask a budget again. */
const BUDGET_PAUSE_MS = 3000;
/** Between two looks at a pod that is on its way out. */
const FIRST_LOOK_MS = 200;
const LONGEST_LOOK_MS = 2000;
/** What the last request before a deadline still gets for its answer. */
const SHORTEST_REQUEST_MS = 500;
const MS_PER_SECOND = 1000;
const BUDGET_REMEDY =
  "eviction.budgetRefused: delete would end it, as the kubelet's own evictions ignore budgets";

/** What the API evictor works with. */
export interface ApiEvictorOptions {
  readonly client: ApiClient;
  readonly clock: Clock;
  /** What follows when a PodDisruptionBudget refuses (eviction.budgetRefused). */
  readonly budgetRefused: 'pass-over' | 'retry' | 'delete';
  /** LONGEST_DYING_MS, unless somebody waits for the end of a single tick. */
  readonly longestDyingMs?: number;
}

/**
 * Makes pods go by telling the API server: the Eviction subresource (policy/v1), which asks disruption budgets, with the grace
 * and, as a precondition, the UID, so that a pod of the same name is never touched. The pod is gone when the API has it no
 * more, or has another of its name, or says that it has ended. A grace below a second is sent as one: 0 would have the API
 * forget the pod without a word from its kubelet. One that is terminating already is only waited for. A request that fails for the
 * server's own reasons is not repeated here: whether the pod still has to be evicted is decided anew each time.
 */
export function createApiEvictor(parts: ApiEvictorOptions): Evictor {
  return { name: 'api', evict: (target, signal) => evict(parts, target, signal) };
}

async function evict(
  parts: ApiEvictorOptions,
  target: EvictionTarget,
  signal: AbortSignal,
): Promise<EvictionOutcome> {
  const { uid, namespace, name } = target.pod;
  // Encoding leaves these as they are, and in a path they would name another resource.
  if ([namespace, name].some((part) => /^\.{0,2}$/.test(part))) {
    return { kind: 'refused', why: 'no pod of an API server can have its name or namespace' };
  }
  if (uid === undefined) {
    return { kind: 'refused', why: 'it has no UID, so the API server cannot be told which pod is meant' };
  }
  if (isStaticOrMirror(target.pod)) {
    return { kind: 'refused', why: 'it is a static pod: only its manifest on the node makes it go' };
  }
  return await new ApiEviction(parts, { ...target, uid }, signal).run();
}

/** A target that the API knows. */
interface KnownTarget extends EvictionTarget {
  readonly uid: string;
}

/** What one question to the server came to: an outcome, the pod's being told, or a pause before the next. */
type Step =
  | { readonly kind: 'ended'; readonly outcome: EvictionOutcome }
  | { readonly kind: 'told' }
  | { readonly kind: 'pause'; readonly ms: number };

/** The eviction of one pod. */
class ApiEviction {
  readonly #parts: ApiEvictorOptions;
  readonly #target: KnownTarget;
  readonly #signal: AbortSignal;
  readonly #graceSeconds: number;
  readonly #startedAtMs: number;
  readonly #endMs: number;
  #isDeletion = false;
  /** Until when a fallback waits for the server's next answer. */
  #answerByMs: number;
  #refusals = 0;

  constructor(parts: ApiEvictorOptions, target: KnownTarget, signal: AbortSignal) {
    const { clock, longestDyingMs = LONGEST_DYING_MS } = parts;
    this.#parts = parts;
    this.#target = target;
    this.#signal = signal;
    this.#graceSeconds = Math.max(1, target.gracePeriodSeconds);
    this.#startedAtMs = clock.nowMs();
    this.#endMs = this.#startedAtMs + this.#graceSeconds * MS_PER_SECOND + longestDyingMs;
    this.#answerByMs = this.#startedAtMs + (target.timeoutMs ?? Number.POSITIVE_INFINITY);
  }

  async run(): Promise<EvictionOutcome> {
    const outcome = this.#target.pod.terminating ? undefined : await this.#tell();
    if (outcome !== undefined) return outcome;
    this.#answered();
    return await this.#untilGone();
  }

  /** undefined: the pod is told to end. */
  async #tell(): Promise<EvictionOutcome | undefined> {
    const { clock } = this.#parts;
    for (;;) {
      if (this.#signal.aborted) return stillThere('the agent ended before the API server had answered');
      const step = await this.#step();
      if (step.kind === 'ended') return step.outcome;
      if (step.kind === 'told') return undefined;
      await clock.sleep(step.ms, this.#signal);
    }
  }

  async #step(): Promise<Step> {
    const verdict = await this.#asked();
    if (this.#signal.aborted && verdict.kind === 'unreachable') return { kind: 'pause', ms: 0 };
    switch (verdict.kind) {
      case 'told':
        return { kind: 'told' };
      case 'gone':
        return ended({ kind: 'gone' });
      case 'refused':
      case 'unreachable':
        return ended(verdict);
      case 'budget':
        return this.#budgetStep(verdict.why, verdict.retryAfterMs);
      case 'conflict': {
        const sight = await this.#look();
        return ended(sight.kind === 'gone' ? sight : { kind: 'unreachable', why: verdict.why });
      }
    }
  }

  #budgetStep(why: string, retryAfterMs: number | undefined): Step {
    const { budgetRefused, clock } = this.#parts;
    this.#refusals += 1;
    if (budgetRefused === 'delete' && !this.#isDeletion) {
      this.#isDeletion = true;
      return { kind: 'pause', ms: 0 };
    }
    const pauseMs = Math.max(MS_PER_SECOND, retryAfterMs ?? BUDGET_PAUSE_MS);
    const longestMs = Math.max(this.#graceSeconds * MS_PER_SECOND, SHORTEST_BUDGET_MS);
    const isOver = clock.nowMs() + pauseMs > this.#startedAtMs + longestMs;
    if (budgetRefused === 'retry' && !isOver) {
      this.#answered();
      return { kind: 'pause', ms: pauseMs };
    }
    const often = this.#refusals === 1 ? '' : `, asked ${this.#refusals} times`;
    return ended({
      kind: 'refused',
      why: `a PodDisruptionBudget refuses it${often}: ${withoutFullStop(why)}; ${BUDGET_REMEDY}`,
    });
  }

  /** The server has said something about the pod. */
  #answered(): void {
    const { timeoutMs, onAnswer } = this.#target;
    if (timeoutMs !== undefined) {
      this.#answerByMs = this.#parts.clock.nowMs() + FALLBACK_AFTER_MS;
    }
    onAnswer?.();
  }

  async #asked(): Promise<Verdict> {
    const { client } = this.#parts;
    const [answer, what] = this.#isDeletion
      ? ([await this.#request('DELETE', '', this.#deletion()), { verb: 'delete', resource: 'pods' }] as const)
      : ([
          await this.#request('POST', '/eviction', this.#eviction()),
          { verb: 'create', resource: 'pods/eviction' },
        ] as const);
    return typeof answer === 'string'
      ? { kind: 'unreachable', why: answer }
      : readVerdict(answer, { client, ...what });
  }

  #eviction(): PlainRecord {
    const { namespace, name } = this.#target.pod;
    const { gracePeriodSeconds, preconditions } = this.#options();
    return {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name, namespace },
      deleteOptions: { gracePeriodSeconds, preconditions },
    };
  }

  #deletion(): PlainRecord {
    return { apiVersion: 'v1', kind: 'DeleteOptions', ...this.#options() };
  }

  #options(): { readonly gracePeriodSeconds: number; readonly preconditions: PlainRecord } {
    return { gracePeriodSeconds: this.#graceSeconds, preconditions: { uid: this.#target.uid } };
  }

  async #untilGone(): Promise<EvictionOutcome> {
    const { clock } = this.#parts;
    let pauseMs = FIRST_LOOK_MS;
    for (;;) {
      const sight = await this.#look();
      if (sight.kind === 'gone') return sight;
      if (sight.kind === 'there') this.#answered();
      const waitedMs = clock.nowMs() - this.#startedAtMs;
      const leftMs = Math.min(this.#endMs, this.#answerByMs) - clock.nowMs();
      if (this.#signal.aborted)
        return stillThere('it was told to end, and the agent ended before it was gone');
      if (leftMs <= 0) {
        const why = waitsFor(sight, waitedMs);
        return sight.kind === 'unknown' ? { kind: 'unreachable', why, wasAccepted: true } : stillThere(why);
      }
      await clock.sleep(Math.min(pauseMs, leftMs), this.#signal);
      pauseMs = Math.min(pauseMs * 2, LONGEST_LOOK_MS);
    }
  }

  async #look(): Promise<EvictedPodStatus> {
    const answer = await this.#request('GET', '');
    return typeof answer === 'string'
      ? { kind: 'unknown', why: answer }
      : readEvictedPod(answer, this.#target.uid, {
          client: this.#parts.client,
          verb: 'get',
          resource: 'pods',
        });
  }

  /** The answer, or why there is none. */
  async #request(method: string, end: string, body?: PlainRecord): Promise<ApiAnswer | string> {
    const { namespace, name } = this.#target.pod;
    const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/pods/${encodeURIComponent(name)}${end}`;
    const sent = body === undefined ? {} : { body };
    const { client, clock } = this.#parts;
    if (this.#target.timeoutMs === undefined)
      return await asked(client.request(method, path, sent, this.#signal));
    const ms = Math.max(SHORTEST_REQUEST_MS, this.#answerByMs - clock.nowMs());
    return await withDeadline({ clock, ms, parent: this.#signal }, async (over) => {
      const answer = await asked(client.request(method, path, sent, over));
      return typeof answer === 'string' && over.aborted ? `${client.name} did not answer in time` : answer;
    });
  }
}

function ended(outcome: EvictionOutcome): Step {
  return { kind: 'ended', outcome };
}

function stillThere(why: string): EvictionOutcome {
  return { kind: 'still-there', why };
}
