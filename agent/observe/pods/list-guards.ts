import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import type { Pod } from '../../model/pod.ts';
import type { CachedPods, LastGoodPods, NodeReader, PodCache } from '../../ports.ts';
import { anyHasCgroup, foreignListHere, type PodTree, podCgroups } from './pods-in-tree.ts';

/** A list of which a pod was seen here. */
interface Confirmed extends LastGoodPods {
  readonly uids: ReadonlySet<string>;
}

/**
 * The pods of a source, as long as they can be this node's. A list that names none of those that run here is a lack, as if its
 * source did not answer: by the pods of another node limits would be written and pods be measured that are not here. A list of
 * which a pod was seen here stays this node's, and so does one that shares a pod with it: its pods may all have gone meanwhile.
 */
export class NodeCheckedPodCache implements PodCache {
  readonly #inner: PodCache;
  readonly #where: PodTree;
  #good: Confirmed | undefined;
  #isForeign = false;

  constructor(inner: PodCache, where: PodTree) {
    this.#inner = inner;
    this.#where = where;
  }

  look(nowMs: number): CachedPods {
    const look = this.#inner.look(nowMs);
    const { pods, ageMs, lack, ...rest } = look;
    const foreign = pods === undefined ? undefined : this.#judge(pods, nowMs - ageMs);
    this.#isForeign = foreign !== undefined;
    if (foreign === undefined) return look;
    const { pods: good, atMs } = this.#good ?? { pods: undefined, atMs: nowMs };
    return { ...rest, pods: good, ageMs: nowMs - atMs, lack: lack ?? foreign };
  }

  get lastGood(): LastGoodPods | undefined {
    if (!this.#isForeign) return this.#inner.lastGood;
    return this.#good === undefined ? undefined : { pods: this.#good.pods, atMs: this.#good.atMs };
  }

  adopt(before: LastGoodPods): void {
    if (anyHasCgroup(before.pods, this.#where)) this.#confirm(before.pods, before.atMs);
    this.#inner.adopt(before);
  }

  /** The sentence for a list that is another node's; keeps in mind which lists are not. */
  #judge(pods: readonly Pod[], atMs: number): string | undefined {
    const known = this.#good;
    const isKnown =
      known?.pods === pods ||
      pods.some(({ cgroupUid }) => cgroupUid !== undefined && known?.uids.has(cgroupUid) === true);
    if (!isKnown && !anyHasCgroup(pods, this.#where)) return foreignListHere(pods, this.#where);
    this.#confirm(pods, atMs);
    return undefined;
  }

  #confirm(pods: readonly Pod[], atMs: number): void {
    const uids =
      this.#good?.pods === pods ? this.#good.uids : new Set(pods.flatMap(({ cgroupUid }) => cgroupUid ?? []));
    this.#good = { pods, atMs, uids };
  }
}

/** What has to be known to say who should have named the pods. */
export interface MissingListContext {
  readonly tree: Pick<FileTree, 'readDirectory'>;
  readonly layout: Pick<CgroupLayout, 'kubepods' | 'burstable' | 'besteffort'>;
  /** Whether somebody named a list, or nodeqos knows static pods only. */
  readonly source: 'named' | 'auto';
}

const NAME_THEM =
  'name whom to ask (api, kubelet:URL or cri:SOCKET), a list that is kept fresh (file:PATH) or a folder of manifests (dir:PATH) in pods.source of nodeqos.yaml';
const CHECK_IT = 'check that the list is whole and of this node';

/**
 * A node that says so where nobody names its pods: an agent that watches over none looks just as calm as one with nothing to do.
 * It is not blind, and a restart would not help: there is nothing that it waits for.
 */
export function withMissingListNotice(eyes: NodeReader, unnamed: MissingListContext): NodeReader {
  return {
    ...eyes,
    pods: (nowMs): CachedPods => {
      const look = eyes.pods(nowMs);
      const remark = look.lack === undefined ? remarkOn(look.pods, unnamed) : undefined;
      return remark === undefined ? look : { ...look, remark: joined(look.remark, remark) };
    },
  };
}

function remarkOn(
  pods: CachedPods['pods'],
  { tree, layout, source }: MissingListContext,
): string | undefined {
  if (pods !== undefined && pods.length > 0) return undefined;
  const run = podCgroups({ tree, layout }).length > 0 ? `pods run below ${layout.kubepods}` : undefined;
  if (pods === undefined) {
    const seen = run === undefined ? '' : `, while ${run}`;
    return `nothing says which pods run here${seen}: nobody can be evicted, and no limit is written; ${NAME_THEM}`;
  }
  if (run === undefined) return undefined;
  return source === 'auto'
    ? `there is no manifest of a static pod, while ${run}: none of them can be evicted or given limits; ${NAME_THEM}`
    : `the list of pods names none, while ${run}: none of them can be evicted or given limits; ${CHECK_IT}`;
}

function joined(first: string | undefined, second: string): string {
  return first === undefined ? second : `${first}; ${second}`;
}
