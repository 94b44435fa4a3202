import { parentPath } from '#agent/text/paths.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import { desiredLookup } from '#cgroup/plan/diff.ts';
import { type FileRead, type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import {
  formatLimit,
  isBelow,
  isProtectionFile,
  limitText,
  PROTECTION_FILES,
  parseLimit,
} from '#cgroup/tree/memory-files.ts';
import {
  isAboutToBeRepaired,
  isLeftToOtherWriter,
  type RepairState,
  type UnderprotectedFile,
} from '#cgroup/write/repairs.ts';
import type { LimitCache } from './limit-cache.ts';

/**
 * The protection that keeping memory free has to respect. The kubelet and systemd reset memory.min and memory.low at any time, and
 * until the agent has repaired them, the files make protected page cache look unprotected.
 */
export class PlannedProtection {
  /** The cgroup tree, with each memory.min and memory.low raised to the value that the agent is going to write. */
  readonly tree: FileTree;
  readonly #files: FileTree;
  readonly #cache: Pick<LimitCache, 'possiblyDiffering'>;
  readonly #repairs: () => RepairState;
  #values: readonly DesiredValue[] = [];
  #plannedAt = desiredLookup([]);
  #foundInForce: ReadonlySet<string> = new Set();

  constructor(files: FileTree, cache: Pick<LimitCache, 'possiblyDiffering'>, repairs: () => RepairState) {
    this.#files = files;
    this.#cache = cache;
    this.#repairs = repairs;
    this.tree = {
      readFile: (path) => this.#read(path),
      readDirectory: (path) => files.readDirectory(path),
      inodeOf: (path) => files.inodeOf(path),
      isLeaf: (path) => files.isLeaf?.(path) === true,
      nameOf: (path) => files.nameOf(path),
    };
  }

  /** Takes the values of a new reconciliation. */
  use(values: readonly DesiredValue[]): void {
    if (values === this.#values) return;
    this.#values = values;
    this.#plannedAt = desiredLookup(values);
  }

  /** Remembers the files that have their planned protection although the journal has no write to them, as after it was lost. */
  findUnjournalled(): void {
    const { records } = this.#repairs();
    if (records === undefined) return;
    const keys = this.#values.flatMap(({ cgroup, file, desired }) => {
      if (cgroup === null || desired === 0n || !isProtectionFile(file)) return [];
      const key = targetKey({ cgroup, file });
      const isFound =
        this.#foundInForce.has(key) ||
        (!records.has(key) && parseLimit(textOf(this.#files, key)) === desired);
      return isFound ? key : [];
    });
    this.#foundInForce = new Set(keys);
  }

  isAboutToBeRepaired(value: UnderprotectedFile): boolean {
    return isAboutToBeRepaired(value, this.#repairs(), this.#foundInForce);
  }

  /**
   * Whether a value below this cgroup has been reset and is about to be repaired. A request to the cgroup could then take protected
   * cache, because the kernel only sees the files.
   */
  hasResetBelow(parent: string): boolean {
    const prefix = `${parent}/`;
    return this.#cache.possiblyDiffering(this.#values).some(({ cgroup, file, desired }) => {
      if (desired === 0n || !isProtectionFile(file) || cgroup?.startsWith(prefix) !== true) return false;
      const current = limitText(textOf(this.#files, targetKey({ cgroup, file })));
      return isBelow(current, formatLimit(desired)) && this.isAboutToBeRepaired({ cgroup, file, current });
    });
  }

  #read(path: string): FileRead {
    const read = this.#files.readFile(path);
    const file = PROTECTION_FILES.find((name) => path.endsWith(name));
    const planned = file && this.#plannedAt(path);
    if (read.kind !== 'read' || file === undefined || planned === undefined || !isBelow(read.text, planned))
      return read;
    const value = { cgroup: parentPath(path), file, current: limitText(read.text) };
    return isLeftToOtherWriter(value, this.#repairs()) ? read : { kind: 'read', text: `${planned}\n` };
  }
}
