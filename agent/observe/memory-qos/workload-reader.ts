import type { CandidateMemory } from '#agent/decide/memory-qos/keep-free/candidates.ts';
import type { WorkloadSample } from '#agent/decide/memory-qos/keep-free/read-activity.ts';
import { parentPath } from '#agent/text/paths.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import { type MemoryStat, readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { childCgroups } from '#cgroup/tree/placement.ts';
import { greatest, MIB, magnitude, sumOf } from '#config/numbers/bytes.ts';
import { readLimitHits, readPodEvents, type SampledNode, totalEvents } from '../sizing/read-sample.ts';

/** If a cgroup's counters have changed by less than this, its descendants are not read again. */
const NOISE_BYTES = MIB;

export interface WorkloadNode {
  readonly machine: { readonly pageSizeBytes: number };
  readonly layout: Pick<CgroupLayout, 'kubepods' | 'burstable' | 'besteffort'>;
}

/** The figures of one memory.stat. */
interface Counters extends Pick<WorkloadSample, 'cacheBytes' | 'reclaimedBytes' | 'refaultBytes'> {
  readonly anonRefaultBytes: bigint;
  readonly cleanBytes: bigint;
  /** Can be negative, since `file_mapped` includes shared memory. That cancels out between a parent and its children. */
  readonly cleanUnmappedBytes: bigint;
}

/** A cgroup as of the last change in its counters, with the samples of everything in it. */
interface Branch {
  readonly counters: Counters;
  readonly children: ReadonlyMap<string, Branch>;
  readonly samples: readonly WorkloadSample[];
}

const NO_READS = { reclaimedBytes: 0n, swappedOutBytes: 0n, refaultBytes: 0n, limitEvents: 0n } as const;

/**
 * Reads the page cache of containers and services, and the cache that removed cgroups have left behind. It finds them in the cgroup
 * tree, because a backup job can fill the node before its container appears in the pod list. A cgroup's counters include all its
 * descendants, so the reader descends only where they have changed.
 */
export class WorkloadReader {
  readonly #tree: FileTree;
  readonly #node: () => WorkloadNode;
  readonly #isFloodLimited: SampledNode['isFloodLimited'];
  #branches: ReadonlyMap<string, Branch> = new Map();
  /** Candidates that turned out to be gone. They force a new read of their parents, whose counters do not change on a removal. */
  readonly #removed = new Set<string>();

  constructor(tree: FileTree, node: () => WorkloadNode, isFloodLimited?: SampledNode['isFloodLimited']) {
    this.#isFloodLimited = isFloodLimited;
    this.#tree = tree;
    this.#node = node;
  }

