import type { EvictionOrder, TaintTrigger, WithheldForTaint } from '#agent/model/eviction.ts';
import type { Taint } from '#agent/model/node.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { WaitingForTaint } from '#agent/model/tick.ts';
import { byNumber, byText, orderedBy } from '#agent/text/ordered-by.ts';
import { defined } from '#config/text/defined.ts';
import { deletionGraceSeconds } from '../eviction/grace.ts';
import { podKey } from '../eviction/state/state.ts';
import type { Context } from '../eviction/verdict/context.ts';
import type { SkipReason } from '../eviction/verdict/reasons.ts';
import { withheldFor } from '../eviction/verdict/reasons.ts';
import { skipReasonOf } from '../eviction/verdict/verdict.ts';
import { isFinished, podName } from '../pods/pod.ts';
import { taintText } from './taint.ts';
import { noExecuteOutcome } from './tolerations.ts';

/** NoExecute eviction deadlines by pod, in monotonic milliseconds. */
export interface TaintEvictionState {
  readonly deadlinesMs: ReadonlyMap<string, number>;
}

/** The node's taints and pods at one tick. */
export interface TaintObservation {
  readonly atMs: number;
  readonly taints: readonly Taint[];
  readonly pods: readonly Pod[];
}

/** The next state, and the pods due for eviction. */
export interface TaintDeadlineUpdate {
  readonly state: TaintEvictionState;
  /** Past their deadline and not terminating: longest overdue first, then by namespace and name. */
  readonly due: readonly Pod[];
}

export const NO_TAINT_EVICTIONS: TaintEvictionState = { deadlinesMs: new Map() };

const MS_PER_SECOND = 1000;

/**
 * Updates NoExecute deadlines as the taint-eviction-controller does. tolerationSeconds run from when the pod is first
 * seen to need them, not from when the taint was added. A deadline ignores later changes to finite tolerations. It is
 * dropped when no NoExecute taint remains or all are tolerated indefinitely, and moves to now when one is not tolerated
 * at all. Deleted and finished pods are forgotten.
 */
export function updateTaintDeadlines(
  state: TaintEvictionState,
  observation: TaintObservation,
): TaintDeadlineUpdate {
  const { atMs, taints, pods } = observation;
  const deadlinesMs = new Map<string, number>();
  const due: { readonly pod: Pod; readonly deadlineMs: number }[] = [];
  for (const pod of pods) {
    const deadlineMs = deadlineOf(pod, taints, atMs, state.deadlinesMs.get(identityOf(pod)));
    if (deadlineMs === undefined) continue;
    deadlinesMs.set(identityOf(pod), deadlineMs);
    if (deadlineMs <= atMs && !pod.terminating) due.push({ pod, deadlineMs });
  }
  return { state: { deadlinesMs }, due: due.toSorted(LONGEST_OVERDUE_FIRST).map(({ pod }) => pod) };
}

/** The pods that have a deadline, earliest first. */
export function podsWithTaintDeadline(
  { deadlinesMs }: TaintEvictionState,
  pods: readonly Pod[],
): readonly WaitingForTaint[] {
  return pods
    .flatMap((pod) => {
      const deadlineMs = deadlinesMs.get(identityOf(pod));
      return deadlineMs === undefined ? [] : [{ pod, deadlineMs }];
    })
    .toSorted(LONGEST_OVERDUE_FIRST)
    .map(({ pod: { namespace, name, uid }, deadlineMs }) => ({
      namespace,
      name,
      ...defined({ uid }),
      evictAtMs: deadlineMs,
    }));
}

const LONGEST_OVERDUE_FIRST = orderedBy<{ readonly pod: Pod; readonly deadlineMs: number }>(
  byNumber(({ deadlineMs }) => deadlineMs),
  byText(({ pod }) => pod.namespace),
  byText(({ pod }) => pod.name),
  byText(({ pod }) => pod.uid ?? ''),
);

