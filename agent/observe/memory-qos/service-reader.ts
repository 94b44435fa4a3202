import { protectedServices, type ServiceNode } from '#agent/decide/memory-qos/protected-services.ts';
import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import { needsServices, type UsagePlan, type UsageReading } from '#agent/decide/memory-qos/usage-plan.ts';
import { readServices } from '#cgroup/memory-qos/services.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { LastUsage } from './last-usage.ts';
import type { UsageReader } from './usage-reader.ts';

/** Reads the usage of the system's services, but only if the usage of one of their top-level cgroups has changed. */
export class ServiceReader implements UsageReader {
  readonly #node: ServiceNode;
  readonly #tree: FileTree;
  readonly #pageSizeBytes: number;
  #groups: readonly LastUsage[] = [];

  constructor(node: ServiceNode, tree: FileTree, pageSizeBytes: number) {
    this.#node = node;
    this.#tree = tree;
    this.#pageSizeBytes = pageSizeBytes;
  }

  /** Finds the services' top-level cgroups again. It is called whenever the pods are listed. */
  list(): void {
    this.#groups = protectedServices(this.#node, this.#tree).map(
      (cgroup) => new LastUsage(this.#tree, cgroup, this.#pageSizeBytes),
    );
  }

  read(before: UsagePlan, left: MemoryLeft): UsageReading {
    if (!needsServices(before, left)) return { left };
    const changed = this.#groups.map((group) => group.update(left));
    if (changed.length > 0 && !changed.includes(true)) return { left };
    const cgroups = this.#groups.map(({ cgroup }) => cgroup);
    return { left, services: { usage: readServices(this.#tree, cgroups, this.#pageSizeBytes) } };
  }
}
