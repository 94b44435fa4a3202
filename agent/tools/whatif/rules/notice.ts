// The notices that `preempt`, `admit` and `taints` report besides their answer. A notice's kind says how it affects the answer.

import { type Warning, warning } from '#cgroup/warning.ts';

/** The API server rejects the object, or the scheduler never schedules it. This decides the outcome, and no victim is listed. */
export interface Blocker extends Warning {
  readonly kind: 'blocker';
  /** `not-known` if the input may just be incomplete. */
  readonly outcome: 'not-eligible' | 'not-known';
}

/**
 * The pod gets its node, but does not start or stay there. The placement stays valid, and the answer's first lines report the
 * problem.
 */
export interface PlacementProblem extends Warning {
  readonly kind: 'placement-problem';
  readonly code: 'kubelet-rejects' | 'taint-evicts' | 'node-not-ready';
  readonly node: string;
  /** How long the pod may stay on the node; null unless a taint evicts it. */
  readonly evictAfterSeconds: bigint | null;
}

/** Changes neither the outcome nor the placement. */
interface Remark extends Warning {
  readonly kind: 'remark';
}

export type Notice = Blocker | PlacementProblem | Remark;

/** `message` becomes the reason of the answer. */
export function blocker(code: string, outcome: Blocker['outcome'], message: string): Blocker {
  return { ...warning(code, message), kind: 'blocker', outcome };
}

export function remark(code: string, message: string): Remark {
  return asRemark(warning(code, message));
}

/**
 * Converts a warning from the readers that all commands share. It is only a remark, since it can be about any object of the input.
 * The readers set `refusal` on a pod that the API server would reject.
 */
export function asRemark(found: Warning): Remark {
  return { ...found, kind: 'remark' };
}

export function remarksIn(notices: readonly Notice[]): readonly Remark[] {
  return notices.filter((notice) => notice.kind === 'remark');
}

export function problemsIn(notices: readonly Notice[]): readonly PlacementProblem[] {
  return notices.filter((notice) => notice.kind === 'placement-problem');
}

interface NoticeFields {
  readonly placementProblems: readonly Omit<PlacementProblem, 'kind' | 'cgroup'>[];
  /** Blockers and remarks, in the shape that the warnings of every command have. */
  readonly warnings: readonly Warning[];
}

/** The fields of a JSON document for these notices. */
export function noticeFields(notices: readonly Notice[]): NoticeFields {
  return {
    warnings: notices
      .filter(({ kind }) => kind !== 'placement-problem')
      .map(({ code, message, cgroup, pod, path }) => ({ code, message, cgroup, pod, path })),
    placementProblems: problemsIn(notices).map(({ code, pod, node, evictAfterSeconds, message }) => ({
      code,
      pod,
      node,
      evictAfterSeconds,
      message,
    })),
  };
}
