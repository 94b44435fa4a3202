import type { ClusterNode, SchedulingPod } from '#agent/model/cluster.ts';
import type { Cluster } from './cluster.ts';
import { type Filter, type FilterFailure, resolvable, unresolvable } from './filter.ts';
import type { Load } from './load.ts';
import { insufficiencyText, type NodeFitShortage, type NodeResources } from './node-resources.ts';

/** Host ports, then resources and the number of pods (scheduler: NodePorts, NodeResourcesFit). */
export class ResourceFilter implements Filter {
  readonly #cluster: Cluster;
  readonly #load: Load;
  readonly #changed = new Map<ClusterNode, NodeResources>();

  constructor(pod: SchedulingPod, cluster: Cluster) {
    this.#cluster = cluster;
    this.#load = cluster.usage.loads.of(pod);
  }

  update(pod: SchedulingPod, node: ClusterNode, delta: 1 | -1): void {
    let resources = this.#changed.get(node);
    if (resources === undefined) {
      resources = this.#resourcesOf(node)?.clone();
      if (resources === undefined) return;
      this.#changed.set(node, resources);
    }
    const load = this.#cluster.usage.loads.of(pod);
    if (delta > 0) resources.add(load);
    else resources.remove(load);
  }

  check(node: ClusterNode): readonly FilterFailure[] {
    return resourceFailures(this.#load, this.#resourcesOf(node));
  }

  shortResources(node: ClusterNode): ReadonlyMap<string, bigint> {
    const shortages = this.#resourcesOf(node)?.shortages(this.#load) ?? [];
    return new Map(shortages.flatMap((one) => (one.kind === 'resource' ? [[one.resource, one.free]] : [])));
  }

  #resourcesOf(node: ClusterNode): NodeResources | undefined {
    const changed = this.#changed.get(node);
    if (changed !== undefined || node.allocatable === undefined) return changed;
    const occupied = this.#cluster.nodes.get(node.name);
    return occupied && this.#cluster.usage.of(occupied);
  }
}

/** `resources` is undefined if the node's allocatable is unknown. */
function resourceFailures(load: Load, resources: NodeResources | undefined): readonly FilterFailure[] {
  if (resources === undefined)
    return [unresolvable('resource', () => 'its status reports no allocatable resources')];
  if (resources.fits(load)) return [];
  const failures = resources.shortages(load).map((one) => resolvable(one.kind, () => insufficiencyText(one)));
  const tooLarge = resources.shortagesWhenEmpty(load);
  if (tooLarge.length === 0) return failures;
  return [...failures.filter(({ kind }) => kind === 'port'), ...tooLarge.map(beyondCapacity)];
}

function beyondCapacity(shortage: NodeFitShortage): FilterFailure {
  return unresolvable('resource', () => `${insufficiencyText(shortage)} even if the node were empty`);
}
