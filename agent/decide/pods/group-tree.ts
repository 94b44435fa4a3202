import type { ClusterSnapshot, CompositePodGroup, PodGroup } from '#agent/model/cluster.ts';
import type { Pod } from '#agent/model/pod.ts';
import { priorityOf } from './priority.ts';

/** A group of either kind. */
export type AnyGroup = PodGroup | CompositePodGroup;

/** The most levels that any release allows a hierarchy. */
export const MAX_GROUP_DEPTH = 5;

/** Why a group has no root: its parents form a cycle, or the hierarchy is too deep. */
export type BrokenHierarchy = 'circle' | 'too-deep';

/** A longer cycle is reported as too deep, which is also true. */
const MAX_CYCLE_LENGTH = 64;

/** The groups of a snapshot, indexed by namespace and name. */
export class GroupTree {
  readonly maxDepth: number;
  readonly #podGroups: ReadonlyMap<string, PodGroup>;
  readonly #compositePodGroups: ReadonlyMap<string, CompositePodGroup>;

  constructor(
    { podGroups, compositePodGroups }: Pick<ClusterSnapshot, 'podGroups' | 'compositePodGroups'>,
    maxDepth = MAX_GROUP_DEPTH,
  ) {
    this.maxDepth = maxDepth;
    this.#podGroups = byName(podGroups);
    this.#compositePodGroups = byName(compositePodGroups);
  }

  /** A pod's groups, from its own to the root. The walk stops at a missing group, a cycle or the maximum depth. */
  groupsOf({ namespace, podGroupName }: Pick<Pod, 'namespace' | 'podGroupName'>): readonly AnyGroup[] {
    if (podGroupName === undefined) return [];
    const leaf = this.#podGroups.get(key(namespace, podGroupName));
    return leaf === undefined ? [] : this.withAncestors(leaf);
  }

  /** A group, its parent, and so on to the root. */
  withAncestors(leaf: AnyGroup): readonly AnyGroup[] {
    const groups: AnyGroup[] = [];
    for (
      let group: AnyGroup | undefined = leaf;
      group !== undefined && groups.length < this.maxDepth && !groups.includes(group);
      group = this.parentOf(group)
    ) {
      groups.push(group);
    }
    return groups;
  }

  /** What is wrong with the hierarchy above a group; undefined if the walk up ends at a root. */
  brokenAbove(group: AnyGroup): BrokenHierarchy | undefined {
    const seen = new Set<AnyGroup>();
    let above: AnyGroup | undefined = group;
    while (above !== undefined && !seen.has(above) && seen.size < MAX_CYCLE_LENGTH) {
      seen.add(above);
      above = this.parentOf(above);
    }
    if (above !== undefined && seen.has(above)) return 'circle';
    return seen.size > this.maxDepth ? 'too-deep' : undefined;
  }

  /** The parent group, if it is in the snapshot. */
  parentOf({ namespace, parent }: AnyGroup): CompositePodGroup | undefined {
    return parent === undefined ? undefined : this.#compositePodGroups.get(key(namespace, parent));
  }
}

/**
 * The priority of the pod's root group (default 0), or its own if it is in no known group. This follows scheduler 1.37,
 * which uses the root although KEP-5710 speaks of the smallest group.
 */
export function effectivePriority(pod: Pick<Pod, 'priority'>, groups: readonly AnyGroup[]): number {
  const root = groups.at(-1);
  return root === undefined ? priorityOf(pod) : (root.priority ?? 0);
}

function byName<T extends AnyGroup>(groups: readonly T[]): ReadonlyMap<string, T> {
  return new Map(groups.map((group) => [key(group.namespace, group.name), group]));
}

function key(namespace: string, name: string): string {
  return `${namespace}/${name}`;
}
