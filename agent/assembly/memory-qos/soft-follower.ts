import { protectedServices, type ServiceNode } from '#agent/decide/memory-qos/service-plan.ts';
import { isFarFromThresholds, type MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import type { DesiredValue, QosInputs, QosPod } from '#cgroup/memory-qos/model.ts';
import type { CacheUse } from '#cgroup/memory-qos/need.ts';
import {
  isProtectionFutile,
  planServices,
  type ServicePlan,
  withoutProtection,
} from '#cgroup/memory-qos/services.ts';
import { cappedRootLow, softParents } from '#cgroup/memory-qos/soft-parents.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { isSafeSoft } from '#config/policy.ts';
import { isAtRest, readCacheUse } from './rest.ts';

type Values = readonly DesiredValue[];

/**
 * Keeps the memory.low of the pods' parents and of the system's services up to date under Soft, by the formulas of `plan`. It
 * starts from its own last values rather than from the files, which dry-run does not write and systemd resets.
 */
export class SoftFollower {
  readonly #node: ServiceNode;
  readonly #inputs: QosInputs;
  readonly #tree: FileTree;
  #pods: readonly QosPod[] = [];
  #isFarFromThresholds = false;
  #isFutile = false;
  #groups: readonly string[] = [];
  #parents: ReturnType<typeof softParents> | undefined;
  #cappedRootLow: ReturnType<typeof cappedRootLow>;
  #services: ServicePlan = { values: [], warnings: [] };
  /** The usage of each top-level cgroup when its values were last computed. */
  readonly #usage = new Map<string, CacheUse | undefined>();

  constructor(node: ServiceNode, inputs: QosInputs, tree: FileTree) {
    this.#node = node;
    this.#inputs = inputs;
    this.#tree = tree;
  }

  get warnings(): readonly string[] {
    return this.#services.warnings.map(({ message }) => message);
  }

  /** The planned values with those of the parents replaced, and those of the services added. */
  adjust(planned: Values, pods: readonly QosPod[], left?: MemoryLeft): Values {
    this.#pods = pods;
    this.#groups = protectedServices(this.#node, this.#tree);
    this.#usage.clear();
    return this.follow(planned, left) ?? this.#merged(planned);
  }

  /** The same for the pods of the last `adjust`; undefined if no value has changed. */
  follow(planned: Values, left: MemoryLeft = {}): Values | undefined {
    const { spareBytes, freeableBytes } = left;
    this.#isFarFromThresholds = isFarFromThresholds(spareBytes);
    const wasFutile = this.#isFutile;
    this.#isFutile = isProtectionFutile(freeableBytes, wasFutile);
    const changes = [
      this.#isFutile !== wasFutile,
      this.#updateParents(),
      this.#updateCap(left),
      // Lifted values need no updates, but an agent that starts in a shortage has to find the ones to lift.
      (!this.#isFutile || this.#services.byCgroup === undefined) && this.#updateServices(),
    ];
    return changes.includes(true) ? this.#merged(planned) : undefined;
  }

  #updateParents(): boolean {
    const { layout, policy } = this.#inputs;
    if (!isSafeSoft(policy) || !this.#hasMoved(layout.kubepods)) return false;
    const before = this.#parents;
    const lowOf = (cgroup: string) => parseCounter(textOf(this.#tree, `${cgroup}/memory.low`));
    const rootLow = before?.rootLow.limit ?? lowOf(layout.kubepods);
    const burstableLow = before?.burstableLow.limit ?? lowOf(layout.burstable);
    const usageOf = ({ cgroup }: QosPod): bigint | undefined => {
      const read = cgroup === null ? undefined : this.#tree.readFile(`${cgroup}/memory.current`);
      if (read?.kind === 'failed') return undefined;
      return read?.kind === 'read' ? parseCounter(read.text) : 0n;
    };
    this.#parents = softParents(this.#pods, usageOf, { rootLow, burstableLow }, this.#inputs);
    return this.#parents.rootLow.limit !== rootLow || this.#parents.burstableLow.limit !== burstableLow;
  }

  #updateCap({ freeableBytes, servicesCacheBytes = 0n }: MemoryLeft): boolean {
    const [before, use] = [this.#cappedRootLow, this.#usage.get(this.#inputs.layout.kubepods)];
    const parents = this.#parents;
    const isKnown = parents !== undefined && use !== undefined && freeableBytes !== undefined;
    this.#cappedRootLow = isKnown
      ? cappedRootLow(parents.rootLow, use, freeableBytes - servicesCacheBytes)
      : undefined;
    return this.#cappedRootLow?.limit !== before?.limit;
  }

  #updateServices(): boolean {
    const moved = this.#groups.map((cgroup) => this.#hasMoved(cgroup));
    if (moved.length > 0 && !moved.includes(true)) return false;
    const { values: before, byCgroup: previous } = this.#services;
    const { node } = this.#inputs;
    this.#services = planServices(this.#groups, { tree: this.#tree, node, previous });
    const { values } = this.#services;
    return values.length !== before.length || values.some((value, index) => value !== before[index]);
  }

  #hasMoved(cgroup: string): boolean {
    const usage = readCacheUse(this.#tree, cgroup, this.#inputs.node.pageSizeBytes);
    if (isAtRest(this.#usage.get(cgroup), usage, this.#isFarFromThresholds)) return false;
    this.#usage.set(cgroup, usage);
    return true;
  }

  #merged(planned: Values): Values {
    const { kubepods, burstable } = this.#inputs.layout;
    const parents = new Map([
      [kubepods, this.#cappedRootLow ?? this.#parents?.rootLow],
      [burstable, this.#parents?.burstableLow],
    ]);
    const values = planned.map((value): DesiredValue => {
      const low = value.file === 'memory.low' ? parents.get(value.cgroup ?? '') : undefined;
      return low === undefined
        ? value
        : { ...value, desired: low.limit, reason: low.reason, followsUsage: true };
    });
    const services = this.#services.values;
    return [...values, ...(this.#isFutile ? withoutProtection(services) : services)];
  }
}
