import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import { isEmptySelector, type LabelSelector } from '#agent/model/selector.ts';
import { memoized } from '#agent/text/grouped-by.ts';
import type { Cluster } from '../fit/cluster.ts';
import { deviceFilters } from '../fit/devices.ts';
import { type Caveats, type Filter, type FilterFailure, keyOf } from '../fit/filter.ts';
import type { OccupiedNode } from '../fit/node-fit.ts';
import { PodAffinityFilter } from '../fit/pod-affinity.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';
import { spreadFilters } from '../fit/spread.ts';
import { volumeFilters } from '../fit/volumes.ts';

/** The affinity and spread filters, shared by all members that are equivalent for them. */
interface TopologyClass {
  readonly pod: SchedulingPod;
  readonly selectors: readonly LabelSelector[];
  readonly filters: readonly Filter[];
}

/**
 * The filters for a group's members that go beyond one node's resources: affinity, spread, volumes and devices. They are updated as
 * members are placed and victims removed.
 */
export class MemberFilters {
  /** Whether no such filter applies to any member. */
  readonly isEmpty: boolean;
  readonly #cluster: Cluster;
  readonly #caveats: Caveats;
  readonly #classOf: ReadonlyMap<SchedulingPod, TopologyClass>;
  readonly #classes: readonly TopologyClass[];
  /** Each node with only those of its current pods that have volumes. */
  readonly #volumeUsers = new Map<string, OccupiedNode>();
  /** The placed members that have claims, each with a copy that names its node. */
  readonly #assumed = new Map<SchedulingPod, SchedulingPod>();

