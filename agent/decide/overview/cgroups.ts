import type { OverviewCgroup, OverviewLimit, OverviewPod, OverviewTier } from '#agent/model/overview.ts';
import { effectiveProtection } from '#cgroup/memory-qos/effective.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import type { Limit } from '#cgroup/tree/memory-files.ts';
import type { CgroupReading, CgroupSnapshot } from '#cgroup/tree/snapshot.ts';

export interface MemoryReading extends CgroupReading {
  readonly max: Limit | undefined;
  /** `high` of memory.events, which includes the cgroups below. */
  readonly highHits: bigint | undefined;
}

/** The cgroup tree down to the pods. */
export interface MemoryTree extends CgroupSnapshot {
  readonly byCgroup: ReadonlyMap<string, MemoryReading>;
  readonly layout: CgroupLayout;
  /** The mount option memory_recursiveprot. */
  readonly recursive: boolean | undefined;
  readonly pageSizeBytes: number;
}

/** Each cgroup's files with its effective protection, by path. */
export function overviewCgroups(tree: MemoryTree): ReadonlyMap<string, OverviewCgroup> {
  const { recursive, pageSizeBytes } = tree;
  const protections = effectiveProtection(tree, { recursive, pageSizeBytes, planned: () => undefined });
  const effective = new Map(protections.map((one) => [one.cgroup, one]));
  return new Map(
    [...tree.byCgroup].map(([cgroup, { currentBytes, min, low, high, max }]) => [
      cgroup,
      {
        currentBytes: numberOrNull(currentBytes),
        minBytes: overviewLimit(min),
        lowBytes: overviewLimit(low),
        highBytes: overviewLimit(high),
        maxBytes: overviewLimit(max),
        effectiveMinBytes: min === undefined ? null : numberOrNull(effective.get(cgroup)?.min),
        effectiveLowBytes: low === undefined ? null : numberOrNull(effective.get(cgroup)?.low),
      },
    ]),
  );
}

/** The entries for kubepods and the three QoS classes, leaving out any whose cgroup is not in the tree. */
export function overviewTiers(
  pods: readonly OverviewPod[],
  cgroups: ReadonlyMap<string, OverviewCgroup>,
  layout: CgroupLayout,
): readonly OverviewTier[] {
  if (!cgroups.has(layout.kubepods)) return [];
  const paths = { kubepods: layout.kubepods, Burstable: layout.burstable, BestEffort: layout.besteffort };
  return (['kubepods', 'Guaranteed', 'Burstable', 'BestEffort'] as const).flatMap((tier) => {
    const members = pods.filter(({ qosClass }) => tier === 'kubepods' || qosClass === tier);
    const files =
      tier === 'Guaranteed'
        ? summed(members.flatMap(({ cgroup }) => cgroup ?? []))
        : cgroups.get(paths[tier]);
    const requestBytes = members.reduce((sum, pod) => sum + pod.requestBytes, 0);
    const measured = members.flatMap(({ workingSetBytes }) => workingSetBytes ?? []);
    const workingSetBytes =
      members.length > 0 && measured.length === 0 ? null : measured.reduce((a, b) => a + b, 0);
    return files === undefined
      ? []
      : [{ tier, pods: members.length, workingSetBytes, requestBytes, ...files }];
  });
}

function summed(cgroups: readonly OverviewCgroup[]): OverviewCgroup {
  const sum = (field: keyof OverviewCgroup): number | null => {
    const values = cgroups.map((cgroup) => cgroup[field]);
    return values.every((value) => typeof value === 'number') ? values.reduce((a, b) => a + b, 0) : null;
  };
  return {
    currentBytes: sum('currentBytes'),
    minBytes: sum('minBytes'),
    lowBytes: sum('lowBytes'),
    highBytes: null,
    maxBytes: null,
    effectiveMinBytes: sum('effectiveMinBytes'),
    effectiveLowBytes: sum('effectiveLowBytes'),
  };
}

export function overviewLimit(limit: Limit | undefined): OverviewLimit {
  return limit === 'max' ? limit : numberOrNull(limit);
}

export function numberOrNull(amount: bigint | undefined): number | null {
  return amount === undefined ? null : Number(amount);
}
