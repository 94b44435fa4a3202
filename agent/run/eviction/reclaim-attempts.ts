import {
  BUDGET_WINDOW_MS,
  decidePreEvictionReclaim,
  dryRunActions,
  type PreEvictionReclaimAction,
  type PreEvictionReclaimObservation,
  type PreEvictionReclaimProgress,
  throttledHigh,
  totalBytes,
} from '#agent/decide/eviction/pre-eviction-reclaim.ts';
import { podKey } from '#agent/decide/eviction/state/state.ts';
import { podName } from '#agent/decide/pods/pod.ts';
import { isForMemory } from '#agent/decide/signals/margins.ts';
import { availableInForce } from '#agent/decide/signals/own-pages.ts';
import type { EvictionDecision } from '#agent/model/eviction.ts';
import type { PreEvictionReclaimOutcome, ReclaimEvent } from '#agent/model/mitigation-events.ts';
import type { Readings } from '#agent/model/node.ts';
import type { CgroupIdentity, NodeReader } from '#agent/ports.ts';
import type { ReclaimResult } from '#cgroup/tree/control-port.ts';
import { PRE_EVICTION_RECLAIM_STEPS, type ReclaimSettings } from '#config/nodeqos/mitigation-settings.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { Signal } from '#config/signal.ts';
import type { ReliefPorts } from '../memory-qos/relief.ts';

/** The size of one write to memory.reclaim. A write cannot be interrupted, so up to this much is reclaimed after an attempt ends. */
const CHUNK_BYTES = 16n * MIB;

export interface ReclaimPorts extends Omit<ReliefPorts, 'plannedValues'> {
  /** One write to memory.reclaim. */
  reclaim(place: CgroupIdentity, bytes: bigint): Promise<ReclaimResult>;
}

/** An attempt to end a shortage by reclaim. Each shortage gets only one. */
interface Attempt {
  readonly startedAtMs: number;
  readonly signal: Signal;
  readonly victim: string;
  readonly availableAtStart: bigint;
  readonly exhausted: Set<string>;
  requestedBytes: bigint;
  throttle: PreEvictionReclaimProgress['throttle'];
  throttledCgroup?: string;
  hasEnded: boolean;
}

type StepResult = Pick<ReclaimEvent, 'outcome' | 'requestedBytes' | 'error'>;

/** Tries to avoid an eviction by reclaiming memory in the background, within `reclaim.maxBytes` and `reclaim.maxDuration`. */
export class ReclaimAttempts {
  readonly #ports: ReclaimPorts;
  /** Kept until no memory threshold is met, so that further evictions in the same shortage do not wait. */
  #attempt: Attempt | undefined;
  #requests: { readonly atMs: number; readonly bytes: bigint }[] = [];
  #readings: Readings = new Map();

  constructor(ports: ReclaimPorts) {
    this.#ports = ports;
  }

  /** Whether the attempt for the current shortage has ended without success. */
  get hasGivenUp(): boolean {
    return this.#attempt?.hasEnded === true;
  }

  /** Runs one round of reclaim before an eviction for `signal`. Returns whether the eviction has to wait. */
  round(
    node: PreEvictionReclaimObservation,
    signal: Signal,
    settings: ReclaimSettings,
    reader: NodeReader,
  ): boolean {
    this.#readings = node.readings;
    const attempt = this.#attempt ?? this.#begin(node, signal, settings);
    if (attempt.hasEnded) return false;
    const decision = decidePreEvictionReclaim(node, this.#progress(attempt, settings), settings);
    if (decision.kind === 'evict') {
      this.#end(decision.outcome);
      return false;
    }
    for (const action of decision.actions)
      this.#ports.temporary.queue.add(() => this.#take(attempt, action, reader.placeOf(action.pod)));
    return true;
  }

  /** Call after every decision, with or without an eviction. Ends the attempt once the shortage is over or time has run out. */
  review({ thresholds }: EvictionDecision, readings: Readings, settings: ReclaimSettings): void {
    const attempt = this.#attempt;
    if (attempt === undefined) return;
    this.#readings = readings;
    // A deferred threshold still counts as a shortage: the leak has merely paused, and no memory has been freed.
    const isBelow = thresholds.some(
      ({ threshold, met, inGrace, isDeferred }) =>
        isForMemory(threshold) && ((met === true && !inGrace) || isDeferred === true),
    );
    if (readings.has(attempt.signal) && !isBelow) {
      this.#end('cleared');
      this.#attempt = undefined;
    } else if (this.#ports.clock.nowMs() - attempt.startedAtMs >= settings.maxDurationMs) {
      this.#end('max-duration');
    }
  }

  /** Ends the attempt at a shutdown or a change of settings. Under the new settings, the same shortage gets a new attempt. */
  cancel(): void {
    this.#end('cancelled');
    this.#attempt = undefined;
  }

  /** Starts no further write, restores memory.high, and reports what was gained. */
  #end(outcome: PreEvictionReclaimOutcome): void {
    const attempt = this.#attempt;
    if (attempt === undefined || attempt.hasEnded) return;
    attempt.hasEnded = true;
    const { clock, reporter, temporary } = this.#ports;
    const { signal, victim: pod, requestedBytes, throttledCgroup } = attempt;
    if (throttledCgroup !== undefined) temporary.release(throttledCgroup, 'reclaim has ended');
    const tookMs = Math.round(clock.nowMs() - attempt.startedAtMs);
    const gainedBytes = this.#gainedBytes(attempt);
    void reporter.event({ kind: 'ladder', outcome, signal, pod, requestedBytes, gainedBytes, tookMs });
  }

