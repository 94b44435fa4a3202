import { parseCounter } from '../../cgroup/parse.ts';
import type { HiddenMemory } from '../decide/memory-room.ts';
import { protectedCacheBytes } from '../decide/own-pages.ts';
import { readMeminfo } from './machine.ts';
import { agentCgroup, readOwnMemory } from './own-memory.ts';
import { present } from './present.ts';
import type { NodeRoot } from './root.ts';

/** Kernel memory that is neither anon nor file, and that reclaim does not free. Not every kernel lists the last two. */
const KERNEL_KEYS = ['SUnreclaim', 'KernelStack', 'PageTables', 'SecPageTables', 'Percpu'] as const;

/** What memory.available overstates on a node right now; undefined where its capacity is not known. Throws nothing. */
export function readHiddenMemory(root: NodeRoot): HiddenMemory | undefined {
  const meminfo = readMeminfo(root.files);
  const capacityBytes = meminfo.get('MemTotal');
  if (capacityBytes === undefined) return undefined;
  const reserve = root.files.readFile('proc/sys/vm/min_free_kbytes');
  const reserveKib = reserve.kind === 'read' ? parseCounter(reserve.text) : undefined;
  // The sum is a lower bound in any case, so a part that is not listed only makes it lower.
  const kernelBytes = KERNEL_KEYS.reduce(
    (sum, key) => sum + (meminfo.get(key) ?? 0n),
    (reserveKib ?? 0n) * 1024n,
  );
  const own = readOwnMemory(root.cgroups, agentCgroup(root));
  return {
    capacityBytes,
    ...present('kernelBytes', meminfo.has('SUnreclaim') ? kernelBytes : undefined),
    ...present('ownProtectedBytes', own && protectedCacheBytes(own)),
  };
}
