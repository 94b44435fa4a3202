import { priorityOf } from '#agent/decide/pods/priority.ts';
import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from './cluster.ts';
import { deviceFilters } from './devices.ts';
import { Caveats, type Filter, type FilterFailure, type SchedulingObstacle, unresolvable } from './filter.ts';
import { nodeFailures } from './node-fit.ts';
import { PodAffinityFilter } from './pod-affinity.ts';
import { ResourceFilter } from './resource-filter.ts';
import { spreadFilters } from './spread.ts';
import { volumeFilters } from './volumes.ts';

/**
 * All of the scheduler's filters for one incoming pod. Pods can be added to and removed from any node without
 * recomputing anything; the cluster itself does not change.
 */
export class PodFilters {
  readonly caveats: Caveats;
  /** In the scheduler's order, since the first failure decides whether preemption is tried. */
  readonly #filters: readonly Filter[];
  readonly #resources: ResourceFilter;
  readonly #podAffinity: PodAffinityFilter;
  readonly #nominated = new Map<ClusterNode, readonly SchedulingPod[]>();

  /** `reservesCapacity` selects the nominated pods that count: by default all others of the same or a higher priority. */
  constructor(
    pod: SchedulingPod,
    cluster: Cluster,
    reservesCapacity = outranks(pod),
    caveats = new Caveats(),
  ) {
    this.caveats = caveats;
    this.#podAffinity = new PodAffinityFilter(pod, cluster, caveats);
    this.#resources = new ResourceFilter(pod, cluster);
    this.#filters = [
      { check: (node) => nodeFailures(pod, node) },
      this.#resources,
      ...volumeFilters(pod, cluster, this.caveats),
      ...spreadFilters(pod, cluster, this.caveats),
      this.#podAffinity,
      ...deviceFilters(pod, cluster, this.caveats),
      ...pidLimitFilters(pod, cluster),
    ];
    for (const feature of pod.nodeFeatures ?? []) {
      this.caveats.unknown(
        'declared node features',
        `it needs a node that declares support for ${feature}, which is not modelled`,
      );
    }
    if (pod.runtimeClassUnknown !== undefined)
      this.caveats.unknown('its RuntimeClass', pod.runtimeClassUnknown, 'either');
    for (const { node, nominated } of cluster.nodes.values()) {
      if (nominated.some(reservesCapacity)) this.#nominated.set(node, nominated.filter(reservesCapacity));
    }
  }

  get skipsPodAffinity(): boolean {
    return this.#podAffinity.isSkipped;
  }

  add(pod: SchedulingPod, node: ClusterNode): void {
    for (const filter of this.#filters) filter.update?.(pod, node, 1);
  }

  remove(pod: SchedulingPod, node: ClusterNode): void {
    for (const filter of this.#filters) filter.update?.(pod, node, -1);
  }

  /** The nominated pods that reserve capacity on a node. */
  nominatedOn(node: ClusterNode): readonly SchedulingPod[] {
    return this.#nominated.get(node) ?? [];
  }

  fits(node: ClusterNode): boolean {
    return this.status(node) === 'fits';
  }

  /**
   * A node has to pass both with its nominated pods and without them, since they may never arrive (scheduler:
   * RunFilterPluginsWithNominatedPods). Preemption is tried only on `unschedulable` nodes.
   */
  status(node: ClusterNode): 'fits' | 'unschedulable' | 'unresolvable' {
    const withNominated = this.#nominated.has(node)
      ? this.#withNominated(node, () => this.#firstFailure(node))
      : undefined;
    const failure = withNominated ?? this.#firstFailure(node);
    if (failure === undefined) return 'fits';
    return failure.resolvable ? 'unschedulable' : 'unresolvable';
  }

  /** Every obstacle that keeps the pod off a node. The scheduler itself stops at the first. */
  obstacles(node: ClusterNode): readonly SchedulingObstacle[] {
    const all = (): readonly SchedulingObstacle[] =>
      this.#filters
        .flatMap((filter) => filter.check(node))
        .map(({ kind, resolvable, describe }) => ({ kind, resolvable, message: describe() }));
    const withNominated = this.#withNominated(node, all);
    return withNominated.length > 0 ? withNominated : all();
  }

  /** The free amount of each resource that a node has too little of. */
  shortResources(node: ClusterNode): ReadonlyMap<string, bigint> {
    return this.#withNominated(node, () => this.#resources.shortResources(node));
  }

  #firstFailure(node: ClusterNode): FilterFailure | undefined {
    for (const filter of this.#filters) {
      const failures = filter.check(node);
      if (failures.length > 0) return failures[0];
    }
    return undefined;
  }

  #withNominated<T>(node: ClusterNode, work: () => T): T {
    const nominated = this.nominatedOn(node);
    const active = this.#filters.filter(({ isSkipped }) => isSkipped !== true);
    for (const pod of nominated) for (const filter of active) filter.update?.(pod, node, 1);
    const result = work();
    for (const pod of nominated) for (const filter of active) filter.update?.(pod, node, -1);
    return result;
  }
}

/** A pod with limits.pids needs a node that declares the feature (scheduler: NodeDeclaredFeatures). */
function pidLimitFilters(pod: SchedulingPod, { rules }: Cluster): readonly Filter[] {
  if (!rules.filtersByPidLimit || pod.swapAndPidLimits?.has('pids') !== true) return [];
  const failure = unresolvable(
    'node-feature',
    () => 'it does not declare the feature PerPodPIDLimit, which limits.pids needs',
  );
  return [{ check: ({ appliesPidLimits }) => (appliesPidLimits === true ? [] : [failure]) }];
}

function outranks(pod: SchedulingPod): (nominated: SchedulingPod) => boolean {
  return (other) =>
    priorityOf(other) >= priorityOf(pod) && (other.name !== pod.name || other.namespace !== pod.namespace);
}