  /** `cluster` lists as nominated only the pods that reserve capacity against the group. */
  constructor(members: readonly SchedulingPod[], cluster: Cluster, caveats: Caveats) {
    this.#cluster = cluster;
    this.#caveats = caveats;
    this.#classOf = topologyClasses(members, cluster, caveats);
    this.#classes = [...new Set(this.#classOf.values())];
    this.isEmpty = this.#classes.length === 0 && !members.some(hasClaims);
    for (const [name, occupied] of cluster.nodes) {
      this.#volumeUsers.set(name, {
        ...occupied,
        pods: occupied.pods.filter(({ volumeClaims }) => volumeClaims !== undefined),
      });
    }
  }

  /** Accounts for a member or another pod that is added to a node, or removed from it. */
  update(pod: SchedulingPod, node: ClusterNode, delta: 1 | -1): void {
    for (const { filters } of this.#classes) updateAll(filters, [pod], node, delta);
    if (!hasClaims(pod)) return;
    if (delta < 0) this.#assumed.delete(pod);
    else if (pod.nodeName === undefined) this.#assumed.set(pod, { ...pod, nodeName: node.name });
    const host = this.#volumeUsers.get(node.name);
    if (host === undefined) return;
    const pods = delta > 0 ? [...host.pods, pod] : host.pods.filter((other) => other !== pod);
    this.#volumeUsers.set(node.name, { ...host, pods });
  }

  /** Whether a pod could matter to the affinity or spread of a member, on whatever node. */
  affectsTopology(other: SchedulingPod): boolean {
    return this.#classes.some(
      ({ pod, selectors }) => selects(selectors, other) || selects(antiSelectorsOf(other), pod),
    );
  }

  topologyFilters(member: SchedulingPod): readonly Filter[] {
    return this.#classOf.get(member)?.filters ?? [];
  }

  /**
   * A member's volume and device filters. They are valid only until the next update, since each placed member takes volumes and
   * devices.
   */
  claimFilters(member: SchedulingPod): readonly Filter[] {
    const assumed = hasClaims(member) ? [...this.#cluster.assumed, ...this.#assumed.values()] : [];
    const cluster = { ...this.#cluster, nodes: this.#volumeUsers, assumed };
    return [
      ...volumeFilters(member, cluster, this.#caveats),
      ...deviceFilters(member, cluster, this.#caveats),
    ];
  }

  /** The part of `claimFilters` that a reprieved pod can change: limits and exclusive use of volumes. */
  volumeUseFilters(member: SchedulingPod): readonly Filter[] {
    const cluster = { ...this.#cluster, nodes: this.#volumeUsers };
    return volumeFilters(member, cluster, this.#caveats).filter((filter) => 'update' in filter);
  }
}

/** A node has to pass both with its nominated pods and without them. */
export function failuresOn(
  { node, nominated }: OccupiedNode,
  filters: readonly Filter[],
): readonly FilterFailure[] {
  const check = (): readonly FilterFailure[] => filters.flatMap((filter) => filter.check(node));
  const without = check();
  if (without.length > 0 || nominated.length === 0) return without;
  updateAll(filters, nominated, node, 1);
  const failures = check().map((failure) => {
    const message = failure.describe();
    return { ...failure, describe: () => message };
  });
  updateAll(filters, nominated, node, -1);
  return failures;
}

export function hasClaims({ volumeClaims, resourceClaims }: SchedulingPod): boolean {
  return volumeClaims !== undefined || resourceClaims !== undefined;
}

function updateAll(
  filters: readonly Filter[],
  pods: readonly SchedulingPod[],
  node: ClusterNode,
  delta: 1 | -1,
): void {
  for (const filter of filters) {
    for (const pod of pods) filter.update?.(pod, node, delta);
  }
}

function selects(selectors: readonly LabelSelector[], { labels }: SchedulingPod): boolean {
  return selectors.some((selector) => matchesLabelSelector(selector, labels));
}

function antiSelectorsOf({ podAffinity }: SchedulingPod): readonly LabelSelector[] {
  return podAffinity?.requiredAnti.flatMap(({ selector }) => selector ?? []) ?? [];
}

function requiredTermsOf({
  podAffinity,
  spreadConstraints = [],
}: SchedulingPod): readonly { readonly selector?: LabelSelector }[] {
  const spread = spreadConstraints.filter(({ isRequired }) => isRequired);
  return [...(podAffinity?.required ?? []), ...(podAffinity?.requiredAnti ?? []), ...spread];
}

function selectorsOf(pod: SchedulingPod): readonly LabelSelector[] {
  return requiredTermsOf(pod).flatMap(({ selector }) => selector ?? []);
}

/**
 * Groups the members that can share affinity and spread filters. Labels that no selector reads, such as the index in a Job, do not
 * make a new class. A member without such constraints gets no class.
 */
function topologyClasses(
  members: readonly SchedulingPod[],
  cluster: Cluster,
  caveats: Caveats,
): ReadonlyMap<SchedulingPod, TopologyClass> {
  const repelling = cluster.snapshot.pods.flatMap(antiSelectorsOf);
  const labelKeys = new Set<string>();
  for (const { matchLabels, matchExpressions } of [...repelling, ...members.flatMap(selectorsOf)]) {
    for (const key of matchLabels.keys()) labelKeys.add(key);
    for (const { key } of matchExpressions) labelKeys.add(key);
  }
  const classOf = memoized((pod: SchedulingPod): TopologyClass | undefined =>
    requiredTermsOf(pod).length > 0 || selects(repelling, pod)
      ? {
          pod,
          selectors: selectorsOf(pod),
          filters: [...recountedSpread(pod, cluster, caveats), new PodAffinityFilter(pod, cluster, caveats)],
        }
      : undefined,
  );
  const firstByKey = new Map<string, SchedulingPod>();
  const classes = new Map<SchedulingPod, TopologyClass>();
  for (const pod of members) {
    const labels = [...pod.labels].filter(([name]) => labelKeys.has(name));
    const key = keyOf(
      labels,
      pod.podAffinity,
      pod.spreadConstraints,
      pod.tolerations,
      pod.nodeSelector,
      pod.requiredNodeTerms,
    );
    const first = firstByKey.get(key) ?? pod;
    firstByKey.set(key, first);
    const shared = classOf(first);
    if (shared !== undefined) classes.set(pod, shared);
  }
  return classes;
}

/**
 * A member's spread filters. For a group the scheduler recounts for each member, so terminating pods and empty selectors never
 * count.
 */
function recountedSpread(pod: SchedulingPod, cluster: Cluster, caveats: Caveats): readonly Filter[] {
  const constraints = pod.spreadConstraints?.filter(({ isRequired }) => isRequired) ?? [];
  return spreadFilters(pod, cluster, caveats).map((filter, index): Filter => {
    const selector = constraints[index]?.selector;
    const counts = selector !== undefined && !isEmptySelector(selector);
    return {
      check: (node) => filter.check(node),
      update: (other, node, delta) => {
        if (counts && !other.terminating) filter.update?.(other, node, delta);
      },
    };
  });
}
