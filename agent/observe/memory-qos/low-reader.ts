import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import type { ParentsReading, UsagePlan, UsageReading } from '#agent/decide/memory-qos/usage-plan.ts';
import { mayNeedCap, type ProtectedUsage, readProtectedUsage } from '#cgroup/memory-qos/cap.ts';
import type { QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import type { Parents } from '#cgroup/memory-qos/parent-lows.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { LastUsage } from './last-usage.ts';
import type { UsageReader } from './usage-reader.ts';

/** Reads the pods' usage, from which the parents' memory.low is computed, but only if the usage of kubepods has changed. */
export class LowReader implements UsageReader {
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  #pods: readonly QosPod[] = [];
  /** The last usage of kubepods; undefined until there is a list of pods. */
  #kubepods: LastUsage | undefined;
  #claims: Parents<ProtectedUsage> | undefined;

  constructor(inputs: QosInputs, tree: FileTree) {
    this.#inputs = inputs;
    this.#tree = tree;
  }

  list(pods: readonly QosPod[]): void {
    const { layout, node } = this.#inputs;
    this.#pods = pods;
    this.#kubepods = new LastUsage(this.#tree, layout.kubepods, node.pageSizeBytes);
  }

  read(before: UsagePlan, left: MemoryLeft): UsageReading {
    const havePodsChanged = this.#kubepods?.update(left) === true;
    return {
      left,
      parents: havePodsChanged ? this.#readParents(before) : undefined,
      claims: this.#claimsFor(left, havePodsChanged),
    };
  }

  #readParents(before: UsagePlan): ParentsReading {
    const usageBytes = new Map(this.#pods.map((pod) => [pod, this.#usageOf(pod)]));
    if (before.parents !== undefined) return { usageBytes };
    const { kubepods, burstable } = this.#inputs.layout;
    const lowOf = (cgroup: string): bigint | undefined =>
      parseCounter(textOf(this.#tree, `${cgroup}/memory.low`));
    return { usageBytes, written: { rootLow: lowOf(kubepods), burstableLow: lowOf(burstable) } };
  }

  /** The pods' memory.stat is read only on a node that is close to needing the cap. */
  #claimsFor({ cacheBudget }: MemoryLeft, havePodsChanged: boolean): UsageReading['claims'] {
    if (!this.#inputs.policy.scheme.capsLow) return undefined;
    const kubepods = this.#kubepods?.use;
    const isNeeded = kubepods !== undefined && cacheBudget !== undefined && mayNeedCap(kubepods, cacheBudget);
    if (havePodsChanged || !isNeeded) this.#claims = undefined;
    if (isNeeded) this.#claims ??= readProtectedUsage(this.#tree, this.#pods, this.#inputs);
    return this.#claims;
  }

  /** A pod without a cgroup uses nothing. */
  #usageOf({ cgroup }: QosPod): bigint | undefined {
    const read = cgroup === null ? undefined : this.#tree.readFile(`${cgroup}/memory.current`);
    if (read?.kind === 'failed') return undefined;
    return read?.kind === 'read' ? parseCounter(read.text) : 0n;
  }
}
