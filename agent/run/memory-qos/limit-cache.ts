import type { DesiredValue } from '../../../cgroup/memory-qos/model.ts';
import { type Differences, readDifferences } from '../../../cgroup/plan/plan.ts';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { LimitWatch } from '../../ports.ts';

/** Every file is reread within this time, since inotify can drop events. With a tick to repair it, that makes ten seconds. */
const RESYNC_MS = 8000;

interface FullRead {
  readonly desired: readonly DesiredValue[];
  readonly differences: Differences;
  /** `text` is undefined for a file that could not be read. */
  readonly files: readonly { readonly path: string; readonly text: string | undefined }[];
}

/** Compares the limit files with their desired values, reading only a slice of them while the watch reports no change. */
export class LimitCache {
  readonly #tree: FileTree;
  readonly #watch: LimitWatch | undefined;
  #last: FullRead | undefined;
  #readAtMs = 0;
  #nextFile = 0;

  /** Without a watch, every file is read every time. */
  constructor(tree: FileTree, watch: LimitWatch | undefined) {
    this.#tree = tree;
    this.#watch = watch;
  }

  differences(desired: readonly DesiredValue[], atMs: number): Differences {
    const watch = this.#watch;
    if (watch === undefined) return readDifferences(this.#tree, desired);
    const share = Math.min(1, (atMs - this.#readAtMs) / RESYNC_MS);
    this.#readAtMs = atMs;
    if (this.#last?.desired !== desired || !watch.isQuiet || !this.#isSliceUnchanged(this.#last, share)) {
      // Before reading, so that no change falls between the two.
      watch.restart(new Set(desired.flatMap(({ cgroup }) => cgroup ?? [])));
      this.#last = this.#readAll(desired);
    }
    return this.#last.differences;
  }

  /** For nodeqos' own writes, whose results may arrive before their events. */
  invalidate(): void {
    this.#last = undefined;
  }

  #readAll(desired: readonly DesiredValue[]): FullRead {
    const files: FullRead['files'][number][] = [];
    const readFile: FileTree['readFile'] = (path) => {
      const read = this.#tree.readFile(path);
      files.push({ path, text: textOf(read) });
      return read;
    };
    const differences = readDifferences({ readFile, nameOf: (path) => this.#tree.nameOf(path) }, desired);
    return { desired, differences, files };
  }

  #isSliceUnchanged({ files, differences }: FullRead, share: number): boolean {
    if (differences.warnings.length > 0) return false;
    for (let left = Math.ceil(files.length * share); left > 0; left -= 1) {
      this.#nextFile = (this.#nextFile + 1) % files.length;
      const file = files[this.#nextFile];
      if (file !== undefined && textOf(this.#tree.readFile(file.path)) !== file.text) return false;
    }
    return true;
  }
}

function textOf(read: ReturnType<FileTree['readFile']>): string | undefined {
  return read.kind === 'read' ? read.text : undefined;
}
