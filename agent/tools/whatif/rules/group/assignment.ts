import type { SpreadConstraint } from '#agent/model/selector.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import type { ObstacleKind, SchedulingObstacle } from '../fit/filter.ts';
import { matchesLabelSelector } from '../fit/selectors.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { type AddedPod, withAdded } from './member-filters.ts';
import type { MemberPlacer, PlacedMember } from './placement.ts';

/** The assignment of members to nodes while the removed units are reprieved one by one. */
export interface MemberAssignment {
  /** Adds a unit back if enough members still fit then, and says whether it did. */
  readonly tryReprieve: (unit: PreemptionUnit) => boolean;
  /** The nodes that the members have now. */
  readonly current: () => FixedAssignment;
}

/** A placed member that no longer fits, and why. */
export interface Conflict {
  readonly member: PlacedMember;
  readonly obstacles: readonly SchedulingObstacle[];
}

/** The obstacles that any pod can be to the members on its own node. */
const LOCAL_OBSTACLES: readonly ObstacleKind[] = ['resource', 'pods', 'port'];

/** An assignment in which every member keeps its node. */
export class FixedAssignment implements MemberAssignment {
  readonly #placer: MemberPlacer;
  /** In placement order. */
  readonly placed: readonly PlacedMember[];
  readonly #byNode: ReadonlyMap<string | undefined, readonly PlacedMember[]>;
  /** Set if the members conflict with each other, as those of a failed child group can with its siblings. The scheduler then reprieves nothing at all. */
  readonly ownConflict: Conflict | undefined;
  /** The first victim that the scheduler may reprieve by mistake. */
  doubtful: PreemptionUnit | undefined;
  /** The reprieved pods that can matter to a member. */
  #reprieved: AddedPod | undefined;

  /** `placed` were placed by `placer`, whose cluster lacks the removed units. */
  constructor(placer: MemberPlacer, placed: readonly PlacedMember[]) {
    this.#placer = placer;
    this.placed = placed;
    this.#byNode = groupedBy(placed, ({ node }) => node.name);
    this.ownConflict = firstConflict(placed, undefined, isChecked);
  }

  current(): this {
    return this;
  }

  tryReprieve(unit: PreemptionUnit): boolean {
    const { conflict, added } = this.#withUnit(unit);
    if (conflict === undefined) this.#reprieved = added;
    else if (this.doubtful === undefined && this.#mayMisjudgeSpread(conflict, added)) this.doubtful = unit;
    return conflict === undefined;
  }

  /**
   * Whether only a spread constraint rules a unit out, and the scheduler may not notice. It follows just two of the emptiest domains,
   * chosen at random, and takes the skew for smaller than it is if both have got pods back.
   */
  #mayMisjudgeSpread({ member, obstacles }: Conflict, added: AddedPod | undefined): boolean {
    if (obstacles.some(({ kind }) => kind !== 'spread')) return false;
    const nodes = [...this.#placer.start.cluster.nodes.values()];
    const isRefilled = ({ topologyKey, selector, isRequired }: SpreadConstraint): boolean => {
      if (!isRequired || selector === undefined) return false;
      const refilled = new Set<string | undefined>();
      for (let one = added; one !== undefined; one = one.below) {
        if (one.pod.namespace === member.pod.namespace && matchesLabelSelector(selector, one.pod.labels))
          refilled.add(one.node.labels.get(topologyKey));
      }
      refilled.delete(undefined);
      return refilled.size > 1 && groupedBy(nodes, ({ node }) => node.labels.get(topologyKey)).size > 2;
    };
    return (
      member.pod.spreadConstraints?.some(isRefilled) === true &&
      firstConflict(this.placed, added, (one, other) => one.kind !== 'spread' && isChecked(one, other)) ===
        undefined
    );
  }

  /** The first member that a unit would displace. */
  conflictWith(unit: PreemptionUnit): Conflict | undefined {
    return this.#withUnit(unit).conflict;
  }

  #withUnit({ pods }: PreemptionUnit): {
    readonly conflict: Conflict | undefined;
    readonly added?: AddedPod;
  } {
    if (this.ownConflict !== undefined) return { conflict: this.ownConflict };
    const { context, start } = this.#placer;
    const interacts = pods.some((pod) => context.members.interactsWith(pod));
    let added = this.#reprieved;
    if (!interacts && !pods.some(({ nodeName }) => this.#byNode.has(nodeName)))
      return { conflict: undefined, added };
    const neighbours = new Set<readonly PlacedMember[]>();
    for (const pod of pods) {
      const members = this.#byNode.get(pod.nodeName);
      const host =
        members !== undefined || interacts ? start.cluster.nodes.get(pod.nodeName ?? '') : undefined;
      if (members !== undefined) neighbours.add(members);
      if (host !== undefined) added = withAdded(added, pod, host.node);
    }
    const conflict = interacts
      ? firstConflict(this.placed, added, isChecked)
      : firstConflict([...neighbours].flat(), added, ({ kind }) => LOCAL_OBSTACLES.includes(kind));
    return { conflict, added };
  }
}

/** A member keeps the filters with which it was placed, so it overlooks a reprieved pod's anti-affinity if it had no use for that filter. */
function isChecked({ kind }: SchedulingObstacle, { skipsPodAffinity }: PlacedMember): boolean {
  return !(skipsPodAffinity && kind === 'existing-anti-affinity');
}

/** Adds the members in order, so that each sees only those before it, and returns the first that does not fit. */
function firstConflict(
  members: readonly PlacedMember[],
  reprieved: AddedPod | undefined,
  counts: (obstacle: SchedulingObstacle, member: PlacedMember) => boolean,
): Conflict | undefined {
  let added = reprieved;
  for (const member of members) {
    const filters = member.filters.with(added);
    const all = filters.fits(member.node) ? [] : filters.obstacles(member.node);
    const obstacles = all.filter((one) => counts(one, member));
    if (obstacles.length > 0) return { member, obstacles };
    added = withAdded(added, member.bound, member.node);
  }
  return undefined;
}
