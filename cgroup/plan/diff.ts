import type { DesiredValue } from '../memory-qos/model.ts';
import { type FileTree, invalidLimit, unreadableFile } from '../tree/file-tree.ts';
import { targetKey } from '../tree/limit-port.ts';
import { formatLimit, kernelDefault, type Limit, parseLimit } from '../tree/memory-files.ts';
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

/** The result of comparing desired values with their files. */
export interface Comparison {
  /** In write order. Kept and missing entries are sorted as if they were writes. */
  readonly entries: readonly PlanEntry[];
  /** One warning for each file that could not be read. */
  readonly warnings: readonly Warning[];
}

type Files = Pick<FileTree, 'readFile' | 'nameOf'>;

/**
 * Compares each desired value with its file, and reads nothing else. An absent file is `missing`, and an unreadable one is written,
 * since it may be wrong. Offline, where there is no tree, every value is a write.
 */
export function compareWithFiles(values: readonly DesiredValue[], tree: Files | undefined): Comparison {
  const warnings: Warning[] = [];
  const items = values.map((value) => {
    const found = tree && read(tree, value, warnings);
    return found === 'missing'
      ? plannedItem(value, undefined, 'missing')
      : plannedItem(value, found, found === value.desired ? 'keep' : 'write');
  });
  return { entries: inWriteOrder(items, ({ change }) => change).map(({ entry }) => entry), warnings };
}

/** A plan entry, and the change that it makes. */
interface PlannedItem {
  readonly entry: PlanEntry;
  readonly change: LimitChange;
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

/** What the agent keeps of a comparison: the writes, and only the number of the other entries. */
export interface Differences extends Pick<Comparison, 'warnings'> {
  /** The entries to write, in write order. */
  readonly differing: readonly PlanEntry[];
  readonly summary: PlanSummary;
}

export function differencesOf({ entries, warnings }: Comparison): Differences {
  return { differing: entries.filter(isWrite), summary: summarize(entries), warnings };
}

export function isWrite({ action }: PlanEntry): boolean {
  return action === 'write';
}

/** The file's value; undefined, with a warning, if it is unreadable. */
function read(
  tree: Files,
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

export function entryKey({ cgroup, file }: Pick<DesiredValue, 'cgroup' | 'file'>): string {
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
