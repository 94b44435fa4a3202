import { type FSWatcher, watch } from 'node:fs';
import { posix } from 'node:path';
import { errorCode } from '../../../cgroup/disk/system-error.ts';
import type { LimitWatch } from '../../ports.ts';

/** Enabling or disabling the memory controller creates or removes the limit files of the children. */
const WATCHED_FILES = new Set(['memory.min', 'memory.low', 'memory.high', 'cgroup.subtree_control']);

/**
 * Notices writes to limit files by inotify on their cgroups. Every writer goes through the filesystem, so this covers a
 * systemd reload, a runtime's update and a shell alike.
 */
export class InotifyLimitWatch implements LimitWatch {
  readonly #mountPath: string;
  readonly #watchers = new Map<string, FSWatcher>();
  #isQuiet = false;
  #isClosed = false;
  /** Those that do not exist yet included. */
  #cgroups: ReadonlySet<string> = new Set();

  constructor(mountPath: string, signal: AbortSignal) {
    this.#mountPath = mountPath;
    signal.addEventListener(
      'abort',
      () => {
        this.#close();
      },
      { once: true },
    );
  }

  get isQuiet(): boolean {
    return this.#isQuiet;
  }

  restart(managed: ReadonlySet<string>): void {
    if (this.#isClosed) return;
    const cgroups = withAncestors(managed);
    this.#cgroups = cgroups;
    this.#unwatch((cgroup) => !cgroups.has(cgroup));
    try {
      for (const cgroup of cgroups) if (!this.#watchers.has(cgroup)) this.#watch(cgroup);
      this.#isQuiet = true;
    } catch {
      // Out of watches: the kubelet shares the limit, and polling needs none.
      this.#close();
    }
  }

  #close(): void {
    this.#isClosed = true;
    this.#unwatch(() => true);
  }

  #watch(cgroup: string): void {
    try {
      const watcher = watch(`${this.#mountPath}/${cgroup}`, { persistent: false }, (event, name) => {
        this.#onEvent(cgroup, event, name);
      });
      watcher.on('error', () => {
        this.#unwatch((one) => one === cgroup);
      });
      this.#watchers.set(cgroup, watcher);
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') throw error;
    }
  }

  #onEvent(cgroup: string, event: string, name: string | null): void {
    if (name === null || WATCHED_FILES.has(name)) this.#isQuiet = false;
    if (event !== 'rename' || name === null) return;
    // A watch follows the inode, so a cgroup that is created again needs a new one.
    const child = posix.join(cgroup, name);
    if (this.#cgroups.has(child)) this.#unwatch((one) => one === child || one.startsWith(`${child}/`));
  }

  #unwatch(isMeant: (cgroup: string) => boolean): void {
    this.#isQuiet = false;
    for (const [cgroup, watcher] of this.#watchers) {
      if (!isMeant(cgroup)) continue;
      watcher.close();
      this.#watchers.delete(cgroup);
    }
  }
}

/** A cgroup's creation is seen in its parent; the root is ''. */
function withAncestors(cgroups: ReadonlySet<string>): ReadonlySet<string> {
  const all = new Set(cgroups);
  for (const cgroup of all) all.add(cgroup.slice(0, Math.max(0, cgroup.lastIndexOf('/'))));
  return all;
}
