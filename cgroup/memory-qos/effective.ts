import { greatestLimitBytes, type Limit } from '../tree/memory-files.ts';
import type { CgroupReading, CgroupSnapshot } from '../tree/snapshot.ts';

/** The protection in bytes that counts in node-wide reclaim. */
export interface EffectiveProtection {
  readonly cgroup: string;
  readonly min: bigint;
  readonly low: bigint;
}

/** A cgroup's usage, with either its memory.min or its memory.low. */
export interface UsageAndValue {
  readonly usage: bigint;
  /** The value of memory.min or memory.low. */
  readonly value: bigint;
}

/** The parent's usage and effective protection. */
export interface ParentProtection {
  readonly usage: bigint;
  readonly effective: bigint;
}

/**
 * The effective protection of each child of a cgroup, in bytes (kernel: effective_protection in mm/memcontrol.c). A child's
 * protected usage is min(usage, value). If the sum of those exceeds the parent's protection, all are cut in proportion. With
 * `recursive` (memory_recursiveprot), any surplus is shared out in proportion to each child's unprotected usage.
 */
export function effectiveOfChildren(
  parent: ParentProtection,
  children: readonly UsageAndValue[],
  recursive: boolean,
): readonly bigint[] {
  const protectedUsages = children.map(({ usage, value }) => (usage < value ? usage : value));
  let totalProtected = 0n;
  for (const protectedUsage of protectedUsages) {
    totalProtected += protectedUsage;
  }
  if (totalProtected > parent.effective) {
    return protectedUsages.map((protectedUsage) => (protectedUsage * parent.effective) / totalProtected);
  }
  if (!recursive || parent.effective <= totalProtected || parent.usage <= totalProtected) {
    return protectedUsages;
  }
  const surplus = parent.effective - totalProtected;
  const unprotectedUsage = parent.usage - totalProtected;
  return protectedUsages.map((protectedUsage, index) => {
    const usage = children[index]?.usage ?? 0n;
    return usage > protectedUsage
      ? protectedUsage + (surplus * (usage - protectedUsage)) / unprotectedUsage
      : protectedUsage;
  });
}

export interface EffectiveRequest {
  /** The mount option memory_recursiveprot; unknown counts as off. */
  readonly recursive: boolean | undefined;
  readonly pageSizeBytes: number;
  /** The value that a file will have after the plan; undefined if the plan does not touch it. */
  readonly planned: (cgroup: string, file: 'memory.min' | 'memory.low') => Limit | undefined;
}

interface Node {
  readonly cgroup: string;
  readonly usage: bigint;
  readonly isMeasured: boolean;
  readonly min: bigint;
  readonly low: bigint;
  readonly children: readonly CgroupReading[];
}

/**
 * The effective protection of kubepods and its descendants in node-wide reclaim, parents first. A descendant whose usage is
 * unknown is omitted with its subtree.
 */
export function effectiveProtection(
  snapshot: CgroupSnapshot,
  request: EffectiveRequest,
): readonly EffectiveProtection[] {
  const { kubepods } = snapshot;
  if (kubepods === undefined) {
    return [];
  }
  const path = [...snapshot.ancestors, kubepods];
  let top: EffectiveProtection | undefined;
  let above: Node | undefined;
  for (const reading of path) {
    const node = nodeOf(reading, request);
    if (top === undefined || above === undefined) {
      // A child of the root cgroup gets its full value. Deeper cgroups share their parent's.
      top = { cgroup: node.cgroup, min: node.min, low: node.low };
    } else {
      const siblings = [node, ...above.children.map((child) => nodeOf(child, request))];
      top = shares(above, top, siblings, request)[0] ?? top;
    }
    above = node;
  }
  const result: EffectiveProtection[] = [];
  if (top !== undefined && above !== undefined) {
    descend(above, top, request, result);
  }
  return result;
}

function descend(
  node: Node,
  effective: EffectiveProtection,
  request: EffectiveRequest,
  result: EffectiveProtection[],
): void {
  result.push(effective);
  if (node.children.length === 0) {
    return;
  }
  const children = node.children.map((child) => nodeOf(child, request));
  const protections = shares(node, effective, children, request);
  for (const [index, child] of children.entries()) {
    const own = protections[index];
    if (own !== undefined && child.isMeasured) {
      descend(child, own, request, result);
    }
  }
}

/** Divides a parent's effective protection among its children, separately for memory.min and memory.low. */
function shares(
  parent: Node,
  effective: EffectiveProtection,
  children: readonly Node[],
  request: EffectiveRequest,
): readonly EffectiveProtection[] {
  const recursive = request.recursive === true;
  const mins = effectiveOfChildren(
    { usage: parent.usage, effective: effective.min },
    children.map(({ usage, min }) => ({ usage, value: min })),
    recursive,
  );
  const lows = effectiveOfChildren(
    { usage: parent.usage, effective: effective.low },
    children.map(({ usage, low }) => ({ usage, value: low })),
    recursive,
  );
  return children.map(({ cgroup }, index) => ({ cgroup, min: mins[index] ?? 0n, low: lows[index] ?? 0n }));
}

function nodeOf(reading: CgroupReading, request: EffectiveRequest): Node {
  const { cgroup, children } = reading;
  return {
    cgroup,
    usage: reading.currentBytes ?? 0n,
    isMeasured: reading.currentBytes !== undefined,
    min: bytesOf(request.planned(cgroup, 'memory.min') ?? reading.min, request.pageSizeBytes),
    low: bytesOf(request.planned(cgroup, 'memory.low') ?? reading.low, request.pageSizeBytes),
    children,
  };
}

function bytesOf(limit: Limit | undefined, pageSizeBytes: number): bigint {
  return limit === 'max' ? greatestLimitBytes(pageSizeBytes) : (limit ?? 0n);
}
