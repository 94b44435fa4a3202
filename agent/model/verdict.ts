import type { Signal } from '#config/signal.ts';
import type { StorageLimit } from './eviction.ts';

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

/** A pod that exceeds a limit on its own storage, and so is evicted without any threshold. */
export interface StorageLimitEntry {
  /** `namespace/name`. */
  readonly pod: string;
  readonly limit: StorageLimit;
  /** The eviction message, which names the limit. */
  readonly message: string;
  /** Why the pod is not evicted all the same, as a code and in words; null if it is evicted. */
  readonly reason: string | null;
  readonly why: string | null;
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
