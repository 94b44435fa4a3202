import { isUsageUnchanged } from '#agent/decide/memory-qos/scan-schedule.ts';
import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import {
  areMinsDue,
  isStatCurrent,
  type TimedStat,
} from '#agent/decide/memory-qos/usage-based-min/reading-schedule.ts';
import type { UsagePlan, UsageReading } from '#agent/decide/memory-qos/usage-plan.ts';
import { type CacheUse, parseCacheUse, readCacheUse } from '#cgroup/memory-qos/cache-use.ts';
import type { QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { protectedPod } from '#cgroup/memory-qos/usage-based-min/desired-values.ts';
import type {
  NodeMins,
  ProtectedPod,
  ProtectedPodReading,
  WrittenProtection,
} from '#cgroup/memory-qos/usage-based-min/track-node.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { least } from '#config/numbers/bytes.ts';
import type { UsageReader } from '../usage-reader.ts';

/** Reads the usage from which memory.min is computed, as rarely as the state of the node allows. */
export class MinReader implements UsageReader {
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  #pods: readonly ProtectedPod[] = [];
  #havePodsChanged = false;
  readonly #protected = new WeakMap<QosPod, readonly ProtectedPod[]>();
  /** The last memory.stat that was read of each pod, by cgroup. */
  #stats = new Map<string, TimedStat>();
  /** The usage of kubepods when the pods were last read. */
  #kubepods: CacheUse | undefined;

  constructor(inputs: QosInputs, tree: FileTree) {
    this.#inputs = inputs;
    this.#tree = tree;
  }

  list(pods: readonly QosPod[]): void {
    const before = this.#pods;
    this.#pods = pods.flatMap((pod) => {
      const known = this.#protected.get(pod) ?? protectedPod(pod, this.#inputs);
      this.#protected.set(pod, known);
      return known;
    });
    this.#havePodsChanged =
      before.length !== this.#pods.length || before.some((pod, at) => pod !== this.#pods[at]);
  }

  read({ mins }: UsagePlan, left: MemoryLeft, atMs: number): UsageReading {
    const { spareBytes } = left;
    const isCurrent = mins !== undefined && !this.#havePodsChanged;
    if (isCurrent && (this.#pods.length === 0 || atMs === mins.node.reading.atMs)) return { left };
    const { layout, node } = this.#inputs;
    const kubepods = readCacheUse(this.#tree, layout.kubepods, node.pageSizeBytes);
    if (isCurrent && !areMinsDue(mins, spareBytes, atMs) && isUsageUnchanged(this.#kubepods, kubepods))
      return { left };

    this.#havePodsChanged = false;
    this.#kubepods = kubepods;
    const stats = this.#stats;
    this.#stats = new Map();
    const pods = this.#pods.map((pod) => this.#readPod(pod, stats.get(pod.cgroup), mins?.node, atMs));
    return { left, mins: { node: { atMs, pods, spareBytes }, written: this.#written() } };
  }

  /** A pod without a cgroup uses no memory. A pod that cannot be read keeps all of its planned protection. */
  #readPod(
    pod: ProtectedPod,
    stat: TimedStat | undefined,
    last: NodeMins | undefined,
    atMs: number,
  ): ProtectedPodReading {
    const { cgroup, isGuaranteed, file, plannedBytes, yieldsIdleCache } = pod;
    const read = this.#tree.readFile(`${cgroup}/memory.current`);
    const current = read.kind === 'read' ? read.text : '';
    const currentBytes = parseCounter(current);
    const coveredBytes = read.kind === 'missing' ? 0n : least(currentBytes ?? plannedBytes, plannedBytes);
    let use: CacheUse | undefined;
    if (currentBytes !== undefined && file === 'memory.min') {
      const need = last?.pods.get(cgroup)?.need;
      const isKept = stat !== undefined && isStatCurrent(stat, { currentBytes, plannedBytes, need }, atMs);
      use = isKept ? stat.use : this.#useOf(cgroup, current);
      if (use !== undefined) this.#stats.set(cgroup, isKept ? stat : { use, atMs });
    }
    return { cgroup, isGuaranteed, file, plannedBytes, yieldsIdleCache, coveredBytes, use };
  }

  #useOf(cgroup: string, current: string): CacheUse | undefined {
    const stat = readMemoryStat(this.#tree, cgroup);
    return parseCacheUse(current, stat, this.#inputs.node.pageSizeBytes);
  }

  #written(): WrittenProtection {
    const minOf = (cgroup: string): bigint => parseCounter(textOf(this.#tree, `${cgroup}/memory.min`)) ?? 0n;
    return { ofKubepods: () => minOf(this.#inputs.layout.kubepods), ofPod: minOf };
  }
}
