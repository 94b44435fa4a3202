import { closeSync, constants, openSync, readSync } from 'node:fs';
import { posix } from 'node:path';
import type { Native } from '#agent/native/native.ts';
import type { WakeSource } from '#agent/ports.ts';
import type { CgroupLayout } from '#cgroup/tree/layout.ts';
import { inotifyFailure } from '#config/watch.ts';
import { CgroupWatches } from './cgroup-watches.ts';

/** The only file whose changes matter: it counts limit hits and OOM kills anywhere below. */
const EVENTS_FILE = 'memory.events';
const OPEN_FLAGS = constants.O_RDONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW;
/** With Memory QoS, throttling and reclaim below memory.low happen all the time, so these counters do not trigger a tick. */
const ROUTINE_COUNTERS = /^(?:low|high) \d+$/gm;
const MAX_FILE_BYTES = 1024;

/**
 * Wakes the loop when a pod cgroup is created or removed, or memory.events counts a limit hit or an OOM kill, by inotify on
 * kubepods and its tiers. They need not exist yet. A failed watch is reported, and the loop still polls. Created and removed
 * cgroups call `onChurn` if it is given; any change of memory.events, such as a breach of a memory.high, calls `onThrottled`.
 */
export function cgroupWake(
  mountPath: string,
  layout: CgroupLayout,
  { onChurn, onThrottled }: { readonly onChurn?: () => void; readonly onThrottled?: () => void } = {},
  native?: Pick<Native, 'openInotify'>,
): WakeSource {
  const tiers = new Set([layout.kubepods, layout.burstable, layout.besteffort]);
  const above = new Set([...layout.ancestors, layout.kubepods]);
  return {
    name: 'cgroups',
    start: (wake, signal) => {
      if (signal.aborted) return undefined;
      const files = new EventsFiles(mountPath);
      let problem: string | undefined;
      const watches = new CgroupWatches(
        mountPath,
        {
          onEntry: (cgroup, event, name) => {
            const isInTier = tiers.has(cgroup);
            if (event === 'rename' && (isInTier || above.has(posix.join(cgroup, name)))) (onChurn ?? wake)();
            if (!isInTier || event === 'rename' || name !== EVENTS_FILE) return;
            onThrottled?.();
            if (files.hasNewEvents(cgroup)) wake();
          },
          onReplaced: (cgroup) => {
            if (tiers.has(cgroup)) files.open(cgroup);
          },
          onFailure: (code) => {
            problem ??= `changes in the cgroup tree are not noticed between ticks: ${inotifyFailure(code)}`;
          },
        },
        native,
      );
      watches.watch(tiers);
      for (const tier of tiers) files.open(tier);
      const close = (): void => {
        watches.close();
        for (const tier of tiers) files.close(tier);
      };
      signal.addEventListener('abort', close, { once: true });
      return problem;
    },
  };
}

/**
 * Keeps memory.events open. The kernel notifies of a change only while the file's inode is cached (kernfs_notify_workfn), and
 * memory pressure is what evicts it.
 */
class EventsFiles {
  readonly #mountPath: string;
  readonly #files = new Map<string, { readonly descriptor: number; counters?: string }>();
  readonly #buffer = Buffer.alloc(MAX_FILE_BYTES);

  constructor(mountPath: string) {
    this.#mountPath = mountPath;
  }

  open(cgroup: string): void {
    this.close(cgroup);
    try {
      this.#files.set(cgroup, {
        descriptor: openSync(`${this.#mountPath}/${cgroup}/${EVENTS_FILE}`, OPEN_FLAGS),
      });
    } catch {
      // The cgroup does not exist yet, or the memory controller is not enabled for it.
    }
  }

  /** Whether a counter that is not routine has changed since the last call, or cannot be read. */
  hasNewEvents(cgroup: string): boolean {
    const file = this.#files.get(cgroup);
    if (file === undefined) return true;
    const before = file.counters;
    try {
      const length = readSync(file.descriptor, this.#buffer, 0, MAX_FILE_BYTES, 0);
      file.counters = this.#buffer.toString('latin1', 0, length).replace(ROUTINE_COUNTERS, '');
      return file.counters !== before;
    } catch {
      return true;
    }
  }

  close(cgroup: string): void {
    const file = this.#files.get(cgroup);
    if (file !== undefined) closeSync(file.descriptor);
    this.#files.delete(cgroup);
  }
}
