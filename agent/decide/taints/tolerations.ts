import type { Taint } from '../../model/node.ts';
import type { Pod, Toleration } from '../../model/pod.ts';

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

/** What a node's taints mean for one pod, as an entry of `pods` in TaintReport. */
export interface PodTaintEntry {
  readonly namespace: string;
  readonly name: string;
  readonly schedulable: boolean;
  readonly firstUntolerated: Taint | null;
  readonly preferNoScheduleCount: number;
  readonly noExecute: 'stay' | 'evict-now' | 'evict-after';
  /** Only with evict-after. */
  readonly evictAfterSeconds: bigint | null;
  readonly decidedBy: TaintDecision | null;
}

/**
 * Whether a toleration matches a taint (scheduler: ToleratesTaint, with the alpha comparison operators on). What the API
 * would refuse matches nothing: an unknown operator, or tolerationSeconds with another effect than NoExecute.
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

/** Whether a pod tolerates one taint, and why. */
export interface TaintMatch {
  readonly taint: Taint;
  readonly tolerated: boolean;
  /** The first toleration that matches, else the one that comes closest; null if the pod has none for the key. */
  readonly toleration: TolerationEntry | null;
  /** The fields that keep it from matching. */
  readonly differs: readonly (keyof Toleration)[];
}

export function taintMatch(tolerations: readonly Toleration[], taint: Taint): TaintMatch {
  const [closest] = tolerations
    .filter(({ key }) => key === '' || key === taint.key)
    .map((toleration) => ({
      toleration: tolerationEntry(toleration),
      differs: differences(toleration, taint),
    }))
    .toSorted((a, b) => a.differs.length - b.differs.length);
  return closest === undefined
    ? { taint, tolerated: false, toleration: null, differs: ['key'] }
    : { taint, tolerated: closest.differs.length === 0, ...closest };
}

/** The empty operator means Equal. */
export const TOLERATION_OPERATORS: readonly string[] = ['', 'Equal', 'Exists', 'Gt', 'Lt'];

function differences(toleration: Toleration, taint: Taint): TaintMatch['differs'] {
  const { operator, value, effect } = toleration;
  const fields: (keyof Toleration)[] = [];
  if (!TOLERATION_OPERATORS.includes(operator)) fields.push('operator');
  else if (!tolerates({ key: '', operator, value, effect: '' }, taint)) fields.push('value');
  if (effect !== '' && effect !== taint.effect) fields.push('effect');
  if (isMalformed(toleration)) fields.push('tolerationSeconds');
  return fields;
}

/** Scheduling and NoExecute outcome of a pod on a node with these taints (scheduler; taint-eviction-controller). */
export function podTaintEntry(pod: Pod, taints: readonly Taint[]): PodTaintEntry {
  const firstUntolerated = taints.find(
    (taint) =>
      (taint.effect === 'NoSchedule' || taint.effect === 'NoExecute') && !isTolerated(pod.tolerations, taint),
  );
  return {
    namespace: pod.namespace,
    name: pod.name,
    schedulable: firstUntolerated === undefined,
    firstUntolerated: firstUntolerated ?? null,
    preferNoScheduleCount: preferNoScheduleCount(pod, taints),
    ...noExecuteOutcome(pod, taints),
  };
}

function isMalformed(toleration: Toleration): boolean {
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

function isTolerated(tolerations: readonly Toleration[], taint: Taint): boolean {
  return tolerations.some((toleration) => tolerates(toleration, taint));
}

/** Taints that the scheduler only avoids; tolerations of other effects do not help against them. */
function preferNoScheduleCount(pod: Pod, taints: readonly Taint[]): number {
  const considered = pod.tolerations.filter(({ effect }) => effect === '' || effect === 'PreferNoSchedule');
  return taints.filter((taint) => taint.effect === 'PreferNoSchedule' && !isTolerated(considered, taint))
    .length;
}

/** What a node's NoExecute taints do to a pod. */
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

const BEST_SCORE = 100n;

/**
 * Scores nodes by their count of untolerated PreferNoSchedule taints: 100 for none, 0 for the most (scheduler:
 * TaintToleration, normalised and reversed).
 */
export function avoidanceScores(untolerated: readonly bigint[]): readonly bigint[] {
  const most = untolerated.reduce((max, count) => (count > max ? count : max), 0n);
  return untolerated.map((count) => (most === 0n ? BEST_SCORE : BEST_SCORE - (BEST_SCORE * count) / most));
}
