// Evictions that an earlier run of the agent started and did not finish. Their pods were asked to terminate, and unless the API
// server knows of it, nothing else will kill them. Only the original pod is touched, never a successor with the same name.
import { graceLeftMs } from '#agent/decide/eviction/pending/in-time.ts';
import { adoptPending } from '#agent/decide/eviction/pending/lifecycle.ts';
import { isOverdue } from '#agent/decide/eviction/pending/pending.ts';
import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import { type EvictionState, podKey } from '#agent/decide/eviction/state/state.ts';
import { withheldFor } from '#agent/decide/eviction/verdict/reasons.ts';
import { skipReasonOf } from '#agent/decide/eviction/verdict/verdict.ts';
import type { EvictionOutcome, PendingEviction } from '#agent/model/eviction.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { NodeReader } from '#agent/ports.ts';
import type { EvictionRules, PodListAt } from './rules.ts';
import type { StartedEviction } from './running.ts';

/** Replaces the original message, which is not stored. */
const RESUMED_MESSAGE = 'started by an earlier run of nodeqos that did not finish it';

const WITHDRAWN = 'the API server did not get the request of an earlier run, so this run decides again';

/** An eviction to continue; with an `outcome`, one that has ended and only needs to be recorded. */
interface ResumedEviction {
  readonly eviction: StartedEviction;
  readonly outcome?: EvictionOutcome;
}

interface ResumeContext {
  readonly state: EvictionState;
  readonly observation: Observation;
  readonly reader: NodeReader;
  readonly rules: EvictionRules;
}

/**
 * Holds the evictions that an earlier run left unfinished. They join the state with the first pod list, and resume once evictions
 * are on.
 */
export class InheritedEvictions {
  #awaitingPodList: readonly PendingEviction[];
  #awaitingResume: readonly PendingEviction[];

  constructor(pending: readonly PendingEviction[]) {
    this.#awaitingPodList = pending;
    this.#awaitingResume = pending;
  }

  /** The evictions that are not in the state yet, because there is no pod list to check them against. */
  get awaitingPodList(): readonly PendingEviction[] {
    return this.#awaitingPodList;
  }

  /** Whether no inherited eviction is waiting to be resumed. */
  get areResumed(): boolean {
    return this.#awaitingResume.length === 0;
  }

  mergeInto(state: EvictionState, list: PodListAt, policy: EvictionPolicy): EvictionState {
    const merged = adoptPending(state, this.#awaitingPodList, list, policy);
    this.#awaitingPodList = [];
    return merged;
  }

  /** Yields one at a time, so that each pod's cgroup is looked up right before its eviction continues. */
  *resume(context: ResumeContext): Generator<ResumedEviction> {
    // Evictions may have been dry-run only until now: one that has ended meanwhile is not started again.
    const stillPending = this.#awaitingResume.filter((inherited) =>
      context.state.pending.some((pending) => podKey(pending) === podKey(inherited)),
    );
    this.#awaitingResume = [];
    for (const pending of stillPending) {
      const resumed = resumeEviction(pending, context);
      if (resumed !== undefined) yield resumed;
    }
  }
}

/** Returns undefined, and leaves the eviction pending, if the pod is gone, overdue, or cannot be identified as the same pod. */
function resumeEviction(pending: PendingEviction, context: ResumeContext): ResumedEviction | undefined {
  const { atMs, pods } = context.observation;
  const { evictor } = context.rules;
  const { usage, gracePeriodSeconds, unfinished, evictedAtMs } = pending;
  const pod = pods.find((candidate) => podKey(candidate) === podKey(pending));
  if (pod === undefined || unfinished === undefined) return undefined;
  if (isOverdue(pending, atMs) || pending.goneAtMs !== undefined) return undefined;

  const place = context.reader.placeOf(pod);
  const eviction: StartedEviction = {
    order: {
      pod,
      gracePeriodSeconds,
      usage,
      candidates: [],
      message: RESUMED_MESSAGE,
      cause: unfinished.cause,
    },
    evictor,
    place,
    gracePeriodSeconds: Math.max(0, Math.ceil(graceLeftMs(pending, atMs) / 1000)),
    evictedAtMs,
    startedAtMs: atMs,
    reactionMs: undefined,
  };
  // The request never reached the API server, and the shortage may be over by now.
  if (evictor.name === 'api' && !pod.terminating)
    return { eviction: { ...eviction, isWithdrawn: true }, outcome: { kind: 'refused', why: WITHDRAWN } };
  const why = refusalReason(pod, context);
  if (why !== undefined) return { eviction, outcome: { kind: 'refused', why } };

  // The API server and the runtime find a pod by its UID, wherever its cgroup is.
  if ((evictor.name === 'api' || evictor.name === 'cri') && pod.uid !== undefined) return { eviction };
  const before = unfinished.place;
  if (before === undefined) return undefined;
  const isSame = place?.cgroup === before.cgroup && place.inode === before.inode;
  return isSame ? { eviction } : { eviction, outcome: { kind: 'gone' } };
}

/** Why the pod may no longer be evicted: an operator may have stopped the agent in order to protect it. */
function refusalReason(
  pod: Pod,
  { rules: { evictor, policy }, state, observation }: ResumeContext,
): string | undefined {
  // The API server is deleting the pod already, so resuming only means waiting.
  if (evictor.name === 'api' && pod.terminating && pod.uid !== undefined) return undefined;
  const skipReason = skipReasonOf(pod, 'resumed', { state, observation, policy });
  return skipReason && withheldFor(skipReason).why;
}
