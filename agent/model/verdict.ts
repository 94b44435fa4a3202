import type { Signal } from '#config/signal.ts';
import type { Open } from '#config/text/open-enum.ts';
import type { StorageLimit } from './eviction.ts';

/** Which pod is evicted for a signal, or why none is, in the form used in JSON documents. */
export interface VerdictEntry<S extends string = Signal> {
  readonly signal: S;
  /** The threshold that the verdict is about; null if the signal has none, or has no reading. */
  readonly threshold: 'hard' | 'soft' | null;
  /**
   * Set if the signal has no threshold, so that `pod` is only the first in the order. With `node`, the node has none at all. With
   * `nodeqos`, a kubelet may still have one.
   */
  readonly noThreshold?: Open<'node' | 'nodeqos'>;
  /** `due`: that threshold evicts now. `grace`: it is met, and in its grace period. `ahead`: it is not met. */
  readonly state: Open<'due' | 'grace' | 'ahead'>;
  /** `ahead` although the signal is below the threshold, since nothing confirms a shortage. */
  readonly deferred?: true;
  /** `namespace/name`; null: no pod is evicted. */
  readonly pod: string | null;
  /** The code for why no pod is evicted; null if one is. */
  readonly reason: string | null;
  /** Why this pod and not the one after it, or why none. */
  readonly why: string;
  /** Set if `pod` is evicted for a filesystem with images, where a kubelet would first delete the unused ones. */
  readonly imagesFirst?: true;
}

/** A verdict that may come from a newer agent. */
export type ReportedVerdict = VerdictEntry<Open<Signal>>;

/** A pod that exceeds a limit on its own storage, and so is evicted without any threshold. */
export interface StorageLimitEntry {
  /** `namespace/name`. */
  readonly pod: string;
  readonly limit: Open<StorageLimit>;
  /** The eviction message, which names the limit. */
  readonly message: string;
  /** Why the pod is nevertheless not evicted, as a code and in words; null if it is evicted. */
  readonly reason: string | null;
  readonly why: string | null;
}

/** The assumptions that a command makes about state that only the running agent knows. */
export const ASSUMPTIONS = [
  'no-eviction-under-way',
  'no-earlier-eviction',
  'no-eviction-refused',
  'no-limit-reached',
  'no-stop-file',
] as const;

export type Assumption = (typeof ASSUMPTIONS)[number];
