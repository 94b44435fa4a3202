import { Buffer } from 'node:buffer';
import { closeSync, constants, readSync } from 'node:fs';
import { errorCode } from '../../cgroup/disk/system-error.ts';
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

/** An inotify instance of our own. `fs.watch` would do, but it does not tell when the kernel has dropped events. */
export function openInotify(system: System, onOverflow: () => void): NativeResult<Inotify> {
  const opened = system.resultOf(system.inotifyInit(constants.O_NONBLOCK | IN_CLOEXEC));
  if (!opened.ok) return opened;
  const fd = opened.value;
  const buffer = Buffer.alloc(BUFFER_BYTES);
  // Watches of the same inode share their descriptor.
  const listeners = new Map<number, readonly DirectoryListener[]>();
  const poll = system.whenReadable(fd, () => {
    for (const { wd, mask, name } of readEvents(fd, buffer)) {
      if ((mask & IN_Q_OVERFLOW) !== 0) onOverflow();
      if (name === '') continue;
      for (const listener of listeners.get(wd) ?? [])
        listener((mask & RENAMED) === 0 ? 'change' : 'rename', name);
    }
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
    close: () => {
      listeners.clear();
      poll.close();
      closeSync(fd);
    },
  };
  return { ok: true, value: inotify };
}

function* readEvents(fd: number, buffer: Buffer): Generator<{ wd: number; mask: number; name: string }> {
  let length = 0;
  try {
    length = readSync(fd, buffer);
  } catch (error) {
    if (errorCode(error) !== 'EAGAIN') throw error;
  }
  for (let at = 0; at < length; ) {
    const [wd = -1, mask = 0, , nameBytes = 0] = new Int32Array(buffer.buffer, at, HEADER_BYTES / 4);
    const nameAt = at + HEADER_BYTES;
    at = nameAt + nameBytes;
    yield {
      wd,
      mask,
      name: nameBytes === 0 ? '' : buffer.toString('utf8', nameAt, buffer.indexOf(0, nameAt)),
    };
  }
}
