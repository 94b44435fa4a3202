import { withOomFigures } from '#agent/decide/node/last-minute.ts';
import { type LimitBreach, type OomCount, oomLimit, oomVictim } from '#agent/decide/node/oom-victim.ts';
import type { OomKill } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { WatchedContainer } from '#agent/model/sizing.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { flatKeyedValue, parseCounter } from '#cgroup/tree/parse.ts';
import { ReclaimableScan } from '#cgroup/tree/reclaimable.ts';
import { withSpareMemory } from '../sizing/spare-memory.ts';

/** From memory.events, which counts for a cgroup and all below it, removed ones included. */
interface Counts {
  readonly kills: number;
  /** How often a limit was reached with nothing left to reclaim. A node that runs out does not count; undefined: not known. */
  readonly ooms: number | undefined;
  /** How often a whole cgroup was killed, by memory.oom.group; counted since Linux 5.17. */
  readonly groupKills: number;
}

/** The events in and below a cgroup that are accounted for. Cgroups without any are not kept. */
interface Tally {
  readonly inode: bigint | undefined;
  readonly kills: number;
  readonly ooms: number;
  /** The OOM events at the cgroup's own limit, from memory.events.local. */
  readonly ownOoms: number;
  readonly children: ReadonlyMap<string, Tally>;
}

/** What a scan has found. */
interface ScanResults {
  readonly existing: Set<string>;
  readonly counts: OomCount[];
  readonly breaches: LimitBreach[];
}

/**
 * How long a limit breach is remembered. The kernel counts the breach, prints its report and only then kills, so a tick can fall in
 * between.
 */
const BREACH_KEPT_MS = 10_000;
const NO_TALLY = { kills: 0, ooms: 0, ownOoms: 0, children: new Map<string, Tally>() };

/**
 * Tracks `oom_kill` and `oom` in memory.events. A tick reads only the file of kubepods, and descends only where a count has risen.
 * Kills from before the first reading are not reported.
 */
export class OomKills {
  readonly #tree: FileTree;
  readonly #watch: { readonly all: readonly WatchedContainer[] };
  readonly #files: FileTree | undefined;
  /** The cgroup of all pods, once it has been read. */
  #root: string | undefined;
  #tally: Tally | undefined;
  #groupKills = 0;
  #pods: readonly Pod[] = [];
  #containers: readonly WatchedContainer[] = [];
  /** Sorted newest first, and within one scan deepest cgroup first. */
  #breaches: readonly (LimitBreach & { readonly atMs: number })[] = [];

  constructor(
    tree: FileTree,
    watch: { readonly all: readonly WatchedContainer[] } = { all: [] },
    files?: FileTree,
  ) {
    this.#tree = tree;
    this.#files = files;
    this.#watch = watch;
  }

