import { isClusterSource } from '#agent/model/pod.ts';
import type { EvictionMode } from '../node/eviction-mode.ts';

/** Whether taint evictions are enforced, and if not, why. */
export interface TaintEvictionMode {
  readonly evictions: 'on' | 'dry';
  /** Absent when they are on. */
  readonly because?: string;
}

/** The inputs besides the general eviction mode. */
export interface TaintEvictionModeInputs {
  /** How a running kubelet was detected; undefined if there is none. */
  readonly kubelet: string | undefined;
  /** Such as `file:PATH`, `api` or `auto`. */
  readonly podSource: string;
}

/**
 * Decides whether NoExecute evictions are enforced. A cluster's controller deletes such pods on its own clock, so there
 * they are dry-run only regardless of `eviction.alongsideKubelet`: two agents can divide thresholds between them, but
 * not taints.
 */
export function taintEvictionMode(
  mode: EvictionMode,
  { kubelet, podSource }: TaintEvictionModeInputs,
): TaintEvictionMode {
  if (kubelet !== undefined) {
    return { evictions: 'dry', because: `${kubelet}, and a cluster has a controller that evicts for taints` };
  }
  if (isClusterSource(podSource)) {
    return {
      evictions: 'dry',
      because: `pods come from ${podSource}, and a cluster has a controller that evicts for taints`,
    };
  }
  if (mode.evictions === 'on') return { evictions: 'on' };
  return mode.because === undefined ? { evictions: 'dry' } : { evictions: 'dry', because: mode.because };
}
