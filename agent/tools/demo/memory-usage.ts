import { nearNames } from '#agent/text/near-names.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { least, MIB } from '#config/numbers/bytes.ts';
import { parseQuantity, quantityToInteger } from '#config/numbers/quantity.ts';
import { type Parsed, parsed, refused } from '#config/result.ts';
import {
  asRecord,
  asString,
  type PlainRecord,
  type PlainValue,
  typeName,
  valueAt,
} from '#config/text/plain-value.ts';

/** A cgroup's memory usage. `currentBytes` also includes kernel memory, which is neither anonymous nor file-backed. */
export interface MemoryUsage {
  readonly currentBytes: bigint;
  readonly anonBytes: bigint;
  readonly fileBytes: bigint;
  readonly inactiveFileBytes: bigint;
  /** Absent if nothing was ever reclaimed from the cgroup. */
  readonly reclaims?: ReclaimCounters;
}

/** The kernel's reclaim counters. */
export interface ReclaimCounters {
  /** pgsteal. */
  readonly pages: bigint;
  /** workingset_refault_file. */
  readonly refaultedPages: bigint;
  /** The counters `low`, `high` and `max` of memory.events. */
  readonly lowEvents: bigint;
  readonly highEvents: bigint;
  readonly maxEvents: bigint;
}

export const NO_USAGE: MemoryUsage = {
  currentBytes: 0n,
  anonBytes: 0n,
  fileBytes: 0n,
  inactiveFileBytes: 0n,
};

export const PAGE_BYTES = 4096n;

/** Adds two usages, as a parent's counters add up its children's. */
export function addUsage(a: MemoryUsage, b: MemoryUsage): MemoryUsage {
  return {
    currentBytes: a.currentBytes + b.currentBytes,
    anonBytes: a.anonBytes + b.anonBytes,
    fileBytes: a.fileBytes + b.fileBytes,
    inactiveFileBytes: a.inactiveFileBytes + b.inactiveFileBytes,
    reclaims: addReclaims(a.reclaims, b.reclaims),
  };
}

function addReclaims(
  a: ReclaimCounters | undefined,
  b: ReclaimCounters | undefined,
): ReclaimCounters | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return {
    pages: a.pages + b.pages,
    refaultedPages: a.refaultedPages + b.refaultedPages,
    lowEvents: a.lowEvents + b.lowEvents,
    highEvents: a.highEvents + b.highEvents,
    maxEvents: a.maxEvents + b.maxEvents,
  };
}

/** The usage after reclaim has taken this much page cache, the inactive part first. */
export function withCacheReclaimed(usage: MemoryUsage, bytes: bigint): MemoryUsage {
  return addUsage(usage, {
    currentBytes: -bytes,
    anonBytes: 0n,
    fileBytes: -bytes,
    inactiveFileBytes: -least(bytes, usage.inactiveFileBytes),
    reclaims: { pages: bytes / PAGE_BYTES, refaultedPages: 0n, lowEvents: 0n, highEvents: 0n, maxEvents: 0n },
  });
}

/** The usage of page cache that was read only once, and is therefore inactive. */
export function idleCache(bytes: bigint): MemoryUsage {
  return { currentBytes: bytes, anonBytes: 0n, fileBytes: bytes, inactiveFileBytes: bytes };
}

/** Builds a usage with each part rounded down to whole pages, as the kernel counts them. */
export function usageOf(anonBytes: bigint, fileBytes: bigint, kernelBytes: bigint): MemoryUsage {
  const anon = wholePages(anonBytes);
  const file = wholePages(fileBytes);
  return {
    currentBytes: anon + file + wholePages(kernelBytes),
    anonBytes: anon,
    fileBytes: file,
    inactiveFileBytes: wholePages((file * 6n) / 10n),
  };
}

/**
 * Makes up a container's usage: a share of its request that `percentile` (0 to 99) selects, or a few dozen MiB if it has no
 * request. The result is at most 90% of the limit.
 */
export function plausibleUsage(
  requestBytes: bigint,
  limitBytes: bigint | null,
  percentile: bigint,
): MemoryUsage {
  const wanted =
    requestBytes > 0n ? (requestBytes * (40n + (percentile * 7n) / 10n)) / 100n : (24n + percentile) * MIB;
  const cap = limitBytes === null ? wanted : (limitBytes * 9n) / 10n;
  const total = wanted < cap ? wanted : cap;
  return usageOf((total * 68n) / 100n, (total * 28n) / 100n, (total * 4n) / 100n);
}

