import { incompleteList } from '../decide/pods/list-coverage.ts';

/**
 * How long a running pod may be missing from the pod list before it is reported. A brief mismatch is normal, because the list and
 * the cgroups are read at different times.
 */
export const UNLISTED_GRACE_MS = 3000;

/** How often to list the pod cgroups even though no watch has reported a change, in case inotify dropped an event. */
const LISTING_RESYNC_MS = 30_000;

/**
 * Detects running pods that are missing from the pod list. It is used only while Memory QoS is turned off; otherwise the
 * reconciler makes this check.
 */
export class UnlistedCheck {
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  /**
   * Whether the previous check found unlisted pods. It starts as true, so that the first check warns at once, as `--once` needs.
   */
  #wasIncomplete = true;
  #message: string | undefined;

  /** Call when the pods or their cgroups change. A new cgroup gets its processes later, so checks stay frequent for a while. */
  noteChange(atMs: number): void {
    this.#changedAtMs = atMs;
  }

  /**
   * Returns a warning if the last two checks both found unlisted pods. Checks are rate-limited, since `count` walks
   * the cgroup tree.
   */
  message(atMs: number, count: () => number): string | undefined {
    const isIdle = !this.#wasIncomplete && atMs - this.#changedAtMs >= LISTING_RESYNC_MS;
    if (atMs - this.#checkedAtMs < (isIdle ? LISTING_RESYNC_MS : UNLISTED_GRACE_MS)) return this.#message;
    const unlisted = count();
    this.#checkedAtMs = atMs;
    this.#message = unlisted > 0 && this.#wasIncomplete ? incompleteList(unlisted) : undefined;
    this.#wasIncomplete = unlisted > 0;
    return this.#message;
  }
}
