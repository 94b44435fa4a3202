import type { EvictionPolicy } from '#agent/decide/eviction/state/policy.ts';
import type { EvictionOrder, EvictionOutcome, RecentEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import { nameOf } from './pod-rules.ts';

/** One call of an evictor. */
export interface Attempt {
  readonly startedAtMs: number;
  readonly isFallback: boolean;
}

/** Both memory signals are about one resource. */
export function resourceOf(signal: string): string {
  return signal.replace('allocatableMemory', 'memory');
}

/** A budget is asked again when it says so, for the grace period and at least 15 s. */
function budgetRetry({ retry, gracePeriodSeconds }: EvictionOrder, outcome: EvictionOutcome, atMs: number) {
  if (outcome.kind !== 'refused' || outcome.budget === undefined) return undefined;
  const delayMs = Math.max(1000, outcome.budget.retryAfterMs ?? 3000);
  const isInTime = (retry?.attempt ?? 1) * delayMs <= Math.max(15, gracePeriodSeconds) * 1000;
  return isInTime ? { retryAtMs: atMs + delayMs } : undefined;
}

function isHardMemory({ cause }: EvictionOrder): boolean {
  return (
    cause.kind === 'threshold' &&
    cause.threshold.type === 'hard' &&
    resourceOf(cause.threshold.signal) === 'memory.available'
  );
}

/** The reference's own memory of what holds evictions back: failed attempts, an outage, and the counts of the limits. */
export class Restraints {
  readonly failures = new Map<
    string,
    { kind: EvictionOutcome['kind']; atMs: number; retryAtMs?: number; lateSinceMs?: number }
  >();
  outage:
    | {
        name: string;
        resource: string;
        sinceMs: number;
        retryAtMs: number;
        tries: number;
        hasFallenBack: boolean;
      }
    | undefined;
  readonly unanswered = new Set<string>();
  recent: RecentEviction[];

  constructor(recent: readonly RecentEviction[]) {
    this.recent = [...recent];
  }

  begun(pod: Pod, pods: readonly Pod[], atMs: number, policy: EvictionPolicy): void {
    const key = nameOf(pod);
    if (!pod.terminating) this.failures.delete(key);
    const isSuccessor = this.#isSuccessor(pod, atMs, policy);
    const owner = ownerOf(pod);
    this.recent = this.#within(3_600_000, atMs);
    this.recent.push({
      key,
      atMs,
      isSuccessor,
      replicas: new Set(pods.map(nameOf)),
      ...(owner === undefined ? {} : { owner }),
    });
  }

  /** Returns whether the pod keeps its place in line. */
  ended(order: EvictionOrder, outcome: EvictionOutcome, atMs: number, attempt: Attempt): boolean {
    const name = nameOf(order.pod);
    const keepsPlace = outcome.kind === 'unreachable' || (attempt.isFallback && outcome.kind === 'refused');
    const wasAccepted =
      outcome.kind === 'still-there' || (outcome.kind === 'unreachable' && outcome.wasAccepted === true);
    if (outcome.kind === 'gone') this.failures.delete(name);
    else
      this.failures.set(name, {
        kind: keepsPlace ? 'unreachable' : outcome.kind,
        atMs,
        lateSinceMs: this.failures.get(name)?.lateSinceMs ?? (wasAccepted ? atMs : undefined),
        ...budgetRetry(order, outcome, atMs),
      });
    if (outcome.kind === 'refused' || (outcome.kind === 'unreachable' && outcome.wasAccepted !== true))
      this.uncount(name);
    if (attempt.isFallback) this.outage &&= { ...this.outage, retryAtMs: atMs, hasFallenBack: true };
    else if (outcome.kind === 'unreachable')
      this.#unreachable(order, outcome.retryAfterMs ?? 0, atMs, attempt);
    else if (attempt.startedAtMs >= (this.outage?.sinceMs ?? 0)) this.outage = undefined;
    return keepsPlace;
  }

  uncount(name: string): void {
    const last = this.recent.findLast(({ key }) => key === name);
    this.recent = this.recent.filter((one) => one !== last);
  }

  #unreachable(order: EvictionOrder, retryAfterMs: number, atMs: number, { startedAtMs }: Attempt): void {
    const name = nameOf(order.pod);
    const { sinceMs, tries } = this.outage ?? { sinceMs: startedAtMs, tries: 0 };
    let retryAtMs = atMs + Math.max([500, 1000, 2000, 4000][tries] ?? 5000, retryAfterMs);
    if (isHardMemory(order) && (startedAtMs - sinceMs < 15_000 || this.outage?.name !== name)) {
      retryAtMs = Math.min(retryAtMs, Math.max(atMs, sinceMs + 15_000));
    }
    const resource = order.cause.kind === 'threshold' ? resourceOf(order.cause.threshold.signal) : 'none';
    this.outage = { name, resource, sinceMs, retryAtMs, tries: tries + 1, hasFallenBack: false };
  }

  isFallbackDue(order: EvictionOrder, atMs: number): boolean {
    const { outage } = this;
    return (
      outage?.name === nameOf(order.pod) &&
      !outage.hasFallenBack &&
      isHardMemory(order) &&
      atMs - outage.sinceMs >= 15_000
    );
  }

  holdsEverybody(atMs: number, { limits }: EvictionPolicy): boolean {
    return (
      this.unanswered.size > 0 ||
      atMs < (this.outage?.retryAtMs ?? 0) ||
      this.#within(60_000, atMs).length >= limits.perMinute ||
      this.#within(3_600_000, atMs).length >= limits.perHour
    );
  }

  holdsOwnerOf(pod: Pod, atMs: number, policy: EvictionPolicy): boolean {
    const successors = this.#ofOwner(pod, atMs, policy).filter(({ isSuccessor }) => isSuccessor);
    return successors.length >= policy.limits.perOwner && this.#isSuccessor(pod, atMs, policy);
  }

  #isSuccessor(pod: Pod, atMs: number, policy: EvictionPolicy): boolean {
    return this.#ofOwner(pod, atMs, policy).some(
      ({ replicas, isSuccessor }) => !(replicas?.has(nameOf(pod)) ?? !isSuccessor),
    );
  }

  #ofOwner(pod: Pod, atMs: number, { limits }: EvictionPolicy): RecentEviction[] {
    return this.#within(limits.ownerWindowMs, atMs).filter(
      ({ owner }) => owner !== undefined && owner === ownerOf(pod),
    );
  }

  #within(windowMs: number, nowMs: number): RecentEviction[] {
    return this.recent.filter(({ atMs }) => nowMs - atMs < windowMs);
  }
}

function ownerOf({ namespace, controllerName }: Pod): string | undefined {
  return controllerName === undefined ? undefined : `ReplicaSet ${namespace}/${controllerName}`;
}
