import { formatDuration } from '../../../config/numbers/duration.ts';
import type { EvictionOrder, TaintCause, WithheldForTaint } from '../../model/eviction.ts';
import type { Taint } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import type { WaitingForTaint } from '../../model/tick.ts';
import { byNumber, byText, orderedBy } from '../../text/ordered-by.ts';
import { deletionGraceSeconds } from '../eviction/grace.ts';
import { type EligibilityRules, exclusionOf } from '../eviction/ranking/eligibility.ts';
import type { RecheckResult } from '../eviction/recheck.ts';
import { podKey } from '../eviction/state/state.ts';
import { isFinished, podName } from '../pods/pod.ts';
import { taintText } from './taint.ts';
import { noExecuteOutcome } from './tolerations.ts';

/** When pods have to go for the node's NoExecute taints: monotonic milliseconds by pod. */
export interface TaintEvictionState {
  readonly deadlinesMs: ReadonlyMap<string, number>;
}

/** What one look sees: the node's taints, and the pods that are on it. */
export interface TaintObservation {
  readonly atMs: number;
  readonly taints: readonly Taint[];
  readonly pods: readonly Pod[];
}

/** The next state, and who has to go now. */
export interface TaintDeadlineUpdate {
  readonly state: TaintEvictionState;
  /** Those whose time is over and that are not on their way already: the longest overdue first, then by namespace and name. */
  readonly due: readonly Pod[];
}

export const NO_TAINT_EVICTIONS: TaintEvictionState = { deadlinesMs: new Map() };

const MS_PER_SECOND = 1000;

/**
 * Decides at one look who has to go for NoExecute taints, as the taint-eviction-controller does. The time of a toleration
 * begins when the pod is first seen to need it, not when the taint was added. A deadline, once set, stands whatever finite
 * time the tolerations say later; it is dropped where no NoExecute taint is left or all are tolerated for ever, and is now
 * where one is not tolerated at all. A pod that is gone or has ended is forgotten.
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

/** Those of the pods whose time runs or is over, the first to go first. */
export function waitingForTaints(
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
      ...(uid === undefined ? {} : { uid }),
      evictAtMs: deadlineMs,
    }));
}

const LONGEST_OVERDUE_FIRST = orderedBy<{ readonly pod: Pod; readonly deadlineMs: number }>(
  byNumber(({ deadlineMs }) => deadlineMs),
  byText(({ pod }) => pod.namespace),
  byText(({ pod }) => pod.name),
  byText(({ pod }) => pod.uid ?? ''),
);

/** `scheduledMs` is the deadline that was set at an earlier look. */
function deadlineOf(
  pod: Pod,
  taints: readonly Taint[],
  atMs: number,
  scheduledMs: number | undefined,
): number | undefined {
  if (isFinished(pod)) return undefined;
  const { noExecute, evictAfterSeconds, decidedBy } = noExecuteOutcome(pod, taints);
  if (noExecute === 'stay') return undefined;
  // Whether it was overdue already decides who goes first.
  if (decidedBy?.toleration === null) return Math.min(atMs, scheduledMs ?? atMs);
  return scheduledMs ?? atMs + Number(evictAfterSeconds ?? 0n) * MS_PER_SECOND;
}

/** A pod that was made anew under its old name starts its time anew. */
function identityOf(pod: Pod): string {
  return pod.uid ?? podName(pod);
}

/** What decides who of those that are due goes. */
export interface TaintChoiceRules {
  readonly taints: readonly Taint[];
  readonly victims: EligibilityRules;
  /** Why nobody may go at this look, whoever it is; undefined where somebody may. */
  readonly because: string | undefined;
  /** Whether a pod comes into question at all: one that does not run here, or was told of already, does not. */
  isWanted(order: EvictionOrder<TaintCause>): boolean;
}

/** Who goes for a taint at one look, and who stays in spite of one. */
export interface TaintChoice {
  /** One pod at most. */
  readonly order: EvictionOrder<TaintCause> | undefined;
  readonly withheld: readonly WithheldForTaint[];
  /** Whether there are others that may go at the next look. */
  readonly isMoreDue: boolean;
}

/**
 * The first of those that are due that may be evicted. The rules are those of every eviction, but for statistics, which no
 * taint asks for. Those who are on their way, or were a moment ago, are passed over without a word.
 */
export function chooseForTaints(due: readonly Pod[], rules: TaintChoiceRules): TaintChoice {
  const withheld: WithheldForTaint[] = [];
  const orders: EvictionOrder<TaintCause>[] = [];
  for (const pod of due) {
    const order = taintOrder(pod, rules.taints);
    if (order === undefined || !rules.isWanted(order) || rules.victims.heldBack?.(pod) !== undefined)
      continue;
    const why = exclusionOf(pod, true, rules.victims) ?? rules.because;
    if (why === undefined) orders.push(order);
    else withheld.push({ pod, taint: order.cause.taint, why });
  }
  return { order: orders[0], withheld, isMoreDue: orders.length > 1 };
}

/** The eviction of a pod for the taint that decides; undefined where none has it go. */
function taintOrder(pod: Pod, taints: readonly Taint[]): EvictionOrder<TaintCause> | undefined {
  const { noExecute, decidedBy } = noExecuteOutcome(pod, taints);
  if (noExecute === 'stay' || decidedBy === null) return undefined;
  const { taint, toleration } = decidedBy;
  const whose = `The node has the taint ${taintText(taint)}`;
  const message =
    toleration === null
      ? `${whose}, which the pod does not tolerate.`
      : `${whose}, and the time for which the pod tolerates it is over.`;
  return {
    pod,
    cause: { kind: 'taint', taint, message },
    gracePeriodSeconds: deletionGraceSeconds(pod),
    usage: undefined,
    candidates: [],
    message,
  };
}

/** What is seen right before an eviction for a taint. */
export interface FreshTaints {
  readonly taints: readonly Taint[] | undefined;
  readonly pods: readonly Pod[] | undefined;
}

/**
 * Judges an eviction for a taint by what was read after it was decided, right before it is done: it stands as long as the
 * pod is there and not on its way, and a NoExecute taint still has it go. That its toleration is longer by now changes
 * nothing, as when its time began.
 */
export function recheckTaintEviction({ pod }: EvictionOrder<TaintCause>, fresh: FreshTaints): RecheckResult {
  const { taints, pods } = fresh;
  if (taints === undefined || pods === undefined) return falls('taints and pods could not be read again');
  const now = pods.find((one) => podKey(one) === podKey(pod));
  if (now === undefined || isFinished(now)) return falls('it was looked for again and is gone');
  if (now.terminating) return falls('it was looked at again and is on its way');
  return noExecuteOutcome(now, taints).noExecute === 'stay'
    ? falls('the taints were read again and let it stay')
    : { stands: true };
}

/** The taints may be others by now. */
export function outdatedTaints(maxAgeMs: number): string {
  return `the taints of the node could not be read for longer than ${formatDuration(maxAgeMs)}`;
}

function falls(why: string): RecheckResult {
  return { stands: false, why };
}