  /** Returns the kills since the previous call. `isRecursive` says that the mount has memory_recursiveprot. Throws nothing. */
  take(pods: readonly Pod[], layout: CgroupLayout, atMs: number, isRecursive = false): readonly OomKill[] {
    const [podsBefore, earlier, containers] = [this.#pods, this.#containers, this.#watch.all];
    [this.#pods, this.#containers] = [pods, containers];
    const isBaseline = this.#root !== layout.kubepods;
    if (isBaseline) {
      const counts = this.#countsIn(layout.kubepods);
      if (counts === undefined) return [];
      this.#groupKills = counts.groupKills;
    }
    this.#root = layout.kubepods;
    const found: ScanResults = { existing: new Set(), counts: [], breaches: [] };
    this.#tally = this.#scan(layout.kubepods, isBaseline ? undefined : this.#tally, found);
    if (isBaseline || found.counts.length + found.breaches.length === 0) return [];
    const recent = this.#breaches.filter((one) => atMs - one.atMs <= BREACH_KEPT_MS);
    this.#breaches = [...found.breaches.map((one) => ({ ...one, atMs })), ...recent];
    const { ooms, groupKills = this.#groupKills } = this.#countsIn(layout.kubepods) ?? {};
    const counts = countedOnce(found.counts, groupKills - this.#groupKills);
    if (counts.length > 0) this.#groupKills = groupKills;
    const scan = new ReclaimableScan(this.#tree, isRecursive);
    const kills = counts.map((count) => {
      const limit = ooms === undefined ? undefined : oomLimit(count, this.#breaches, layout);
      const victim = oomVictim(count, [...podsBefore, ...pods], layout);
      const tier = victim.qosClass === 'Burstable' ? layout.burstable : layout.besteffort;
      const target = new Map([
        ['node', ''],
        ['kubepods', layout.kubepods],
        ['tier', tier],
      ]).get(limit?.of ?? '');
      const cache = target === undefined ? undefined : scan.protectedCache(target);
      const protectedCache = cache && { minBytes: cache.minBytes, lowBytes: cache.lowBytes };
      return withOomFigures({ ...victim, limit, protectedCache }, { containers, earlier }, atMs);
    });
    return this.#files === undefined
      ? kills
      : withSpareMemory(kills, containers, { files: this.#files, cgroups: this.#tree });
  }

  #scan(cgroup: string, before: Tally | undefined, found: ScanResults): Tally | undefined {
    const counts = this.#countsIn(cgroup);
    if (counts === undefined) return before;
    const { kills, ooms = 0 } = counts;
    if (kills + ooms === 0) return undefined;
    const inode = this.#tree.inodeOf(cgroup);
    // A cgroup that was recreated under the same name counts from 0.
    const isSame = before !== undefined && (inode === undefined || before.inode === inode);
    const known: Tally = isSame ? before : { ...NO_TALLY, inode };
    if (kills <= known.kills && ooms <= known.ooms) return known;
    const [firstCount, firstBreach] = [found.counts.length, found.breaches.length];
    const children = this.#scanChildren(cgroup, known, found);
    const ownOoms = this.#noteOwnBreach(cgroup, known, found);
    // An event during the scan is in a child's count and not yet in this one; it must not be reported again here.
    const killsBelow = found.counts.slice(firstCount).reduce((sum, one) => sum + one.processes, known.kills);
    const oomsBelow = found.breaches.slice(firstBreach).reduce((sum, one) => sum + one.times, known.ooms);
    if (kills > killsBelow)
      found.counts.push({ cgroup, processes: kills - killsBelow, existing: found.existing });
    if (ooms > oomsBelow) found.breaches.push({ cgroup, times: ooms - oomsBelow, isOwn: false });
    return { inode, kills: Math.max(kills, killsBelow), ooms: Math.max(ooms, oomsBelow), ownOoms, children };
  }

  /** Returns how often the cgroup's own limit has been breached. */
  #noteOwnBreach(cgroup: string, known: Tally, found: ScanResults): number {
    const ownOoms = Number(flatKeyedValue(textOf(this.#tree, `${cgroup}/memory.events.local`), 'oom') ?? 0n);
    if (ownOoms <= known.ownOoms) return known.ownOoms;
    const limitBytes = parseCounter(textOf(this.#tree, `${cgroup}/memory.max`));
    found.breaches.push({ cgroup, times: ownOoms - known.ownOoms, isOwn: true, limitBytes });
    return ownOoms;
  }

  #scanChildren(cgroup: string, known: Tally, found: ScanResults): Tally['children'] {
    const listing = this.#tree.readDirectory(cgroup);
    if (listing.kind !== 'read') return known.children;
    const children = new Map<string, Tally>();
    for (const name of listing.directories) {
      const path = `${cgroup}/${name}`;
      const tally = this.#scan(path, known.children.get(name), found);
      // It may have been removed since the listing.
      if (this.#tree.inodeOf(path) !== undefined) found.existing.add(path);
      if (tally !== undefined) children.set(name, tally);
    }
    return children;
  }

  /** 0 for a cgroup that is missing; undefined if the kills cannot be read. */
  #countsIn(cgroup: string): Counts | undefined {
    const read = this.#tree.readFile(`${cgroup}/memory.events`);
    if (read.kind === 'missing') return { kills: 0, ooms: 0, groupKills: 0 };
    if (read.kind !== 'read') return undefined;
    const [kills, ooms] = [flatKeyedValue(read.text, 'oom_kill'), flatKeyedValue(read.text, 'oom')];
    return kills === undefined
      ? undefined
      : {
          kills: Number(kills),
          ooms: ooms === undefined ? undefined : Number(ooms),
          groupKills: Number(flatKeyedValue(read.text, 'oom_group_kill') ?? 0n),
        };
  }
}

/**
 * Corrects double counting. With memory.oom.group, the kernel kills and counts its victim, and then every process of the group,
 * including the victim again.
 */
function countedOnce(counts: readonly OomCount[], groupKills: number): readonly OomCount[] {
  let left = Math.max(0, groupKills);
  return counts.map((count, index) => {
    const forLater = counts.slice(index + 1).filter(({ processes }) => processes > 1).length;
    const twice = Math.min(left, Math.max(1, left - forLater), Math.floor(count.processes / 2));
    left -= twice;
    return { ...count, processes: count.processes - twice };
  });
}
