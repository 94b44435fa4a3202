// `reset` restores only what its journal has recorded. If the journal was lost, or stateDir has changed since the values were
// written, they stay in place. This file finds such values, so that `reset` does not look complete when it is not.

import { posix } from 'node:path';
import { readLimits } from '#agent/act/memory-qos/restore.ts';
import { Failure } from '#agent/exit.ts';
import { loadKubeletSettings } from '#agent/inputs/configuration.ts';
import { driverOf } from '#agent/inputs/machine.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import type { InputRoot } from '#agent/inputs/root.ts';
import { DEFAULT_STATE_DIRECTORY } from '#agent/observe/agent/state-directory.ts';
import { counted } from '#agent/text/human.ts';
import { cgroupLayout, parsePodCgroup } from '#cgroup/tree/layout.ts';
import { type LimitFiles, targetKey } from '#cgroup/tree/limit-port.ts';
import { MEMORY_FILES } from '#cgroup/tree/memory-files.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { writesMemoryQos } from '#config/kubelet/memory-qos.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { cgroupsAtAndBelow, neutralWrites } from './reset.rules.ts';

export interface ResetNode {
  readonly params: OnNodeParams;
  readonly root: InputRoot;
  readonly nodeqos: NodeQosSettings;
}

/** Warns of protection and throttling in the pods' cgroups that the journal has no record of. Call it before the journal is restored. */
export async function unrecordedValueWarnings(
  node: ResetNode,
  journal: Journal,
  files: LimitFiles,
): Promise<readonly Warning[]> {
  const cgroups = cgroupsWithoutOtherWriter(node);
  const targets = cgroups
    .flatMap((cgroup) => MEMORY_FILES.map((file) => ({ cgroup, file })))
    .filter((target) => !journal.records.has(targetKey(target)));
  const left = neutralWrites(cgroups, await readLimits(targets, files)).filter(
    ({ current }) => current !== null,
  );
  const [first] = left;
  if (first === undefined) return [];
  const { stateDir } = node.nodeqos;
  const former = stateDir === DEFAULT_STATE_DIRECTORY ? '' : ` (the default is ${DEFAULT_STATE_DIRECTORY})`;
  const values = `${counted(BigInt(left.length), 'value', 'values')} that the journal in ${stateDir} has no record of`;
  const message = `reset leaves ${values}, such as ${first.cgroup}/${first.file}. If you have changed stateDir, set it back${former} and run reset again; otherwise, reset --neutral clears the values of all pods`;
  return [warning('values-not-recorded', message)];
}

/**
 * The cgroups at and below kubepods, apart from those inside containers. Returns none if the kubelet writes the same files, or if
 * its configuration cannot be read, since the values may then be the kubelet's.
 */
function cgroupsWithoutOtherWriter({ params, root, nodeqos }: ResetNode): readonly string[] {
  try {
    const kubelet = loadKubeletSettings(params.files, root, nodeqos);
    if (writesMemoryQos(kubelet)) return [];
    const { kubepods } = cgroupLayout(driverOf(params.machine, root, kubelet).driver, kubelet.cgroupRoot);
    return cgroupsAtAndBelow(root.cgroups, kubepods).cgroups.filter((cgroup) => !isInsideContainer(cgroup));
  } catch (error) {
    if (error instanceof Failure) return [];
    throw error;
  }
}

/** Whether a cgroup lies below a container's. A container may create cgroups of its own, and give them any values. */
function isInsideContainer(cgroup: string): boolean {
  const aboveParent = posix.dirname(posix.dirname(cgroup)).split('/');
  return aboveParent.some(
    (_, index) => parsePodCgroup(aboveParent.slice(0, index + 1).join('/')) !== undefined,
  );
}
