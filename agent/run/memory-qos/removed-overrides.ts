import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import { withRestoredValues } from '#cgroup/write/restored-values.ts';

type Values = readonly DesiredValue[];

/** Adds the values to restore after an override was removed. They are cached, so that an idle tick reads no file for them. */
export class RemovedOverrides {
  #last:
    | { readonly desired: Values; readonly journal: Journal | undefined; readonly all: Values }
    | undefined;

  addTo(desired: Values, journal: Journal | undefined, tree: FileTree): Values {
    if (this.#last?.desired !== desired || this.#last.journal !== journal) {
      this.#last = { desired, journal, all: withRestoredValues(desired, journal, tree) };
    }
    return this.#last.all;
  }

  /** Call after a write, which may change the values that have to be restored. */
  invalidate(): void {
    this.#last = undefined;
  }
}
