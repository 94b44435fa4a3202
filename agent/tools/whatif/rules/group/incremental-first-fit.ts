import type { SchedulingPod } from '#agent/model/cluster.ts';
import type { Load } from '../fit/load.ts';
import type { CandidateNode, ClusterPlacer, PlacedMember } from './placement.ts';

/** Equivalent members that are consecutive in placement order. */
interface Run {
  readonly pod: SchedulingPod;
  readonly load: Load;
  readonly size: number;
  /** Members per node, by node index. */
  readonly counts: Map<number, number>;
  placed: number;
  /** The last node with members of this run, or 0. Every node before it is full. */
  tail: number;
  /**
   * Nodes where this run's pod does not fit even without any members. That never changes, since reprieved units are not removed
   * again.
   */
  readonly exhausted: Set<number>;
}

/** An update to a run: the changed counts, the number placed, and the new tail. */
interface RunUpdate {
  readonly changed: ReadonlyMap<number, number>;
  readonly placed: number;
  readonly tail: number;
}

/**
 * Maintains the first-fit placement of members during reprieve. The result equals placing all members again, without
 * doing so for each of thousands of units. Equivalent members fill every node but their last, so only nodes whose free
 * resources changed and the tail of each run need checking. Members reserve node resources only while they are being
 * counted.
 */
export class IncrementalFirstFit {
  readonly #placer: ClusterPlacer;
  readonly #runs: readonly Run[];
  #hasMoved = false;

  /** `pending` is all members in placement order; `placed` is the initial first-fit result. */
  constructor(pending: readonly SchedulingPod[], placed: readonly PlacedMember[], placer: ClusterPlacer) {
    this.#placer = placer;
    this.#runs = runsOf(pending, placed, placer);
  }

  /** Whether the placement differs from the initial one. */
  get hasMoved(): boolean {
    return this.#hasMoved;
  }

  /** Whether `required` members still fit after a reprieve on these nodes; if so, the new placement is committed. */
  fitsAfterReprieve(touched: ReadonlySet<CandidateNode>, required: number): boolean {
    const dirty = new Set([...touched].map(({ index }) => index));
    if ([...dirty].every((at) => this.#stillFitsOn(at))) return true;
    const updates: RunUpdate[] = [];
    let placed = 0;
    for (const run of this.#runs) {
      const next = this.#update(run, { dirty, before: updates, touched });
      updates.push(next);
      placed += next.placed;
      for (const at of next.changed.keys()) dirty.add(at);
    }
    if (placed < required) return false;
    this.#commit(updates);
    return true;
  }

  #commit(updates: readonly RunUpdate[]): void {
    this.#hasMoved = true;
    for (const [at, run] of this.#runs.entries()) {
      const next = updates[at];
      if (next === undefined) continue;
      run.placed = next.placed;
      run.tail = next.tail;
      for (const [host, count] of next.changed) {
        if (count === 0) run.counts.delete(host);
        else run.counts.set(host, count);
      }
    }
  }

  #stillFitsOn(at: number): boolean {
    const resources = this.#placer.nodes[at]?.resources;
    const assigned = this.#runs.flatMap(({ load, counts }) => repeated(load, counts.get(at) ?? 0));
    let added = 0;
    for (; added < assigned.length; added += 1) {
      const load = assigned[added];
      if (load === undefined || resources?.fits(load) === false) break;
      resources?.add(load);
    }
    for (const load of assigned.slice(0, added)) resources?.remove(load);
    return added === assigned.length;
  }

