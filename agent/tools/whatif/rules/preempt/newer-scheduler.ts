// The scheduler of 1.38 is modelled as that of 1.37, but for how it matches disruption budgets.

import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { isEmptySelector } from '#agent/model/selector.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { parseMinor } from '#config/kubelet/version.ts';

/** Whether a node runs 1.38 or later. A control plane is upgraded before its nodes. */
export function hasNewerScheduler({ nodes }: ClusterSnapshot): boolean {
  return nodes.some(({ kubeletVersion = '' }) => (parseMinor(kubeletVersion) ?? 0) >= 38);
}

export function asNewerSchedulerReads(snapshot: ClusterSnapshot): ClusterSnapshot {
  return { ...snapshot, budgets: snapshot.budgets.map((budget) => ({ ...budget, isLiteral: true })) };
}

/** Names what the snapshot has of the things that 1.38 treats differently too. */
export function newerSchedulerWarnings({ pods, podGroups }: ClusterSnapshot): readonly Warning[] {
  const spreadsAll = pods.some(({ spreadConstraints = [] }) =>
    spreadConstraints.some(({ selector }) => selector !== undefined && isEmptySelector(selector)),
  );
  const changed = [
    ...(podGroups.length > 0 ? ['pod groups'] : []),
    ...(spreadsAll ? ['spread constraints with an empty selector'] : []),
  ];
  const message = `${changed.join(' and ')} follow the rules of 1.37 here; the 1.38 scheduler may decide differently`;
  return changed.length === 0 ? [] : [warning('scheduler-partly-modelled', message)];
}
