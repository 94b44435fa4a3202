import { watch } from 'node:fs';
import type { DirectoryListener, Inotify, Native, NativeResult } from '#agent/native/native.ts';
import { parentPath } from '#agent/text/paths.ts';
import { errorCode } from '#cgroup/disk/system-error.ts';

/** A write to this file creates or removes files in the child cgroups, and inotify does not report those changes. */
const CONTROLLERS_FILE = 'cgroup.subtree_control';

/** Cgroups are relative to the mount, whose root is ''. */
export interface CgroupListener {
  /** An entry of the cgroup was written (`change`), or created or removed (`rename`). */
  onEntry(cgroup: string, event: 'change' | 'rename', name: string): void;
  /** Any of its files may have changed: it was created or removed, or its controllers were set. */
  onReplaced(cgroup: string): void;
  /** A cgroup exists and cannot be watched; `code` is the errno name. */
  onFailure(code: string): void;
}

interface Watcher {
  close(): void;
}

interface Watched {
  readonly cgroup: string;
  readonly parent: Watched | undefined;
  readonly children: Set<Watched>;
  /** undefined while the cgroup does not exist. */
  watcher: Watcher | undefined;
}

/**
 * inotify watches on cgroups, which need not exist. A watch follows the inode, so their ancestors are watched too, and a cgroup
 * that is created again gets a new one.
 */
export class CgroupWatches {
  readonly #mountPath: string;
  readonly #listener: CgroupListener;
  readonly #watched = new Map<string, Watched>();
  #inotify: Inotify | undefined;

  constructor(mountPath: string, listener: CgroupListener, native?: Pick<Native, 'openInotify'>) {
    this.#mountPath = mountPath;
    this.#listener = listener;
    const opened = native?.openInotify(() => {
      const root = this.#watched.get('');
      if (root !== undefined) this.#renew(root);
    });
    if (opened?.ok === true) this.#inotify = opened.value;
  }

  /**
   * Whether an overflow of the inotify queue is detected, which needs the native module. After one, every cgroup counts as replaced.
   */
  get noticesOverflow(): boolean {
    return this.#inotify !== undefined;
  }

  /** Watches these cgroups from now on, and no others. */
  watch(cgroups: ReadonlySet<string>): void {
    for (const cgroup of cgroups) this.#add(cgroup);
    // Iterate in reverse to remove children first, since they were added after their parents.
    for (const one of [...this.#watched.values()].reverse()) {
      if (one.children.size > 0 || cgroups.has(one.cgroup)) continue;
      one.watcher?.close();
      one.parent?.children.delete(one);
      this.#watched.delete(one.cgroup);
    }
  }

  /** Immediately reports the changes that are waiting for the next batch. */
  flush(): void {
    this.#inotify?.flush();
  }

  close(): void {
    this.watch(new Set());
    this.#inotify?.close();
    this.#inotify = undefined;
  }

  #add(cgroup: string): Watched {
    const known = this.#watched.get(cgroup);
    if (known !== undefined) return known;
    const parent = cgroup === '' ? undefined : this.#add(parentPath(cgroup));
    const added: Watched = { cgroup, parent, children: new Set(), watcher: undefined };
    parent?.children.add(added);
    this.#watched.set(cgroup, added);
    added.watcher = this.#open(added);
    return added;
  }

  #open(one: Watched): Watcher | undefined {
    const directory = `${this.#mountPath}/${one.cgroup}`;
    const listener = this.#onEvent.bind(this, one);
    const watched = this.#inotify?.watch(directory, listener) ?? this.#watchWithNode(directory, listener);
    if (watched.ok) return watched.value;
    this.#onError(watched.code);
    return undefined;
  }

  #watchWithNode(directory: string, listener: DirectoryListener): NativeResult<Watcher> {
    try {
      const watcher = watch(directory, { persistent: false }, (event, name) => {
        if (name !== null) listener(event, name);
      }).on('error', (error) => {
        this.#onError(errorCode(error));
      });
      return { ok: true, value: watcher };
    } catch (error) {
      return { ok: false, code: errorCode(error) };
    }
  }

  #onError(code: string): void {
    if (code !== 'ENOENT') this.#listener.onFailure(code);
  }

  #onEvent({ cgroup, children }: Watched, event: 'change' | 'rename', name: string): void {
    const child =
      event === 'rename' ? this.#watched.get(cgroup === '' ? name : `${cgroup}/${name}`) : undefined;
    if (child !== undefined) this.#renew(child);
    if (name === CONTROLLERS_FILE) for (const one of children) this.#listener.onReplaced(one.cgroup);
    this.#listener.onEntry(cgroup, event, name);
  }

  #renew(one: Watched, mayExist = true): void {
    // Open the new watch before closing the old one, so that an unchanged inode stays watched throughout.
    const former = one.watcher;
    one.watcher = mayExist ? this.#open(one) : undefined;
    former?.close();
    this.#listener.onReplaced(one.cgroup);
    for (const child of one.children) this.#renew(child, one.watcher !== undefined);
  }
}
