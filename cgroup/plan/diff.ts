import type { EffectiveProtection } from '../memory-qos/effective.ts';
import type { DesiredValue } from '../memory-qos/model.ts';
import { type FileTree, invalidLimit, unreadableFile } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { formatLimit, kernelDefault, type Limit, type MemoryFile, parseLimit } from '../tree/memory-files.ts';
import type { CgroupReading, CgroupSnapshot } from '../tree/snapshot.ts';
import type { Warning } from '../warning.ts';
import { inWriteOrder, type LimitChange } from './write-order.ts';

type PlanAction = 'write' | 'keep' | 'missing';

/** A file's current value, desired value and the resulting action. */
export interface PlanEntry extends Omit<DesiredValue, 'desired'> {
  /** In the kernel's format; null when offline, missing or unreadable. */
  readonly current: string | null;
  /** The text to write. */
  readonly desired: string;
  readonly action: PlanAction;
  /** The file already has this memory.high. The write only records it in the journal as nodeqos' own. */
  readonly isAdoption?: true;
}

export interface PlanSummary {
  readonly write: number;
  readonly keep: number;
  readonly missing: number;
}

/** Entries in write order; `effective` is absent offline. */
export interface Plan {
  readonly entries: readonly PlanEntry[];
  readonly summary: PlanSummary;
  readonly warnings: readonly Warning[];
  readonly effective?: readonly EffectiveProtection[];
}

/**
 * The action for each desired value. Offline (no snapshot) everything is a write. On a node an absent cgroup is
 * `missing`, and an unreadable file is written, since it may be wrong. Kept and missing entries are sorted as if they
 * were writes.
 */
export function planEntries(
  desired: readonly DesiredValue[],
  snapshot: CgroupSnapshot | undefined,
): readonly PlanEntry[] {
  return entriesInOrder(desired.map((value) => planned(value, snapshot)));
}

/** A plan entry, and the change that it makes. */
interface PlannedItem {
  readonly entry: PlanEntry;
  readonly change: LimitChange;
}

/** The entries in write order. */
function entriesInOrder(items: readonly PlannedItem[]): readonly PlanEntry[] {
  return inWriteOrder(items, ({ change }) => change).map(({ entry }) => entry);
}

function planned(value: DesiredValue, snapshot: CgroupSnapshot | undefined): PlannedItem {
  const reading = value.cgroup === null ? undefined : snapshot?.byCgroup.get(value.cgroup);
  const current = reading === undefined ? undefined : limitOf(reading, value.file);
  return plannedItem(value, current, snapshot === undefined ? 'write' : actionFor(value, reading, current));
}

/** The entry for a desired value; `current` is undefined if unknown. */
function plannedItem(value: DesiredValue, current: Limit | undefined, action: PlanAction): PlannedItem {
  const { level, namespace, pod, uid, container, qosClass, cgroup, file, reason } = value;
  const isLeft = value.needsRequest === true;
  const desired = isLeft ? (current ?? kernelDefault(file)) : value.desired;
  return {
    entry: {
      level,
      namespace,
      pod,
      uid,
      container,
      qosClass,
      cgroup,
      file,
      current: current === undefined ? null : formatLimit(current),
      desired: formatLimit(desired),
      action: isLeft && action === 'write' ? 'keep' : action,
      reason,
      needsCapacity: value.needsCapacity,
      needsRequest: value.needsRequest,
      isOuter: value.isOuter,
      followsUsage: value.followsUsage,
      pinning: value.pinning,
      isService: value.isService,
    },
    change: { cgroup, file, from: current ?? kernelDefault(file), to: desired },
  };
}

function actionFor(
  value: DesiredValue,
  reading: CgroupReading | undefined,
  current: Limit | undefined,
): PlanAction {
  if (reading === undefined || reading.missing.includes(value.file)) return 'missing';
  return current === value.desired ? 'keep' : 'write';
}

function limitOf(reading: CgroupReading, file: MemoryFile): Limit | undefined {
  switch (file) {
    case 'memory.min':
      return reading.min;
    case 'memory.low':
      return reading.low;
    case 'memory.high':
      return reading.high;
    case 'memory.swap.max':
    case 'memory.oom.group':
      return undefined;
  }
}

