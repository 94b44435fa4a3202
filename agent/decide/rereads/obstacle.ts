// What keeps the planned protection from having any effect, whether or not a container has lost page cache yet.

import type { ProtectionObstacle } from '#agent/model/rereads.ts';
import type { Shortfall } from '#cgroup/memory-qos/ancestors.ts';
import { ancestorAdvice } from '../memory-qos/ancestor-warnings.ts';
import { lruLeak, type ProtectedNode } from '../memory-qos/lru-leak.ts';
import { EXPOSED, isExposedToHostReclaim } from '../node/exposed-node.ts';

/** What the last reconciliation found in the cgroup tree. */
export interface TreeObstacles {
  /** Which of the pods' values is missing, and why. */
  readonly unwritten?: string;
  /** The ancestors that have too little protection for the cgroups below them. */
  readonly ancestors?: readonly Shortfall[];
}

/** The first obstacle, in the order in which they have to be removed. */
export function protectionObstacle(
  { unwritten, ancestors = [] }: TreeObstacles,
  node: ProtectedNode,
  kubepods: string,
): ProtectionObstacle | undefined {
  if (unwritten !== undefined) return { code: 'unwritten', message: unwritten };
  const [ancestor] = ancestorAdvice(ancestors.filter(({ claimants }) => claimants.includes(kubepods)));
  if (ancestor !== undefined)
    return { code: 'ancestor', message: `a parent cgroup caps the pods' protection: ${ancestor.found}` };
  if (isExposedToHostReclaim(node.machine.nesting))
    return { code: 'ancestor', message: `${EXPOSED.found}, so ${EXPOSED.consequence}` };
  const leak = lruLeak(node);
  return (
    leak && {
      code: 'lru-leak',
      message: `the multi-generational LRU ignores memory.low on a full node, and no memory is kept free because ${leak.because}`,
    }
  );
}
