import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { memoized } from '#agent/text/grouped-by.ts';
import { type Filter, type FilterFailure, keyOf, type SchedulingObstacle } from '../fit/filter.ts';
import type { Load } from '../fit/load.ts';
import { nodeFailures, type OccupiedNode } from '../fit/node-fit.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import { resourceFailures } from '../fit/resource-filter.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import type { GroupContext } from './context.ts';
import type { GivenPlacement } from './given-placement.ts';
import { failuresOn, hasClaims, MemberFilters } from './member-filters.ts';

/** A node and its free resources. */
export interface CandidateNode {
  /** Its index among the nodes, which are sorted by name. */
  readonly index: number;
  readonly occupied: OccupiedNode;
  readonly resources: NodeResources;
}

/** A member and its assigned node. */
export interface PlacedMember {
  readonly pod: SchedulingPod;
  readonly host: CandidateNode;
}

/** A placed member that no longer fits, and why. */
export interface Conflict extends PlacedMember {
  readonly obstacles: readonly SchedulingObstacle[];
}

/** Places group members on a cluster's nodes, and removes and reprieves other pods. It works on a copy of the cluster. */
export class ClusterPlacer {
  /** Sorted by name. */
  readonly nodes: readonly CandidateNode[];
  readonly filters: MemberFilters;
  /** A measure of the work done so far, roughly in nodes checked. */
  steps = 0;
  /** Called for a member that finds no node, while those before it are still placed. */
  onUnplaced: ((pod: SchedulingPod) => void) | undefined;
  /** Equal for pods with the same load and the same node constraints. */
  readonly equivalenceKey = memoized((pod: SchedulingPod) =>
    keyOf(this.loadOf(pod), pod.tolerations, pod.nodeSelector, pod.requiredNodeTerms),
  );
  readonly context: GroupContext;
  readonly given: GivenPlacement | undefined;
  readonly #byName: ReadonlyMap<string | undefined, CandidateNode>;
  /**
   * For each equivalence key, the number of leading nodes that are full. It is cleared when resources are freed, and lets a
   * thousand equivalent pods share one scan.
   */
  readonly #skipped = new Map<string, number>();
  /** Cached results of `admits`, by equivalence key and node index. */
  readonly #admitted = memoized<string, boolean[]>(() => []);

  constructor(context: GroupContext, given: GivenPlacement | undefined) {
    const { cluster, pending, caveats } = context;
    this.context = context;
    this.given = given;
    this.nodes = [...cluster.nodes.values()].map((occupied, index) => {
      const resources = cluster.usage.of(occupied).clone();
      for (const pod of occupied.nominated) resources.add(this.loadOf(pod));
      return { index, occupied, resources };
    });
    this.#byName = new Map(this.nodes.map((host) => [host.occupied.node.name, host]));
    this.filters = new MemberFilters(pending, cluster, caveats);
  }

  loadOf(pod: SchedulingPod): Load {
    return this.context.cluster.usage.loads.of(pod);
  }

