// The stages of one pod's eviction (state/record.ts), and the events that move it on:
//
//   decided -called-> asked -answered-> accepted -deleted-> terminating -exited-> exited
//
// Once the evictor has returned, the record is idle, and `idleRecord` derives its stage from the fields that are still set.
// Normally, `ended` leads to gone, refused or failed. `observed` then leads from gone to settled, and finally deletes the record.

import type { EvictionOrder, PendingEviction, UnfinishedEviction } from '#agent/model/eviction.ts';
import type { FreezePlan } from '#agent/model/freezing.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { EvictionPolicy } from '../state/policy.ts';
import {
  type CommonFields,
  type EvictionRecord,
  type EvictorCall,
  isDeleted,
  isUnderWay,
  type UnderWay,
} from '../state/record.ts';
import { isOverdue, nextPending, pendingEviction } from './pending.ts';
import { type AttemptEnd, failureAfter, isEvictorFailure, isForgotten, overdueFailure } from './retry.ts';

export type EvictionEvent =
  /** A tick has chosen the pod. */
  | {
      readonly kind: 'decided';
      readonly order: EvictionOrder;
      readonly place: UnfinishedEviction['place'];
      readonly atMs: number;
    }
  /** An earlier run of the agent has left the eviction in pending.json. */
  | { readonly kind: 'inherited'; readonly pending: PendingEviction; readonly atMs: number }
  /** An evictor has been called. `isAnswered` is true from the start if it needs no answer from the API server or the runtime. */
  | { readonly kind: 'called'; readonly call: EvictorCall; readonly isAnswered: boolean }
  /** The API server or the runtime has `answered` without refusing, or the API server shows the pod as `deleted`. */
  | { readonly kind: 'answered' | 'deleted'; readonly order: EvictionOrder }
  /** The API server has accepted a request, or nodeqos has stopped the pod itself. It counts even if that call was replaced. */
  | { readonly kind: 'confirmed' }
  /** The pod's containers have `exited`, or the evictor has `ended` with an outcome. */
  | {
      readonly kind: 'exited' | 'ended';
      readonly order: EvictionOrder;
      readonly end: AttemptEnd;
      readonly backOffMs: number;
    }
  /** The evictor has returned early: the eviction was `withdrawn` before any request was sent, or `interrupted` by a shutdown. */
  | { readonly kind: 'withdrawn' | 'interrupted'; readonly order: EvictionOrder }
  /** A tick has begun while the evictor is still running. */
  | {
      readonly kind: 'awaited';
      readonly isListed: boolean;
      readonly atMs: number;
      readonly backOffMs: number;
    }
  /** A tick has read the signals and the pods. */
  | {
      readonly kind: 'observed';
      readonly isListed: boolean;
      readonly observation: Observation;
      readonly policy: EvictionPolicy;
    }
  /** A tick has decided which pods to freeze for this eviction, and whether to kill its pod. */
  | { readonly kind: 'freeze-planned'; readonly freezePlan: FreezePlan | undefined };

type EventOf<Kind extends EvictionEvent['kind']> = EvictionEvent & { readonly kind: Kind };

/** The record after an event; undefined once there is nothing left to remember. */
export function recordAfterEvent(
  record: EvictionRecord | undefined,
  event: EvictionEvent,
): EvictionRecord | undefined {
  if (isSuperseded(record, event)) return record;
  switch (event.kind) {
    case 'decided':
      return decided(record, event);
    case 'inherited':
      return record?.pending ? record : inherited(record, event);
    case 'confirmed':
      return record && { ...record, isConfirmed: true };
    case 'called':
      return { ...record, stage: event.isAnswered ? 'accepted' : 'asked', call: event.call };
    case 'answered':
      return record?.stage === 'asked' ? { ...record, stage: 'accepted' } : record;
    case 'deleted':
      return isUnderWay(record) && !isDeleted(record) ? { ...record, stage: 'terminating' } : record;
    case 'exited':
      return isUnderWay(record) ? { ...record, ...afterOutcome(record, event), stage: 'exited' } : record;
    case 'ended':
      // If the containers have exited, that exit was already recorded as the outcome.
      return idleRecord(record?.stage === 'exited' ? record : { ...record, ...afterOutcome(record, event) });
    case 'withdrawn':
      return idleRecord({ freezePlan: record?.freezePlan });
    case 'interrupted':
      return idleRecord({ ...record, freezePlan: undefined });
    case 'awaited':
      return isUnderWay(record) ? awaited(record, event) : record;
    case 'observed':
      return record && changed(record, observed(record, event));
    case 'freeze-planned':
      return record && changed(record, { freezePlan: event.freezePlan });
  }
}

