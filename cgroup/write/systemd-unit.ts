import {
  type Limit,
  MEMORY_FILES,
  type MemoryFile,
  parseLimit,
  toKernelLimit,
} from '../tree/memory-files.ts';

/** Reads and sets the memory properties of units. Bus errors are returned, not thrown. */
export interface UnitManager {
  /** Undefined if systemd answers on the bus, otherwise the failure. */
  probe(): Promise<UnitFailure | undefined>;
  read(unit: string): Promise<({ readonly kind: 'unit' } & UnitState) | UnitFailure>;
  /** Sets properties until the next boot (SetUnitProperties with runtime); other properties stay. */
  set(unit: string, properties: readonly UnitProperty[]): Promise<{ readonly kind: 'set' } | UnitFailure>;
  /** Closes the bus connection. */
  close(): void;
}

/** A unit as systemd reports it. */
export interface UnitState {
  /** The unit's cgroup, relative to the mount, without a leading slash. */
  readonly cgroup: string;
  readonly kept: StoredProperties;
}

/** An error from systemd or the bus. */
export interface UnitFailure {
  readonly kind: 'failed';
  /** `away`: unreachable. `denied`: not authorised. `refused`: systemd rejected the call. `no-unit`: no such unit. */
  readonly why: 'away' | 'denied' | 'refused' | 'no-unit';
  /** The message for the user. */
  readonly error: string;
}

/** A property of a unit with its value: bytes, and 2^64 - 1 for no limit (D-Bus type t). */
export interface UnitProperty {
  readonly name: string;
  readonly value: bigint;
}

/** systemd's value for no limit (CGROUP_LIMIT_MAX). */
const INFINITY = 18_446_744_073_709_551_615n;

/** memory.oom.group has no property that can be set on a running unit. */
type PropertyFile = Exclude<MemoryFile, 'memory.oom.group'>;

const PROPERTIES: Readonly<Record<PropertyFile, string>> = {
  'memory.min': 'MemoryMin',
  'memory.low': 'MemoryLow',
  'memory.high': 'MemoryHigh',
  'memory.swap.max': 'MemorySwapMax',
};

/** The property of a unit that holds a file's value, if there is one. */
export function propertyNameOf(file: MemoryFile): string | undefined {
  return file === 'memory.oom.group' ? undefined : PROPERTIES[file];
}

/**
 * Other files that systemd rewrites from its stored properties whenever any memory property is set. None of them may change as
 * a side effect.
 */
export const FOREIGN_FILES = [
  'memory.max',
  'memory.swap.max',
  'memory.zswap.max',
  'memory.zswap.writeback',
  'memory.oom.group',
] as const;
type ForeignFile = (typeof FOREIGN_FILES)[number];

const FOREIGN_PROPERTIES: Readonly<Record<Exclude<ForeignFile, 'memory.oom.group'>, string>> = {
  'memory.max': 'MemoryMax',
  'memory.swap.max': 'MemorySwapMax',
  'memory.zswap.max': 'MemoryZSwapMax',
  'memory.zswap.writeback': 'MemoryZSwapWriteback',
};

/** These hold 0 or 1, which is not rounded to pages. */
const FLAG_FILES: ReadonlySet<ForeignFile> = new Set(['memory.zswap.writeback', 'memory.oom.group']);

/** The properties to read before a write. */
export const PROPERTIES_OF_INTEREST: readonly string[] = [
  ...MEMORY_FILES.map((file) => PROPERTIES[file]),
  ...Object.values(FOREIGN_PROPERTIES),
  'OOMPolicy',
];

/** A limit as the value of a property. */
function propertyValue(limit: Limit): bigint {
  return limit === 'max' ? INFINITY : limit;
}

/** The current contents of a cgroup's files; missing and unreadable files are absent. */
export type UnitFiles = Readonly<Partial<Record<MemoryFile | ForeignFile, string>>>;

/** The desired value of one file of a unit's cgroup. */
export interface DesiredUnitLimit {
  readonly file: PropertyFile;
  readonly limit: Limit;
  readonly pageSizeBytes: number;
}

