import { closeSync, constants, openSync } from 'node:fs';
import { posix } from 'node:path';
import { readTextFile } from '../../../cgroup/disk/bounded-read.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import type { WakeSource } from '../../ports.ts';
import { CgroupWatches } from './cgroup-watches.ts';

/** The only file whose changes matter: it counts limit hits and OOM kills anywhere below. */
const EVENTS_FILE = 'memory.events';
const PIN_FLAGS = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW;
/** Throttling and reclaim from memory.low go on all day with Memory QoS, and call for no tick. */
const ROUTINE_COUNTERS = /^(?:low|high) \d+$/gm;
/** The kernel notifies up to a hundred times a second. */
const READ_INTERVAL_MS = 100;

/**
 * Wakes the loop when a pod cgroup is created or removed, or memory.events counts a limit hit or an OOM kill, by inotify on
 * kubepods and its tiers. They need not exist yet. A failed watch is reported, and the loop still polls. Created and removed
 * cgroups call `onChurn` if it is given.
 */
export function cgroupWake(mountPath: string, layout: CgroupLayout, onChurn?: () => void): WakeSource {
  const tiers = new Set([layout.kubepods, layout.burstable, layout.besteffort]);
  const above = new Set([...layout.ancestors, layout.kubepods]);
  return {
    name: 'cgroups',
    start: (wake, signal) => {
      if (signal.aborted) return undefined;
      const pins = new EventsPins(mountPath);
      const filter = new EventsFilter(mountPath, wake);
      let problem: string | undefined;
      const watches = new CgroupWatches(mountPath, {
        onEntry: (cgroup, event, name) => {
          const isInTier = tiers.has(cgroup);
          if (event === 'rename' && (isInTier || above.has(posix.join(cgroup, name)))) (onChurn ?? wake)();
          else if (isInTier && name === EVENTS_FILE) filter.noteChange(cgroup);
        },
        onReplaced: (cgroup) => {
          if (tiers.has(cgroup)) pins.pin(cgroup);
          filter.forget(cgroup);
        },
        onFailure: (code) => {
          problem ??= `changes in the cgroup tree are not noticed between ticks: inotify failed (${code})`;
        },
      });
      watches.watch(tiers);
      for (const tier of tiers) pins.pin(tier);
      const close = (): void => {
        watches.close();
        filter.close();
        for (const tier of tiers) pins.unpin(tier);
      };
      signal.addEventListener('abort', close, { once: true });
      return problem;
    },
  };
}

/** Passes on the changes of memory.events that are not routine. It wakes in doubt: for the first, and if it cannot read. */
class EventsFilter {
  readonly #mountPath: string;
  readonly #wake: () => void;
  readonly #counters = new Map<string, string | undefined>();
  readonly #changed = new Set<string>();
  #pause: NodeJS.Timeout | undefined;

  constructor(mountPath: string, wake: () => void) {
    this.#mountPath = mountPath;
    this.#wake = wake;
  }

  noteChange(cgroup: string): void {
    this.#changed.add(cgroup);
    if (this.#pause === undefined) this.#compare();
  }

  forget(cgroup: string): void {
    this.#counters.delete(cgroup);
  }

  close(): void {
    clearTimeout(this.#pause);
  }

  readonly #compare = (): void => {
    this.#pause = this.#changed.size === 0 ? undefined : setTimeout(this.#compare, READ_INTERVAL_MS).unref();
    for (const cgroup of this.#changed) {
      const counters = this.#read(cgroup);
      if (counters === undefined || counters !== this.#counters.get(cgroup)) this.#wake();
      this.#counters.set(cgroup, counters);
    }
    this.#changed.clear();
  };

  #read(cgroup: string): string | undefined {
    try {
      const text = readTextFile(`${this.#mountPath}/${cgroup}/${EVENTS_FILE}`, PIN_FLAGS);
      return text.replace(ROUTINE_COUNTERS, '');
    } catch {
      return undefined;
    }
  }
}

/**
 * Keeps memory.events open. The kernel notifies of a change only while the file's inode is cached (kernfs_notify_workfn), and
 * memory pressure is what evicts it.
 */
class EventsPins {
  readonly #mountPath: string;
  readonly #descriptors = new Map<string, number>();

  constructor(mountPath: string) {
    this.#mountPath = mountPath;
  }

  pin(cgroup: string): void {
    this.unpin(cgroup);
    try {
      this.#descriptors.set(cgroup, openSync(`${this.#mountPath}/${cgroup}/${EVENTS_FILE}`, PIN_FLAGS));
    } catch {
      // The cgroup does not exist yet, or the memory controller is not enabled for it.
    }
  }

  unpin(cgroup: string): void {
    const descriptor = this.#descriptors.get(cgroup);
    if (descriptor !== undefined) closeSync(descriptor);
    this.#descriptors.delete(cgroup);
  }
}
