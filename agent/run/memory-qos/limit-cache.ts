import type { LimitWatch } from '#agent/ports.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { compareWithFiles, type Differences, differencesOf } from '#cgroup/plan/diff.ts';
import type { FileRead, FileTree } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { type Limit, parseLimit } from '#cgroup/tree/memory-files.ts';

/** If the file watch can miss a write, every file is reread within this time, so that drift is repaired within ten seconds. */
const RESYNC_MS = 8000;
/** The reread interval if the file watch sees every write. Rereading catches other changes, such as a mount over the tree. */
const LOSSLESS_RESYNC_MS = 120_000;
const SLICE_MS = 1000;
const MISSING: FileRead = { kind: 'missing' };

/** A managed cgroup file, with its desired value and what was last read from it. */
interface LimitFile {
  readonly value: DesiredValue;
  readonly cgroup: string;
  readonly path: string;
  read: FileRead;
  isAsDesired: boolean;
  resyncAtMs: number;
}

/**
 * Compares the limit files with their desired values. To save reads, each comparison reads only the files of new values, those of
 * changed cgroups, and a rotating share of the rest.
 */
export class LimitCache {
  readonly #tree: FileTree;
  readonly #watch: LimitWatch | undefined;
  readonly #resyncMs: number;
  readonly #staleCgroups = new Set<string>();
  #desired: readonly DesiredValue[] = [];
  #files: readonly LimitFile[] = [];
  #differences: Differences | undefined;

  /** Without a working watch, every file is read every time. */
  constructor(tree: FileTree, watch: LimitWatch | undefined) {
    this.#tree = tree;
    this.#watch = watch;
    this.#resyncMs = watch?.isLossless === true ? LOSSLESS_RESYNC_MS : RESYNC_MS;
  }

  /** How the files differ from `desired`. With a working watch, returns the same object for as long as nothing changes. */
  differences(desired: readonly DesiredValue[], atMs: number): Differences {
    if (!this.#takeChanges()) return differencesOf(compareWithFiles(desired, this.#tree));
    const known = desired === this.#desired ? this.#files : this.#adopt(desired, atMs);
    const stale = this.#staleCgroups;
    const hasStale = stale.size > 0;
    const due = known.filter((file) => file.resyncAtMs <= atMs || (hasStale && stale.has(file.cgroup)));
    const reader = this.#reader();
    for (const file of due) this.#update(file, reader(file), atMs);
    stale.clear();
    this.#differences ??= this.#compare();
    // Retry unreadable files in the next comparison, since no file event announces that they have become readable again.
    for (const { cgroup } of this.#differences.warnings) if (cgroup !== null) stale.add(cgroup);
    return this.#differences;
  }

  /** Call after nodeqos' own write, whose file event may not have arrived yet. */
  invalidate(cgroup: string): void {
    this.#staleCgroups.add(cgroup);
  }

  /** Whether a file that had its desired value is known to have another one now. */
  hasDrift(): boolean {
    if (!this.#takeChanges() || this.#staleCgroups.size === 0) return false;
    const reader = this.#reader();
    return this.#files.some((file) => {
      if (!this.#staleCgroups.has(file.cgroup)) return false;
      const read = reader(file);
      const limit = limitOf(read);
      // Record that the file has reached its desired value, since only a change away from that value counts as drift.
      if (limit === file.value.desired) this.#remember(file, read);
      return file.isAsDesired && limit !== undefined && limit !== file.value.desired;
    });
  }

  /** The values of the last comparison whose files may differ from them right now. Without a working watch, that is all of them. */
  possiblyDiffering(desired: readonly DesiredValue[]): readonly DesiredValue[] {
    if (!this.#takeChanges()) return desired;
    return this.#files
      .filter(
        ({ cgroup, isAsDesired, read }) =>
          this.#staleCgroups.has(cgroup) || (!isAsDesired && read.kind !== 'missing'),
      )
      .map(({ value }) => value);
  }

  /** Returns a file reader for one comparison. It skips removed cgroups, since opening a missing file costs an exception. */
  #reader(): (file: LimitFile) => FileRead {
    let removed: string | undefined;
    return ({ cgroup, path, read: before }) => {
      if (cgroup === removed) return MISSING;
      const isStillGone = before.kind === 'missing' && this.#tree.inodeOf(cgroup) === undefined;
      const read = isStillGone ? MISSING : this.#tree.readFile(path);
      if (isStillGone || (read.kind === 'missing' && this.#tree.inodeOf(cgroup) === undefined))
        removed = cgroup;
      return read;
    };
  }

  /** Marks the cgroups in which the file watch saw a change as stale. Returns whether the watch works. */
  #takeChanges(): boolean {
    const changed = this.#watch?.takeChanged();
    if (changed === undefined) this.#staleCgroups.clear();
    else for (const cgroup of changed) this.#staleCgroups.add(cgroup);
    return changed !== undefined;
  }

  /**
   * Switches to a new list of desired values and reads the files of those that are new. Returns the files that were
   * already cached.
   */
  #adopt(desired: readonly DesiredValue[], atMs: number): readonly LimitFile[] {
    const unseen = new Set(desired);
    const known = this.#files.filter(({ value }) => unseen.delete(value));
    // Start watching before reading, so that no change is missed in between.
    this.#watch?.watch(new Set(desired.map(({ cgroup }) => cgroup ?? '')));
    const slices = this.#resyncMs / SLICE_MS;
    const added = [...unseen].flatMap((value, index): readonly LimitFile[] => {
      const { cgroup, file } = value;
      if (cgroup === null) return [];
      const path = targetKey({ cgroup, file });
      const read = this.#tree.readFile(path);
      const resyncAtMs = atMs + SLICE_MS * (1 + Math.floor((index * slices) / unseen.size));
      return [{ value, cgroup, path, read, isAsDesired: limitOf(read) === value.desired, resyncAtMs }];
    });
    this.#desired = desired;
    this.#files = known.concat(added);
    this.#differences = undefined;
    return known;
  }

  #update(file: LimitFile, read: FileRead, atMs: number): void {
    // Schedule the next reread from when this one was due, so that rereads stay spread out even after a late tick.
    if (file.resyncAtMs <= atMs)
      file.resyncAtMs = atMs + this.#resyncMs - ((atMs - file.resyncAtMs) % this.#resyncMs);
    this.#remember(file, read);
  }

  #remember(file: LimitFile, read: FileRead): void {
    if (isSame(read, file.read)) return;
    file.read = read;
    file.isAsDesired = limitOf(read) === file.value.desired;
    this.#differences = undefined;
  }

  #compare(): Differences {
    const others = this.#files.filter(({ isAsDesired, read }) => !isAsDesired && read.kind !== 'missing');
    const reads = new Map(others.map(({ path, read }) => [path, read]));
    const cached = {
      readFile: (path: string): FileRead => reads.get(path) ?? this.#tree.readFile(path),
      nameOf: (path: string): string => this.#tree.nameOf(path),
    };
    const values = others.map(({ value }) => value);
    const { summary, ...found } = differencesOf(compareWithFiles(values, cached));
    const keep = summary.keep + this.#files.filter(({ isAsDesired }) => isAsDesired).length;
    return {
      ...found,
      summary: { write: summary.write, keep, missing: this.#desired.length - summary.write - keep },
    };
  }
}

function limitOf(read: FileRead): Limit | undefined {
  return read.kind === 'read' ? parseLimit(read.text) : undefined;
}

function isSame(a: FileRead, b: FileRead): boolean {
  return a.kind === 'read'
    ? b.kind === 'read' && a.text === b.text
    : a.kind === 'missing' && b.kind === 'missing';
}
