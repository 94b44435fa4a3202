import type { Native } from '#agent/native/native.ts';
import type { LimitWatch } from '#agent/ports.ts';
import { CgroupWatches } from '../wake/cgroup-watches.ts';

/** Matches only the limit files, since the kernel's own counters in memory.events and similar files change all the time. */
const LIMIT_FILE = /^memory\.(?:.*\.)?(?:min|low|high|max|group|writeback)$/;
/** Lets a writer finish a series of writes, such as the kubelet's update of its slices. */
const SETTLE_MS = 50;
/** Changes wait for a reminder that is pending, so a writer that undoes every repair causes only two ticks a second. */
const REMINDER_MS = 500;

/**
 * Notices writes to limit files by inotify on their cgroups. Every writer goes through the filesystem, so this covers a
 * systemd reload, a runtime's update and a shell alike.
 */
export class InotifyLimitWatch implements LimitWatch {
  readonly #watches: CgroupWatches;
  readonly #onChange: () => void;
  #changed = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  /** `onChange` is called shortly after a change. */
  constructor(
    mountPath: string,
    signal: AbortSignal,
    onChange: () => void,
    native?: Pick<Native, 'openInotify'>,
  ) {
    this.#onChange = onChange;
    this.#watches = new CgroupWatches(
      mountPath,
      {
        onEntry: (cgroup, _event, name) => {
          if (LIMIT_FILE.test(name)) this.#note(cgroup);
        },
        onReplaced: this.#note,
        // If inotify runs out of watches, release them all and fall back to polling, since the kubelet shares that limit.
        onFailure: this.#close,
      },
      native,
    );
    signal.addEventListener('abort', this.#close, { once: true });
  }

  get isLossless(): boolean {
    return this.#watches.noticesOverflow;
  }

  watch(cgroups: ReadonlySet<string>): void {
    if (!this.#isClosed) this.#watches.watch(cgroups);
  }

  takeChanged(): ReadonlySet<string> | undefined {
    this.#watches.flush();
    const changed = this.#changed;
    this.#changed = new Set();
    return this.#isClosed ? undefined : changed;
  }

  remind(): void {
    this.#callBackIn(REMINDER_MS);
  }

  #callBackIn(ms: number): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      if (!this.#isClosed) this.#onChange();
    }, ms).unref();
  }

  readonly #note = (cgroup: string): void => {
    this.#changed.add(cgroup);
    this.#callBackIn(SETTLE_MS);
  };

  readonly #close = (): void => {
    this.#isClosed = true;
    // Close later, since a failure can be reported while watches are still being added.
    queueMicrotask(() => {
      this.#watches.close();
    });
  };
}
