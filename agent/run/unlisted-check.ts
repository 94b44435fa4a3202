import { incompleteList } from '../decide/pods/list-coverage.ts';

/** The list and the tree are never read at the same instant: a pod that comes or goes is in only one of them for a moment. */
export const UNLISTED_GRACE_MS = 3000;

/** Finds an incomplete list of pods while Memory QoS, which otherwise reports one, is turned off. */
export class UnlistedCheck {
  #dueMs = Number.NEGATIVE_INFINITY;
  /** True at the start, so that a single tick reports what it finds. */
  #wasIncomplete = true;
  #message: string | undefined;

  /** The warning while two checks in a row have found unlisted pods. `count` walks the tree, so not every tick calls it. */
  message(atMs: number, count: () => number): string | undefined {
    if (atMs < this.#dueMs) return this.#message;
    const unlisted = count();
    this.#dueMs = atMs + UNLISTED_GRACE_MS;
    this.#message = unlisted > 0 && this.#wasIncomplete ? incompleteList(unlisted) : undefined;
    this.#wasIncomplete = unlisted > 0;
    return this.#message;
  }
}
