import {
  isMalformed,
  noExecuteOutcome,
  type PodTaintEntry,
  TOLERATION_OPERATORS,
  type TolerationEntry,
  tolerates,
  tolerationEntry,
} from '#agent/decide/taints/tolerations.ts';
import type { Taint } from '#agent/model/node.ts';
import type { Pod, Toleration } from '#agent/model/pod.ts';

/** Whether a pod tolerates one taint, and why. */
export interface TaintMatch {
  readonly taint: Taint;
  readonly tolerated: boolean;
  /** The first toleration that matches, else the one that comes closest; null if the pod has none for the key. */
  readonly toleration: TolerationEntry | null;
  /** The fields that keep that toleration from matching. */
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
  const outcome = noExecuteOutcome(pod, taints);
  return {
    namespace: pod.namespace,
    name: pod.name,
    schedulable: firstUntolerated === undefined,
    firstUntolerated: firstUntolerated ?? null,
    preferNoScheduleCount: preferNoScheduleCount(pod, taints),
    ...outcome,
    ...(pod.terminating && { terminating: true }),
    ...(pod.terminating &&
      outcome.noExecute === 'evict-after' && { noExecute: 'evict-now', evictAfterSeconds: null }),
  };
}

function isTolerated(tolerations: readonly Toleration[], taint: Taint): boolean {
  return tolerations.some((toleration) => tolerates(toleration, taint));
}

/** Counts the untolerated PreferNoSchedule taints. Tolerations for other effects do not apply to them. */
export function preferNoScheduleCount(pod: Pod, taints: readonly Taint[]): number {
  const considered = pod.tolerations.filter(({ effect }) => effect === '' || effect === 'PreferNoSchedule');
  return taints.filter((taint) => taint.effect === 'PreferNoSchedule' && !isTolerated(considered, taint))
    .length;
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
