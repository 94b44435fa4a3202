import type { EvictionMode } from '../node/eviction-mode.ts';

/** Whether taint evictions are enforced, and if not, why. */
export interface TaintEvictionMode {
  readonly evictions: 'on' | 'dry';
  /** Absent when they are on. */
  readonly because?: string;
}

/**
 * Decides whether NoExecute evictions are enforced. A cluster's controller deletes such pods on its own clock, so there
 * they are dry-run only regardless of `eviction.alongsideKubelet`: two agents can divide thresholds between them, but
 * not taints. `kubelet` says why the node is a kubelet's.
 */
export function taintEvictionMode(mode: EvictionMode, kubelet: string | undefined): TaintEvictionMode {
  if (kubelet !== undefined) {
    return { evictions: 'dry', because: `${kubelet}, and a cluster has a controller that evicts for taints` };
  }
  if (mode.evictions === 'on') return { evictions: 'on' };
  return mode.because === undefined ? { evictions: 'dry' } : { evictions: 'dry', because: mode.because };
}
