import { type Parsed, parsed, refused } from '../../../config/result.ts';
import { podName } from '../../decide/pods/pod.ts';
import type { ClusterSnapshot, SchedulingPod } from '../../model/cluster.ts';
import type { Load, Loads } from '../fit/load.ts';
import { nodeFit, type OccupiedNode } from '../fit/node-fit.ts';
import type { NodeResources } from '../fit/node-resources.ts';
import type { PreemptionUnit } from '../preempt/units.ts';

/** A node with known allocatable, and its free resources. */
export interface CandidateNode {
  /** Its index among the candidate nodes, which are sorted by name. */
  readonly index: number;
  readonly occupied: OccupiedNode;
  readonly resources: NodeResources;
}

/** A member and its assigned node. */
export interface PlacedMember {
  readonly pod: SchedulingPod;
  readonly load: Load;
  readonly host: CandidateNode;
}

/** A placement given by the user: node names by the pod's namespace/name. */
export type GivenPlacement = ReadonlyMap<string, string>;

/** The load that one pod of a unit puts on a node. */
interface Share {
  readonly host: CandidateNode;
  readonly load: Load;
}

/** Places group members on a cluster's nodes, and removes and reprieves other pods. Mutates the nodes' free resources. */
export class ClusterPlacer {
  /** Sorted by node name. */
  readonly #nodes: readonly CandidateNode[];
  readonly #loads: Loads;
  readonly #given: GivenPlacement | undefined;
  readonly #byNode: ReadonlyMap<string, CandidateNode>;
  readonly #equivalence: EquivalenceClasses;
  /** Leading nodes to skip per equivalence class, until resources are freed: a thousand equivalent pods need one scan. */
  readonly #skipped = new Map<string, number>();
  /** Cached results of `admits`, by equivalence class and node index. */
  readonly #admitted = new Map<string, boolean[]>();

  constructor(
    candidates: readonly Omit<CandidateNode, 'index'>[],
    loads: Loads,
    given: GivenPlacement | undefined,
  ) {
    this.#nodes = candidates.map((host, index) => ({ ...host, index }));
    this.#loads = loads;
    this.#given = given;
    this.#byNode = new Map(this.#nodes.map((host) => [host.occupied.node.name, host]));
    this.#equivalence = new EquivalenceClasses(loads);
  }

  get size(): number {
    return this.#nodes.length;
  }

  nodeAt(index: number): CandidateNode | undefined {
    return this.#nodes[index];
  }

  loadOf(pod: SchedulingPod): Load {
    return this.#loads.of(pod);
  }

  /** A key shared by exactly the equivalent pods. */
  equivalenceKey(pod: SchedulingPod): string {
    return this.#equivalence.of(pod);
  }

  /** Whether the pod would fit on the empty node, which never changes. */
  admits(pod: SchedulingPod, host: CandidateNode): boolean {
    const key = this.#equivalence.of(pod);
    const known = this.#admitted.get(key) ?? [];
    this.#admitted.set(key, known);
    const load = this.#loads.of(pod);
    return (known[host.index] ??=
      nodeFit({ pod, load }, host.occupied.node, host.resources).kind !== 'unresolvable');
  }

  /** Reserves resources for a member on the first node that fits, or on the given one; undefined if it does not fit. */
  take(pod: SchedulingPod): PlacedMember | undefined {
    const load = this.#loads.of(pod);
    const host = this.#given === undefined ? this.#firstFor(pod, load) : this.#givenFor(pod, load);
    if (host === undefined) return undefined;
    host.resources.add(load);
    return { pod, load, host };
  }

  /** Releases the members' reservations. */
  free(members: readonly PlacedMember[]): void {
    this.#skipped.clear();
    for (const { host, load } of members) host.resources.remove(load);
  }

