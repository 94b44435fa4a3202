// Reads the usage that `protection: safe` follows under TieredReservation or Hard, as seldom as the node allows.

import { STEPS } from '#cgroup/memory-qos/followed.ts';
import {
  type FollowedNode,
  followNode,
  nextChangeMs,
  type PodReading,
  type ProtectedPod,
} from '#cgroup/memory-qos/followed-node.ts';
import { type FollowedValues, followedValues, protectedPod } from '#cgroup/memory-qos/followed-values.ts';
import { mostLentBytes } from '#cgroup/memory-qos/loans.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { type CacheUse, idleBytes, parseCacheUse } from '#cgroup/memory-qos/need.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { greatest, least } from '#config/numbers/bytes.ts';
import { isAtRest, MIN_NOISE_BYTES, readCacheUse } from './rest.ts';

/** On a node whose memory rests, the pods are read this often. So is the memory.stat of a pod that rests. */
const REST_MS = 30_000;

/** When a pass is made, and what the node can spare then. */
interface Moment {
  readonly atMs: number;
  readonly spareBytes?: bigint;
}

export class UsageFollower {
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  #pods: readonly ProtectedPod[] = [];
  readonly #protected = new WeakMap<QosPod, readonly ProtectedPod[]>();
  #values: FollowedValues = new Map();
  /** What replaces a planned value. It stays the same object while it can, since the file of a new one is read again. */
  readonly #replacements = new WeakMap<DesiredValue, DesiredValue>();
  /** The last memory.stat that was read of each pod, by cgroup. */
  #stats = new Map<string, { readonly use: CacheUse; readonly atMs: number }>();
  #last:
    | { readonly node: FollowedNode; readonly kubepods: CacheUse | undefined; readonly dueMs: number }
    | undefined;

  constructor(inputs: QosInputs, tree: FileTree) {
    this.#inputs = inputs;
    this.#tree = tree;
  }

