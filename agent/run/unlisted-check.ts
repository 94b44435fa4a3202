import type { Pod } from '../model/pod.ts';
import type { NodeReader } from '../ports.ts';

/**
 * How long a running pod may be missing from the pod list before it is reported. A brief mismatch is normal, because the list and
 * the cgroups are read at different times.
 */
export const UNLISTED_GRACE_MS = 3000;

/** How often to list the pod cgroups even though no watch has reported a change, in case inotify dropped an event. */
const LISTING_RESYNC_MS = 30_000;

/** The running pods that are missing from the pod list. */
interface UnlistedPods {
  readonly count: number;
  /** Whether some have been missing for long enough to be reported. */
  readonly isOverdue: boolean;
}

/** Detects running pods that are missing from the pod list, for the plan and for the agent's report. */
export class UnlistedCheck {
  #pods: readonly Pod[] | undefined;
  #count = 0;
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  /** Since when every check has found unlisted pods. Those of the first check are reported at once, as `--once` needs. */
  #sinceMs: number | undefined = Number.NEGATIVE_INFINITY;

  /** Call when a pod's cgroup is created or removed. A new cgroup gets its processes later, so checks stay frequent for a while. */
  noteChange(atMs: number): void {
    this.#changedAtMs = atMs;
  }

  /**
   * A new list is checked at once, before any value is planned from it. Other checks are rate-limited, since they list the cgroup
   * tree.
   */
  update(pods: readonly Pod[], atMs: number, reader: Pick<NodeReader, 'unlistedPods'>): UnlistedPods {
    const isNewList = pods !== this.#pods;
    if (isNewList) this.noteChange(atMs);
    const isIdle = this.#count === 0 && atMs - this.#changedAtMs >= LISTING_RESYNC_MS;
    if (isNewList || atMs - this.#checkedAtMs >= (isIdle ? LISTING_RESYNC_MS : UNLISTED_GRACE_MS)) {
      this.#pods = pods;
      this.#count = reader.unlistedPods?.(pods) ?? 0;
      this.#checkedAtMs = atMs;
      this.#sinceMs = this.#count === 0 ? undefined : (this.#sinceMs ?? atMs);
    }
    const missingMs = this.#checkedAtMs - (this.#sinceMs ?? this.#checkedAtMs);
    return { count: this.#count, isOverdue: missingMs >= UNLISTED_GRACE_MS };
  }
}
