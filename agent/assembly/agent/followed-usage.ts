// Reads the usage that `protection: safe` follows, as seldom as the node allows, and words the values that come of it.
import type { Followed } from '../../../cgroup/memory-qos/followed.ts';
import {
  type FollowedNode,
  followNode,
  nextChangeMs,
  type PodReading,
  type Room,
} from '../../../cgroup/memory-qos/followed-node.ts';
import type { DesiredValue, QosInputs, QosPod } from '../../../cgroup/memory-qos/model.ts';
import { type CacheUse, parseCacheUse } from '../../../cgroup/memory-qos/need.ts';
import { plannedProtection } from '../../../cgroup/memory-qos/protection.ts';
import { releaseRules } from '../../../cgroup/memory-qos/releases.ts';
import { type FileTree, textOf } from '../../../cgroup/tree/file-tree.ts';
import { floorToPage } from '../../../cgroup/tree/memory-files.ts';
import { anonAndSharedBytes, parseCounter } from '../../../cgroup/tree/parse.ts';
import { greatest, humanLimit, least, MIB } from '../../../config/numbers/bytes.ts';
import { rootLimitBytes } from '../../observe/node/nested-root.ts';

/** On a node whose memory rests, the pods are read this often. */
const REST_MS = 30_000;
/** It rests while kubepods has moved by less than this share of its usage, or than the least. */
const MOVED_DIVISOR = 256n;
const LEAST_MOVED_BYTES = 4n * MIB;

/** A pod that has a memory.min or a memory.low. */
interface ProtectedPod {
  readonly cgroup: string;
  readonly isGuaranteed: boolean;
  readonly plannedBytes: bigint;
  /** memory.low gives way before an OOM kill, and a pod that asks for the kubelet's memory.min keeps it. */
  readonly yieldsIdleCache: boolean;
}

/** What is read on every pass. */
interface Totals {
  readonly kubepods: CacheUse | undefined;
  /** Anonymous and shared memory of the whole machine. Older kernels have no memory.stat at the root. */
  readonly takenBytes: bigint | undefined;
}

type FollowedValue = Pick<DesiredValue, 'desired' | 'reason' | 'followsUsage'>;
/** By cgroup and file. */
type Values = ReadonlyMap<string, Readonly<Record<string, FollowedValue>>>;

export class UsageFollower {
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  #pods: readonly ProtectedPod[] = [];
  #values: Values = new Map();
  /** What replaces a planned value. It stays the same object while it can, since the file of a new one is read again. */
  readonly #replacements = new WeakMap<DesiredValue, DesiredValue>();
  #last: { readonly node: FollowedNode; readonly totals: Totals; readonly dueMs: number } | undefined;

  constructor(inputs: QosInputs, tree: FileTree) {
    this.#inputs = inputs;
    this.#tree = tree;
  }

  /** The planned values of these pods and their node, with those that follow usage replaced. */
  adjust(values: readonly DesiredValue[], pods: readonly QosPod[], atMs: number): readonly DesiredValue[] {
    const before = this.#pods;
    this.#pods = pods.flatMap((pod) => protectedPod(pod, this.#inputs));
    if (this.#last !== undefined && areSame(before, this.#pods)) this.#hasMoved(atMs);
    else this.#read(this.#totals(), atMs);
    return this.#replaced(values);
  }

  /** The same for the planned values of the last `adjust`; undefined while none that follows usage has changed. */
  follow(values: readonly DesiredValue[], atMs: number): readonly DesiredValue[] | undefined {
    return this.#hasMoved(atMs) ? this.#replaced(values) : undefined;
  }

  #replaced(values: readonly DesiredValue[]): readonly DesiredValue[] {
    return values.map((value) => {
      const followed = this.#values.get(value.cgroup ?? '')?.[value.file];
      if (followed === undefined) return value;
      const known = this.#replacements.get(value);
      if (known?.desired === followed.desired && known.reason === followed.reason) return known;
      const replacement = { ...value, ...followed };
      this.#replacements.set(value, replacement);
      return replacement;
    });
  }

