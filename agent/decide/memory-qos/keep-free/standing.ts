// Keeping memory free serves only protection that stands. A request to a cgroup without it takes the very cache that it is meant to save.

import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { isProtectionFile } from '#cgroup/tree/memory-files.ts';

export interface StandingProtection {
  /** No protection is waiting for its first write. */
  readonly isPlanWritten: boolean;
  /** The top-level cgroups whose services' protection is lifted, or not written yet. */
  readonly exposedServices: ReadonlySet<string>;
}

export const NO_PROTECTION: StandingProtection = { isPlanWritten: false, exposedServices: new Set() };

/** A value that `isStuck` cannot be written for now, and must not keep all other pods waiting. */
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
  return { isPlanWritten: unwritten.every(isStuck), exposedServices: new Set(exposed) };
}