  /** Frees the resources of a unit. */
  removeUnit(unit: PreemptionUnit): void {
    this.#skipped.clear();
    for (const { host, load } of this.#sharesOf(unit)) host.resources.remove(load);
  }

  /** Adds a unit back and returns the nodes that it occupies. */
  reprieve(unit: PreemptionUnit): ReadonlySet<CandidateNode> {
    const shares = this.#sharesOf(unit);
    for (const { host, load } of shares) host.resources.add(load);
    return new Set(shares.map(({ host }) => host));
  }

  #sharesOf(unit: PreemptionUnit): readonly Share[] {
    return unit.pods.flatMap((pod) => {
      const host = this.#byNode.get(pod.nodeName ?? '');
      return host === undefined ? [] : [{ host, load: this.#loads.of(pod) }];
    });
  }

  #firstFor(pod: SchedulingPod, load: Load): CandidateNode | undefined {
    const key = this.#equivalence.of(pod);
    for (let at = this.#skipped.get(key) ?? 0; at < this.#nodes.length; at += 1) {
      const host = this.#nodes[at];
      if (host === undefined || !this.#fitsOn(host, pod, load)) continue;
      this.#skipped.set(key, at);
      return host;
    }
    this.#skipped.set(key, this.#nodes.length);
    return undefined;
  }

  #givenFor(pod: SchedulingPod, load: Load): CandidateNode | undefined {
    const host = this.#byNode.get(this.#given?.get(podName(pod)) ?? '');
    return host !== undefined && this.#fitsOn(host, pod, load) ? host : undefined;
  }

  #fitsOn(host: CandidateNode, pod: SchedulingPod, load: Load): boolean {
    return host.resources.fits(load) && this.admits(pod, host);
  }
}

/** Whether all these members still fit on their nodes together. Reserves nothing. */
export function stillFit(members: readonly PlacedMember[]): boolean {
  const added: PlacedMember[] = [];
  for (const member of members) {
    if (!member.host.resources.fits(member.load)) break;
    member.host.resources.add(member.load);
    added.push(member);
  }
  for (const { host, load } of added) host.resources.remove(load);
  return added.length === members.length;
}

/** Pods are equivalent if they have the same load and the same node constraints. Cached per pod. */
class EquivalenceClasses {
  readonly #loads: Loads;
  readonly #known = new Map<SchedulingPod, string>();

  constructor(loads: Loads) {
    this.#loads = loads;
  }

  /** A key shared by exactly the equivalent pods. */
  of(pod: SchedulingPod): string {
    const known = this.#known.get(pod);
    if (known !== undefined) return known;
    const { amounts, hostPorts } = this.#loads.of(pod);
    const { tolerations, nodeSelector, requiredNodeTerms } = pod;
    const all = [amounts, hostPorts, tolerations, [...nodeSelector], requiredNodeTerms ?? null];
    const key = JSON.stringify(all, (_, value: unknown) =>
      typeof value === 'bigint' ? value.toString() : value,
    );
    this.#known.set(pod, key);
    return key;
  }
}

/** Parses `POD=NODE,POD=NODE…`. POD is NAME or NAMESPACE/NAME and may appear only once. */
export function parsePlacement(text: string): Parsed<ReadonlyMap<string, string>> {
  const nodeByPod = new Map<string, string>();
  for (const part of text.split(',')) {
    const [pod = '', node = '', ...more] = part.split('=');
    if (pod === '' || node === '' || more.length > 0) {
      return refused(`${JSON.stringify(part)} is not a placement; write POD=NODE,POD=NODE`);
    }
    if (nodeByPod.has(pod)) return refused(`pod ${pod} is listed twice; give each pod one node`);
    nodeByPod.set(pod, node);
  }
  return parsed(nodeByPod);
}

/** Keys the placement by namespace/name. Rejects pods that are not pending members, and nodes missing from the snapshot. */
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
    const label = name.includes('/') ? name : podName({ namespace, name });
    if (!members.has(label)) {
      return refused(`the placement names pod ${label}, which is not a pending member`);
    }
    if (!nodeNames.has(node)) {
      return refused(`the placement puts ${label} on node ${node}, which is not in the snapshot`);
    }
    if (given.has(label)) return refused(`the placement names pod ${label} twice; give each pod one node`);
    given.set(label, node);
  }
  return parsed(given);
}
