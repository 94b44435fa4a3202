import type { WorkloadSample } from '#agent/decide/memory-qos/keep-free/intake.ts';
import type { Holding } from '#agent/decide/memory-qos/keep-free/payer.ts';
import { parentPath } from '#agent/text/paths.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { childCgroups } from '#cgroup/tree/placement.ts';
import { pageCacheIn } from '#cgroup/tree/reclaimable.ts';
import { greatest, MIB, magnitude, sumOf } from '#config/numbers/bytes.ts';
import { readLimitHits, readPodEvents, totalEvents } from '../sizing/read-sample.ts';

/** A cgroup whose counters have moved by less than this has nothing new below it. */
const NOISE_BYTES = MIB;

export interface WorkloadNode {
  readonly machine: { readonly pageSizeBytes: number };
  readonly layout: Pick<CgroupLayout, 'kubepods' | 'burstable' | 'besteffort'>;
}

type Counters = Pick<WorkloadSample, 'cacheBytes' | 'reclaimedBytes' | 'rereadBytes'>;

/** A cgroup as of its last move, with the workloads that it is or holds. */
interface Branch {
  readonly counters: Counters;
  readonly children: ReadonlyMap<string, Branch>;
  readonly workloads: readonly WorkloadSample[];
}

/**
 * Reads the page cache of containers and services. They are found in the tree, because a backup can fill the node before the list
 * of pods names its container. A cgroup's counters include everything below it, so the reader descends only where they have moved.
 */
export class WorkloadReader {
  readonly #tree: FileTree;
  readonly #node: () => WorkloadNode;
  #branches: ReadonlyMap<string, Branch> = new Map();

  constructor(tree: FileTree, node: () => WorkloadNode) {
    this.#tree = tree;
    this.#node = node;
  }

  workloads(): readonly WorkloadSample[] {
    const { kubepods } = this.#node().layout;
    const roots = new Set([...childCgroups(this.#tree, ''), kubepods]);
    this.#branches = this.#read([...roots], this.#branches);
    return [...this.#branches.values()].flatMap(({ workloads }) => workloads);
  }

  /** Undefined if the workload has ended, or its protection cannot be read. */
  holding(cgroup: string): Holding | undefined {
    const [ownBytes, parentBytes] = [cgroup, parentPath(cgroup)].map((one) => this.#excessBytes(one));
    if (ownBytes === undefined || parentBytes === undefined) return undefined;
    const cache = pageCacheIn(textOf(this.#tree, `${cgroup}/memory.stat`));
    return { ...cache, excessBytes: ownBytes, parentExcessBytes: parentBytes };
  }

  #excessBytes(cgroup: string): bigint | undefined {
    const text = (file: string): string => textOf(this.#tree, `${cgroup}/memory.${file}`);
    const [min, low] = [parseLimit(text('min')), parseLimit(text('low'))];
    const currentBytes = parseCounter(text('current'));
    if (currentBytes === undefined || min === undefined || low === undefined) return undefined;
    return min === 'max' || low === 'max' ? 0n : currentBytes - greatest(min, low);
  }

  #read(
    cgroups: readonly string[],
    before: ReadonlyMap<string, Branch> | undefined,
  ): ReadonlyMap<string, Branch> {
    const branches = new Map<string, Branch>();
    for (const cgroup of cgroups) {
      const [last, counters] = [before?.get(cgroup), this.#counters(cgroup)];
      if (counters === undefined) continue;
      const isAtRest = last !== undefined && movedBytes(last.counters, counters) < NOISE_BYTES;
      branches.set(cgroup, isAtRest ? last : this.#branch(cgroup, counters, last));
    }
    return branches;
  }

  #branch(cgroup: string, counters: Counters, last: Branch | undefined): Branch {
    const { kubepods, burstable, besteffort } = this.#node().layout;
    const tiers = [kubepods, burstable, besteffort];
    const isPod = tiers.includes(parentPath(cgroup)) && !tiers.includes(cgroup);
    const holdsWorkloads = isPod || tiers.includes(cgroup) || !cgroup.includes('/');
    if (!holdsWorkloads) {
      const workload = { cgroup, ...counters, limitEvents: this.#limitEvents(cgroup) };
      return { counters, children: new Map(), workloads: [workload] };
    }
    // A nested kubepods is a root of its own, and the cgroups above it are no workloads.
    const cgroups = childCgroups(this.#tree, cgroup).filter(
      (child) => !`${kubepods}/`.startsWith(`${child}/`),
    );
    const children = this.#read(cgroups, last?.children);
    const workloads = [...children.values()].flatMap((child) => child.workloads);
    if (!isPod) return { counters, children, workloads };
    const inheritedBytes = counters.cacheBytes - sumOf(workloads, (one) => one.cacheBytes);
    return { counters, children, workloads: workloads.map((one) => ({ ...one, inheritedBytes })) };
  }

  /** Undefined if the cgroup is gone, or has no memory controller. */
  #counters(cgroup: string): Counters | undefined {
    const stat = textOf(this.#tree, `${cgroup}/memory.stat`);
    if (stat === '') return undefined;
    const total = (...keys: readonly string[]): bigint => sumOf(keys, (key) => flatKeyedValue(stat, key));
    const pageSizeBytes = BigInt(this.#node().machine.pageSizeBytes);
    return {
      cacheBytes: total('active_file', 'inactive_file'),
      reclaimedBytes: total('pgsteal') * pageSizeBytes,
      rereadBytes: total('workingset_refault_file') * pageSizeBytes,
    };
  }

  #limitEvents(cgroup: string): bigint {
    const node = { tree: this.#tree };
    return readLimitHits(node, cgroup) + totalEvents(readPodEvents(node, cgroup));
  }
}

function movedBytes(then: Counters, now: Counters): bigint {
  const keys = ['cacheBytes', 'reclaimedBytes', 'rereadBytes'] as const;
  return sumOf(keys, (key) => magnitude(now[key] - then[key]));
}
