import {
  type Limit,
  MEMORY_FILES,
  type MemoryFile,
  parseLimit,
  toKernelLimit,
} from '../tree/memory-files.ts';

/** A property of a unit with its value: bytes, and 2^64 - 1 for no limit (D-Bus type t). */
export interface UnitProperty {
  readonly name: string;
  readonly value: bigint;
}

/** What systemd takes and gives for no limit (CGROUP_LIMIT_MAX). */
const INFINITY = 18_446_744_073_709_551_615n;

const PROPERTIES: Readonly<Record<MemoryFile, string>> = {
  'memory.min': 'MemoryMin',
  'memory.low': 'MemoryLow',
  'memory.high': 'MemoryHigh',
};

/**
 * The files that systemd writes together with the three, from what it keeps, whenever one memory property of a unit is set.
 * nodeqos owns none of them.
 */
export const FOREIGN_FILES = [
  'memory.max',
  'memory.swap.max',
  'memory.zswap.max',
  'memory.oom.group',
] as const;
type ForeignFile = (typeof FOREIGN_FILES)[number];

const FOREIGN_PROPERTIES: Readonly<Record<Exclude<ForeignFile, 'memory.oom.group'>, string>> = {
  'memory.max': 'MemoryMax',
  'memory.swap.max': 'MemorySwapMax',
  'memory.zswap.max': 'MemoryZSwapMax',
};

/** The properties that have to be looked at. */
export const PROPERTIES_OF_INTEREST: readonly string[] = [
  ...Object.values(PROPERTIES),
  ...Object.values(FOREIGN_PROPERTIES),
  'OOMPolicy',
];

/** A limit as the value of a property. */
function propertyValue(limit: Limit): bigint {
  return limit === 'max' ? INFINITY : limit;
}

/** What the files of a cgroup read now, as texts; undefined for a file that is not there or cannot be read. */
export type UnitFiles = Readonly<Partial<Record<MemoryFile | ForeignFile, string>>>;

/** What `file` of a unit's cgroup shall read, on a machine with pages of this size. */
export interface DesiredUnitLimit {
  readonly file: MemoryFile;
  readonly limit: Limit;
  readonly pageSizeBytes: number;
}

/** What systemd keeps for a unit, by the names of properties; one that this systemd does not have is absent. */
export type Kept = ReadonlyMap<string, bigint | string>;

/**
 * What one call has to set so that `file` reads `limit` and no other file changes; or why no call can do that: systemd keeps
 * another value for a file that nodeqos does not own than that file reads, and would write it.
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
 * Works out that call. systemd writes all memory files of a unit from what it keeps when one of them is set (systemd:
 * cgroup_context_apply), and whoever wrote to the files directly has left it behind. Of min, low and high, those which it
 * would change are set along with the wish, to what they read; the others are nobody's to set.
 */
export function unitChange(wish: DesiredUnitLimit, files: UnitFiles, kept: Kept): UnitChange {
  const asRead = (value: bigint): bigint =>
    value === INFINITY ? INFINITY : propertyValue(toKernelLimit(value, wish.pageSizeBytes));
  for (const file of FOREIGN_FILES) {
    const text = files[file];
    const value = keptOf(file, kept);
    const reads = value === undefined || file === 'memory.oom.group' ? value : asRead(value);
    if (text !== undefined && value !== undefined && valueOf(text) !== reads) {
      return { kind: 'would-change', file, reads: text.trimEnd(), kept: printed(value) };
    }
  }
  const properties = MEMORY_FILES.flatMap((file): UnitProperty[] => {
    const name = PROPERTIES[file];
    if (file === wish.file) {
      return [{ name, value: propertyValue(wish.limit) }];
    }
    const value = valueOf(files[file] ?? '');
    const stored = kept.get(name);
    const isKept = typeof stored === 'bigint' && asRead(stored) === value;
    return value === undefined || isKept ? [] : [{ name, value }];
  });
  return { kind: 'set', properties };
}

/** Whether systemd keeps what is wished already, so that only the file is behind. */
export function isKept(wish: DesiredUnitLimit, kept: Kept): boolean {
  return kept.get(PROPERTIES[wish.file]) === propertyValue(wish.limit);
}

/** systemd has no property for memory.oom.group: it writes 1 for units with OOMPolicy=kill and 0 for all others. */
function keptOf(file: ForeignFile, kept: Kept): bigint | undefined {
  if (file === 'memory.oom.group') {
    return kept.get('OOMPolicy') === 'kill' ? 1n : 0n;
  }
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
/** The longest name that systemd takes for a unit. */
const LONGEST_NAME = 255;

/**
 * The name that the unit of a cgroup has, where the cgroup can be one of systemd's: the last part of its path, with a name of
 * a unit that has a cgroup. Names that would be files of cgroupfs have an underscore in front there, which no unit has
 * (systemd: cg_escape). undefined for any other cgroup; whether the unit is there, and has this cgroup, systemd has to say.
 */
export function unitNameOf(cgroup: string): string | undefined {
  const last = cgroup.slice(cgroup.lastIndexOf('/') + 1);
  const name = last.startsWith('_') ? last.slice(1) : last;
  return name.length <= LONGEST_NAME && UNIT_OF_CGROUP.test(name) ? name : undefined;
}

/** A unit as systemd has it. */
export interface UnitState {
  /** The unit's cgroup as systemd has it, relative to the mount, without a leading slash. */
  readonly cgroup: string;
  readonly kept: Kept;
}

/** systemd, or the way to it, did not do what was asked. */
export interface UnitFailure {
  readonly kind: 'failed';
  /** `away`: nobody answers. `denied`: this user may not. `refused`: systemd says no. `no-unit`: it has no such unit. */
  readonly why: 'away' | 'denied' | 'refused' | 'no-unit';
  /** A sentence for a person. */
  readonly error: string;
}

/** systemd as far as limits of its units go. Nothing throws for what a bus can do to its peers. */
export interface UnitManager {
  /** Whether systemd answers on the bus: undefined if so. */
  lack(): Promise<UnitFailure | undefined>;
  look(unit: string): Promise<({ readonly kind: 'unit' } & UnitState) | UnitFailure>;
  /** Sets properties until the next boot (SetUnitProperties with runtime); other properties stay. */
  set(unit: string, properties: readonly UnitProperty[]): Promise<{ readonly kind: 'set' } | UnitFailure>;
  /** Lets go of the bus. */
  close(): void;
}