/** The container's name, with "(outer)" for the parent of crun's sub-cgroup; null if the entry is not for a container. */
export function containerLabel({ container, isOuter }: PlanEntry): string | null {
  return container !== null && isOuter === true ? `${container} (outer)` : container;
}

/** How many entries there are of each action. */
export function summarize(entries: readonly PlanEntry[]): PlanSummary {
  const summary = { write: 0, keep: 0, missing: 0 };
  for (const { action } of entries) {
    summary[action] += 1;
  }
  return summary;
}

/** The difference between a tree and the desired state. */
export interface Differences {
  /** The entries to write, in write order. */
  readonly differing: readonly PlanEntry[];
  readonly summary: PlanSummary;
  /** One warning for each file that could not be read. */
  readonly warnings: readonly Warning[];
}

/**
 * Reads only the files of the desired values, which is cheap enough for every tick: no directory is listed, and matching
 * values are only counted. Equivalent to a snapshot followed by planEntries.
 */
export function readDifferences(
  tree: Pick<FileTree, 'readFile' | 'nameOf'>,
  desired: readonly DesiredValue[],
): Differences {
  const items: PlannedItem[] = [];
  const warnings: Warning[] = [];
  let keep = 0;
  let missing = 0;
  for (const value of desired) {
    const found = read(tree, value, warnings);
    if (found === 'missing') {
      missing += 1;
    } else if (found === value.desired) {
      keep += 1;
    } else {
      items.push(plannedItem(value, found, 'write'));
    }
  }
  return {
    differing: entriesInOrder(items),
    summary: { write: items.length, keep, missing },
    warnings,
  };
}

/**
 * Like planEntries, but for optional files and services, which are not in a snapshot. These entries come after all others. `tree`
 * is undefined offline.
 */
export function planOptionalEntries(
  desired: readonly DesiredValue[],
  tree: FileTree | undefined,
): Pick<Plan, 'entries' | 'warnings'> {
  const warnings: Warning[] = [];
  const items = desired.map((value) => {
    const found = tree && read(tree, value, warnings);
    return found === 'missing'
      ? plannedItem(value, undefined, 'missing')
      : plannedItem(value, found, found === value.desired ? 'keep' : 'write');
  });
  return { entries: entriesInOrder(items), warnings };
}

/** The file's value; undefined, with a warning, if it is unreadable. */
function read(
  tree: Pick<FileTree, 'readFile' | 'nameOf'>,
  { cgroup, file }: DesiredValue,
  warnings: Warning[],
): Limit | 'missing' | undefined {
  if (cgroup === null) return 'missing';
  const answer = tree.readFile(`${cgroup}/${file}`);
  if (answer.kind === 'read') {
    const limit = parseLimit(answer.text);
    if (limit === undefined) {
      warnings.push(invalidLimit(tree, cgroup, file, answer.text));
    }
    return limit;
  }
  // ENODEV: the cgroup was removed while its file was open.
  if (answer.kind === 'missing' || answer.code === 'ENODEV') return 'missing';
  warnings.push(unreadableFile(tree, cgroup, file, answer.code));
  return undefined;
}

export function entryKey({ cgroup, file }: PlanEntry): string {
  return targetKey({ cgroup: cgroup ?? '', file });
}

/** Returns a lookup of desired values by `targetKey`. It is rarely needed, so its index is built on first use. */
export function desiredLookup(values: readonly DesiredValue[]): (key: string) => string | undefined {
  let byTarget: ReadonlyMap<string, string> | undefined;
  return (key) => {
    byTarget ??= indexByTarget(values);
    return byTarget.get(key);
  };
}

function indexByTarget(values: readonly DesiredValue[]): ReadonlyMap<string, string> {
  return new Map(
    values.flatMap(({ cgroup, file, desired }) =>
      cgroup === null ? [] : [[targetKey({ cgroup, file }), formatLimit(desired)] as const],
    ),
  );
}
