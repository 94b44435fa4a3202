// Reads the usage that `protection: safe` follows, as seldom as the node allows, and keeps its history.
import {
  claimOf,
  type Followed,
  followPodMin,
  followSum,
  STEPS,
} from '../../../cgroup/memory-qos/followed.ts';
import type { DesiredValue, QosInputs, QosPod } from '../../../cgroup/memory-qos/model.ts';
import {
  type CacheUse,
  doubtfulBytes,
  firstNeed,
  type Need,
  newPodsNeed,
  nextNeed,
  parseCacheUse,
} from '../../../cgroup/memory-qos/need.ts';
import { plannedProtection } from '../../../cgroup/memory-qos/protection.ts';
import { releaseRules } from '../../../cgroup/memory-qos/releases.ts';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import { floorToPage } from '../../../cgroup/tree/memory-files.ts';
import { parseCounter } from '../../../cgroup/tree/parse.ts';
import { greatest, least, MIB } from '../../../config/numbers/bytes.ts';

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

interface PodHistory {
  readonly need: Need;
  readonly min: Followed;
  readonly plannedBytes: bigint;
}

type InForce = ReadonlyMap<ProtectedPod, bigint>;
type FollowedValue = Pick<DesiredValue, 'desired' | 'reason'>;
type Values = ReadonlyMap<string, { readonly [file: string]: FollowedValue }>;

export class UsageFollower {
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  #pods: readonly ProtectedPod[] = [];
  #histories: ReadonlyMap<string, PodHistory> = new Map();
  #sums: { readonly guaranteed: Followed; readonly burstable: Followed } | undefined;
  /** By cgroup. */
  #values: Values = new Map();
  #last: { readonly atMs: number; readonly dueMs: number; readonly all: CacheUse | undefined } | undefined;

  constructor(inputs: QosInputs, tree: FileTree) {
    this.#inputs = inputs;
    this.#tree = tree;
  }

