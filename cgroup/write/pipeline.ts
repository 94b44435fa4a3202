// The steps from an agent's plan to its pending writes, in their order:
//
//   1. `valuesToCompare` completes the planned values. It comes first, because those values decide which files are read.
//   2. The caller compares the values with the cgroup files.
//   3. `pendingWrites` corrects the resulting writes, and then holds back those that have to wait.

import type { DesiredValue } from '../memory-qos/model.ts';
import type { Differences } from '../plan/diff.ts';
import { type PostponedLowerings, postponeLowerings, withoutWrites } from '../plan/postponed-lowerings.ts';
import type { FileTree } from '../tree/file-tree.ts';
import type { Journal } from './journal.ts';
import { keepIncompleteSums } from './postponed-sums.ts';
import { outdatedThrottles, type PodSizes, refreshRecords } from './resizes.ts';
import { withRestoredValues } from './restored-values.ts';
import { withServiceFloors } from './service-floors.ts';
import { adoptThrottles, endFormerThrottles, keepTemporaryValues } from './temporary.ts';

/** The values that the agent has planned for a pod list. */
export interface PlannedValues extends PodSizes {
  readonly values: readonly DesiredValue[];
  /** The values that are left as they are, since they depend on an unknown request. They are not among `values`. */
  readonly left?: readonly DesiredValue[];
  /** The files, by `targetKey`, whose values should not be lowered because they are sums that lack some pods' requests. */
  readonly notLowered?: ReadonlySet<string>;
}

export interface PipelineInputs {
  readonly plan: PlannedValues;
  readonly journal: Journal | undefined;
  readonly tree: FileTree;
  readonly isEnforcing: boolean;
  /** Whether a memory.high that equals the plan counts as the agent's own even if the journal does not have it. */
  readonly adoptsThrottles: boolean;
}

/** The planned values, plus the original value of each file that is no longer managed, as after an annotation was removed. */
export function valuesToCompare({ plan, journal, tree }: PipelineInputs): readonly DesiredValue[] {
  const values = keepIncompleteSums(plan.values, plan.notLowered, journal, tree);
  return withRestoredValues(values, journal, tree, plan.left);
}

interface StepInputs extends PipelineInputs {
  /** The result of `valuesToCompare`. */
  readonly values: readonly DesiredValue[];
}

type Step = (writes: Differences, inputs: StepInputs) => Differences;

/** The corrections to the writes, in the order in which they apply. */
const CORRECTIONS: readonly Step[] = [
  // A service's floor changes its desired value, which all later steps compare with.
  (writes, { journal, tree }) => withServiceFloors(writes, { journal, tree }),

  // The next three steps add writes that only correct the journal. They come before the steps that remove writes, so that a
  // temporary or postponed memory.high is not written just for the journal's sake.
  (writes, { values, plan, journal, isEnforcing }) =>
    isEnforcing ? refreshRecords(writes, values, plan, journal) : writes,
  (writes, { values, journal, tree, adoptsThrottles }) =>
    adoptsThrottles ? adoptThrottles(writes, values, journal, tree) : writes,
  (writes, { values, journal }) => endFormerThrottles(writes, values, journal),

  // A memory.high that relief has raised stays raised, so this step removes the write that would put it back.
  (writes, { journal, tree }) => keepTemporaryValues(writes, journal, tree),
];

/** The writes that are due now (`differences`), and the targets whose writes have to wait (`postponed`). */
export interface PendingWrites extends PostponedLowerings {
  /** The due and the postponed writes together. The drift alarm needs both, or it would blame another writer for the latter. */
  readonly withPostponed: Differences;
}

/** Turns the differences between `values` and the cgroup files into the writes of one reconciliation. */
export function pendingWrites(
  found: Differences,
  values: readonly DesiredValue[],
  inputs: PipelineInputs,
): PendingWrites {
  const { plan, journal, tree } = inputs;
  const stepInputs = { ...inputs, values };
  const withPostponed = CORRECTIONS.reduce((writes, step) => step(writes, stepInputs), found);
  // Postponing comes last, so that `withPostponed` has every correction. A memory.high waits while a resize has outdated it, and
  // a sum is not lowered while it lacks some pods' requests.
  const outdated = outdatedThrottles(withPostponed.differing, plan, journal, tree);
  const { differences, postponed } = postponeLowerings(
    withoutWrites(withPostponed, outdated),
    plan.notLowered,
  );
  return { withPostponed, differences, postponed: new Set([...postponed, ...outdated]) };
}
