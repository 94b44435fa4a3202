// Only explanations depend on these fields, so one of a wrong type is left out and never makes a pod unreadable.

import {
  type ContainerExit,
  type ContainerPast,
  type Disruption,
  INIT_OOM_KILLED,
} from '#agent/model/pod-status.ts';
import { instantOf } from '#agent/text/instant.ts';
import { asInteger, asRecord, asString, type PlainRecord, valueAt } from '#config/text/plain-value.ts';
import type { ObjectFields } from '../files/fields.ts';

const MAX_TEXT_LENGTH = 1024;

/** The restarts and exits in a container's status; undefined if it has neither restarted nor failed. */
export function readContainerPast(status: ObjectFields): ContainerPast | undefined {
  const restarts = Number(asInteger(status.plain('restartCount')) ?? 0n);
  const state = asRecord(status.plain('state'));
  const exit = exitIn(state);
  const exitBefore = exitIn(asRecord(status.plain('lastState')));
  const hasFailed = exit !== undefined && (exit.exitCode !== 0 || exit.reason === 'OOMKilled');
  if (restarts <= 0 && !hasFailed && exitBefore === undefined) return undefined;
  const isBackingOff = textIn(asRecord(valueAt(state, 'waiting')), 'reason') === 'CrashLoopBackOff';
  return { restarts: Math.max(0, restarts), exit, exitBefore, isBackingOff };
}

function exitIn(state: PlainRecord | undefined): ContainerExit | undefined {
  const terminated = asRecord(valueAt(state, 'terminated'));
  if (terminated === undefined) return undefined;
  const reason = textIn(terminated, 'reason');
  const isInitKilled =
    reason === 'StartError' && textIn(terminated, 'message')?.includes(INIT_OOM_KILLED) === true;
  return {
    exitCode: Number(asInteger(valueAt(terminated, 'exitCode')) ?? 0n),
    reason,
    message: isInitKilled ? INIT_OOM_KILLED : undefined,
    startedAt: timeIn(terminated, 'startedAt'),
    finishedAt: timeIn(terminated, 'finishedAt'),
  };
}

/** Why Kubernetes has ended a pod, or is ending it; undefined if its status gives no reason. */
export function readDisruption(status: ObjectFields): Disruption | undefined {
  const condition = status
    .items('conditions')
    .map(asRecord)
    .find((one) => valueAt(one, 'type') === 'DisruptionTarget' && valueAt(one, 'status') === 'True');
  const own = { reason: status.plain('reason') ?? null, message: status.plain('message') ?? null };
  const source = status.plain('phase') === 'Failed' && textIn(own, 'reason') !== undefined ? own : condition;
  const reason = textIn(source, 'reason');
  return reason === undefined
    ? undefined
    : { reason, message: textIn(source, 'message'), time: timeIn(condition, 'lastTransitionTime') };
}

function textIn(record: PlainRecord | undefined, key: string): string | undefined {
  const text = asString(valueAt(record, key));
  return text === '' ? undefined : text?.slice(0, MAX_TEXT_LENGTH);
}

/** Undefined for the Unix epoch, which is the time reported for a container that never started. */
function timeIn(record: PlainRecord | undefined, key: string): string | undefined {
  const text = textIn(record, key);
  return text !== undefined && (instantOf(text) ?? 0n) > 0n ? text : undefined;
}
