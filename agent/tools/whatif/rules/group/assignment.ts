import type { SchedulingPod } from '#agent/model/cluster.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { tryGroup } from './attempt.ts';
import { branchesOf, type GroupBranch, pendingMembersOf } from './hierarchy.ts';
import { IncrementalFirstFit } from './incremental-first-fit.ts';
import type { ClusterPlacer, Conflict, PlacedMember } from './placement.ts';

/** The assignment of members to nodes while units are reprieved one by one. */
export interface MemberAssignment {
  /** Whether enough members still fit, now that this unit has been added back. */
  readonly fitsAfterReprieve: (unit: PreemptionUnit) => boolean;
  /** The current assignment, in placement order. */
  readonly placed: () => readonly PlacedMember[];
}

/** An assignment in which every member keeps its node. */
export class FixedAssignment implements MemberAssignment {
  readonly #placer: ClusterPlacer;
  readonly #placed: readonly PlacedMember[];
  readonly #byNode: ReadonlyMap<string, readonly PlacedMember[]>;
  readonly #claims: ReadonlySet<string>;

  constructor(placer: ClusterPlacer, placed: readonly PlacedMember[]) {
    this.#placer = placer;
    this.#placed = placed;
    this.#byNode = groupedBy(placed, ({ host }) => host.occupied.node.name);
    this.#claims = new Set(placed.flatMap(({ pod }) => claimNames(pod)));
  }

  placed(): readonly PlacedMember[] {
    return this.#placed;
  }

  fitsAfterReprieve(unit: PreemptionUnit): boolean {
    return this.conflictWith(unit) === undefined;
  }

  /** The first member that a reprieved unit displaces. Most units can only affect the members on their own nodes. */
  conflictWith({ pods }: PreemptionUnit): Conflict | undefined {
    const { filters } = this.#placer;
    const claims = pods.flatMap(claimNames);
    const affectsTopology = pods.some((pod) => filters.affectsTopology(pod));
    const members =
      affectsTopology || claims.some((claim) => this.#claims.has(claim))
        ? this.#placed
        : [...new Set(pods.map(({ nodeName = '' }) => nodeName))].flatMap(
            (node) => this.#byNode.get(node) ?? [],
          );
    return this.#placer.firstConflict(members, (pod) => [
      ...(affectsTopology ? filters.topologyFilters(pod) : []),
      ...(claims.length > 0 ? filters.volumeUseFilters(pod) : []),
    ]);
  }
}

function claimNames({ namespace, volumeClaims = [] }: SchedulingPod): readonly string[] {
  return volumeClaims.map((name) => `${namespace}/${name}`);
}

/** The conditions under which members may move to make way for a reprieved unit. */
export interface Mobility {
  readonly root: GroupBranch;
  /** How many members have to stay placed. */
  readonly required: number;
  /** Members stop moving once the placer has taken this many steps. */
  readonly maxSteps: number;
}

/**
 * An assignment whose members may move. It is updated incrementally if only each node's resources matter and no child group can
 * drop out, and recomputed otherwise.
 */
export function movingAssignment(
  placer: ClusterPlacer,
  placed: readonly PlacedMember[],
  mobility: Mobility,
): MemberAssignment {
  const { root, required } = mobility;
  const pending = pendingMembersOf(root);
  const isPlainFirstFit =
    placer.filters.isEmpty &&
    pending.every(({ nominatedNodeName }) => nominatedNodeName === undefined) &&
    branchesOf(root).every(({ group }) => group.topologyKey === undefined) &&
    (root.group.kind === 'PodGroup' || required === pending.length);
  if (!isPlainFirstFit) return recomputedAssignment(placer, placed, mobility);
  const firstFit = new IncrementalFirstFit(pending, placed, placer);
  return {
    fitsAfterReprieve: ({ pods }) => firstFit.fitsAfterReprieve(placer.hostsOf(pods), required),
    placed: () => (firstFit.hasMoved ? tryGroup(root, placer).placed : placed),
  };
}

/** Works for any group: places all members again when they no longer fit. */
export function recomputedAssignment(
  placer: ClusterPlacer,
  placedAtFirst: readonly PlacedMember[],
  { root, required, maxSteps }: Mobility,
): MemberAssignment {
  let current = new FixedAssignment(placer, placedAtFirst);
  return {
    fitsAfterReprieve: (unit) => {
      if (current.fitsAfterReprieve(unit)) return true;
      if (placer.steps > maxSteps) return false;
      const { placed } = tryGroup(root, placer);
      if (placed.length < required) return false;
      current = new FixedAssignment(placer, placed);
      return true;
    },
    placed: () => current.placed(),
  };
}