/** Whether an event belongs to an earlier evictor call that a more urgent eviction of the same pod has replaced. */
export function isSuperseded(record: EvictionRecord | undefined, event: EvictionEvent): boolean {
  return (
    event.kind !== 'decided' && 'order' in event && isUnderWay(record) && record.call.order !== event.order
  );
}

/** Derives the stage of a record whose evictor has returned from the fields that are still set. */
function idleRecord({
  pending,
  failure,
  backOffUntilMs,
  freezePlan,
  isConfirmed,
}: CommonFields): EvictionRecord | undefined {
  const left = { failure, backOffUntilMs, freezePlan, isConfirmed };
  if (pending !== undefined && pending.goneAtMs === undefined) return { ...left, stage: 'decided', pending };
  if (failure !== undefined)
    return { ...left, stage: failure.kind === 'refused' ? 'refused' : 'failed', failure, pending };
  if (pending !== undefined) return { ...left, stage: 'gone', pending };
  return backOffUntilMs === undefined && freezePlan === undefined ? undefined : { ...left, stage: 'settled' };
}

function changed(record: EvictionRecord, change: CommonFields): EvictionRecord | undefined {
  return isUnderWay(record) ? { ...record, ...change } : idleRecord({ ...record, ...change });
}

function decided(record: CommonFields | undefined, event: EventOf<'decided'>): EvictionRecord | undefined {
  // A terminating pod gets no second request, so the first one still counts.
  const isConfirmed = event.order.pod.terminating ? record?.isConfirmed : undefined;
  return idleRecord({ ...record, ...newAttempt(record, event), freezePlan: undefined, isConfirmed });
}

function inherited(
  record: CommonFields | undefined,
  { pending, atMs }: EventOf<'inherited'>,
): EvictionRecord | undefined {
  return idleRecord({ ...record, pending: clamped(pending, atMs), isConfirmed: pending.isConfirmed });
}

/** The record's fields for a new attempt. From now on, the pod's usage counts as about to be freed. */
function newAttempt(
  record: CommonFields | undefined,
  { order, place, atMs }: Omit<EventOf<'decided'>, 'kind'>,
): CommonFields {
  // Evicting a terminating pod again does not clear the fact that it has outlived its first eviction.
  const hasOutlived = order.pod.terminating && record?.failure?.outlived !== undefined;
  return {
    pending: { ...pendingEviction(order, atMs), unfinished: { trigger: order.trigger, place } },
    failure: hasOutlived ? record.failure : undefined,
  };
}

/** Moves stored timestamps that lie in the future back to the present. */
function clamped(pending: PendingEviction, atMs: number): PendingEviction {
  const { goneAtMs, evictedAtMs } = pending;
  return {
    ...pending,
    evictedAtMs: Math.min(evictedAtMs, atMs),
    goneAtMs: goneAtMs === undefined ? undefined : Math.min(goneAtMs, atMs),
  };
}

function afterOutcome(
  record: CommonFields | undefined,
  { order, end, backOffMs }: EventOf<'exited' | 'ended'>,
): CommonFields {
  return {
    pending: settling(record, order, end),
    failure: failureAfter(record?.failure, order, end),
    // The pod enters backoff even on success. An unreachable API server is not its fault, so the same pod is tried again.
    backOffUntilMs: isEvictorFailure(end) ? undefined : end.atMs + backOffMs,
  };
}

