// Assignments in which members make way for a reprieved unit: for 1.36, and for the search for a cheaper placement.

import { podName } from '#agent/decide/pods/pod.ts';
import type { SchedulingPod } from '#agent/model/cluster.ts';
import { memoized } from '#agent/text/grouped-by.ts';
import { withPodsBack } from '../fit/cluster.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import type { PreemptionUnit } from '../preempt/units.ts';
import { FixedAssignment, type MemberAssignment } from './assignment.ts';
import { tryGroup } from './attempt.ts';
import type { GivenPlacement } from './given-placement.ts';
import { branchesOf } from './hierarchy.ts';
import { MemberPlacer, type PlacedMember } from './placement.ts';

export interface Mobility {
  /** How many members have to stay placed. */
  readonly required: number;
  /** Members stop moving once the effort has reached this many steps. */
  readonly maxSteps: number;
}

/** Up to this product of members and nodes, it is fast enough to place all members again for each unit. */
const MAX_RECOMPUTED_SIZE = 500;

/** `units` are all that may be reprieved. */
export function movingAssignment(
  placer: MemberPlacer,
  placed: readonly PlacedMember[],
  mobility: Mobility,
  units: readonly PreemptionUnit[],
): MemberAssignment {
  const { root, pending, members, given, cluster } = placer.context;
  const needsOnlyRoom =
    pending.length * cluster.nodes.size > MAX_RECOMPUTED_SIZE &&
    given === undefined &&
    members.areIndependent &&
    branchesOf(root).every(({ group }) => group.topologyKey === undefined) &&
    (root.group.kind === 'PodGroup' || mobility.required === placed.length) &&
    !units.some(({ pods }) => pods.some((pod) => members.interactsWith(pod)));
  return needsOnlyRoom
    ? new DisplacingAssignment(placer, placed, mobility.required)
    : recomputedAssignment(placer, placed, mobility);
}

function placerWith(
  { context, start }: MemberPlacer,
  reprieved: readonly SchedulingPod[],
  given = context.given,
): MemberPlacer {
  return new MemberPlacer({ ...context, given }, withPodsBack(start.cluster, reprieved));
}

/** Works for any group: places all members again when they no longer fit. */
export function recomputedAssignment(
  placer: MemberPlacer,
  placedAtFirst: readonly PlacedMember[],
  { required, maxSteps }: Mobility,
): MemberAssignment {
  let current = new FixedAssignment(placer, placedAtFirst);
  const reprieved: SchedulingPod[] = [];
  const tryMove = ({ pods }: PreemptionUnit): boolean => {
    if (placer.context.effort.steps > maxSteps) return false;
    const next = placerWith(placer, [...reprieved, ...pods]);
    const { placed } = tryGroup(next);
    if (placed.length >= required) current = new FixedAssignment(next, placed);
    return placed.length >= required;
  };
  return {
    tryReprieve: (unit) => {
      const stays = current.tryReprieve(unit) || tryMove(unit);
      if (stays) reprieved.push(...unit.pods);
      return stays;
    },
    current: () => current,
  };
}

/** A node's free resources, and the members that it has now. */
interface Host {
  readonly name: string;
  readonly resources: NodeResources;
  members: readonly SchedulingPod[];
}

/**
 * For a large group whose members only need room: a unit moves just those that it displaces, each to the first node with room. If all
 * members are alike, that reprieves the same units as placing all of them again.
 */
export class DisplacingAssignment implements MemberAssignment {
  readonly #placer: MemberPlacer;
  readonly #hosts = new Map<string | undefined, Host>();
  readonly #reprieved: SchedulingPod[] = [];
  /** How many more members may lose their node. */
  #spare: number;
  /** For each class of members, the nodes that allow it and are not known to be full. */
  readonly #openHosts = memoized((pod: SchedulingPod) => {
    const { start } = this.#placer;
    const filters = this.#placer.filtersFor(pod, start);
    const fitting = [...start.cluster.nodes.values()].filter(({ node }) => filters.fits(node));
    return new Set(fitting.flatMap(({ node }) => this.#hosts.get(node.name) ?? []));
  });

  constructor(placer: MemberPlacer, placed: readonly PlacedMember[], required: number) {
    const { nodes, usage } = placer.start.cluster;
    const filters = placed[0]?.filters.with(undefined);
    this.#placer = placer;
    this.#spare = placed.length - required;
    for (const [name, occupied] of nodes) {
      const host = { name, resources: usage.of(occupied).clone(), members: [] };
      for (const pod of filters?.nominatedOn(occupied.node) ?? []) host.resources.add(usage.loads.of(pod));
      this.#hosts.set(name, host);
    }
    for (const { pod, node } of placed) {
      const host = this.#hosts.get(node.name);
      if (host !== undefined) this.#setMembers(host, [...host.members, pod]);
    }
  }

  tryReprieve({ pods }: PreemptionUnit): boolean {
    const { loads } = this.#placer.start.cluster.usage;
    const hosts = pods.flatMap(({ nodeName }) => this.#hosts.get(nodeName) ?? []);
    const before = new Map(hosts.map((host) => [host, host.members]));
    for (const host of hosts) this.#setMembers(host, []);
    for (const pod of pods) this.#hosts.get(pod.nodeName)?.resources.add(loads.of(pod));
    const displaced = [...before].flatMap(([host, members]) =>
      members.filter((pod) => !this.#tryPut(pod, host)),
    );
    const lost = displaced.filter((pod) => !this.#tryMove(pod, before)).length;
    if (lost <= this.#spare) {
      this.#spare -= lost;
      this.#reprieved.push(...pods);
      return true;
    }
    for (const pod of pods) this.#hosts.get(pod.nodeName)?.resources.remove(loads.of(pod));
    for (const [host, members] of before) this.#setMembers(host, members);
    return false;
  }

  current(): FixedAssignment {
    const given: GivenPlacement = new Map(
      [...this.#hosts.values()].flatMap(({ name, members }) => members.map((pod) => [podName(pod), name])),
    );
    const placer = placerWith(this.#placer, this.#reprieved, given);
    return new FixedAssignment(placer, tryGroup(placer).placed);
  }

  /** `before` has the former members of each node that this unit has changed, so that the changes can be undone. */
  #tryMove(pod: SchedulingPod, before: Map<Host, readonly SchedulingPod[]>): boolean {
    const open = this.#openHosts(this.#placer.context.members.classOf(pod));
    for (const host of open) {
      const { members } = host;
      if (this.#tryPut(pod, host)) {
        if (!before.has(host)) before.set(host, members);
        return true;
      }
      if (!before.has(host)) open.delete(host);
    }
    return false;
  }

  #tryPut(pod: SchedulingPod, host: Host): boolean {
    const load = this.#placer.start.cluster.usage.loads.of(pod);
    if (!host.resources.fits(load)) return false;
    host.resources.add(load);
    host.members = [...host.members, pod];
    return true;
  }

  #setMembers(host: Host, members: readonly SchedulingPod[]): void {
    const { loads } = this.#placer.start.cluster.usage;
    for (const pod of host.members) host.resources.remove(loads.of(pod));
    for (const pod of members) host.resources.add(loads.of(pod));
    host.members = members;
  }
}
