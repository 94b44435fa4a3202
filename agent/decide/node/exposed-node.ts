import type { Nesting } from '#agent/model/node.ts';
import { type Warning, warning } from '#cgroup/warning.ts';

/** In the parts that `doctor` shows apart. */
export const EXPOSED = {
  found: 'the node is a container that shows no memory limit',
  consequence: "memory.min and memory.low within it do not hold against the host's reclaim",
  remedy: 'give the container a limit that the host can honour, as with docker update --memory',
} as const;

/** Whether it is the host that reclaims a node's memory, and no protection reaches that far up. */
export function isExposed(nesting: Nesting | undefined): boolean {
  return (
    nesting !== undefined &&
    nesting.limitBytes === undefined &&
    !nesting.isProtected &&
    !nesting.hasOwnMeminfo
  );
}

export function exposedWarnings(nesting: Nesting | undefined): readonly Warning[] {
  const { found, consequence, remedy } = EXPOSED;
  return isExposed(nesting)
    ? [warning('container-without-limit', `${found}, so ${consequence}; ${remedy}`)]
    : [];
}
