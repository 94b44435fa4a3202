import type { LimitWatch } from '#agent/ports.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { isProtectionFile, parseLimit } from '#cgroup/tree/memory-files.ts';
import { isUnprotected } from '#cgroup/write/resets.ts';

/** After a slow pass the loop starts no other for up to a second, so a wake-up can be in vain. */
const REMINDERS = 2;

/**
 * Says between two passes whether the next one should come at once. The cache only notices a file that loses its desired value,
 * so this also looks at protection that did not have it: a reset may follow its write at once, or find that write held up.
 */
export class DriftAlarm {
  readonly #tree: Pick<FileTree, 'readFile'>;
  readonly #watch: LimitWatch | undefined;
  #awaited: readonly string[] = [];
  #isRaised = false;
  #reminders = 0;

  constructor(tree: Pick<FileTree, 'readFile'>, watch: LimitWatch | undefined) {
    this.#tree = tree;
    this.#watch = watch;
  }

  get isRaised(): boolean {
    return this.#isRaised;
  }

  /** At the start of a pass. */
  clear(): void {
    this.#awaited = [];
    this.#isRaised = false;
  }

  /** At the end of a pass, with the differing entries that nothing would keep the next one from writing. */
  expect(writable: readonly PlanEntry[]): void {
    const protecting = writable.filter(({ file, desired }) => isProtectionFile(file) && desired !== '0');
    this.#awaited = protecting.map(({ cgroup, file }) => targetKey({ cgroup: cgroup ?? '', file }));
    this.#reminders = 0;
    // If this pass came too early for a change, or could not start a repair, no event will follow.
    if (this.#isRaised || protecting.some(isUnprotected)) this.#watch?.remind?.();
  }

  check(hasDrift: () => boolean): boolean {
    this.#isRaised ||= hasDrift() || this.#awaited.some((path) => this.#isZero(path));
    if (this.#isRaised && this.#reminders < REMINDERS) {
      this.#reminders += 1;
      this.#watch?.remind?.();
    }
    return this.#isRaised;
  }

  #isZero(path: string): boolean {
    return parseLimit(textOf(this.#tree, path)) === 0n;
  }
}
