// memory.current changes at once, while each CPU collects its changes to memory.stat. New page cache thus looks like growth at first.
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { least, MIB } from '#config/numbers/bytes.ts';

/** A batch of 64 pages (MEMCG_CHARGE_BATCH) that is charged in advance, one that is not reported, and one that is not flushed. */
const LAG_BYTES_PER_CPU = 3n * 64n * 4096n;
/** A smaller lag decides nothing, and is not worth parsing more keys for every pod. */
const MIN_LAG_BYTES = 16n * MIB;

/** Before Linux 5.18, only these parts of `kernel` are listed. */
const KERNEL_KEYS = ['kernel_stack', 'pagetables', 'percpu', 'slab'] as const;

type ChargeKey = 'anon' | 'file' | 'kernel' | 'sock' | 'hugetlb' | (typeof KERNEL_KEYS)[number];

/** The keys of memory.stat that account for memory.current. */
export const CHARGE_KEYS: readonly ChargeKey[] = [
  'anon',
  'file',
  'kernel',
  'sock',
  'hugetlb',
  ...KERNEL_KEYS,
];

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
  stat: { readonly [Key in ChargeKey]?: bigint },
  maxLagBytes: bigint | undefined,
): bigint | undefined {
  const { anon, file, sock = 0n, hugetlb = 0n } = stat;
  if (currentBytes === undefined || maxLagBytes === undefined || anon === undefined || file === undefined)
    return undefined;
  const kernel = stat.kernel ?? KERNEL_KEYS.reduce((sum, key) => sum + (stat[key] ?? 0n), 0n);
  const bytes = currentBytes - anon - file - kernel - sock - hugetlb;
  return bytes > 0n ? least(bytes, maxLagBytes) : undefined;
}
