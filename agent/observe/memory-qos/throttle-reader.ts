import type { Throttleable, ThrottleSample } from '#agent/decide/memory-qos/relief.ts';
import { isFinished } from '#agent/decide/pods/pod.ts';
import { qosClassInForce } from '#agent/decide/pods/qos-class.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readThrottleFacts } from '#cgroup/memory-qos/stall.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { type Limit, parseLimit } from '#cgroup/tree/memory-files.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { flatKeyedValue, parseCounter, parsePressure } from '#cgroup/tree/parse.ts';
import { processCgroup } from '#cgroup/tree/placement.ts';

/** Reads the cgroup files that reclaim and relief need beyond a tick's signals. Unknown values are undefined; nothing throws. */
export class ThrottleReader {
  readonly #cgroups: FileTree;
  readonly #layout: () => CgroupLayout;
  readonly #hasLocalEvents: boolean;
  /** The last `high` event counts that were read: the total for kubepods and its descendants, and the count of each cgroup. */
  #total: bigint | undefined = 0n;
  #counts = new Map<string, bigint | undefined>();

  /** `hasLocalEvents`: the mount has memory_localevents, so kubepods does not count the events of its pods. */
  constructor(cgroups: FileTree, layout: () => CgroupLayout, hasLocalEvents = false) {
    this.#cgroups = cgroups;
    this.#layout = layout;
    this.#hasLocalEvents = hasLocalEvents;
  }

  currentBytes(cgroup: string): bigint | undefined {
    return parseCounter(this.#text(cgroup, 'memory.current'));
  }

  limit(cgroup: string, file: 'memory.high' | 'memory.max'): Limit | undefined {
    return parseLimit(this.#text(cgroup, file));
  }

  /** The cgroups of these pods and of their running containers, under each name that the runtime may use, and crun's sub-cgroups. */
  cgroupsOf(pods: readonly Pod[]): readonly Throttleable[] {
    const layout = this.#layout();
    return pods.flatMap((pod) => {
      const cgroup =
        pod.cgroupUid === undefined ? undefined : layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
      if (cgroup === undefined || isFinished(pod)) return [];
      const owner = { namespace: pod.namespace, pod: pod.name, container: null };
      const containers = pod.containers.flatMap(({ name, containerId, terminated }) =>
        containerId === undefined || terminated
          ? []
          : layout
              .containerLeafNames(containerId.runtime, containerId.id)
              .flatMap((leaf) => [
                ...new Set([`${cgroup}/${leaf}`, processCgroup(this.#cgroups, `${cgroup}/${leaf}`)]),
              ])
              .map((one) => ({ owner: { ...owner, container: name }, cgroup: one })),
      );
      return [{ owner, cgroup }, ...containers];
    });
  }

  /**
   * Samples the `watched` cgroups, and those of `all` that were throttled since the last call. While no cgroup is watched or
   * throttled, it reads only the memory.events of kubepods, unless the mount has memory_localevents.
   */
  throttled(all: () => readonly Throttleable[], watched: readonly Throttleable[]): readonly ThrottleSample[] {
    const total = this.#highEvents(this.#layout().kubepods, 'memory.events');
    const isAnyThrottled = total !== this.#total || this.#hasLocalEvents;
    const candidates = isAnyThrottled ? all() : [];
    // Before the first plan there may be no cgroup to check. The events then stay new, so that they count once there is one.
    if (candidates.length > 0) this.#total = total;
    const before = this.#counts;
    if (isAnyThrottled) this.#counts = new Map();
    const isWatched = new Set(watched.map(({ cgroup }) => cgroup));
    const others = candidates.filter(({ cgroup }) => !isWatched.has(cgroup));
    return [...watched, ...others].flatMap((one) => {
      const count = this.#highEvents(one.cgroup, 'memory.events.local');
      const isThrottled = count !== undefined && count > 0n && count !== before.get(one.cgroup);
      this.#counts.set(one.cgroup, count);
      return isThrottled || isWatched.has(one.cgroup) ? (this.sample(one, isThrottled) ?? []) : [];
    });
  }

  sample({ owner, cgroup }: Throttleable, isThrottled = false): ThrottleSample | undefined {
    const stat = readMemoryStat(this.#cgroups, cgroup);
    const facts = readThrottleFacts(this.#cgroups, cgroup, stat);
    const [inode, { reclaimedPages }] = [this.#cgroups.inodeOf(cgroup), stat];
    if (facts === undefined || inode === undefined || reclaimedPages === undefined) return undefined;
    return {
      ...facts,
      owner,
      cgroup,
      inode,
      isThrottled,
      reclaimedPages,
      refaultedPages: (stat.fileRefaultPages ?? 0n) + (stat.anonRefaultPages ?? 0n),
      stalledUs: parsePressure(this.#text(cgroup, 'memory.pressure'))?.full?.totalUs,
    };
  }

  #highEvents(cgroup: string, file: string): bigint | undefined {
    return flatKeyedValue(this.#text(cgroup, file), 'high');
  }

  /** A file's text; empty if the file cannot be read, which every parser treats as unknown. */
  #text(cgroup: string, file: string): string {
    return textOf(this.#cgroups, `${cgroup}/${file}`);
  }
}
