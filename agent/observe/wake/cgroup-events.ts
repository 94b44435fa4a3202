import { closeSync, constants, type FSWatcher, openSync, watch } from 'node:fs';
import { errorCode } from '../../../cgroup/disk/system-error.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import type { WakeSource } from '../../ports.ts';

/** The only file whose changes matter: it counts limit hits and OOM kills anywhere below. */
const EVENTS_FILE = 'memory.events';
/** A write to it creates or removes memory.events in the child cgroups, of which inotify reports nothing. */
const CONTROLLERS_FILE = 'cgroup.subtree_control';
const PIN_FLAGS = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW;

/**
 * Wakes the loop when a pod cgroup is created or removed, or memory.events changes, by inotify on kubepods and its tiers.
 * They need not exist yet: their ancestors are watched too. A failed watch is reported, and the loop
 * still polls. Created and removed cgroups call `onChurn` if it is given.
 */
export function cgroupWake(mountPath: string, layout: CgroupLayout, onChurn?: () => void): WakeSource {
  const below = (cgroup: string): string => `${mountPath}/${cgroup}`;
  const tiers = [layout.kubepods, layout.burstable, layout.besteffort].map(below);
  const above = [mountPath, ...layout.ancestors.map(below)];
  return {
    name: 'cgroups',
    start: (wake, signal) =>
      new DirectoryWatches({ tiers, above, wake, onChurn: onChurn ?? wake }, signal).start(),
  };
}

interface Watched {
  /** Events in these wake the loop. */
  readonly tiers: readonly string[];
  /** Watched only because a tier may be created or recreated in them. */
  readonly above: readonly string[];
  readonly wake: () => void;
  readonly onChurn: () => void;
}

/** Directory watches that are renewed when a directory is recreated, since inotify follows the inode. */
class DirectoryWatches {
  readonly #watched: Watched;
  readonly #signal: AbortSignal;
  readonly #watchers = new Map<string, FSWatcher>();
  /** The descriptor of each tier's memory.events. */
  readonly #pinned = new Map<string, number>();

  constructor(watched: Watched, signal: AbortSignal) {
    this.#watched = watched;
    this.#signal = signal;
  }

  start(): string | undefined {
    if (this.#signal.aborted) {
      return undefined;
    }
    this.#signal.addEventListener(
      'abort',
      () => {
        for (const directory of [...this.#watchers.keys()]) {
          this.#unwatch(directory);
        }
      },
      { once: true },
    );
    const { above, tiers } = this.#watched;
    const codes = [...above, ...tiers].map((directory) => this.#watch(directory));
    const code = codes.find((one) => one !== undefined && one !== 'ENOENT');
    return code === undefined
      ? undefined
      : `changes in the cgroup tree are not noticed between ticks: inotify failed (${code})`;
  }

  /** Returns the errno name on failure. */
  #watch(directory: string): string | undefined {
    this.#unwatch(directory);
    try {
      const watcher = watch(directory, { persistent: false }, (event, name) => {
        this.#onEvent(directory, event, name);
      });
      watcher.on('error', () => {
        this.#unwatch(directory);
      });
      this.#watchers.set(directory, watcher);
      if (this.#watched.tiers.includes(directory)) this.#pin(directory);
      return undefined;
    } catch (error) {
      return errorCode(error);
    }
  }

  #unwatch(directory: string): void {
    this.#watchers.get(directory)?.close();
    this.#watchers.delete(directory);
    this.#unpin(directory);
  }

  /**
   * Keeps memory.events open. The kernel notifies of a change only while the file's inode is cached (kernfs_notify_workfn), and
   * memory pressure is what evicts it.
   */
  #pin(tier: string): void {
    this.#unpin(tier);
    try {
      this.#pinned.set(tier, openSync(`${tier}/${EVENTS_FILE}`, PIN_FLAGS));
    } catch {
      // The memory controller is not enabled for it yet.
    }
  }

  #unpin(tier: string): void {
    const descriptor = this.#pinned.get(tier);
    if (descriptor !== undefined) closeSync(descriptor);
    this.#pinned.delete(tier);
  }

  #onEvent(directory: string, event: string, name: string | null): void {
    const { tiers, wake, onChurn } = this.#watched;
    const isNaming = event === 'rename';
    const remade = isNaming && name !== null ? `${directory}/${name}` : undefined;
    const isOwn = remade !== undefined && this.#isWatched(remade);
    if (isOwn) {
      this.#watchFrom(remade);
    }
    if (isOwn || (tiers.includes(directory) && isNaming)) {
      onChurn();
    } else if (tiers.includes(directory) && name === EVENTS_FILE) {
      wake();
    } else if (name === CONTROLLERS_FILE) {
      for (const tier of tiers.filter((one) => this.#watchers.has(one))) this.#pin(tier);
    }
  }

  #isWatched(directory: string): boolean {
    return this.#watched.tiers.includes(directory) || this.#watched.above.includes(directory);
  }

  /** Renews the watches on a created or removed directory and on those inside it. */
  #watchFrom(directory: string): void {
    for (const one of [...this.#watched.above, ...this.#watched.tiers]) {
      if (one === directory || one.startsWith(`${directory}/`)) {
        this.#watch(one);
      }
    }
  }
}
