import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { flatKeyedValue } from '../../../cgroup/tree/parse.ts';
import { type OomCount, oomVictim } from '../../decide/node/oom-victim.ts';
import type { OomKill } from '../../model/agent-event.ts';
import type { Pod } from '../../model/pod.ts';

/** The kills in and below a cgroup that are accounted for. Cgroups without any are not kept. */
interface Tally {
  readonly inode: bigint | undefined;
  readonly kills: number;
  readonly children: ReadonlyMap<string, Tally>;
}

interface Scan {
  readonly tally: Tally | undefined;
  readonly counts: readonly OomCount[];
}

/**
 * Follows `oom_kill` of memory.events, which counts for a cgroup and all below it, removed ones included. So a tick reads the
 * one file of kubepods, and descends only where a count has risen. Kills from before the first reading are not reported.
 */
export class OomKills {
  readonly #tree: FileTree;
  /** The cgroup of all pods, once it has been read. */
  #root: string | undefined;
  #tally: Tally | undefined;
  #pods: readonly Pod[] = [];

  constructor(tree: FileTree) {
    this.#tree = tree;
  }

  /** The kills since the call before. Throws nothing. */
  take(pods: readonly Pod[], layout: CgroupLayout): readonly OomKill[] {
    const podsBefore = this.#pods;
    this.#pods = pods;
    const isBaseline = this.#root !== layout.kubepods;
    if (isBaseline && this.#killsIn(layout.kubepods) === undefined) return [];
    this.#root = layout.kubepods;
    const { tally, counts } = this.#scan(layout.kubepods, isBaseline ? undefined : this.#tally, new Set());
    this.#tally = tally;
    return isBaseline ? [] : counts.map((count) => oomVictim(count, [...podsBefore, ...pods], layout));
  }

  #scan(cgroup: string, before: Tally | undefined, existing: Set<string>): Scan {
    const kills = this.#killsIn(cgroup);
    if (kills === undefined) return { tally: before, counts: [] };
    if (kills === 0) return { tally: undefined, counts: [] };
    const inode = this.#tree.inodeOf(cgroup);
    // A cgroup that was recreated under the same name counts from 0.
    const isSame = before !== undefined && (inode === undefined || before.inode === inode);
    const known: Tally = isSame ? before : { inode, kills: 0, children: new Map() };
    if (kills <= known.kills) return { tally: known, counts: [] };
    const { children, counts } = this.#scanChildren(cgroup, known, existing);
    // A kill during the scan is in a child's count and not yet in this one; it must not be reported again here.
    const explained = counts.reduce((sum, { processes }) => sum + processes, known.kills);
    const own = kills > explained ? [{ cgroup, processes: kills - explained, existing }] : [];
    return { tally: { inode, kills: Math.max(kills, explained), children }, counts: [...counts, ...own] };
  }

  #scanChildren(
    cgroup: string,
    known: Tally,
    existing: Set<string>,
  ): Pick<Tally, 'children'> & Pick<Scan, 'counts'> {
    const listing = this.#tree.readDirectory(cgroup);
    if (listing.kind !== 'read') return { children: known.children, counts: [] };
    const children = new Map<string, Tally>();
    const counts: OomCount[] = [];
    for (const name of listing.directories) {
      const path = `${cgroup}/${name}`;
      const scan = this.#scan(path, known.children.get(name), existing);
      // It may have been removed since the listing.
      if (this.#tree.inodeOf(path) !== undefined) existing.add(path);
      if (scan.tally !== undefined) children.set(name, scan.tally);
      counts.push(...scan.counts);
    }
    return { children, counts };
  }

  /** 0 for a cgroup that is missing; undefined if the count cannot be read. */
  #killsIn(cgroup: string): number | undefined {
    const read = this.#tree.readFile(`${cgroup}/memory.events`);
    if (read.kind === 'missing') return 0;
    const kills = read.kind === 'read' ? flatKeyedValue(read.text, 'oom_kill') : undefined;
    return kills === undefined ? undefined : Number(kills);
  }
}
