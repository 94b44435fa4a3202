import type { Differences, PlanEntry } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import type { WriteBackoff } from '#cgroup/write/backoff.ts';
import type { EventReporter } from '../event-reporter.ts';
import { Shortfalls, shortfallText, unwrittenText, type WriteObstacles } from './shortfalls.ts';

/** Reports the reconciler's failures, which are those of the parts `cgroups`, `plan`, `journal`, `drift` and `protection`. */
export class FailureReports {
  readonly #reporter: EventReporter;
  readonly #shortfalls = new Shortfalls();
  #unwritten: string | undefined;

  constructor(reporter: EventReporter) {
    this.#reporter = reporter;
  }

  /** Says which value keeps the protection from being in force, and why; undefined if none does. */
  get unwritten(): string | undefined {
    return this.#unwritten;
  }

  /** Reports that the cgroup files cannot be written, or else that some cannot be read. */
  async cgroups({ warnings }: Differences, { blocker }: WriteBackoff): Promise<void> {
    const [first, ...others] = warnings;
    const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
    const unreadable = first && `${first.message}${more}`;
    await this.#reporter.reportFailure('cgroups', blocker?.part === 'cgroups' ? blocker.message : unreadable);
  }

  async plan(warnings: readonly string[] = []): Promise<void> {
    await this.#reporter.reportFailure('plan', warnings.length === 0 ? undefined : warnings.join('; '));
  }

  async journal({ blocker }: WriteBackoff): Promise<void> {
    await this.#reporter.reportFailure('journal', blocker?.part === 'journal' ? blocker.message : undefined);
  }

  async pausedRepairs(count: number): Promise<void> {
    const message = `another writer keeps changing limits, so repairs of ${count} are paused; nodeqos plan shows which ones, and the log names the likely writer`;
    await this.#reporter.reportFailure('drift', count === 0 ? undefined : message);
  }

  /** Reports memory.min and memory.low values that have been too low for a minute, and returns their number. */
  async protection(
    differing: readonly PlanEntry[],
    obstacles: WriteObstacles,
    atMs: number,
  ): Promise<number> {
    this.#shortfalls.update(differing, atMs);
    const overdue = this.#shortfalls.overdue(atMs);
    this.#unwritten = unwrittenText(differing, overdue, obstacles);
    await this.#reporter.reportFailure('protection', overdue[0] && shortfallText(overdue[0], obstacles));
    return overdue.length;
  }

  /** Forgets the values that have been repaired since the last reconciliation. */
  recheckProtection(tree: FileTree): void {
    this.#shortfalls.recheck(tree);
  }

  /** Clears the failures that only an enforcing agent can have. */
  async clearRepairs(atMs: number): Promise<void> {
    await this.pausedRepairs(0);
    this.#shortfalls.update([], atMs);
    this.#unwritten = undefined;
    await this.#reporter.reportFailure('protection', undefined);
  }

  /** Clears every failure. That of the journal is cleared only if it was the reconciler's, since others report that part too. */
  async clear({ blocker }: WriteBackoff, atMs: number): Promise<void> {
    await this.clearRepairs(atMs);
    await this.plan([]);
    await this.#reporter.reportFailure('cgroups', undefined);
    if (blocker?.part === 'journal') await this.#reporter.reportFailure('journal', undefined);
  }
}