/**
 * The pending eviction that remains after an outcome. A successful threshold eviction stays pending a little longer, because the
 * kernel's node-wide counters lag.
 */
function settling(
  record: CommonFields | undefined,
  order: EvictionOrder,
  { outcome, atMs }: AttemptEnd,
): PendingEviction | undefined {
  if (record?.pending?.goneAtMs !== undefined) return record.pending;
  // A pod that is in backoff had timed out earlier. Its eviction becomes pending again, because its memory was freed only now.
  const late = record?.backOffUntilMs === undefined ? undefined : pendingEviction(order, atMs);
  const pending = record?.pending ?? late;
  return outcome.kind === 'gone' && pending?.shortage !== undefined
    ? { ...pending, goneAtMs: atMs }
    : undefined;
}

function awaited(before: UnderWay, event: EventOf<'awaited'>): UnderWay {
  const { atMs } = event;
  const { stage, call, freezePlan } = before;
  const isAsking = stage === 'asked' && call.isThroughApi;
  const isNewlyDeleted =
    freezePlan !== undefined && freezePlan.deletedAtMs === undefined && isDeleted(before);
  const record = {
    ...before,
    call: isAsking ? { ...call, evictedAtMs: atMs } : call,
    freezePlan: isNewlyDeleted ? { ...freezePlan, deletedAtMs: atMs } : freezePlan,
  };
  return stage === 'exited' ? record : { ...record, ...stillPending(record, event) };
}

/**
 * Keeps an eviction pending until its evictor returns, whatever the pod list shows, so that the pod is not chosen a second time.
 */
function stillPending(
  { pending, failure, call }: UnderWay,
  { isListed, atMs, backOffMs }: EventOf<'awaited'>,
): CommonFields {
  const evictedAtMs = Math.max(pending?.evictedAtMs ?? call.evictedAtMs, call.evictedAtMs);
  const isBack = pending?.goneAtMs !== undefined && isListed;
  if (pending !== undefined && !isBack) return { pending: { ...pending, evictedAtMs } };

  const order = { ...call.order, usage: pending?.usage ?? call.order.usage };
  const again = pendingEviction(order, evictedAtMs);
  // The pod was briefly missing from the pod list, so its eviction is pending again.
  if (isListed && !isOverdue(again, atMs))
    return newAttempt({ failure }, { order, place: call.place, atMs: evictedAtMs });
  const hasOutlived = isListed && failure?.outlived === undefined;
  return { backOffUntilMs: atMs + backOffMs, failure: hasOutlived ? overdueFailure(again, atMs) : failure };
}

/**
 * Tracks the pod's memory until it is freed. If the pod does not exit in time, the eviction has failed and the pod enters backoff.
 */
function observed(
  record: EvictionRecord,
  { isListed, observation, policy }: EventOf<'observed'>,
): CommonFields {
  const { atMs } = observation;
  // Forget the failure and the backoff once the pod has left the pod list. Otherwise a replacement with the same name and no UID
  // would inherit them.
  const { failure: last, backOffUntilMs: untilMs }: CommonFields = isListed ? record : {};
  const failure = last === undefined || isForgotten(last, atMs) ? undefined : last;
  if (policy.compat === 'kubelet') return { pending: undefined, failure, backOffUntilMs: undefined };

  const pending = record.pending && nextPending(record.pending, isListed, observation, policy);
  if (pending !== undefined && isOverdue(pending, atMs))
    return {
      pending: undefined,
      failure: overdueFailure(pending, atMs, failure),
      backOffUntilMs: atMs + policy.backOffMs,
    };
  return { pending, failure, backOffUntilMs: untilMs !== undefined && atMs < untilMs ? untilMs : undefined };
}
