// Builds the audit records of an eviction. Their types come from the schema that reads them back.
import { podMemoryLimitBytes } from '#agent/decide/pods/resources.ts';
import { amountsOf } from '#agent/decide/signals/accounting.ts';
import type { AgentEvent } from '#agent/model/agent-event.ts';
import {
  type EvictionEvidence,
  type EvictionOrder,
  type EvictionOutcome,
  type EvictionTrigger,
  type FreezeReport,
  RESUMED_MESSAGE,
  type Unconfirmed,
} from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import {
  type RecordedCause,
  type RecordedEnd,
  type RecordedShortage,
  type RecordedStart,
  UNKNOWN_EVICTOR,
} from '#agent/model/recorded-eviction.ts';

type EventOf<K extends AgentEvent['kind']> = Extract<AgentEvent, { kind: K }>;
type OrderFields = Omit<RecordedStart, 'evictor'> & RecordedCause;

export function evictingFields({ order, evictor, insteadOf }: EventOf<'evicting'>): RecordedStart {
  return { ...orderFields(order), evictor, insteadOf };
}

export function nameFields({
  namespace,
  name,
  uid,
}: Pick<Pod, 'namespace' | 'name' | 'uid'>): Pick<RecordedStart, 'namespace' | 'name' | 'uid'> {
  return { namespace, name, uid: uid ?? null };
}

/** Durations are rounded to milliseconds. */
export function evictionFields({
  order,
  evictor,
  outcome,
  unconfirmed,
  reactionMs,
  graceGrantedMs,
  tookMs,
  isHandedOver,
  freezeReport,
  isOomKilled,
  isBudgetOverridden,
  warnings,
}: EventOf<'eviction'>): RecordedStart & RecordedEnd {
  return {
    ...orderFields(order),
    evictor,
    outcome: outcome.kind,
    ...whyOf(outcome),
    ...unconfirmedFields(unconfirmed),
    handedOver: isHandedOver === true ? true : undefined,
    reactionMs: reactionMs === undefined ? undefined : Math.round(reactionMs),
    tookMs: Math.round(tookMs),
    graceGrantedMs: graceGrantedMs === undefined ? undefined : Math.round(graceGrantedMs),
    ...(freezeReport === undefined ? {} : freezeFields(freezeReport)),
    oomKilled: isOomKilled === true ? true : undefined,
    budgetOverridden: isBudgetOverridden === true ? true : undefined,
    warnings,
  };
}

/**
 * The record of an eviction that an earlier run began and this run did not resume. It has fewer details: pending.json does not
 * store the ranking, the evictor or the pod's controller, and no agent measured how long the pod took to terminate.
 */
export function unresumedFields({
  pod,
  trigger,
  gracePeriodSeconds,
  outcome,
  unconfirmed,
}: EventOf<'unresumed-eviction'>): RecordedStart & RecordedEnd {
  return {
    ...nameFields(pod),
    ...triggerFields(trigger),
    gracePeriodSeconds,
    rank: [],
    message: RESUMED_MESSAGE,
    evictor: UNKNOWN_EVICTOR,
    outcome: outcome.kind,
    ...whyOf(outcome),
    ...unconfirmedFields(unconfirmed),
    unresumed: true,
  };
}

function unconfirmedFields(unconfirmed: Unconfirmed | undefined): RecordedEnd {
  return unconfirmed === undefined ? {} : { unconfirmed: true, ownReason: unconfirmed.ownReason };
}

function freezeFields({ frozenMs, killed, alsoFrozen }: FreezeReport): RecordedEnd {
  const others = alsoFrozen.map((one) => ({ ...nameFields(one.pod), frozenMs: Math.round(one.frozenMs) }));
  return {
    frozenMs: frozenMs === undefined ? undefined : Math.round(frozenMs),
    killedBecause: killed?.because,
    alsoFrozen: others.length === 0 ? undefined : others,
  };
}

function whyOf(outcome: EvictionOutcome): RecordedEnd {
  switch (outcome.kind) {
    case 'refused':
      return { why: outcome.why, withdrawn: outcome.isWithdrawn };
    case 'still-there':
    case 'unreachable':
      return { why: outcome.why };
    case 'dry-run':
      return { because: outcome.because };
    case 'gone':
      return { alreadyDeleted: outcome.wasAlreadyDeleted };
  }
}

function orderFields(order: EvictionOrder): OrderFields {
  const { pod, trigger, gracePeriodSeconds, candidates, message, evidence } = order;
  return {
    ...nameFields(pod),
    // null: the pod has no controller to recreate it.
    controller: pod.controllerKind ?? null,
    attempt: order.retry && order.retry.attempt,
    ...(trigger.kind === 'threshold' ? { memoryLimitBytes: podMemoryLimitBytes(pod) ?? undefined } : {}),
    ...triggerFields(trigger),
    ...evidenceFields(evidence),
    gracePeriodSeconds,
    rank: candidates,
    message,
  };
}

function triggerFields(trigger: EvictionTrigger): Pick<RecordedStart, 'signal' | 'taint'> & RecordedCause {
  if (trigger.kind === 'threshold') {
    const { signal, type, value } = trigger.threshold;
    return { signal, threshold: { signal, type, value }, ...amountsOf(trigger) };
  }
  const what = trigger.kind === 'taint' ? { signal: null, taint: trigger.taint } : { signal: trigger.limit };
  const withoutThreshold = { ...what, threshold: null, available: null };
  return withoutThreshold;
}

/** Field names follow NodeStatus, except for the time, which is formatted like the record's other times. */
function evidenceFields(
  evidence: EvictionEvidence = {},
): Pick<
  RecordedStart & RecordedShortage,
  'growing' | 'memAvailableBytes' | 'psi' | 'confirmedBy' | 'metSince'
> {
  const { memAvailableBytes, psi, metSinceMs, confirmedBy, growing } = evidence;
  return {
    growing,
    memAvailableBytes,
    psi,
    confirmedBy,
    metSince: metSinceMs === undefined ? undefined : new Date(metSinceMs).toISOString(),
  };
}
