import {
  needsServices,
  type ParentsReading,
  type UsagePlan,
  type UsageReading,
} from '#agent/decide/memory-qos/planner.ts';
import { isAtRest } from '#agent/decide/memory-qos/rest.ts';
import { protectedServices, type ServiceNode } from '#agent/decide/memory-qos/service-plan.ts';
import { isFarFromThresholds, type MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import { type Claim, mayNeedCap, readClaims } from '#cgroup/memory-qos/cap.ts';
import type { QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import { type CacheUse, readCacheUse } from '#cgroup/memory-qos/need.ts';
import { readServices } from '#cgroup/memory-qos/services.ts';
import type { Parents } from '#cgroup/memory-qos/soft-parents.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { isSafeSoft } from '#config/policy.ts';
import type { UsageReader } from './usage-reader.ts';

/** Reads the usage that memory.low follows under Soft: that of the pods and of the services, each only if their parent has moved. */
export class LowReader implements UsageReader {
  readonly #node: ServiceNode;
  readonly #tree: FileTree;
  readonly #inputs: QosInputs;
  #pods: readonly QosPod[] = [];
  #groups: readonly string[] = [];
  /** The usage of each top-level cgroup when its children were last read. */
  readonly #usage = new Map<string, CacheUse | undefined>();
  #claims: Parents<Claim> | undefined;

  constructor(node: ServiceNode, tree: FileTree, inputs: QosInputs) {
    this.#node = node;
    this.#tree = tree;
    this.#inputs = inputs;
  }

  list(pods: readonly QosPod[]): void {
    this.#pods = pods;
    this.#groups = protectedServices(this.#node, this.#tree);
    this.#usage.clear();
  }

  read(before: UsagePlan, left: MemoryLeft): UsageReading {
    const { layout, policy } = this.#node;
    const havePodsMoved = isSafeSoft(policy) && this.#hasMoved(layout.kubepods, left);
    return {
      left,
      parents: havePodsMoved ? this.#readParents(before) : undefined,
      claims: this.#claimsFor(left, havePodsMoved),
      services: needsServices(before, left) ? this.#readServices(left) : undefined,
    };
  }

  #readParents(before: UsagePlan): ParentsReading {
    const usageBytes = new Map(this.#pods.map((pod) => [pod, this.#usageOf(pod)]));
    if (before.parents !== undefined) return { usageBytes };
    const { kubepods, burstable } = this.#node.layout;
    const lowOf = (cgroup: string): bigint | undefined =>
      parseCounter(textOf(this.#tree, `${cgroup}/memory.low`));
    return { usageBytes, written: { rootLow: lowOf(kubepods), burstableLow: lowOf(burstable) } };
  }

  /** The pods' memory.stat is read only on a node that is close to needing the cap. */
  #claimsFor({ cacheBudget }: MemoryLeft, havePodsMoved: boolean): UsageReading['claims'] {
    const kubepods = this.#usage.get(this.#node.layout.kubepods);
    const isNeeded = kubepods !== undefined && cacheBudget !== undefined && mayNeedCap(kubepods, cacheBudget);
    if (havePodsMoved || !isNeeded) this.#claims = undefined;
    if (isNeeded) this.#claims ??= readClaims(this.#tree, this.#pods, this.#inputs);
    return this.#claims;
  }

  /** A pod without a cgroup uses nothing. */
  #usageOf({ cgroup }: QosPod): bigint | undefined {
    const read = cgroup === null ? undefined : this.#tree.readFile(`${cgroup}/memory.current`);
    if (read?.kind === 'failed') return undefined;
    return read?.kind === 'read' ? parseCounter(read.text) : 0n;
  }

  #readServices(left: MemoryLeft): UsageReading['services'] {
    const moved = this.#groups.map((cgroup) => this.#hasMoved(cgroup, left));
    if (moved.length > 0 && !moved.includes(true)) return undefined;
    return { usage: readServices(this.#tree, this.#groups, this.#inputs.node.pageSizeBytes) };
  }

  #hasMoved(cgroup: string, { spareBytes }: MemoryLeft): boolean {
    const usage = readCacheUse(this.#tree, cgroup, this.#inputs.node.pageSizeBytes);
    if (isAtRest(this.#usage.get(cgroup), usage, isFarFromThresholds(spareBytes))) return false;
    this.#usage.set(cgroup, usage);
    return true;
  }
}
