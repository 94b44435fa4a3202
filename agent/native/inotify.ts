import { Buffer } from 'node:buffer';
import { closeSync, constants, readSync } from 'node:fs';
import { errorCode } from '#cgroup/disk/system-error.ts';
import type { DirectoryListener, Inotify, NativeResult } from './native.ts';
import type { System } from './system.ts';

const IN_CLOEXEC = 0o2000000;
/** IN_MODIFY, IN_ATTRIB and IN_CLOSE_WRITE. Older kernels report only the last for a write by splice(2) or AIO. */
const CHANGED = 0x2 | 0x4 | 0x8;
/** IN_MOVED_FROM, IN_MOVED_TO, IN_CREATE and IN_DELETE. */
const RENAMED = 0x40 | 0x80 | 0x100 | 0x200;
const IN_Q_OVERFLOW = 0x4000;
/** struct inotify_event without its name: wd, mask, cookie and len. */
const HEADER_BYTES = 16;
const BUFFER_BYTES = 16 * 1024;
const MAX_EVENT_BYTES = HEADER_BYTES + 256;
/** The most reads per batch. They are enough for a full queue, and the cap keeps a busy writer from blocking the event loop. */
const MAX_READS = 64;
/** The interval between batches. A throttled container changes memory.events a hundred times a second, in every ancestor too. */
const BATCH_MS = 100;

interface InotifyEvent {
  readonly wd: number;
  readonly mask: number;
  readonly name: string;
}

/**
 * Opens a separate inotify instance, because `fs.watch` wakes the process for every event, and does not report when the kernel
 * has dropped some.
 */
export function openInotify(system: System, onOverflow: () => void): NativeResult<Inotify> {
  const opened = system.resultOf(system.inotifyInit(constants.O_NONBLOCK | IN_CLOEXEC));
  if (!opened.ok) return opened;
  const fd = opened.value;
  const buffer = Buffer.alloc(BUFFER_BYTES);
  // Watches of the same inode share their descriptor.
  const listeners = new Map<number, readonly DirectoryListener[]>();
  let batching: NodeJS.Timeout | undefined;
  const deliver = (): boolean => {
    const events = readEvents(fd, buffer);
    for (const { wd, mask, name } of events) {
      if ((mask & IN_Q_OVERFLOW) !== 0) onOverflow();
      if (name === '') continue;
      for (const listener of listeners.get(wd) ?? [])
        listener((mask & RENAMED) === 0 ? 'change' : 'rename', name);
    }
    return events.length > 0;
  };
  const nextBatch = (): void => {
    batching = setTimeout(nextBatch, BATCH_MS).unref();
    if (deliver()) return;
    clearTimeout(batching);
    batching = undefined;
    poll.resume();
  };
  const poll = system.whenReadable(fd, () => {
    poll.pause();
    nextBatch();
  });
  const unwatch = (wd: number, listener: DirectoryListener): void => {
    const others = listeners.get(wd)?.filter((one) => one !== listener) ?? [];
    if (others.length > 0) listeners.set(wd, others);
    else if (listeners.delete(wd)) system.inotifyRemoveWatch(fd, wd);
  };
  const inotify: Inotify = {
    watch: (directory, listener) => {
      const added = system.resultOf(system.inotifyAddWatch(fd, directory, CHANGED | RENAMED));
      if (!added.ok) return added;
      listeners.set(added.value, (listeners.get(added.value) ?? []).concat(listener));
      return { ok: true, value: { close: unwatch.bind(undefined, added.value, listener) } };
    },
    flush: () => {
      deliver();
    },
    close: () => {
      clearTimeout(batching);
      listeners.clear();
      poll.close();
      closeSync(fd);
    },
  };
  return { ok: true, value: inotify };
}

/** Reads all queued events. If an event repeats, only its last occurrence is kept. */
function readEvents(fd: number, buffer: Buffer): readonly InotifyEvent[] {
  const words = new Int32Array(buffer.buffer);
  const events = new Map<string, InotifyEvent>();
  for (let reads = 0; reads < MAX_READS; reads += 1) {
    const length = readQueued(fd, buffer);
    for (let at = 0; at < length; ) {
      const wd = words[at / 4] ?? -1;
      const mask = words[at / 4 + 1] ?? 0;
      const nameBytes = words[at / 4 + 3] ?? 0;
      const nameAt = at + HEADER_BYTES;
      at = nameAt + nameBytes;
      const name = nameBytes === 0 ? '' : buffer.toString('utf8', nameAt, buffer.indexOf(0, nameAt));
      const key = `${wd} ${mask} ${name}`;
      events.delete(key);
      events.set(key, { wd, mask, name });
    }
    if (length <= BUFFER_BYTES - MAX_EVENT_BYTES) break;
  }
  return [...events.values()];
}

function readQueued(fd: number, buffer: Buffer): number {
  try {
    return readSync(fd, buffer);
  } catch (error) {
    if (errorCode(error) !== 'EAGAIN') throw error;
    return 0;
  }
}
