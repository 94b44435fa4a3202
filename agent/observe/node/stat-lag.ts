// memory.current is updated immediately, but each CPU batches its updates to memory.stat. New page cache therefore briefly looks like
// growth of the working set.

import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import type { MemoryStat } from '#cgroup/tree/memory-stat.ts';
import { least, MIB } from '#config/numbers/bytes.ts';

/**
 * Three batches of 64 pages (MEMCG_CHARGE_BATCH): one that is charged in advance, one that is not reported, and one that is not
 * flushed.
 */
const LAG_BYTES_PER_CPU = 3n * 64n * 4096n;
/** A smaller lag affects no decision, and is not worth parsing more keys for every pod. */
const MIN_LAG_BYTES = 16n * MIB;

/** How far memory.stat can lag on this node; undefined if that is negligible, or the CPUs are unknown. */
export function readMaxLagBytes(cgroups: FileTree): bigint | undefined {
  let cpus = 0n;
  for (const [, first = '', last = first] of textOf(cgroups, 'cpuset.cpus.effective').matchAll(
    /(\d+)(?:-(\d+))?/g,
  ))
    cpus += BigInt(last) - BigInt(first) + 1n;
  const bytes = cpus * LAG_BYTES_PER_CPU;
  return bytes < MIN_LAG_BYTES ? undefined : bytes;
}

/** The part of memory.current that memory.stat does not show, as far as a lag explains it; undefined if there is none. */
export function unflushedBytes(
  currentBytes: bigint | undefined,
  stat: MemoryStat,
  maxLagBytes: bigint | undefined,
): bigint | undefined {
  if (currentBytes === undefined || maxLagBytes === undefined) return undefined;
  const [anon, file] = [stat.bytes('anon'), stat.bytes('file')];
  if (anon === undefined || file === undefined) return undefined;
  const bytes = currentBytes - anon - file - stat.kernelBytes - stat.sumBytes('sock', 'hugetlb');
  return bytes > 0n ? least(bytes, maxLagBytes) : undefined;
}
