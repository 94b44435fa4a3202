import type { LimitTarget, PinnedLimitTarget } from '#cgroup/tree/limit-port.ts';
import type { LimitObserver } from '../fakes/simulation/sim-limits.ts';
import type { SimNode } from '../fakes/simulation/sim-node.ts';
import type { LimitGuarantees } from './limit-guarantees.ts';

interface Parts {
  readonly node: SimNode;
  readonly limits: LimitGuarantees;
  readonly count: (what: string) => void;
  readonly broken: (sentence: string) => void;
}

/** Watches one lifting of throttles. It may write nothing but `max` to memory.high, and leaves no throttle that it could lift. */
export class LiftCheck implements LimitObserver {
  readonly #parts: Parts;
  /** The cgroups whose memory.high could not be read or written. */
  readonly #excused = new Set<string>();
  #hasJournalFailed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  journalled(): void {
    this.#hasJournalFailed = false;
    this.#parts.count('lifts on record');
  }

  begins({ cgroup, file }: PinnedLimitTarget, text: string): void {
    if (file !== 'memory.high' || text.trim() !== 'max')
      this.#parts.broken(`lifting throttles writes ${text.trim()} to ${cgroup}/${file}`);
  }

  written(place: PinnedLimitTarget): void {
    this.#parts.limits.lifted(place, !this.#hasJournalFailed);
  }

  over(): void {
    this.#parts.count('lifts');
  }

  failed(place: LimitTarget | undefined): void {
    if (place === undefined) this.#hasJournalFailed = true;
    else this.#excused.add(place.cgroup);
  }

  /** The lifting is over. */
  judge(occasion: string): void {
    const { node, limits, count, broken } = this.#parts;
    count(`lifting after ${occasion}`);
    for (const [cgroup, { inode }] of node.limitGroups) {
      if (limits.isThrottled({ cgroup, inode }) && !this.#excused.has(cgroup))
        broken(`${cgroup} is still throttled after ${occasion}`);
    }
    this.#excused.clear();
  }
}