  #update(run: Run, change: Change): RunUpdate {
    const changed = new Map<number, number>();
    const { tail } = run;
    let sure = run.placed - (change.dirty.has(tail) ? 0 : (run.counts.get(tail) ?? 0));
    for (const at of change.dirty) {
      const assigned = run.counts.get(at) ?? 0;
      if (at <= tail) sure -= assigned;
      if (at >= tail) continue;
      const capacity = this.#capacity(run, at, run.size, change);
      if (capacity !== assigned) changed.set(at, capacity);
      sure += capacity;
    }
    return sure >= run.size
      ? removeExcess(run, changed, sure - run.size)
      : this.#spread(run, changed, run.size - sure, change);
  }

  /** Places the remaining members on the nodes from the tail onwards. */
  #spread(run: Run, changed: Map<number, number>, left: number, change: Change): RunUpdate {
    let tail = run.tail;
    let rest = left;
    for (let at = run.tail; at < this.#placer.nodes.length && rest > 0; at += 1) {
      if (run.exhausted.has(at)) continue;
      const capacity = this.#capacity(run, at, rest, change);
      if (capacity !== (run.counts.get(at) ?? 0)) changed.set(at, capacity);
      if (capacity === 0) continue;
      rest -= capacity;
      tail = at;
    }
    return { changed, placed: run.size - rest, tail };
  }

  /** How many members of a run fit on a node after the earlier runs, up to `most`. */
  #capacity({ pod, load, exhausted }: Run, at: number, most: number, { before, touched }: Change): number {
    const host = this.#placer.nodes[at];
    if (host === undefined || exhausted.has(at)) return 0;
    if (!this.#placer.admits(pod, host) || !host.resources.fits(load)) {
      // The unit being reprieved may be removed again, so do not mark its nodes as exhausted.
      if (!touched.has(host)) exhausted.add(at);
      return 0;
    }
    const others = this.#loadsBefore(at, before);
    for (const other of others) host.resources.add(other);
    const capacity = host.resources.countFitting(load, most);
    for (const other of others) host.resources.remove(other);
    return capacity;
  }

  #loadsBefore(at: number, before: readonly RunUpdate[]): readonly Load[] {
    return this.#runs
      .slice(0, before.length)
      .flatMap(({ load, counts }, index) =>
        repeated(load, before[index]?.changed.get(at) ?? counts.get(at) ?? 0),
      );
  }
}

function repeated(load: Load, times: number): readonly Load[] {
  return Array.from({ length: times }, () => load);
}

/** The changes since a run was last placed. */
interface Change {
  /** Nodes whose free resources, or whose share of earlier runs, changed. */
  readonly dirty: ReadonlySet<number>;
  readonly before: readonly RunUpdate[];
  readonly touched: ReadonlySet<CandidateNode>;
}

/** Empties the tail and removes the excess members from the nodes before it, last node first. */
function removeExcess(run: Run, changed: Map<number, number>, tooMany: number): RunUpdate {
  changed.set(run.tail, 0);
  let excess = tooMany;
  let at = run.tail - 1;
  for (; at > 0; at -= 1) {
    const assigned = changed.get(at) ?? run.counts.get(at) ?? 0;
    if (assigned > excess) break;
    if (assigned === 0) continue;
    changed.set(at, 0);
    excess -= assigned;
  }
  changed.set(at, (changed.get(at) ?? run.counts.get(at) ?? 0) - excess);
  return { changed, placed: run.size, tail: at };
}

function runsOf(
  pending: readonly SchedulingPod[],
  placed: readonly PlacedMember[],
  placer: ClusterPlacer,
): readonly Run[] {
  const nodeIndexOf = new Map(placed.map(({ pod, host }) => [pod, host.index]));
  const runs: (Run & { size: number; key: string })[] = [];
  for (const pod of pending) {
    const key = placer.equivalenceKey(pod);
    let run = runs.at(-1);
    if (run?.key !== key) {
      run = {
        key,
        pod,
        load: placer.loadOf(pod),
        size: 0,
        counts: new Map(),
        placed: 0,
        tail: 0,
        exhausted: new Set(),
      };
      runs.push(run);
    }
    const at = nodeIndexOf.get(pod);
    run.size += 1;
    if (at === undefined) continue;
    run.placed += 1;
    run.tail = Math.max(run.tail, at);
    run.counts.set(at, (run.counts.get(at) ?? 0) + 1);
  }
  return runs;
}
