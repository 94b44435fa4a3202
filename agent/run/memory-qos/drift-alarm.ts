import type { LimitWatch } from '#agent/ports.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { type FileTree, textOf } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { isProtectionFile, parseLimit } from '#cgroup/tree/memory-files.ts';
import { isUnprotected } from '#cgroup/write/external-resets.ts';

/**
 * After another writer has changed a value, the agent asks for at most this many extra ticks. The first tick may not repair the
 * value, because the reconciler pauses for up to 1 s after a slow run.
 */
const REMINDERS = 2;

/** Detects drift, a change by another writer, between two runs of the reconciler. */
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

  /** Call when a reconciliation starts. */
  clear(): void {
    this.#awaited = [];
    this.#isRaised = false;
  }

  /** Call when a reconciliation ends, with the values that still differ and that the next one could write. */
  expect(writable: readonly PlanEntry[]): void {
    const protecting = writable.filter(({ file, desired }) => isProtectionFile(file) && desired !== '0');
    this.#awaited = protecting.map(({ cgroup, file }) => targetKey({ cgroup: cgroup ?? '', file }));
    this.#reminders = 0;
    // Ask for another wake-up, since no file event will announce drift that this reconciliation has left unrepaired.
    if (this.#isRaised || protecting.some(isUnprotected)) this.#watch?.remind?.();
  }

  check(hasDrift: () => boolean): boolean {
    // Also check for a 0, because the kubelet can reset a value so soon after nodeqos writes it that LimitCache sees no change.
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
