// Counters that change only when the node, or kubepods as a whole, runs short of memory. /proc/pressure/memory cannot show that, since
// it also counts throttling at a single cgroup's memory.high and thrashing at its memory.max.

import type { NodeReader } from '#agent/ports.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { flatKeyedValue } from '#cgroup/tree/parse.ts';
import type { Signal } from '#config/signal.ts';
import type { NodeRoot } from './root.ts';

/** Pages that kswapd scanned, and entries into direct reclaim by zone. Reclaim for a cgroup's limit is in neither (mm/vmscan.c). */
const NODE_RECLAIM = /^(?:pgscan_kswapd|allocstall\w*) (\d+)$/gm;

/** How often the agent has reclaimed to keep memory free. It does so in place of kswapd, whose counters then do not rise. */
export interface OwnReclaims {
  count: bigint;
}

/** Adds `reclaimCount` to the memory signals of a kernel with PSI. */
export function withReclaimCounts(
  reader: NodeReader,
  root: NodeRoot,
  { kubepods }: CgroupLayout,
  own: Readonly<OwnReclaims> = { count: 0n },
): NodeReader {
  const counters = new Map<Signal, (isNested: boolean) => bigint | undefined>([
    ['memory.available', (isNested) => nodeReclaims(root, isNested, own.count)],
    ['allocatableMemory.available', () => limitHits(root.cgroups, kubepods)],
  ]);
  return {
    ...reader,
    signals: (nowMs) => {
      const signals = reader.signals(nowMs);
      const readings = new Map(signals.readings);
      for (const [signal, read] of counters) {
        const reading = readings.get(signal);
        if (reading?.stallUs === undefined) continue;
        const reclaimCount = read(signals.nested !== undefined);
        if (reclaimCount !== undefined) readings.set(signal, { ...reading, reclaimCount });
      }
      return { ...signals, readings };
    },
  };
}

/** A node that is a container also runs short at its own limit. The kernel's root cgroup has no such events. */
function nodeReclaims({ files, cgroups }: NodeRoot, isNested: boolean, ownCount: bigint): bigint | undefined {
  const ofMachine = machineReclaims(files, ownCount);
  const events = isNested ? cgroups.readFile('memory.events.local') : undefined;
  if (events?.kind !== 'read') return ofMachine;
  return ['max', 'high'].reduce(
    (sum, key) => sum + (flatKeyedValue(events.text, key) ?? 0n),
    ofMachine ?? 0n,
  );
}

function machineReclaims(files: FileTree, ownCount: bigint): bigint | undefined {
  const counts = [...textOf(files, 'proc/vmstat').matchAll(NODE_RECLAIM)];
  return counts.length === 0
    ? undefined
    : counts.reduce((sum, [, count = '0']) => sum + BigInt(count), ownCount);
}

/** Reads memory.events.local, since memory.events would also count the limits of pods and containers. */
function limitHits(cgroups: FileTree, cgroup: string): bigint | undefined {
  return flatKeyedValue(textOf(cgroups, `${cgroup}/memory.events.local`), 'max');
}
