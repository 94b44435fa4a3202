import type { EvictionMode } from '../node/eviction-mode.ts';

/** Whether taint evictions are enforced, and if not, why. */
export interface TaintEvictionMode {
  readonly evictions: 'on' | 'dry';
  /** Why evictions are dry-run only; absent when they are on. */
  readonly because?: string;
}

/**
 * Decides whether NoExecute evictions are enforced. In a cluster, a controller deletes such pods on its own schedule, so nodeqos
 * only logs them, regardless of `eviction.alongsideKubelet`: thresholds can be divided between two evictors, but taints cannot.
 * `kubelet` is the evidence that the node has a kubelet.
 */
export function taintEvictionMode(mode: EvictionMode, kubelet: string | undefined): TaintEvictionMode {
  if (kubelet !== undefined) {
    return { evictions: 'dry', because: `${kubelet}, and a cluster has a controller that evicts for taints` };
  }
  if (mode.evictions === 'on') return { evictions: 'on' };
  return mode.because === undefined ? { evictions: 'dry' } : { evictions: 'dry', because: mode.because };
}
