import { incompleteList } from '../decide/pods/list-coverage.ts';

/**
 * How long a running pod may be missing from the pod list before it is reported. The list and the cgroups are read at different
 * times.
 */
export const UNLISTED_GRACE_MS = 3000;

/** How often the tree is listed while no watch reports a change, since inotify can drop events. */
const LISTING_RESYNC_MS = 30_000;

/**
 * Detects running pods that the pod list lacks. It is used only while Memory QoS is turned off, since the reconciler does the
 * same.
 */
export class UnlistedCheck {
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #changedAtMs = Number.NEGATIVE_INFINITY;
  /** True at the start, so that a single tick reports what it finds. */
  #wasIncomplete = true;
  #message: string | undefined;

  /** Call when the pods or their cgroups change. A new cgroup gets its processes later, so checks stay frequent for a while. */
  noteChange(atMs: number): void {
    this.#changedAtMs = atMs;
  }

  /** The warning while two checks in a row have found unlisted pods. `count` walks the tree, so not every tick calls it. */
  message(atMs: number, count: () => number): string | undefined {
    const isAtRest = !this.#wasIncomplete && atMs - this.#changedAtMs >= LISTING_RESYNC_MS;
    if (atMs - this.#checkedAtMs < (isAtRest ? LISTING_RESYNC_MS : UNLISTED_GRACE_MS)) return this.#message;
    const unlisted = count();
    this.#checkedAtMs = atMs;
    this.#message = unlisted > 0 && this.#wasIncomplete ? incompleteList(unlisted) : undefined;
    this.#wasIncomplete = unlisted > 0;
    return this.#message;
  }
}
