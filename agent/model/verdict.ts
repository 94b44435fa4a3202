import type { Signal } from '#config/signal.ts';

/** Who is evicted for a signal, or why nobody is, as documents carry it. */
export interface VerdictEntry {
  readonly signal: Signal;
  /** The threshold that it is given for; null if the signal has none, or no reading. */
  readonly threshold: 'hard' | 'soft' | null;
  /**
   * Who has no threshold for the signal, so that `pod` is only the first in the order: the whole `node`, or `nodeqos`, while a
   * kubelet may have one.
   */
  readonly noThreshold?: 'node' | 'nodeqos';
  /** `due`: that threshold evicts now. `grace`: it is met, and in its grace period. `ahead`: it is not met. */
  readonly state: 'due' | 'grace' | 'ahead';
  /** `ahead` although the signal is below the threshold, since nothing confirms a shortage. */
  readonly deferred?: true;
  /** `namespace/name`; null: no pod is evicted. */
  readonly pod: string | null;
  /** Why none is; null if one is. */
  readonly reason: string | null;
  /** Why this pod and not the one after it, or why none. */
  readonly why: string;
  /** Set if `pod` goes for a filesystem with images, of which a kubelet would first delete the unused ones. */
  readonly imagesFirst?: true;
}

/** What is taken for granted where the agent would know. */
export const ASSUMPTIONS = [
  'no-eviction-under-way',
  'no-earlier-eviction',
  'no-eviction-refused',
  'no-limit-reached',
  'no-stop-file',
] as const;

export type Assumption = (typeof ASSUMPTIONS)[number];