  /** The planned values of these pods and their node, with those that follow usage replaced. */
  adjust(values: readonly DesiredValue[], pods: readonly QosPod[], now: Moment): readonly DesiredValue[] {
    const before = this.#pods;
    this.#list(pods);
    const isSame = before.length === this.#pods.length && before.every((pod, at) => pod === this.#pods[at]);
    if (this.#last !== undefined && isSame) this.#hasMoved(now);
    else this.#read(this.#kubepods(), now);
    return this.#replaced(values);
  }

  /** The same for the planned values of the last `adjust`; undefined while none that follows usage has changed. */
  follow(values: readonly DesiredValue[], now: Moment): readonly DesiredValue[] | undefined {
    return this.#hasMoved(now) ? this.#replaced(values) : undefined;
  }

  /** Whether more is lent than the node can spare by now. */
  isOverdrawn(spareBytes: bigint | undefined): boolean {
    const lentBytes = this.#last?.node.lentBytes ?? 0n;
    return spareBytes !== undefined && lentBytes > mostLentBytes(spareBytes);
  }

  #list(pods: readonly QosPod[]): void {
    this.#pods = pods.flatMap((pod) => {
      const known = this.#protected.get(pod) ?? protectedPod(pod, this.#inputs);
      this.#protected.set(pod, known);
      return known;
    });
  }

  #replaced(values: readonly DesiredValue[]): readonly DesiredValue[] {
    return values.map((value) => {
      const followed = this.#values.get(value.cgroup ?? '')?.[value.file];
      if (followed === undefined) return value;
      const known = this.#replacements.get(value);
      if (known?.desired === followed.desired && known.loan === followed.loan) return known;
      const replacement = { ...value, ...followed };
      this.#replacements.set(value, replacement);
      return replacement;
    });
  }

  /** Reads the pods if that is due, and returns whether a value has changed. */
  #hasMoved(now: Moment): boolean {
    const last = this.#last;
    if (last === undefined || this.#pods.length === 0 || now.atMs === last.node.reading.atMs) return false;
    const kubepods = this.#kubepods();
    const isDue = now.atMs >= last.dueMs || this.isOverdrawn(now.spareBytes) || canLendMore(last.node, now);
    if (!isDue && isAtRest(last.kubepods, kubepods)) return false;
    const before = this.#values;
    this.#read(kubepods, now);
    return !areSame(before, this.#values);
  }

  #read(kubepods: CacheUse | undefined, { atMs, spareBytes }: Moment): void {
    const filesOf = (cgroup: string): readonly bigint[] =>
      ['memory.min', 'memory.low'].map((file) => parseCounter(textOf(this.#tree, `${cgroup}/${file}`)) ?? 0n);
    const stats = this.#stats;
    this.#stats = new Map();
    const pods = this.#pods.map((pod) => this.#readPod(pod, stats.get(pod.cgroup), atMs));
    const node = followNode(
      this.#last?.node,
      { atMs, pods, spareBytes },
      {
        ofKubepods: () => filesOf(this.#inputs.layout.kubepods).reduce((all, bytes) => all + bytes),
        ofPod: (cgroup) => greatest(0n, ...filesOf(cgroup)),
      },
    );
    this.#last = { node, kubepods, dueMs: Math.min(atMs + REST_MS, nextChangeMs(node)) };
    this.#values = followedValues(node, this.#inputs);
  }

  /** A pod without a cgroup holds nothing, and one that cannot be read loses no planned protection. */
  #readPod(
    pod: ProtectedPod,
    stat: { readonly use: CacheUse; readonly atMs: number } | undefined,
    atMs: number,
  ): PodReading {
    const { cgroup, isGuaranteed, file, plannedBytes, yieldsIdleCache } = pod;
    const read = this.#tree.readFile(`${cgroup}/memory.current`);
    const current = read.kind === 'read' ? read.text : '';
    const currentBytes = parseCounter(current);
    const heldBytes = read.kind === 'missing' ? 0n : least(currentBytes ?? plannedBytes, plannedBytes);
    let use: CacheUse | undefined;
    if (currentBytes !== undefined && file === 'memory.min') {
      const isKept =
        stat !== undefined && atMs - stat.atMs < REST_MS && this.#rests(pod, stat.use, currentBytes);
      use = isKept ? stat.use : this.#useOf(cgroup, current);
      if (use !== undefined) this.#stats.set(cgroup, isKept ? stat : { use, atMs });
    }
    return { cgroup, isGuaranteed, file, plannedBytes, yieldsIdleCache, heldBytes, use };
  }

  /** Whether memory.stat can show nothing new: the pod has hardly moved, and has no idle page cache that it could start to use. */
  #rests({ cgroup, plannedBytes }: ProtectedPod, then: CacheUse, currentBytes: bigint): boolean {
    const need = this.#last?.node.pods.get(cgroup)?.need;
    const restBytes = currentBytes / STEPS / 2n;
    const movedBytes = currentBytes - then.currentBytes;
    const hasMoved = movedBytes > restBytes || -movedBytes > restBytes;
    return need !== undefined && !hasMoved && idleBytes({ ...need, freshBytes: 0n }) <= plannedBytes / STEPS;
  }

  #kubepods(): CacheUse | undefined {
    return readCacheUse(this.#tree, this.#inputs.layout.kubepods, this.#inputs.node.pageSizeBytes);
  }

  #useOf(cgroup: string, current: string): CacheUse | undefined {
    return parseCacheUse(
      current,
      textOf(this.#tree, `${cgroup}/memory.stat`),
      this.#inputs.node.pageSizeBytes,
    );
  }
}

/** Memory outside the pods can come free while they rest. */
function canLendMore({ isBounded, reading }: FollowedNode, { spareBytes = 0n }: Moment): boolean {
  const thenBytes = greatest(reading.spareBytes ?? 0n, 0n);
  return isBounded && spareBytes > thenBytes + thenBytes / 4n + MIN_NOISE_BYTES;
}

function areSame(some: FollowedValues, others: FollowedValues): boolean {
  if (some.size !== others.size) return false;
  for (const [cgroup, files] of some) {
    const other = others.get(cgroup);
    for (const file of ['memory.min', 'memory.low'] as const)
      if (files[file]?.desired !== other?.[file]?.desired || files[file]?.loan !== other?.[file]?.loan)
        return false;
  }
  return true;
}
