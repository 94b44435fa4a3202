import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { compareLimits, type Limit, parseLimit } from '../../../cgroup/tree/memory-files.ts';
import { flatKeyedValue, parseCounter, parsePressure, workingSetInText } from '../../../cgroup/tree/parse.ts';
import { isFinished } from '../../decide/pods/pod.ts';
import { qosClassInForce } from '../../decide/pods/qos-class.ts';
import type { ThrottleSample } from '../../decide/relief/stuck.ts';
import type { Pod } from '../../model/pod.ts';

/** What the ladder and the stuck detector read beyond a tick's signals. Unknown values are undefined; nothing throws. */
export class ReliefReader {
  readonly #cgroups: FileTree;
  readonly #layout: () => CgroupLayout;
  /** The `high` count of kubepods and of each pod when it was last read; it includes their descendants. */
  #highEvents = new Map<string, bigint | undefined>();

  constructor(cgroups: FileTree, layout: () => CgroupLayout) {
    this.#cgroups = cgroups;
    this.#layout = layout;
  }

  currentBytes(cgroup: string): bigint | undefined {
    return parseCounter(this.#text(cgroup, 'memory.current'));
  }

  limit(cgroup: string, file: 'memory.high' | 'memory.max'): Limit | undefined {
    return parseLimit(this.#text(cgroup, file));
  }

  /**
   * Samples the pods that were throttled since the last call, and those that contain a `watched` cgroup. While there are
   * none, this reads one file.
   */
  throttled(pods: readonly Pod[], watched: readonly string[]): readonly ThrottleSample[] {
    const layout = this.#layout();
    const counts = new Map<string, bigint | undefined>();
    const hasNewEvents = (cgroup: string): boolean => {
      counts.set(cgroup, flatKeyedValue(this.#text(cgroup, 'memory.events'), 'high'));
      return counts.get(cgroup) !== (this.#highEvents.get(cgroup) ?? 0n);
    };
    const isAnyThrottled = hasNewEvents(layout.kubepods);
    if (!isAnyThrottled && watched.length === 0) return [];
    const samples = pods.flatMap((pod) => {
      const cgroup =
        pod.cgroupUid === undefined ? undefined : layout.podCgroup(qosClassInForce(pod), pod.cgroupUid);
      if (cgroup === undefined || isFinished(pod)) return [];
      const isWanted =
        (isAnyThrottled && hasNewEvents(cgroup)) || watched.some((one) => one.startsWith(cgroup));
      return isWanted ? this.#samplePod(pod, cgroup, layout) : [];
    });
    if (isAnyThrottled) this.#highEvents = counts;
    return samples;
  }

  #samplePod(pod: Pod, cgroup: string, layout: CgroupLayout): readonly ThrottleSample[] {
    const podMax = this.limit(cgroup, 'memory.max');
    if (podMax === undefined) return [];
    const containers = pod.containers.flatMap(({ name, containerId, terminated }) =>
      containerId === undefined || terminated
        ? []
        : layout
            .containerLeafNames(containerId.runtime, containerId.id)
            .map((leaf) => ({ container: name, cgroup: `${cgroup}/${leaf}` })),
    );
    return [{ container: null, cgroup }, ...containers].flatMap(
      (one) => this.#sample({ pod, ...one }, podMax) ?? [],
    );
  }

  #sample(
    owner: Pick<ThrottleSample, 'pod' | 'container' | 'cgroup'>,
    podMax: Limit,
  ): ThrottleSample | undefined {
    const { cgroup } = owner;
    const highBytes = this.limit(cgroup, 'memory.high');
    if (typeof highBytes !== 'bigint') return undefined;
    const stat = this.#text(cgroup, 'memory.stat');
    const currentBytes = this.currentBytes(cgroup);
    const values = {
      inode: this.#cgroups.inodeOf(cgroup),
      max: this.limit(cgroup, 'memory.max'),
      currentBytes,
      workingSetBytes: workingSetInText(currentBytes, stat),
      highEvents: flatKeyedValue(this.#text(cgroup, 'memory.events.local'), 'high'),
      reclaimedPages: flatKeyedValue(stat, 'pgsteal'),
    };
    if (!isComplete(values)) return undefined;
    const max = compareLimits(podMax, values.max) < 0 ? podMax : values.max;
    const stalledUs = parsePressure(this.#text(cgroup, 'memory.pressure'))?.full?.totalUs;
    return { ...owner, ...values, highBytes, max, stalledUs };
  }

  /** Empty if it cannot be read, which every parser takes as unknown. */
  #text(cgroup: string, file: string): string {
    const read = this.#cgroups.readFile(`${cgroup}/${file}`);
    return read.kind === 'read' ? read.text : '';
  }
}

function isComplete<T extends object>(values: T): values is T & { [K in keyof T]: Exclude<T[K], undefined> } {
  return !Object.values(values).includes(undefined);
}
