// Takes the values of `plan` and `apply` through cgroup/write/pipeline.ts, with the arguments of a command.

import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { compareWithFiles, entryKey, type PlanEntry } from '#cgroup/plan/diff.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';
import type { Warning } from '#cgroup/warning.ts';
import type { NotLowered } from '#cgroup/write/incomplete-sums.ts';
import { correctEntries, type PipelineInputs, valuesToCompare } from '#cgroup/write/pipeline.ts';
import type { PlanInputs } from '../plan-inputs.ts';
import { stoppedContainerTest } from '../skipped-containers.ts';
import { sumsWithUnknownRequests } from '../unknown-requests.ts';
import { LIST_IS_INCOMPLETE, sumsWithUnlistedPods } from '../unlisted-pods.ts';

interface PlannedEntries {
  readonly entries: readonly PlanEntry[];
  /** The files, by `targetKey`, that stay above their planned values because a pod or a request is unknown. */
  readonly notLowered: ReadonlySet<string>;
  readonly unreadable: readonly Warning[];
}

export function plannedEntries(all: readonly DesiredValue[], inputs: PlanInputs): PlannedEntries {
  const { tree, journal } = inputs;
  if (tree === undefined)
    return { entries: compareWithFiles(all, undefined).entries, notLowered: new Set(), unreadable: [] };
  // Like the agent, skip a container that is not running, even if its cgroup has not been removed yet.
  const isStopped = stoppedContainerTest(inputs.pods);
  const planned = all.filter((value) => !isStopped(value));
  const isListIncomplete = (inputs.unlistedPods ?? 0) > 0;
  const sums =
    (isListIncomplete ? sumsWithUnlistedPods(inputs) : undefined) ?? sumsWithUnknownRequests(planned, inputs);
  const pipeline: PipelineInputs = {
    desired: { values: planned, notLowered: sums },
    journal,
    tree,
    keepsTemporaryValues: inputs.keepsReliefs === true,
    updatesJournal: false,
    adoptsThrottles: false,
  };
  const values = valuesToCompare(pipeline);
  const found = compareWithFiles(values, tree);
  const desired = { values: planned, notLowered: isListIncomplete ? allProtection(planned) : sums };
  const { entries, postponed } = correctEntries(found.entries, values, { ...pipeline, desired });
  const raised = planned.filter((value, index) => value !== values[index]);
  return {
    entries,
    notLowered: new Set([...raised, ...postponed].map(entryKey)),
    unreadable: found.warnings,
  };
}

/** A command cannot correct a mistake later, so it lowers no protection of any pod if it has an incomplete list. */
function allProtection(values: readonly DesiredValue[]): NotLowered {
  const protection = values.filter(({ file, isService }) => isProtectionFile(file) && isService !== true);
  return { files: new Set(protection.map(entryKey)), why: LIST_IS_INCOMPLETE };
}
