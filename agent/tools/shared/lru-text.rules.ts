import type { Lru } from '../../model/node.ts';

/** What follows from a node's LRU for protection. `lends`: the policy lends memory.min where memory.low does not hold. */
export function lruConsequence(lru: Lru, lends: boolean): string {
  if (lru === 'classic') return `memory.low keeps page cache${lends ? ', so no memory.min is needed' : ''}`;
  const weak = 'memory.low does not keep page cache beside a pod that rereads files';
  return lends
    ? `${weak}, so the running agent lends memory.min from spare memory`
    : `${weak}; only memory.min does`;
}
