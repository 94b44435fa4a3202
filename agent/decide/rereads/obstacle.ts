// Finds what prevents the planned protection from taking effect, whether or not a container has lost page cache yet.

import type { ProtectionObstacle } from '#agent/model/rereads.ts';
import type { KeepFreeLimit } from '#agent/model/tick.ts';
import type { AncestorShortfall } from '#cgroup/memory-qos/ancestors.ts';
import { ancestorAdvice } from '../memory-qos/ancestor-warnings.ts';
import { lruLeak, type ProtectedNode } from '../memory-qos/lru-leak.ts';
import { HOST_RECLAIM_WARNING, isExposedToHostReclaim } from '../node/exposed-node.ts';

/** The obstacles in the cgroup tree. */
export interface TreeObstacles {
  /** Which of the pods' values is missing, and why. */
  readonly unwritten?: string;
  /** Whether some of the pods are still waiting for their first values since the agent began to enforce. */
  readonly isWritingFirstPlan?: boolean;
  /** Whether the parents' memory.low is capped. That weakens the protection, but does not disable it. */
  readonly isCapped?: boolean;
  /** The ancestors that have too little protection for the cgroups below them. */
  readonly ancestors?: readonly AncestorShortfall[];
  /** The result of `emptyParentsText`. */
  readonly emptyParents?: string;
}

/** The keep-free state of an agent that is meant to keep memory free. */
export interface KeepFreeHealth {
  /** Whether a write to memory.reclaim fails or hangs. */
  readonly isFailing: boolean;
  readonly limitedBy?: KeepFreeLimit;
}

/** The first obstacle, in the order in which they have to be removed. */
export function protectionObstacle(
  { unwritten, isWritingFirstPlan, ancestors = [], emptyParents }: TreeObstacles,
  node: ProtectedNode,
  kubepods: string,
  keeper: KeepFreeHealth,
): ProtectionObstacle | undefined {
  if (unwritten !== undefined) return { code: 'unwritten', message: unwritten };
  if (isWritingFirstPlan === true)
    return { code: 'unwritten', message: "the agent is still writing the pods' first values" };
  const [ancestor] = ancestorAdvice(ancestors.filter(({ claimants }) => claimants.includes(kubepods)));
  if (ancestor !== undefined)
    return { code: 'ancestor', message: `a parent cgroup caps the pods' protection: ${ancestor.found}` };
  if (emptyParents !== undefined) return { code: 'ancestor', message: emptyParents };
  if (isExposedToHostReclaim(node.machine.nesting))
    return {
      code: 'ancestor',
      message: `${HOST_RECLAIM_WARNING.found}, so ${HOST_RECLAIM_WARNING.consequence}`,
    };
  const because = lruLeak(node)?.because ?? whyKeepFreeFails(keeper);
  if (because === undefined) return undefined;
  const message = `the multi-generational LRU ignores memory.low on a full node, and no memory is kept free because ${because}`;
  return { code: 'lru-leak', message };
}

function whyKeepFreeFails({ isFailing, limitedBy }: KeepFreeHealth): string | undefined {
  if (isFailing) return "the agent's writes to memory.reclaim fail or hang";
  return limitedBy === 'unreachable-cache'
    ? 'most page cache is in cgroups that the agent cannot reclaim from'
    : undefined;
}
