// Keeping memory free serves only protection that stands. A request to a cgroup without it takes the very cache that it is meant to save.

import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';

export interface StandingProtection {
  /** No protection of the pods is waiting for its first write. */
  readonly isPlanWritten: boolean;
  /** The top-level cgroups whose services' protection is lifted, or not written yet. */
  readonly exposedServices: ReadonlySet<string>;
}

export const NO_PROTECTION: StandingProtection = { isPlanWritten: false, exposedServices: new Set() };

/** A value that `isStuck` cannot be written for now. It does not keep the other pods waiting, as long as most values are written. */
export function standingProtection(
  desired: readonly DesiredValue[],
  differing: readonly PlanEntry[],
  isStuck: (entry: PlanEntry) => boolean,
): StandingProtection {
  const unwritten = differing.filter(
    (entry) => isProtectionFile(entry.file) && entry.current === '0' && entry.desired !== '0',
  );
  const lifted = desired.filter((value) => value.isService === true && value.desired === 0n);
  const exposed = [...lifted, ...unwritten].flatMap(({ isService, cgroup }) =>
    isService === true && cgroup?.includes('/') === false ? [cgroup] : [],
  );
  const missing = unwritten.filter(({ isService }) => isService !== true);
  const planned = (): readonly DesiredValue[] =>
    desired.filter(
      (value) => isProtectionFile(value.file) && value.desired !== 0n && value.isService !== true,
    );
  const isPlanWritten =
    missing.length === 0 || (missing.every(isStuck) && 2 * missing.length < planned().length);
  return { isPlanWritten, exposedServices: new Set(exposed) };
}