  /** The nodes that these pods are on, as far as the snapshot contains them. */
  hostsOf(pods: readonly SchedulingPod[]): ReadonlySet<CandidateNode> {
    return new Set(pods.flatMap(({ nodeName }) => this.#byName.get(nodeName) ?? []));
  }

  /** Whether the node's taints and labels allow the pod, which never changes. */
  admits(pod: SchedulingPod, { index, occupied: { node } }: CandidateNode): boolean {
    const known = this.#admitted(this.equivalenceKey(pod));
    return (known[index] ??= node.allocatable !== undefined && nodeFailures(pod, node).length === 0);
  }

  /** Places a member on its given node, or else on its nominated one or the first that fits, all among `within`. */
  take(pod: SchedulingPod, within: readonly CandidateNode[]): PlacedMember | undefined {
    const filters = this.#filtersOf(pod);
    const fits = (host: CandidateNode): boolean =>
      this.#hasRoom(pod, host) && failuresOn(host.occupied, filters).length === 0;
    const named = this.#byName.get(
      this.given === undefined ? pod.nominatedNodeName : this.given.get(podName(pod)),
    );
    let host = named !== undefined && within.includes(named) && fits(named) ? named : undefined;
    if (this.given === undefined) host ??= within.slice(this.#fullNodes(pod, within)).find(fits);
    if (host === undefined) {
      this.onUnplaced?.(pod);
      return undefined;
    }
    this.#update(pod, host, 1);
    return { pod, host };
  }

  /** Takes members off their nodes. */
  free(members: readonly PlacedMember[]): void {
    for (const { pod, host } of members) this.#update(pod, host, -1);
  }

  /** Undoes `free`. */
  occupy(members: readonly PlacedMember[]): void {
    for (const { pod, host } of members) this.#update(pod, host, 1);
  }

  removeUnit({ pods }: PreemptionUnit): void {
    for (const pod of pods) this.#update(pod, this.#byName.get(pod.nodeName), -1);
  }

  reprieve({ pods }: PreemptionUnit): void {
    for (const pod of pods) this.#update(pod, this.#byName.get(pod.nodeName), 1);
  }

  /**
   * Puts freed members back in order, so that each sees only those before it, and returns the first that no longer fits. They are
   * all freed again afterwards.
   */
  firstConflict(
    members: readonly PlacedMember[],
    filtersOf: (pod: SchedulingPod) => readonly Filter[],
  ): Conflict | undefined {
    for (const [index, { pod, host }] of members.entries()) {
      const filters = filtersOf(pod);
      if (!this.#hasRoom(pod, host) || failuresOn(host.occupied, filters).length > 0) {
        const obstacles = this.#obstaclesOn(pod, host, filters);
        this.free(members.slice(0, index));
        return { pod, host, obstacles };
      }
      this.#update(pod, host, 1);
    }
    this.free(members);
    return undefined;
  }

  /** The current obstacles for a member on each node, by node index. */
  obstacles(pod: SchedulingPod): readonly (readonly SchedulingObstacle[])[] {
    const filters = this.#filtersOf(pod);
    return this.nodes.map((host) => this.#obstaclesOn(pod, host, filters));
  }

  #obstaclesOn(
    pod: SchedulingPod,
    { occupied, resources }: CandidateNode,
    filters: readonly Filter[],
  ): readonly SchedulingObstacle[] {
    const failures: readonly FilterFailure[] = [
      ...nodeFailures(pod, occupied.node),
      ...resourceFailures(this.loadOf(pod), occupied.node.allocatable && resources),
      ...failuresOn(occupied, filters),
    ];
    return failures.map(({ kind, resolvable, describe }) => ({ kind, resolvable, message: describe() }));
  }

  #filtersOf(pod: SchedulingPod): readonly Filter[] {
    const { pending, snapshot } = this.context;
    if (hasClaims(pod)) this.steps += pending.length + snapshot.devices.devices.length;
    return [...this.filters.topologyFilters(pod), ...this.filters.claimFilters(pod)];
  }

  #hasRoom(pod: SchedulingPod, host: CandidateNode): boolean {
    this.steps += 1;
    return host.resources.fits(this.loadOf(pod)) && this.admits(pod, host);
  }

  /** How many of the leading nodes are known not to fit the pod. */
  #fullNodes(pod: SchedulingPod, within: readonly CandidateNode[]): number {
    if (within !== this.nodes) return 0;
    const key = this.equivalenceKey(pod);
    let count = this.#skipped.get(key) ?? 0;
    for (let host = within[count]; host !== undefined && !this.#hasRoom(pod, host); host = within[count])
      count += 1;
    this.#skipped.set(key, count);
    return count;
  }

  #update(pod: SchedulingPod, host: CandidateNode | undefined, delta: 1 | -1): void {
    if (host === undefined) return;
    if (delta > 0) {
      host.resources.add(this.loadOf(pod));
    } else {
      host.resources.remove(this.loadOf(pod));
      if (this.#skipped.size > 0) this.#skipped.clear();
    }
    this.filters.update(pod, host.occupied.node, delta);
  }
}