/** Rounds down to whole pages. */
export function wholePages(bytes: bigint): bigint {
  return bytes - (bytes % PAGE_BYTES);
}

const FIELDS = ['current', 'anon', 'file', 'inactiveFile'] as const;

/** Usage by `namespace/pod/container`. */
export type UsageByContainer = ReadonlyMap<string, MemoryUsage>;

/**
 * Parses a map of `namespace/pod/container` to `{current, anon, file, inactiveFile}` quantities. Defaults: current is anon
 * + file, anon is current - file, inactiveFile is half of file. Rejects, naming the key, an unknown field, an invalid
 * quantity, and parts that exceed their total.
 */
export function readUsage(value: PlainValue): Parsed<UsageByContainer> {
  const record = asRecord(value);
  if (record === undefined) {
    return refused(`expected a map of namespace/pod/container to usage, found ${typeName(value)}`);
  }
  const usage = new Map<string, MemoryUsage>();
  for (const [key, entry] of Object.entries(record)) {
    const one = readEntry(entry);
    if (!one.ok) return refused(`${key}: ${one.message}`);
    usage.set(key, one.value);
  }
  return parsed(usage);
}

/** Suggests a replacement for a key of the usage file that names none of the `known` containers. */
export function usageKeyRemedy(key: string, known: readonly string[]): string {
  if (known.length === 0) return 'none of them runs, so leave out --usage';
  const podOf = (name: string): string => name.split('/').slice(0, 2).join('/');
  // A workload becomes one pod with the workload's name, unless --replicas is given, so suggest that pod.
  const ofWorkload = known.filter((name) => `${podOf(key)}-`.startsWith(`${podOf(name)}-`));
  const near = ofWorkload.length > 0 ? ofWorkload : nearNames(key, known);
  return near.length === 0
    ? `write namespace/pod/container, as in ${truncatedList(known.toSorted())}, or delete that entry`
    : `did you mean ${near.join(' or ')}?`;
}

function readEntry(value: PlainValue): Parsed<MemoryUsage> {
  const record = asRecord(value);
  const unknown = Object.keys(record ?? {}).find((key) => !(FIELDS as readonly string[]).includes(key));
  if (record === undefined || unknown !== undefined) {
    const found = unknown === undefined ? typeName(value) : `the field ${unknown}`;
    return refused(`expected a map with ${FIELDS.join(', ')}, found ${found}`);
  }
  const amounts = new Map<string, bigint>();
  for (const field of FIELDS) {
    const bytes = readBytes(record, field);
    if (!bytes.ok) return bytes;
    if (bytes.value !== undefined) {
      amounts.set(field, bytes.value);
    }
  }
  return complete(amounts);
}

function complete(amounts: ReadonlyMap<string, bigint>): Parsed<MemoryUsage> {
  const current = amounts.get('current');
  const fileBytes = amounts.get('file') ?? amounts.get('inactiveFile') ?? 0n;
  const anonBytes = amounts.get('anon') ?? (current ?? fileBytes) - fileBytes;
  const currentBytes = current ?? anonBytes + fileBytes;
  const inactiveFileBytes = amounts.get('inactiveFile') ?? wholePages(fileBytes / 2n);
  if (anonBytes < 0n || anonBytes + fileBytes > currentBytes) {
    const fileField = amounts.has('file') ? 'file' : 'inactiveFile';
    return refused(`anon and ${fileBytes === 0n ? 'file' : fileField} together are more than current`);
  }
  if (inactiveFileBytes > fileBytes) return refused('inactiveFile is more than file');
  return parsed({ currentBytes, anonBytes, fileBytes, inactiveFileBytes });
}

function readBytes(record: PlainRecord, field: string): Parsed<bigint | undefined> {
  const value = valueAt(record, field);
  if (value === undefined) return parsed(undefined);
  const text = typeof value === 'number' || typeof value === 'bigint' ? String(value) : asString(value);
  const quantity = text === undefined ? undefined : parseQuantity(text);
  if (quantity?.ok !== true) {
    return refused(`${field}: ${quantity?.message ?? `expected a quantity, found ${typeName(value)}`}`);
  }
  const bytes = quantityToInteger(quantity.value);
  return bytes < 0n ? refused(`${field}: a usage is not below 0`) : parsed(wholePages(bytes));
}
