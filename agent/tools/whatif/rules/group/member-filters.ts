import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from '../fit/cluster.ts';
import type { PodFilters } from '../fit/pod-filters.ts';

/** The top of a stack of pods that were added to a cluster. Stacks share their lower parts. */
export interface AddedPod {
  readonly pod: SchedulingPod;
  readonly node: ClusterNode;
  readonly below: AddedPod | undefined;
  readonly height: number;
}

export function withAdded(below: AddedPod | undefined, pod: SchedulingPod, node: ClusterNode): AddedPod {
  return { pod, node, below, height: (below?.height ?? 0) + 1 };
}

/** A cluster with the members that have been placed on it so far. */
export interface Placing {
  readonly cluster: Cluster;
  readonly added: AddedPod | undefined;
}

/**
 * The filters of a single pod, for one class of equivalent members. Building filters visits every pod of the cluster, so these are
 * built once, and then follow the pods that are added and taken back.
 */
export class MemberFilters {
  readonly #filters: PodFilters;
  #top: AddedPod | undefined;

  /** `filters` were built on a cluster that has the pods of `added`. */
  constructor(filters: PodFilters, added: AddedPod | undefined) {
    this.#filters = filters;
    this.#top = added;
  }

  /** The filters with exactly these pods added, valid until the next call. */
  with(top: AddedPod | undefined): PodFilters {
    const missing: AddedPod[] = [];
    let [from, to] = [this.#top, top];
    while (from !== to) {
      if (from !== undefined && from.height >= (to?.height ?? 0)) {
        this.#filters.remove(from.pod, from.node);
        from = from.below;
      } else if (to !== undefined) {
        missing.push(to);
        to = to.below;
      }
    }
    for (const { pod, node } of missing) this.#filters.add(pod, node);
    this.#top = top;
    return this.#filters;
  }
}
