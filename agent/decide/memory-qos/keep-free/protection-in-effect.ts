// Determines which protection is already in effect in the cgroup files. Keeping memory free has to wait for that, because reclaim
// from a cgroup whose protection is not written yet would take the very cache that should be protected.

import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';
import type { UnderprotectedFile } from '#cgroup/write/repairs.ts';

export interface ProtectionInEffect {
  /** Whether the pods' protection has had its first write, apart from any minority of values that cannot be written for now. */
  readonly isPlanWritten: boolean;
  /** The top-level cgroups whose services' protection is lifted or missing. A reset that is about to be repaired does not count. */
  readonly exposedServices: ReadonlySet<string>;
}

export const NO_PROTECTION: ProtectionInEffect = { isPlanWritten: false, exposedServices: new Set() };

interface WriteProspects {
  /** Whether the value cannot be written for now. */
  isStuck(entry: PlanEntry): boolean;
  isAboutToBeRepaired(value: UnderprotectedFile): boolean;
}

/**
 * Finds the protection that is in effect. Values that are stuck do not delay keeping memory free for the other pods, as long as most
 * values are written.
 */
export function protectionInEffect(
  desired: readonly DesiredValue[],
  differing: readonly PlanEntry[],
  prospects: WriteProspects,
): ProtectionInEffect {
  const unwritten = differing.filter(
    (entry) => isProtectionFile(entry.file) && entry.current === '0' && entry.desired !== '0',
  );
  const lifted = desired.filter((value) => value.isService === true && value.desired === 0n);
  const notRepaired = unwritten.filter(
    ({ isService, cgroup, file, current }) =>
      isService === true && cgroup !== null && !prospects.isAboutToBeRepaired({ cgroup, file, current }),
  );
  const exposed = [...lifted, ...notRepaired].flatMap(({ cgroup }) =>
    cgroup?.includes('/') === false ? [cgroup] : [],
  );
  const missing = unwritten.filter(({ isService }) => isService !== true);
  const planned = (): readonly DesiredValue[] =>
    desired.filter(
      (value) => isProtectionFile(value.file) && value.desired !== 0n && value.isService !== true,
    );
  const isPlanWritten =
    missing.length === 0 ||
    (missing.every((entry) => prospects.isStuck(entry)) && 2 * missing.length < planned().length);
  return { isPlanWritten, exposedServices: new Set(exposed) };
}
