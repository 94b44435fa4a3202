import type { Taint } from '#agent/model/node.ts';
import type { Pod, Toleration } from '#agent/model/pod.ts';

/** A toleration for output; empty fields are omitted. */
export interface TolerationEntry {
  readonly key?: string;
  readonly operator: string;
  readonly value?: string;
  readonly effect?: string;
  readonly tolerationSeconds?: bigint;
}

/** The deciding taint and its matching toleration, if any. */
interface TaintDecision {
  readonly taint: Taint;
  readonly toleration: TolerationEntry | null;
}

/** The effect of a node's taints on one pod, as an entry of `pods` in TaintReport. */
export interface PodTaintEntry {
  readonly namespace: string;
  readonly name: string;
  readonly schedulable: boolean;
  readonly firstUntolerated: Taint | null;
  readonly preferNoScheduleCount: number;
  readonly noExecute: 'stay' | 'evict-now' | 'evict-after';
  /** Null unless `noExecute` is `evict-after`. */
  readonly evictAfterSeconds: bigint | null;
  readonly decidedBy: TaintDecision | null;
  /** Set if the pod is already deleted. No toleration gives it more time, so `noExecute` is never `evict-after`. */
  readonly terminating?: true;
}

/**
 * Whether a toleration matches a taint (scheduler: ToleratesTaint, with the alpha comparison operators on). A toleration that the
 * API would reject matches nothing if it has an unknown operator, or tolerationSeconds with an effect other than NoExecute.
 */
export function tolerates(toleration: Toleration, taint: Taint): boolean {
  if (isMalformed(toleration)) return false;
  if (toleration.effect !== '' && toleration.effect !== taint.effect) return false;
  if (toleration.key !== '' && toleration.key !== taint.key) return false;
  switch (toleration.operator) {
    case '':
    case 'Equal':
      return toleration.value === taint.value;
    case 'Exists':
      return true;
    case 'Gt':
      return compareNumbers(taint.value, toleration.value, (a, b) => a > b);
    case 'Lt':
      return compareNumbers(taint.value, toleration.value, (a, b) => a < b);
    default:
      return false;
  }
}

/** The empty operator means Equal. */
export const TOLERATION_OPERATORS: readonly string[] = ['', 'Equal', 'Exists', 'Gt', 'Lt'];

export function isMalformed(toleration: Toleration): boolean {
  return toleration.tolerationSeconds !== undefined && !['', 'NoExecute'].includes(toleration.effect);
}

const INT64_MAX = (1n << 63n) - 1n;
const INT64_MIN = -(1n << 63n);

function compareNumbers(
  taint: string,
  toleration: string,
  holds: (a: bigint, b: bigint) => boolean,
): boolean {
  const a = strictInteger(taint);
  const b = strictInteger(toleration);
  return a !== undefined && b !== undefined && holds(a, b);
}

/** Parses a canonical decimal int64: no leading zero, plus sign or whitespace. */
export function strictInteger(text: string): bigint | undefined {
  if (!/^(0|-?[1-9][0-9]*)$/.test(text)) return undefined;
  const integer = BigInt(text);
  return integer > INT64_MAX || integer < INT64_MIN ? undefined : integer;
}

/** The effect of a node's NoExecute taints on a pod. */
export type NoExecuteOutcome = Pick<PodTaintEntry, 'noExecute' | 'evictAfterSeconds' | 'decidedBy'>;

/**
 * As in the taint-eviction-controller, each NoExecute taint uses its first matching toleration, even if a later one is
 * shorter. An untolerated taint evicts immediately; else the shortest tolerationSeconds applies (0 or less:
 * immediately); else the pod stays.
 */
export function noExecuteOutcome(pod: Pod, taints: readonly Taint[]): NoExecuteOutcome {
  const used = taints
    .filter((taint) => taint.effect === 'NoExecute')
    .map((taint) => ({
      taint,
      toleration: pod.tolerations.find((toleration) => tolerates(toleration, taint)),
    }));
  const untolerated = used.find(({ toleration }) => toleration === undefined);
  if (untolerated !== undefined) {
    return { noExecute: 'evict-now', evictAfterSeconds: null, decidedBy: decision(untolerated) };
  }
  const shortest = used.reduce<UsedToleration | undefined>(
    (least, one) => (secondsOf(one) < secondsOf(least) ? one : least),
    used[0],
  );
  if (shortest === undefined) return { noExecute: 'stay', evictAfterSeconds: null, decidedBy: null };
  const seconds = shortest.toleration?.tolerationSeconds;
  const decidedBy = decision(shortest);
  if (seconds === undefined) return { noExecute: 'stay', evictAfterSeconds: null, decidedBy };
  if (seconds <= 0n) return { noExecute: 'evict-now', evictAfterSeconds: null, decidedBy };
  return { noExecute: 'evict-after', evictAfterSeconds: seconds, decidedBy };
}

interface UsedToleration {
  readonly taint: Taint;
  readonly toleration: Toleration | undefined;
}

function secondsOf(used: UsedToleration | undefined): bigint | number {
  return used?.toleration?.tolerationSeconds ?? Number.POSITIVE_INFINITY;
}

function decision(used: UsedToleration): TaintDecision {
  return {
    taint: used.taint,
    toleration: used.toleration === undefined ? null : tolerationEntry(used.toleration),
  };
}

/** Converts a toleration for output, omitting empty fields. */
export function tolerationEntry(toleration: Toleration): TolerationEntry {
  return {
    ...(toleration.key === '' ? {} : { key: toleration.key }),
    operator: toleration.operator === '' ? 'Equal' : toleration.operator,
    ...(toleration.value === '' ? {} : { value: toleration.value }),
    ...(toleration.effect === '' ? {} : { effect: toleration.effect }),
    tolerationSeconds: toleration.tolerationSeconds,
  };
}
