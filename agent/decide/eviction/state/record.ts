// The record of one pod's eviction, and the queries on it. pending/advance.ts moves the record from stage to stage.

import type {
  EvictionFailure,
  EvictionOrder,
  PendingEviction,
  UnfinishedEviction,
} from '#agent/model/eviction.ts';
import type { FreezePlan, Victim } from '#agent/model/freezing.ts';

export type EvictionRecord = IdleRecord | UnderWay;

/** A record for which no evictor is running. */
type IdleRecord = CommonFields &
  /** The pod was chosen, perhaps by an earlier run of the agent, and no evictor has been called yet. */
  (
    | { readonly stage: 'decided'; readonly pending: PendingEviction }
    /** The pod is gone, but the signal does not show the freed memory yet. */
    | { readonly stage: 'gone'; readonly pending: PendingEviction }
    /**
     * The memory has been freed. The record stays for a freeze, or for a backoff, since a stale pod list may still contain the
     * pod.
     */
    | { readonly stage: 'settled'; readonly pending?: undefined }
    /** `refused`: by a budget or a webhook. `failed`: the request did not get through, or the pod kept running after it. */
    | { readonly stage: 'refused' | 'failed'; readonly failure: EvictionFailure }
  );

/** An evictor has been called, and has not returned. */
export interface UnderWay extends CommonFields {
  /**
   * `asked`: the request is unanswered, and no other request is sent. `accepted`: the request can no longer be refused.
   * `terminating`: the API server shows the deletion. `exited`: the pod's containers have exited.
   */
  readonly stage: 'asked' | 'accepted' | 'terminating' | 'exited';
  readonly call: EvictorCall;
}

/** The fields that a record can have at any stage. */
export interface CommonFields {
  /** Set while the pod's usage counts as about to be freed. This is the part that pending.json stores. */
  readonly pending?: PendingEviction;
  /** How the last attempt failed. During a new attempt, it is kept only if the pod has outlived an accepted eviction. */
  readonly failure?: EvictionFailure;
  readonly backOffUntilMs?: number;
  /** The API server has accepted the request, or nodeqos has stopped the pod itself. */
  readonly isConfirmed?: true;
  /** Set if pods may be frozen for this eviction, and its pod killed. */
  readonly freezePlan?: FreezePlan;
}

export interface EvictorCall {
  readonly order: EvictionOrder;
  readonly place: UnfinishedEviction['place'];
  /** When the pod's grace period began. For an eviction through the API, that is when the request was last seen unanswered. */
  readonly evictedAtMs: number;
  readonly startedAtMs: number;
  readonly isThroughApi: boolean;
}

/** The records by `podKey`. The one that was last decided or ended comes last. */
export type EvictionRecords = ReadonlyMap<string, EvictionRecord>;

interface State {
  readonly evictions: EvictionRecords;
}

export function isUnderWay(record: EvictionRecord | undefined): record is UnderWay {
  return record !== undefined && 'call' in record;
}

/** Whether the API server has shown the pod as terminating during this call. */
export function isDeleted(record: EvictionRecord | undefined): boolean {
  return record?.stage === 'terminating' || record?.stage === 'exited';
}

/** The eviction whose request is still unanswered. */
export function unansweredEviction({ evictions }: State): EvictionOrder | undefined {
  return [...evictions.values()].filter(isUnderWay).find(({ stage }) => stage === 'asked')?.call.order;
}

/** The evictions whose resources are not freed yet. */
export function pendingEvictions({ evictions }: State): readonly PendingEviction[] {
  return [...evictions.values()].flatMap(({ pending }) => pending ?? []);
}

/** The pending evictions as pending.json stores them. */
export function evictionsToStore({ evictions }: State): readonly PendingEviction[] {
  return [...evictions.values()].flatMap((record) => {
    const { pending, isConfirmed } = record;
    if (pending === undefined) return [];
    if (pending.goneAtMs === undefined) return { ...pending, isConfirmed };
    return { ...pending, isConfirmed, awaitsOutcome: isUnderWay(record) || undefined };
  });
}

/** The pending evictions whose pod is gone or whose request has been answered. */
export function acceptedEvictions({ evictions }: State): readonly PendingEviction[] {
  const isAccepted = (record: EvictionRecord): boolean =>
    record.pending?.goneAtMs !== undefined || (isUnderWay(record) && record.stage !== 'asked');
  return [...evictions.values()].filter(isAccepted).flatMap(({ pending }) => pending ?? []);
}

export function pendingOf(key: string, { evictions }: State): PendingEviction | undefined {
  return evictions.get(key)?.pending;
}

export function failureOf(key: string, { evictions }: State): EvictionFailure | undefined {
  return evictions.get(key)?.failure;
}

/** Each pod's last failed attempt, with the pod's key. */
export function failuresIn({ evictions }: State): readonly (readonly [string, EvictionFailure])[] {
  return [...evictions].flatMap(([key, { failure }]) => (failure ? [[key, failure] as const] : []));
}

export function isConfirmed(key: string, { evictions }: State): boolean {
  return evictions.get(key)?.isConfirmed === true;
}

export function isInBackoff(key: string, { evictions }: State): boolean {
  return evictions.get(key)?.backOffUntilMs !== undefined;
}

/** The evictions for which pods may be frozen and killed. */
export function victimsIn({ evictions }: State): readonly Victim[] {
  return [...evictions.values()].flatMap(({ stage, freezePlan }) =>
    freezePlan ? { ...freezePlan, progress: PROGRESS_AT[stage] } : [],
  );
}

/**
 * A victim's progress at each stage. An accepted request is not enough for a kill: the pod must be terminating. Once an eviction
 * has ended, only a volume's unmount can remain.
 */
const PROGRESS_AT: Readonly<Record<EvictionRecord['stage'], Victim['progress']>> = {
  decided: 'undeleted',
  asked: 'undeleted',
  accepted: 'undeleted',
  terminating: 'terminating',
  exited: 'exited',
  gone: 'over',
  settled: 'over',
  refused: 'over',
  failed: 'over',
};
