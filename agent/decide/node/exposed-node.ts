import type { Nesting } from '#agent/model/node.ts';
import { type Warning, warning } from '#cgroup/warning.ts';

/** The warning that the host's reclaim ignores this node's memory protection, split into the fields of a `doctor` check. */
export const HOST_RECLAIM_WARNING = {
  found: 'the node is a container that shows no memory limit',
  consequence: "memory.min and memory.low within it do not hold against the host's reclaim",
  remedy: 'give the container a limit that the host can honour, as with docker update --memory',
} as const;

/** Whether the node is a container without a limit or protection, so that the host's reclaim ignores the protection inside it. */
export function isExposedToHostReclaim(nesting: Nesting | undefined): boolean {
  return (
    nesting !== undefined &&
    nesting.limitBytes === undefined &&
    !nesting.isProtected &&
    !nesting.hasOwnMeminfo
  );
}

export function hostReclaimWarnings(nesting: Nesting | undefined): readonly Warning[] {
  const { found, consequence, remedy } = HOST_RECLAIM_WARNING;
  return isExposedToHostReclaim(nesting)
    ? [warning('container-without-limit', `${found}, so ${consequence}; ${remedy}`)]
    : [];
}
