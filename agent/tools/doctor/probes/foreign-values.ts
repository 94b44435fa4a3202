import { byText } from '#agent/text/ordered-by.ts';
import { sortBytewise } from '#cgroup/byte-order.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { formatLimit, kernelDefault, type Limit, type MemoryFile } from '#cgroup/tree/memory-files.ts';
import { isContainerScope } from '#cgroup/tree/runtimes.ts';
import { type CgroupReading, readCgroupSnapshot } from '#cgroup/tree/snapshot.ts';
import { holdsLastWrite, type JournalRecord } from '#cgroup/write/journal-record.ts';
import type { ForeignValues, UnitSetting } from '../rules/facts.ts';

/** The records of a node's journal, or why they are unavailable. */
export type JournalContents =
  | { readonly records: ReadonlyMap<string, JournalRecord> }
  | { readonly whyUnavailable: string };

/**
 * The non-default limits in and below kubepods. A limit counts as written by nodeqos if its cgroup's inode and its value
 * match the journal. Throws nothing.
 */
export function foreignValues(tree: FileTree, layout: CgroupLayout, journal: JournalContents): ForeignValues {
  const { byCgroup } = readCgroupSnapshot(tree, { layout, reserved: [], workingSets: false });
  const set = sortBytewise([...byCgroup.keys()]).flatMap((cgroup) => {
    const reading = byCgroup.get(cgroup);
    return reading === undefined ? [] : setLimits(reading);
  });
  if ('whyUnavailable' in journal)
    return { found: set.map(nameOf), own: 0, journalError: journal.whyUnavailable };
  const found = set.filter((limit) => !isOwn(limit, journal.records.get(targetKey(limit)), tree));
  return { found: found.map(nameOf), own: set.length - found.length };
}

interface SetLimit {
  readonly cgroup: string;
  readonly file: MemoryFile;
  readonly value: Limit;
}

function setLimits({ cgroup, min, low, high }: CgroupReading): readonly SetLimit[] {
  const limits: readonly (readonly [MemoryFile, Limit | undefined])[] = [
    ['memory.high', high],
    ['memory.low', low],
    ['memory.min', min],
  ];
  return limits.flatMap(([file, value]) =>
    value === undefined || value === kernelDefault(file) ? [] : [{ cgroup, file, value }],
  );
}

function isOwn({ cgroup, value }: SetLimit, record: JournalRecord | undefined, tree: FileTree): boolean {
  if (record === undefined || record.inode !== tree.inodeOf(cgroup)) return false;
  return holdsLastWrite(record, formatLimit(value));
}

function nameOf({ cgroup, file, value }: SetLimit): string {
  return `${cgroup}/${file} ${formatLimit(value)}`;
}

/** The unit search path (systemd.unit(5)); entries in /run do not survive a reboot. */
const UNIT_DIRECTORIES = [
  'etc/systemd/system.control',
  'run/systemd/system.control',
  'run/systemd/transient',
  'etc/systemd/system',
  'run/systemd/system',
  'usr/lib/systemd/system',
] as const;

/** Matches the slices of pods under any cgroupRoot, and the scopes of containers. */
function isUnitOfPods(unit: string): boolean {
  return /^(?:.+-)?kubepods(?:-.+)?\.slice$/.test(unit) || isContainerScope(unit);
}

const MEMORY_LIMIT = /^[ \t]*(MemoryHigh|MemoryLow|MemoryMin)[ \t]*=(.*)$/gm;
const DEFAULT_SETTING = /^(?:Memory(?:Min|Low)=0?|MemoryHigh=(?:infinity)?)$/;

interface Assignment {
  readonly file: string;
  readonly unit: string;
  readonly key: string;
  readonly isDefault: boolean;
}

/** The drop-ins found, and the paths that were unreadable. */
export interface UnitDropIns {
  readonly units: readonly UnitSetting[];
  readonly hidden: readonly string[];
}

/**
 * Unit files and drop-ins that set a memory limit of a pods' unit, sorted. `isOwn` says whether nodeqos itself set a unit's
 * property, such as MemoryHigh. Throws nothing.
 */
export function unitDropIns(files: FileTree, isOwn: (unit: string, key: string) => boolean): UnitDropIns {
  const settings: Assignment[] = [];
  const hidden: string[] = [];
  const inspect = (path: string, unit: string): void => {
    const read = files.readFile(path);
    if (read.kind === 'failed') hidden.push(files.nameOf(path));
    const text = read.kind === 'read' ? read.text : '';
    for (const [, key = '', value = ''] of text.matchAll(MEMORY_LIMIT)) {
      const isDefault = DEFAULT_SETTING.test(`${key}=${value.trim()}`);
      if (!isOwn(unit, key)) settings.push({ file: files.nameOf(path), unit, key, isDefault });
    }
  };
  for (const directory of UNIT_DIRECTORIES) {
    const listed = files.readDirectory(directory);
    if (listed.kind === 'failed') hidden.push(files.nameOf(directory));
    if (listed.kind !== 'read') continue;
    for (const name of listed.files.filter(isUnitOfPods)) inspect(`${directory}/${name}`, name);
    for (const name of listed.directories.filter((one) => isUnitOfPods(one.replace(/\.d$/, '')))) {
      const inside = files.readDirectory(`${directory}/${name}`);
      if (inside.kind === 'failed') hidden.push(files.nameOf(`${directory}/${name}`));
      for (const file of inside.kind === 'read' ? inside.files : []) {
        if (file.endsWith('.conf')) inspect(`${directory}/${name}/${file}`, name.replace(/\.d$/, ''));
      }
    }
  }
  return { units: inForce(settings).toSorted(byText(({ file }) => file)), hidden: hidden.toSorted() };
}

/**
 * Keeps only the non-default limits that are in effect. `systemctl set-property` clears a limit by adding a drop-in with the
 * default value, and leaves the old value in the unit's own file.
 */
function inForce(settings: readonly Assignment[]): readonly UnitSetting[] {
  const isDropIn = ({ file }: Assignment): boolean => file.endsWith('.conf');
  const propertyOf = ({ unit, key }: Assignment): string => `${unit} ${key}`;
  const cleared = new Set(settings.filter((one) => one.isDefault && isDropIn(one)).map(propertyOf));
  const keysByFile = new Map<string, Set<string>>();
  for (const one of settings) {
    if (one.isDefault || (!isDropIn(one) && cleared.has(propertyOf(one)))) continue;
    keysByFile.set(one.file, (keysByFile.get(one.file) ?? new Set<string>()).add(one.key));
  }
  return [...keysByFile].map(([file, keys]) => ({ file, keys: [...keys].toSorted() }));
}