  /** The planned values of these pods and their node, with those that follow usage replaced. */
  adjust(values: readonly DesiredValue[], pods: readonly QosPod[], atMs: number): readonly DesiredValue[] {
    const before = this.#pods;
    this.#pods = pods.flatMap((pod) => protectedPod(pod, this.#inputs));
    if (this.#last === undefined || !areSame(before, this.#pods) || this.#isDue(atMs)) this.#read(atMs);
    return values.map((value) => {
      const followed = this.#values.get(value.cgroup ?? '')?.[value.file];
      return followed === undefined ? value : { ...value, ...followed };
    });
  }

  /** Reads the pods if that is due, and returns whether a value has changed. */
  readonly hasMoved = (atMs: number): boolean => {
    if (!this.#isDue(atMs)) return false;
    const before = fingerprint(this.#values);
    this.#read(atMs);
    return fingerprint(this.#values) !== before;
  };

  #isDue(atMs: number): boolean {
    const last = this.#last;
    if (last === undefined || this.#pods.length === 0 || atMs === last.atMs) return false;
    return atMs >= last.dueMs || !isAtRest(last.all, this.#useOf(this.#inputs.layout.kubepods));
  }

  #read(atMs: number): void {
    const all = this.#useOf(this.#inputs.layout.kubepods);
    const histories = new Map<string, PodHistory>();
    const inForce = this.#sums === undefined ? this.#protectionInForce() : undefined;
    const claims = this.#pods.map((pod) => {
      const history = pod.yieldsIdleCache ? this.#historyOf(pod, inForce, atMs) : undefined;
      if (history === undefined) return { pod, bytes: this.#heldBytes(pod) };
      histories.set(pod.cgroup, history);
      return { pod, bytes: claimOf(history.min, history.need, pod.plannedBytes) };
    });
    const aim = (isGuaranteed: boolean) => {
      const ofClass = claims.filter(({ pod }) => pod.isGuaranteed === isGuaranteed);
      return {
        claimedBytes: ofClass.reduce((sum, { bytes }) => sum + bytes, 0n),
        mostBytes: ofClass.reduce((sum, { pod }) => sum + pod.plannedBytes, 0n),
      };
    };
    const guaranteed = followSum(this.#sums?.guaranteed, aim(true), atMs);
    const burstable = followSum(this.#sums?.burstable, aim(false), atMs);
    const dueMs = nextReadingMs([...histories.values()], [guaranteed, burstable], atMs);
    this.#histories = histories;
    this.#sums = { guaranteed, burstable };
    this.#last = { atMs, dueMs, all };
    this.#values = new Map([
      ...sumValues(guaranteed, burstable, this.#inputs),
      ...loweredPods(histories, this.#inputs),
    ]);
  }

  /** `inForce` is there at the first reading only. */
  #historyOf(pod: ProtectedPod, inForce: InForce | undefined, atMs: number): PodHistory | undefined {
    const { cgroup, plannedBytes } = pod;
    const use = this.#useOf(cgroup);
    if (use === undefined) return undefined;
    const before = this.#histories.get(cgroup);
    const first = (): Need =>
      inForce === undefined ? newPodsNeed(use, atMs) : firstNeed(use, inForce.get(pod) ?? 0n, atMs);
    const need = before === undefined ? first() : nextNeed(before.need, use, plannedBytes, atMs);
    const isKnown = before?.plannedBytes === plannedBytes;
    const from = isKnown ? before.min : { bytes: this.#startingBytes(pod), wantedBytes: use.currentBytes };
    return { need, min: followPodMin(from, need, plannedBytes), plannedBytes };
  }

  /** A value that an earlier agent has lowered stays low. */
  #startingBytes({ cgroup, plannedBytes }: ProtectedPod): bigint {
    const bytes = this.#minOf(cgroup);
    return bytes === 0n ? plannedBytes : least(bytes, plannedBytes);
  }

  /** A pod without a cgroup claims nothing, and one that cannot be read loses no protection. */
  #heldBytes({ cgroup, plannedBytes }: ProtectedPod): bigint {
    const read = this.#tree.readFile(`${cgroup}/memory.current`);
    if (read.kind === 'missing') return 0n;
    return least((read.kind === 'read' ? parseCounter(read.text) : undefined) ?? plannedBytes, plannedBytes);
  }

  /** What the values in the tree protect of each pod, as an earlier agent left them. */
  #protectionInForce(): InForce {
    const rootBytes = this.#minOf(this.#inputs.layout.kubepods);
    if (rootBytes === 0n) return new Map();
    const claims = this.#pods
      .filter(({ yieldsIdleCache }) => yieldsIdleCache)
      .map((pod) => [pod, least(this.#heldBytes(pod), this.#minOf(pod.cgroup))] as const);
    const claimedBytes = claims.reduce((sum, [, bytes]) => sum + bytes, 0n);
    return new Map(
      claims.map(([pod, bytes]) => [pod, (bytes * rootBytes) / greatest(claimedBytes, rootBytes)]),
    );
  }

  #minOf(cgroup: string): bigint {
    return parseCounter(this.#text(cgroup, 'memory.min')) ?? 0n;
  }

  #useOf(cgroup: string): CacheUse | undefined {
    const [current, stat] = [this.#text(cgroup, 'memory.current'), this.#text(cgroup, 'memory.stat')];
    return parseCacheUse(current, stat, this.#inputs.node.pageSizeBytes);
  }

  #text(cgroup: string, file: string): string {
    const read = this.#tree.readFile(`${cgroup}/${file}`);
    return read.kind === 'read' ? read.text : '';
  }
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

/** When a value may change although the node rests. */
function nextReadingMs(histories: readonly PodHistory[], sums: readonly Followed[], atMs: number): number {
  if (histories.some(({ need, plannedBytes }) => doubtfulBytes(need) > plannedBytes / STEPS)) return atMs;
  const followed = [...sums, ...histories.map(({ min }) => min)];
  return Math.min(atMs + REST_MS, ...followed.flatMap(({ excess }) => excess?.untilMs ?? []));
}

/** On a full node the usage of kubepods stays the same while reclaim moves memory from one pod to another. */
function isAtRest(then: CacheUse | undefined, now: CacheUse | undefined): boolean {
  if (then === undefined || now === undefined) return false;
  const restBytes = greatest(now.currentBytes / MOVED_DIVISOR, LEAST_MOVED_BYTES);
  return (['currentBytes', 'activeBytes', 'reclaimedBytes'] as const).every(
    (key) => now[key] - then[key] < restBytes && then[key] - now[key] < restBytes,
  );
}

function sumValues(guaranteed: Followed, burstable: Followed, inputs: QosInputs): Values {
  const { layout, node, policy } = inputs;
  const { isTiered, hasRootLow } = releaseRules(policy);
  const value = (classes: string, ...sums: readonly Followed[]): FollowedValue => {
    const desired = sums.reduce((all, { bytes }) => all + floorToPage(bytes, node.pageSizeBytes), 0n);
    const wantedBytes = sums.reduce((all, sum) => all + sum.wantedBytes, 0n);
    return {
      desired,
      reason: `follows what ${classes} pods use of their protection, with room to grow: ${wantedBytes}`,
    };
  };
  const ofBurstable = value('Burstable', burstable);
  if (isTiered) {
    const low = hasRootLow ? { 'memory.low': ofBurstable } : {};
    return new Map([[layout.kubepods, { 'memory.min': value('Guaranteed', guaranteed), ...low }]]);
  }
  return new Map([
    [layout.kubepods, { 'memory.min': value('Guaranteed and Burstable', guaranteed, burstable) }],
    [layout.burstable, { 'memory.min': ofBurstable }],
  ]);
}

function loweredPods(histories: ReadonlyMap<string, PodHistory>, { node }: QosInputs): Values {
  const lowered = [...histories].filter(([, { min, plannedBytes }]) => min.bytes < plannedBytes);
  return new Map(
    lowered.map(([cgroup, { min, need }]) => {
      const desired = floorToPage(min.bytes, node.pageSizeBytes);
      const reason = `follows what the pod needs, ${min.wantedBytes} of its ${need.use.currentBytes}: the rest is idle page cache`;
      return [cgroup, { 'memory.min': { desired, reason } }];
    }),
  );
}

function fingerprint(values: Values): string {
  return [...values]
    .map(([cgroup, files]) => [cgroup, ...Object.values(files).map(({ desired }) => desired)].join())
    .join();
}