  #begin(node: PreEvictionReclaimObservation, signal: Signal, settings: ReclaimSettings): Attempt {
    const attempt: Attempt = {
      startedAtMs: this.#ports.clock.nowMs(),
      signal,
      victim: podName(node.victim),
      availableAtStart: this.#availableBytes(signal) ?? 0n,
      exhausted: new Set(),
      requestedBytes: 0n,
      throttle: 'untried',
      hasEnded: false,
    };
    this.#attempt = attempt;
    const progress = { ...this.#progress(attempt, settings), isWriting: false };
    for (const action of dryRunActions(node, progress, settings))
      this.#report(action, { outcome: 'wanted', requestedBytes: action.bytes });
    if (!PRE_EVICTION_RECLAIM_STEPS.some((step) => settings[step] === 'enforce')) this.#end('dry-run');
    return attempt;
  }

  #progress(attempt: Attempt, { maxBytes }: ReclaimSettings): PreEvictionReclaimProgress {
    const nowMs = this.#ports.clock.nowMs();
    this.#requests = this.#requests.filter(({ atMs }) => nowMs - atMs < BUDGET_WINDOW_MS);
    return {
      ...attempt,
      elapsedMs: nowMs - attempt.startedAtMs,
      gainedBytes: this.#gainedBytes(attempt) ?? 0n,
      budgetBytes: maxBytes - totalBytes(this.#requests),
      isWriting: this.#ports.temporary.queue.isBusy,
    };
  }

  #gainedBytes({ signal, availableAtStart }: Attempt): bigint | null {
    const available = this.#availableBytes(signal);
    return available === undefined ? null : available - availableAtStart;
  }

  #availableBytes(signal: Signal): bigint | undefined {
    const reading = this.#readings.get(signal);
    return reading && availableInForce(reading);
  }

  async #take(
    attempt: Attempt,
    action: PreEvictionReclaimAction,
    place: CgroupIdentity | undefined,
  ): Promise<void> {
    if (attempt.hasEnded) return;
    const usage = (): bigint | undefined => place && this.#ports.reader.currentBytes(place.cgroup);
    const before = usage();
    const isThrottle = action.step === 'throttle';
    const result: StepResult =
      place === undefined
        ? { outcome: 'vanished', requestedBytes: 0n }
        : await (isThrottle ? this.#throttle(attempt, action, place) : this.#reclaim(attempt, action, place));
    if (isThrottle) attempt.throttle = result.requestedBytes > 0n ? 'applied' : 'failed';
    else if (result.outcome !== 'reclaimed') attempt.exhausted.add(podKey(action.pod));
    const after = usage();
    const freedBytes = before === undefined || after === undefined ? undefined : greatest(0n, before - after);
    this.#report(action, { ...result, freedBytes });
  }

  async #reclaim(
    attempt: Attempt,
    { bytes }: PreEvictionReclaimAction,
    place: CgroupIdentity,
  ): Promise<StepResult> {
    let requestedBytes = 0n;
    while (requestedBytes < bytes && !attempt.hasEnded) {
      const chunkBytes = least(CHUNK_BYTES, bytes - requestedBytes);
      requestedBytes += chunkBytes;
      this.#charge(attempt, chunkBytes);
      const result = await this.#ports.reclaim(place, chunkBytes);
      if (result.kind === 'failed') return { outcome: 'failed', requestedBytes, error: result.error };
      if (result.kind !== 'reclaimed') return { outcome: result.kind, requestedBytes };
    }
    return { outcome: 'reclaimed', requestedBytes };
  }

  async #throttle(
    attempt: Attempt,
    { pod, bytes }: PreEvictionReclaimAction,
    place: CgroupIdentity,
  ): Promise<StepResult> {
    const { reader, temporary, pageSizeBytes } = this.#ports;
    const currentBytes = reader.currentBytes(place.cgroup);
    const high = reader.limit(place.cgroup, 'memory.high');
    const failure = (error: string): StepResult => ({ outcome: 'failed', requestedBytes: 0n, error });
    if (currentBytes === undefined || high === undefined) return failure(`${place.cgroup} cannot be read`);
    const toBytes = throttledHigh({ currentBytes, high }, bytes, pageSizeBytes);
    if (toBytes === undefined) return { outcome: 'partial', requestedBytes: 0n };
    attempt.throttledCgroup = place.cgroup;
    this.#charge(attempt, bytes);
    const reason = `temporary: the last step before an eviction for ${attempt.signal}`;
    const owner = { namespace: pod.namespace, pod: pod.name, container: null };
    const limit = { ...place, owner, from: high, to: toBytes, reason };
    if (!(await temporary.lower(limit, () => !attempt.hasEnded)))
      return failure('memory.high was not lowered');
    const isReached = (reader.currentBytes(place.cgroup) ?? currentBytes) <= toBytes;
    return { outcome: isReached ? 'reclaimed' : 'partial', requestedBytes: bytes };
  }

  #charge(attempt: Attempt, bytes: bigint): void {
    attempt.requestedBytes += bytes;
    this.#requests.push({ atMs: this.#ports.clock.nowMs(), bytes });
  }

  #report(
    { step, pod }: PreEvictionReclaimAction,
    result: StepResult & Pick<ReclaimEvent, 'freedBytes'>,
  ): void {
    void this.#ports.reporter.event({ kind: 'reclaim', step, pod: podName(pod), ...result });
  }
}
