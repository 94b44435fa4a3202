// The 1.38 scheduler is modelled like 1.37, except for how it matches disruption budgets and ranks members of groups.

import type { ClusterSnapshot } from '#agent/model/cluster.ts';
import { isEmptySelector } from '#agent/model/selector.ts';
import { parseMinor } from '#config/kubelet/version.ts';
import { type Notice, remark } from '../notice.ts';

/** Whether a node runs 1.38 or later. A control plane is upgraded before its nodes. */
export function hasNewerScheduler({ nodes }: Pick<ClusterSnapshot, 'nodes'>): boolean {
  return nodes.some(({ kubeletVersion = '' }) => isNewerRelease(parseMinor(kubeletVersion)));
}

export function isNewerRelease(minor: number | undefined): boolean {
  return minor !== undefined && minor >= 38;
}

export function withNewerSchedulerRules(snapshot: ClusterSnapshot): ClusterSnapshot {
  return {
    ...snapshot,
    budgets: snapshot.budgets.map((budget) => ({ ...budget, isLiteral: true })),
    podGroups: snapshot.podGroups.map((group) => ({ ...group, membersRankAlone: true })),
  };
}

/** Warns about features in the snapshot that 1.38 treats differently, but that are simulated as in 1.37. */
export function newerSchedulerWarnings({ pods, podGroups }: ClusterSnapshot): readonly Notice[] {
  const spreadsAll = pods.some(({ spreadConstraints = [] }) =>
    spreadConstraints.some(({ selector }) => selector !== undefined && isEmptySelector(selector)),
  );
  const changed = [
    ...(podGroups.length > 0 ? ['pod groups'] : []),
    ...(spreadsAll ? ['spread constraints with an empty selector'] : []),
  ];
  const message = `${changed.join(' and ')} follow the rules of 1.37 here; the 1.38 scheduler may decide differently`;
  return changed.length === 0 ? [] : [remark('scheduler-partly-modelled', message)];
}