/** A unit's stored properties by name, booleans as 0 or 1; those that this systemd version does not support are absent. */
export type StoredProperties = ReadonlyMap<string, bigint | string>;

/**
 * The properties to set so that only `file` changes, or why that is impossible: systemd would overwrite a file that
 * nodeqos does not own with a different stored value.
 */
export type UnitChange =
  | { readonly kind: 'set'; readonly properties: readonly UnitProperty[] }
  | {
      readonly kind: 'would-change';
      readonly file: ForeignFile;
      readonly reads: string;
      readonly kept: string;
    };

/**
 * Computes the properties to set for one write. Setting one memory property makes systemd rewrite all memory files from its stored
 * values (systemd: cgroup_context_apply), which are stale after direct writes. Any of min, low and high that would change is set to
 * its current value in the same call; the other files must not be set.
 */
export function unitChange(desired: DesiredUnitLimit, files: UnitFiles, kept: StoredProperties): UnitChange {
  for (const file of FOREIGN_FILES.filter((other) => other !== desired.file)) {
    const text = files[file];
    const value = keptOf(file, kept);
    const reads = value === undefined || FLAG_FILES.has(file) ? value : asRead(value, desired);
    if (text !== undefined && value !== undefined && valueOf(text) !== reads) {
      return { kind: 'would-change', file, reads: text.trimEnd(), kept: printed(value) };
    }
  }
  const properties = [...new Set([...MEMORY_FILES, desired.file])].flatMap((file): UnitProperty[] => {
    const name = PROPERTIES[file];
    if (file === desired.file) return [{ name, value: propertyValue(desired.limit) }];
    const value = valueOf(files[file] ?? '');
    const stored = kept.get(name);
    const isKept = typeof stored === 'bigint' && asRead(stored, desired) === value;
    return value === undefined || isKept ? [] : [{ name, value }];
  });
  return { kind: 'set', properties };
}

/** Whether systemd already stores the desired value, so that only the file is out of date. */
export function isKept(desired: DesiredUnitLimit, kept: StoredProperties): boolean {
  const stored = kept.get(PROPERTIES[desired.file]);
  return typeof stored === 'bigint' && asRead(stored, desired) === propertyValue(desired.limit);
}

/** A property as its file reads back: the kubelet stores amounts such as 100M, which the kernel rounds down to pages. */
function asRead(value: bigint, { pageSizeBytes }: DesiredUnitLimit): bigint {
  return value === INFINITY ? INFINITY : propertyValue(toKernelLimit(value, pageSizeBytes));
}

/** systemd has no property for memory.oom.group: it writes 1 for units with OOMPolicy=kill and 0 for all others. */
function keptOf(file: ForeignFile, kept: StoredProperties): bigint | undefined {
  if (file === 'memory.oom.group') return kept.get('OOMPolicy') === 'kill' ? 1n : 0n;
  const value = kept.get(FOREIGN_PROPERTIES[file]);
  return typeof value === 'bigint' ? value : undefined;
}

function valueOf(text: string): bigint | undefined {
  const limit = parseLimit(text);
  return limit === undefined ? undefined : propertyValue(limit);
}

function printed(value: bigint): string {
  return value === INFINITY ? 'max' : value.toString();
}

/** The kinds of units that have a cgroup of their own (systemd.resource-control). */
const UNIT_OF_CGROUP = /^[A-Za-z0-9:_.\\@-]+\.(?:slice|scope|service|socket|mount|swap)$/;
/** systemd's maximum unit name length. */
const LONGEST_NAME = 255;

/**
 * The unit name for a cgroup: its last path component, if that names a unit type with a cgroup, otherwise undefined.
 * Strips the underscore that systemd prefixes to names that clash with cgroupfs files (systemd: cg_escape). Only systemd
 * can confirm that the unit exists and owns this cgroup.
 */
export function unitNameOf(cgroup: string): string | undefined {
  const last = cgroup.slice(cgroup.lastIndexOf('/') + 1);
  const name = last.startsWith('_') ? last.slice(1) : last;
  return name.length <= LONGEST_NAME && UNIT_OF_CGROUP.test(name) ? name : undefined;
}