/** When the pod is to be evicted for a taint; undefined if it may stay. `scheduledMs` is the deadline set at an earlier tick. */
function deadlineOf(
  pod: Pod,
  taints: readonly Taint[],
  atMs: number,
  scheduledMs: number | undefined,
): number | undefined {
  if (isFinished(pod)) return undefined;
  const { noExecute, evictAfterSeconds, decidedBy } = noExecuteOutcome(pod, taints);
  if (noExecute === 'stay') return undefined;
  // Keep an earlier deadline, which determines the eviction order.
  if (decidedBy?.toleration === null) return Math.min(atMs, scheduledMs ?? atMs);
  return scheduledMs ?? atMs + Number(evictAfterSeconds ?? 0n) * MS_PER_SECOND;
}

/** The key of a pod's deadline. It prefers the UID, so that a pod that is recreated under the same name gets a new deadline. */
function identityOf(pod: Pod): string {
  return pod.uid ?? podName(pod);
}

/** The rules for choosing among the pods that are due. */
export interface TaintChoiceRules {
  readonly taints: readonly Taint[];
  readonly context: Context;
  /** False for a pod that does not run here or has already been reported. */
  isWanted(order: EvictionOrder<TaintTrigger>): boolean;
}

/** One tick's taint eviction, and those withheld. */
export interface TaintChoice {
  /** The eviction to start, if any. A tick evicts at most one pod for a taint. */
  readonly order: EvictionOrder<TaintTrigger> | undefined;
  readonly withheld: readonly WithheldForTaint[];
  /** Whether more pods can be evicted at the next tick. */
  readonly isMoreDue: boolean;
}

/** Skip reasons that are not reported here, because the eviction's own log lines already cover them. */
const SILENT: readonly SkipReason['kind'][] = ['evicted', 'backoff', 'refused', 'retrying', 'still-there'];

/** Picks the first due pod that has no reason to be skipped. */
export function chooseForTaints(due: readonly Pod[], rules: TaintChoiceRules): TaintChoice {
  const withheld: WithheldForTaint[] = [];
  const orders: EvictionOrder<TaintTrigger>[] = [];
  for (const pod of due) {
    const order = taintOrder(pod, rules.taints);
    if (order === undefined || !rules.isWanted(order)) continue;
    const skipReason = skipReasonOf(pod, 'taint', rules.context);
    if (skipReason === undefined) orders.push(order);
    else if (!SILENT.includes(skipReason.kind))
      withheld.push({ pod, taint: order.trigger.taint, ...withheldFor(skipReason) });
  }
  return { order: orders[0], withheld, isMoreDue: orders.length > 1 };
}

/** The eviction order for the deciding taint; undefined if no taint evicts the pod. */
function taintOrder(pod: Pod, taints: readonly Taint[]): EvictionOrder<TaintTrigger> | undefined {
  const { noExecute, decidedBy } = noExecuteOutcome(pod, taints);
  if (noExecute === 'stay' || decidedBy === null) return undefined;
  const { taint, toleration } = decidedBy;
  const whose = `The node has the taint ${taintText(taint)}`;
  const message =
    toleration === null
      ? `${whose}, which the pod does not tolerate.`
      : `${whose}, and the toleration of the pod has expired.`;
  return {
    pod,
    trigger: { kind: 'taint', taint, message },
    gracePeriodSeconds: deletionGraceSeconds(pod),
    usage: undefined,
    candidates: [],
    message,
  };
}

/** Taints and pods as reread right before a taint eviction. */
export interface FreshTaints {
  readonly taints: readonly Taint[] | undefined;
  readonly pods: readonly Pod[] | undefined;
}

/**
 * Rechecks a taint eviction right before it starts, and returns a reason to cancel it, if any. It goes ahead if the pod still
 * exists, is not terminating, and a NoExecute taint still evicts it. As with the deadline, a toleration extended since then changes
 * nothing.
 */
export function recheckTaintEviction(
  { pod }: EvictionOrder<TaintTrigger>,
  fresh: FreshTaints,
): SkipReason | undefined {
  const { taints, pods } = fresh;
  const kind = 'taint-lapsed';
  if (taints === undefined || pods === undefined) return { kind, found: 'nothing' };
  const now = pods.find((one) => podKey(one) === podKey(pod));
  if (now === undefined || isFinished(now)) return { kind, found: 'gone' };
  if (now.terminating) return { kind, found: 'terminating' };
  return noExecuteOutcome(now, taints).noExecute === 'stay' ? { kind, found: 'tolerated' } : undefined;
}
