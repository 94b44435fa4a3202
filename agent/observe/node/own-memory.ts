import type { HiddenMemory } from '#agent/decide/node/memory-headroom.ts';
import { correctedMemAvailableBytes } from '#agent/decide/signals/kernel-availability.ts';
import {
  type OwnMemory,
  ownProtectedBytes,
  protectedCacheBytes,
  withOwnProtected,
} from '#agent/decide/signals/own-pages.ts';
import type { NodeReader } from '#agent/ports.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { compareLimits, type Limit, parseLimit } from '#cgroup/tree/memory-files.ts';
import { readMemoryStat } from '#cgroup/tree/memory-stat.ts';
import { parseCounter } from '#cgroup/tree/parse.ts';
import { defined } from '#config/text/defined.ts';
import { readMeminfo } from './machine.ts';
import { observeNesting } from './nested-root.ts';
import { ownNamespaceRoot } from './own-cgroup.ts';
import type { NodeRoot } from './root.ts';

/** Where the shipped unit runs the agent; `record`, `check` and `doctor` run outside of it. */
const SERVICE_CGROUP = 'nodeqos.slice/nodeqos.service';

/** The agent's cgroup below the mount: that of the service if it runs, else that of this container or process. */
function agentCgroup({ kind, files, cgroups, cgroupMountPath }: NodeRoot): string | undefined {
  if (cgroups.readDirectory(SERVICE_CGROUP).kind === 'read') return SERVICE_CGROUP;
  const container =
    kind === 'host' && cgroupMountPath !== undefined ? ownNamespaceRoot(cgroups, cgroupMountPath) : undefined;
  // A path that starts with `..` is outside of this cgroup namespace.
  return container ?? /^0::\/(?!\.\.)(.+)$/m.exec(textOf(files, 'proc/self/cgroup'))?.[1];
}

/** The memory of the agent's cgroup; undefined if memory.min does not protect it, or a number cannot be read. */
function readOwnMemory(cgroups: FileTree, cgroup: string | undefined): OwnMemory | undefined {
  if (cgroup === undefined) return undefined;
  const min = lowestMin(cgroups, cgroup);
  if (min === undefined) return undefined;
  const currentBytes = parseCounter(textOf(cgroups, `${cgroup}/memory.current`));
  const stat = readMemoryStat(cgroups, cgroup);
  const inactiveFileBytes = stat.bytes('inactive_file');
  const activeFileBytes = stat.bytes('active_file');
  if (currentBytes === undefined || inactiveFileBytes === undefined || activeFileBytes === undefined)
    return undefined;
  return { minBytes: min === 'max' ? currentBytes : min, currentBytes, inactiveFileBytes, activeFileBytes };
}

/** Marks the agent's protected pages in memory.available, whichever source that is read from. */
export function countingOwnPages(reader: NodeReader, root: NodeRoot): NodeReader {
  const cgroup = agentCgroup(root);
  return {
    ...reader,
    signals: (nowMs) => {
      const signals = reader.signals(nowMs);
      const reading = signals.readings.get('memory.available');
      const own = readOwnMemory(root.cgroups, cgroup);
      if (reading === undefined || own === undefined) return signals;
      const bytes = ownProtectedBytes(
        reading.available,
        own,
        correctedMemAvailableBytes(signals.memAvailableBytes, signals),
      );
      return { ...signals, readings: withOwnProtected(signals.readings, bytes) };
    },
  };
}

/** A cgroup has no more protection than any of its ancestors (cgroup-v2, memory.min); undefined for none. */
function lowestMin(cgroups: FileTree, cgroup: string): Limit | undefined {
  let lowest: Limit = 'max';
  for (const names = cgroup.split('/'); names.length > 0; names.pop()) {
    const min = parseLimit(textOf(cgroups, `${names.join('/')}/memory.min`));
    if (min === undefined || min === 0n) return undefined;
    if (compareLimits(min, lowest) < 0) lowest = min;
  }
  return lowest;
}

/** Kernel memory that is neither anon nor file, and that reclaim does not free. Not every kernel lists the last two. */
const KERNEL_KEYS = ['SUnreclaim', 'KernelStack', 'PageTables', 'SecPageTables', 'Percpu'] as const;

/** The memory that memory.available counts as available although it is not; undefined if the capacity is unknown. Throws nothing. */
export function readHiddenMemory(root: NodeRoot): HiddenMemory | undefined {
  const meminfo = readMeminfo(root.files);
  const capacityBytes = meminfo.get('MemTotal');
  if (capacityBytes === undefined) return undefined;
  const reserveKib = parseCounter(textOf(root.files, 'proc/sys/vm/min_free_kbytes'));
  // The sum is a lower bound in any case, so a part that is not listed only makes it lower.
  const kernelBytes = KERNEL_KEYS.reduce(
    (sum, key) => sum + (meminfo.get(key) ?? 0n),
    (reserveKib ?? 0n) * 1024n,
  );
  const ofMachine = meminfo.has('SUnreclaim') ? kernelBytes : undefined;
  const own = readOwnMemory(root.cgroups, agentCgroup(root));
  // A node that is a container hides no kernel memory: its memory.current includes that, and /proc/meminfo describes the whole host.
  const ofNode = observeNesting(root.cgroups, []) === undefined ? ofMachine : 0n;
  return {
    capacityBytes,
    kernelBytes: ofNode,
    ...defined({ ownProtectedBytes: own && protectedCacheBytes(own) }),
  };
}