  /** Reads the pods if that is due, and returns whether a value has changed. */
  #hasMoved(atMs: number): boolean {
    const last = this.#last;
    if (last === undefined || this.#pods.length === 0 || atMs === last.node.reading.atMs) return false;
    const totals = this.#totals();
    if (atMs < last.dueMs && isAtRest(last.totals, totals)) return false;
    const before = fingerprint(this.#values);
    this.#read(totals, atMs);
    return fingerprint(this.#values) !== before;
  }

  #read(totals: Totals, atMs: number): void {
    const minOf = (cgroup: string): bigint => parseCounter(textOf(this.#tree, `${cgroup}/memory.min`)) ?? 0n;
    const node = followNode(
      this.#last?.node,
      { atMs, pods: this.#pods.map((pod) => this.#readPod(pod)), rooms: this.#rooms(totals) },
      { ofKubepods: () => minOf(this.#inputs.layout.kubepods), ofPod: minOf },
    );
    this.#last = { node, totals, dueMs: Math.min(atMs + REST_MS, nextChangeMs(node)) };
    this.#values = new Map([
      ...sumValues(node.guaranteed.sum, node.burstable.sum, this.#inputs),
      ...loweredPods(node, this.#inputs),
    ]);
  }

  /** A pod without a cgroup holds nothing, and one that cannot be read loses no protection. */
  #readPod({ cgroup, isGuaranteed, plannedBytes, yieldsIdleCache }: ProtectedPod): PodReading {
    const read = this.#tree.readFile(`${cgroup}/memory.current`);
    const current = read.kind === 'read' ? read.text : '';
    const heldBytes =
      read.kind === 'missing' ? 0n : least(parseCounter(current) ?? plannedBytes, plannedBytes);
    const use = yieldsIdleCache && current !== '' ? this.#useOf(cgroup, current) : undefined;
    return { cgroup, isGuaranteed, plannedBytes, heldBytes, use };
  }

  #totals(): Totals {
    const { kubepods } = this.#inputs.layout;
    return {
      kubepods: this.#useOf(kubepods, textOf(this.#tree, `${kubepods}/memory.current`)),
      takenBytes: anonAndSharedBytes(textOf(this.#tree, 'memory.stat')),
    };
  }

  #rooms({ kubepods, takenBytes }: Totals): readonly (Room | undefined)[] {
    const { layout, node } = this.#inputs;
    const limitBytes = parseCounter(textOf(this.#tree, `${layout.kubepods}/memory.max`));
    return [
      room(node.capacityBytes, takenBytes),
      room(rootLimitBytes(this.#tree), takenBytes),
      room(limitBytes, kubepods && kubepods.currentBytes - kubepods.cacheBytes),
    ];
  }

  #useOf(cgroup: string, current: string): CacheUse | undefined {
    return parseCacheUse(
      current,
      textOf(this.#tree, `${cgroup}/memory.stat`),
      this.#inputs.node.pageSizeBytes,
    );
  }
}

function room(sizeBytes: bigint | undefined, takenBytes: bigint | undefined): Room | undefined {
  return sizeBytes === undefined || takenBytes === undefined ? undefined : { sizeBytes, takenBytes };
}

function protectedPod(pod: QosPod, inputs: QosInputs): readonly ProtectedPod[] {
  const { minBytes, lowBytes } = plannedProtection(pod, inputs);
  const { cgroup, qosClass, overrides } = pod;
  const plannedBytes = minBytes + lowBytes;
  if (cgroup === null || plannedBytes === 0n || qosClass === 'BestEffort') return [];
  const yieldsIdleCache = minBytes > 0n && overrides?.protection?.value !== 'kubelet';
  return [{ cgroup, isGuaranteed: qosClass === 'Guaranteed', plannedBytes, yieldsIdleCache }];
}

function areSame(some: readonly ProtectedPod[], others: readonly ProtectedPod[]): boolean {
  const isSame = (pod: ProtectedPod, at: number): boolean =>
    pod.cgroup === others[at]?.cgroup && pod.plannedBytes === others[at].plannedBytes;
  return some.length === others.length && some.every(isSame);
}

/** On a full node the usage of kubepods stays the same while reclaim moves memory from one pod to another. */
function isAtRest(then: Totals, now: Totals): boolean {
  if (then.kubepods === undefined || now.kubepods === undefined) return false;
  const restBytes = greatest(now.kubepods.currentBytes / MOVED_DIVISOR, LEAST_MOVED_BYTES);
  return [
    now.kubepods.currentBytes - then.kubepods.currentBytes,
    now.kubepods.activeBytes - then.kubepods.activeBytes,
    now.kubepods.reclaimedBytes - then.kubepods.reclaimedBytes,
    (now.takenBytes ?? 0n) - (then.takenBytes ?? 0n),
  ].every((bytes) => bytes < restBytes && -bytes < restBytes);
}

function sumValues(guaranteed: Followed, burstable: Followed, inputs: QosInputs): Values {
  const { layout, node, policy } = inputs;
  const { isTiered, hasRootLow } = releaseRules(policy);
  const value = (classes: string, ...sums: readonly Followed[]): FollowedValue => {
    const desired = sums.reduce((all, { bytes }) => all + floorToPage(bytes, node.pageSizeBytes), 0n);
    const wantedBytes = sums.reduce((all, sum) => all + sum.wantedBytes, 0n);
    return {
      desired,
      reason: `follows what ${classes} pods use of their protection: ${humanLimit(wantedBytes)}, plus room to grow`,
      followsUsage: true,
    };
  };
  const ofBurstable = value('Burstable', burstable);
  if (isTiered) {
    const low: Record<string, FollowedValue> = hasRootLow ? { 'memory.low': ofBurstable } : {};
    return new Map([[layout.kubepods, { 'memory.min': value('Guaranteed', guaranteed), ...low }]]);
  }
  return new Map([
    [layout.kubepods, { 'memory.min': value('Guaranteed and Burstable', guaranteed, burstable) }],
    [layout.burstable, { 'memory.min': ofBurstable }],
  ]);
}

function loweredPods({ pods }: FollowedNode, { node }: QosInputs): Values {
  const lowered = [...pods].filter(([, { min, plannedBytes }]) => min.bytes < plannedBytes);
  return new Map(
    lowered.map(([cgroup, { min, need }]) => {
      const desired = floorToPage(min.bytes, node.pageSizeBytes);
      const reason = `follows what the pod needs, ${humanLimit(min.wantedBytes)} of the ${humanLimit(need.use.currentBytes)} in memory.current: the rest is idle page cache`;
      return [cgroup, { 'memory.min': { desired, reason, followsUsage: true } }];
    }),
  );
}

function fingerprint(values: Values): string {
  return [...values]
    .map(([cgroup, files]) => [cgroup, ...Object.values(files).map(({ desired }) => desired)].join())
    .join();
}
