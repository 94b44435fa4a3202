import { type Parsed, parsed, refused } from '../../../config/result.ts';
import { podName } from '../../decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import type { Load, Loads } from '../fit/load.ts';
import { nodeFit, type OccupiedNode } from '../fit/node-fit.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import type { PreemptionUnit } from '../preempt/units.ts';

/** A node that says what it has, with what of it is left. */
export interface CandidateNode {
  /** Its place among the sites, which are in name order of nodes. */
  readonly index: number;
  readonly occupied: OccupiedNode;
  readonly room: NodeResources;
}

/** A member with the node that it gets. */
export interface PlacedMember {
  readonly pod: SchedulingPod;
  readonly load: Load;
  readonly site: CandidateNode;
}

/** Nodes by pods' namespace/name: where each member goes, if a person says so. */
export type GivenPlacement = ReadonlyMap<string, string>;

/** What pods of one unit hold on a site. */
interface Share {
  readonly site: CandidateNode;
  readonly load: Load;
}

/**
 * The nodes of a cluster while members of a group are placed and other pods are taken away and given back. Every change is
 * made to the rooms of the sites.
 */
export class ClusterPlacer {
  /** By name of the node. */
  readonly #sites: readonly CandidateNode[];
  readonly #loads: Loads;
  readonly #given: GivenPlacement | undefined;
  readonly #byNode: ReadonlyMap<string, CandidateNode>;
  readonly #likeness: EquivalenceClasses;
  /** How many sites are of no use for members that are alike, since room was last made: a thousand of them look once. */
  readonly #passed = new Map<string, number>();
  /** What `admits` said of sites, by likeness. */
  readonly #admitted = new Map<string, boolean[]>();

  constructor(
    sites: readonly Omit<CandidateNode, 'index'>[],
    loads: Loads,
    given: GivenPlacement | undefined,
  ) {
    this.#sites = sites.map((site, index) => ({ ...site, index }));
    this.#loads = loads;
    this.#given = given;
    this.#byNode = new Map(this.#sites.map((site) => [site.occupied.node.name, site]));
    this.#likeness = new EquivalenceClasses(loads);
  }

  get size(): number {
    return this.#sites.length;
  }

  siteAt(index: number): CandidateNode | undefined {
    return this.#sites[index];
  }

  loadOf(pod: SchedulingPod): Load {
    return this.#loads.of(pod);
  }

  /** A text that pods have in common exactly where they are the same to every node. */
  likenessOf(pod: SchedulingPod): string {
    return this.#likeness.of(pod);
  }

  /** Whether a node could have a pod if it were empty: what about the node itself keeps it away never changes. */
  admits(pod: SchedulingPod, site: CandidateNode): boolean {
    const like = this.#likeness.of(pod);
    const known = this.#admitted.get(like) ?? [];
    this.#admitted.set(like, known);
    const load = this.#loads.of(pod);
    return (known[site.index] ??=
      nodeFit({ pod, load }, site.occupied.node, site.room).kind !== 'unresolvable');
  }

  /** Takes room for a member on the first node that it fits on, or on the given one; undefined where there is none. */
  take(pod: SchedulingPod): PlacedMember | undefined {
    const load = this.#loads.of(pod);
    const site = this.#given === undefined ? this.#firstFor(pod, load) : this.#givenFor(pod, load);
    if (site === undefined) return undefined;
    site.room.add(load);
    return { pod, load, site };
  }

  /** Gives the room of members back. */
  free(members: readonly PlacedMember[]): void {
    this.#passed.clear();
    for (const { site, load } of members) site.room.remove(load);
  }