  workloads(): readonly WorkloadSample[] {
    const { kubepods } = this.#node().layout;
    const roots = new Set([...childCgroups(this.#tree, ''), kubepods]);
    this.#branches = this.#updatedBranches(this.#countersOf([...roots]), this.#branches);
    this.#removed.clear();
    return [...this.#branches.values()].flatMap(({ samples }) => samples);
  }

  /** Undefined if the cgroup is gone, or its protection or its parent's cannot be read. */
  memoryOf({
    cgroup,
    leftoverIn,
  }: Pick<WorkloadSample, 'cgroup' | 'leftoverIn'>): CandidateMemory | undefined {
    const counters = this.#countersOf([cgroup]).get(cgroup);
    if (counters === undefined) {
      this.#removed.add(cgroup);
      return undefined;
    }
    const isTopLevel = !cgroup.includes('/');
    const own = readUsageAndProtection(this.#tree, cgroup);
    const parent = isTopLevel ? undefined : readUsageAndProtection(this.#tree, parentPath(cgroup));
    if (own === undefined || (parent === undefined && !isTopLevel)) return undefined;
    const cleanCacheBytes =
      leftoverIn === undefined
        ? counters.cleanBytes
        : leftoverBytesIn(counters, this.#countersOf(childCgroups(this.#tree, cgroup)));
    return { ...own, cleanCacheBytes, parent };
  }

  #updatedBranches(
    current: ReadonlyMap<string, Counters>,
    before: ReadonlyMap<string, Branch> | undefined,
  ): ReadonlyMap<string, Branch> {
    const branches = new Map<string, Branch>();
    for (const [cgroup, counters] of current) {
      const last = before?.get(cgroup);
      const isIdle = last !== undefined && changedBytes(last.counters, counters) < NOISE_BYTES;
      const hasLostChild = [...this.#removed].some((removed) => removed.startsWith(`${cgroup}/`));
      branches.set(cgroup, isIdle && !hasLostChild ? last : this.#branch(cgroup, counters, last));
    }
    return branches;
  }

  #branch(cgroup: string, counters: Counters, last: Branch | undefined): Branch {
    const { kubepods, burstable, besteffort } = this.#node().layout;
    const tiers = [kubepods, burstable, besteffort];
    const isPod = tiers.includes(parentPath(cgroup)) && !tiers.includes(cgroup);
    const holdsWorkloads = isPod || tiers.includes(cgroup) || !cgroup.includes('/');
    if (!holdsWorkloads)
      return { counters, children: new Map(), samples: [this.#workloadSample(cgroup, counters)] };
    // A nested kubepods is read as a root of its own. It and the cgroups above it are neither workloads nor leftovers.
    const leadsToKubepods = (path: string): boolean => `${kubepods}/`.startsWith(`${path}/`);
    const childCounters = this.#countersOf(
      childCgroups(this.#tree, cgroup).filter((child) => !leadsToKubepods(child)),
    );
    const children = this.#updatedBranches(childCounters, last?.children);
    const samples = [...children.values()].flatMap((child) => child.samples);
    const leftoverBytes = leftoverBytesIn(counters, childCounters);
    // A cgroup with processes and no children, such as init.scope, is using its page cache itself, so none of it is left over.
    const hasLeftover =
      leftoverBytes >= NOISE_BYTES &&
      (cgroup === kubepods || !leadsToKubepods(cgroup)) &&
      (children.size > 0 || !this.#isPopulated(cgroup));
    if (hasLeftover)
      samples.push({ cgroup, cacheBytes: leftoverBytes, ...NO_READS, leftoverIn: isPod ? 'pod' : 'slice' });
    return { counters, children, samples };
  }

  /** Whether the cgroup or any of its descendants has a process. */
  #isPopulated(cgroup: string): boolean {
    return flatKeyedValue(textOf(this.#tree, `${cgroup}/cgroup.events`), 'populated') === 1n;
  }

  #workloadSample(cgroup: string, counters: Counters): WorkloadSample {
    const { cacheBytes, reclaimedBytes, refaultBytes, anonRefaultBytes } = counters;
    const node = { tree: this.#tree, isFloodLimited: this.#isFloodLimited };
    const swapBytes = parseCounter(textOf(this.#tree, `${cgroup}/memory.swap.current`)) ?? 0n;
    return {
      cgroup,
      cacheBytes,
      reclaimedBytes,
      // A page that was swapped out is either still in swap, or has been read back.
      swappedOutBytes: swapBytes + anonRefaultBytes,
      refaultBytes,
      limitEvents: readLimitHits(node, cgroup) + totalEvents(readPodEvents(node, cgroup)),
    };
  }

  /** Leaves out the cgroups that are gone, or have no memory controller. */
  #countersOf(cgroups: readonly string[]): ReadonlyMap<string, Counters> {
    const pageSizeBytes = BigInt(this.#node().machine.pageSizeBytes);
    const counters = new Map<string, Counters>();
    for (const cgroup of cgroups) {
      const stat = readMemoryStat(this.#tree, cgroup);
      if (!stat.isEmpty) counters.set(cgroup, countersIn(stat, pageSizeBytes));
    }
    return counters;
  }
}

/** A cgroup's usage, and the greater of its memory.min and memory.low; undefined if one of them cannot be read. */
export function readUsageAndProtection(tree: FileTree, cgroup: string): CandidateMemory['parent'] {
  const text = (file: string): string => textOf(tree, `${cgroup}/memory.${file}`);
  const usageBytes = parseCounter(text('current'));
  const [min, low] = [parseLimit(text('min')), parseLimit(text('low'))];
  if (usageBytes === undefined || min === undefined || low === undefined) return undefined;
  return { usageBytes, protectionBytes: min === 'max' || low === 'max' ? usageBytes : greatest(min, low) };
}

function countersIn(stat: MemoryStat, pageSizeBytes: bigint): Counters {
  const { cleanBytes, dirtyBytes } = stat.pageCache;
  return {
    cacheBytes: cleanBytes + dirtyBytes,
    cleanBytes,
    cleanUnmappedBytes: cleanBytes - (stat.bytes('file_mapped') ?? 0n),
    reclaimedBytes: (stat.reclaimedPages ?? 0n) * pageSizeBytes,
    refaultBytes: (stat.fileRefaultPages ?? 0n) * pageSizeBytes,
    anonRefaultBytes: (stat.anonRefaultPages ?? 0n) * pageSizeBytes,
  };
}

function leftoverBytesIn(parent: Counters, children: ReadonlyMap<string, Counters>): bigint {
  return parent.cleanUnmappedBytes - sumOf([...children.values()], (child) => child.cleanUnmappedBytes);
}

function changedBytes(then: Counters, now: Counters): bigint {
  const keys = ['cacheBytes', 'cleanUnmappedBytes', 'reclaimedBytes', 'refaultBytes'] as const;
  return sumOf(keys, (key) => magnitude(now[key] - then[key]));
}