  /** Makes the room free that a unit holds. */
  takeAway(unit: PreemptionUnit): void {
    this.#passed.clear();
    for (const { site, load } of this.#sharesOf(unit)) site.room.remove(load);
  }

  /** Gives a unit back, and tells on which sites it holds something. */
  giveBack(unit: PreemptionUnit): ReadonlySet<CandidateNode> {
    const shares = this.#sharesOf(unit);
    for (const { site, load } of shares) site.room.add(load);
    return new Set(shares.map(({ site }) => site));
  }

  #sharesOf(unit: PreemptionUnit): readonly Share[] {
    return unit.pods.flatMap((pod) => {
      const site = this.#byNode.get(pod.nodeName ?? '');
      return site === undefined ? [] : [{ site, load: this.#loads.of(pod) }];
    });
  }

  #firstFor(pod: SchedulingPod, load: Load): CandidateNode | undefined {
    const like = this.#likeness.of(pod);
    for (let at = this.#passed.get(like) ?? 0; at < this.#sites.length; at += 1) {
      const site = this.#sites[at];
      if (site === undefined || !this.#fitsOn(site, pod, load)) continue;
      this.#passed.set(like, at);
      return site;
    }
    this.#passed.set(like, this.#sites.length);
    return undefined;
  }

  #givenFor(pod: SchedulingPod, load: Load): CandidateNode | undefined {
    const site = this.#byNode.get(this.#given?.get(podName(pod)) ?? '');
    return site !== undefined && this.#fitsOn(site, pod, load) ? site : undefined;
  }

  #fitsOn(site: CandidateNode, pod: SchedulingPod, load: Load): boolean {
    return site.room.fits(load) && this.admits(pod, site);
  }
}

/** Whether all these members still fit on their nodes, one after the other; nothing is taken. */
export function stillFit(members: readonly PlacedMember[]): boolean {
  const added: PlacedMember[] = [];
  for (const member of members) {
    if (!member.site.room.fits(member.load)) break;
    member.site.room.add(member.load);
    added.push(member);
  }
  for (const { site, load } of added) site.room.remove(load);
  return added.length === members.length;
}

/** Which pods are the same to every node: those that take the same and are kept away by the same. Each is looked at once. */
export class EquivalenceClasses {
  readonly #loads: Loads;
  readonly #known = new Map<SchedulingPod, string>();

  constructor(loads: Loads) {
    this.#loads = loads;
  }

  /** A text that pods have in common exactly where they are alike. */
  of(pod: SchedulingPod): string {
    const known = this.#known.get(pod);
    if (known !== undefined) return known;
    const { amounts, hostPorts } = this.#loads.of(pod);
    const { tolerations, nodeSelector, requiredNodeTerms } = pod;
    const all = [amounts, hostPorts, tolerations, [...nodeSelector], requiredNodeTerms ?? null];
    const like = JSON.stringify(all, (_, value: unknown) =>
      typeof value === 'bigint' ? value.toString() : value,
    );
    this.#known.set(pod, like);
    return like;
  }
}

/** Reads `POD=NODE,POD=NODE…`, pods by their names, with the group's namespace and a slash before or not. Each is there once. */
export function parsePlacement(text: string): Parsed<ReadonlyMap<string, string>> {
  const places = new Map<string, string>();
  for (const part of text.split(',')) {
    const [pod = '', node = '', ...more] = part.split('=');
    if (pod === '' || node === '' || more.length > 0) {
      return refused(`${JSON.stringify(part)} is no place; write POD=NODE,POD=NODE`);
    }
    if (places.has(pod)) return refused(`pod ${pod} is there twice; give each pod one node`);
    places.set(pod, node);
  }
  return parsed(places);
}

/** The placement by namespace and name. Refused: pods that are not waiting members, nodes that are not in the snapshot. */
export function checkPlacement(
  placement: ReadonlyMap<string, string>,
  namespace: string,
  pending: readonly SchedulingPod[],
  { nodes }: ClusterSnapshot,
): Parsed<GivenPlacement> {
  const members = new Set(pending.map(podName));
  const nodeNames = new Set(nodes.map(({ name }) => name));
  const given = new Map<string, string>();
  for (const [name, node] of placement) {
    const called = name.includes('/') ? name : podName({ namespace, name });
    if (!members.has(called)) {
      return refused(`the placement names pod ${called}, which is no member that looks for a node`);
    }
    if (!nodeNames.has(node)) {
      return refused(`the placement puts ${called} on node ${node}, which the snapshot does not hold`);
    }
    if (given.has(called)) return refused(`the placement names pod ${called} twice; give each pod one node`);
    given.set(called, node);
  }
  return parsed(given);
}
