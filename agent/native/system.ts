import { getSystemErrorName } from 'node:util';
import type * as Koffi from 'koffi';
import type { NativeResult } from './native.ts';

/** A C function whose arguments and result are integers, strings and buffers. */
type CFunction = (...parameters: readonly (number | bigint | string | Uint8Array)[]) => number;

/** The C functions that are called, and a way to wait for a descriptor. */
export interface System {
  /** syscall(2) with up to four arguments that are numbers. */
  readonly syscall: CFunction;
  readonly mlock2: CFunction;
  /** Undefined without glibc. */
  readonly mallocTrim: CFunction | undefined;
  readonly socket: CFunction;
  readonly sendto: CFunction;
  readonly inotifyInit: CFunction;
  readonly inotifyAddWatch: CFunction;
  readonly inotifyRemoveWatch: CFunction;
  readonly epollCreate: CFunction;
  readonly epollControl: CFunction;
  readonly epollWait: CFunction;
  /** The return value of a call, or errno if it is negative. */
  resultOf(value: number): NativeResult<number>;
  /** Calls `readable` from the event loop whenever the descriptor is readable, without keeping the process alive. */
  whenReadable(fd: number, readable: () => void): Poll;
}

interface Poll {
  pause(): void;
  resume(): void;
  close(): void;
}

/** Binds the functions of the C library that this process has loaded. Throws if a required function is missing. */
export function bindSystem(koffi: typeof Koffi): System {
  const library = koffi.load(null);
  const bind = (definition: string): CFunction => library.func(definition);
  const bindIfPresent = (definition: string): CFunction | undefined => {
    try {
      return bind(definition);
    } catch {
      return undefined;
    }
  };
  return {
    syscall: bind('long syscall(long number, long a, long b, long c, long d)'),
    mlock2: bind('int mlock2(uintptr_t address, size_t length, unsigned int flags)'),
    mallocTrim: bindIfPresent('int malloc_trim(size_t pad)'),
    socket: bind('int socket(int domain, int type, int protocol)'),
    sendto: bind(
      'long sendto(int fd, const uint8_t *bytes, size_t length, int flags, const uint8_t *address, uint32_t addressLength)',
    ),
    inotifyInit: bind('int inotify_init1(int flags)'),
    inotifyAddWatch: bind('int inotify_add_watch(int fd, const char *path, uint32_t mask)'),
    inotifyRemoveWatch: bind('int inotify_rm_watch(int fd, int wd)'),
    epollCreate: bind('int epoll_create1(int flags)'),
    epollControl: bind('int epoll_ctl(int epoll, int operation, int fd, uint8_t *event)'),
    epollWait: bind('int epoll_wait(int epoll, _Out_ uint8_t *events, int maxEvents, int timeoutMs)'),
    resultOf: (value) => {
      if (value >= 0) {
        return { ok: true, value };
      }
      return { ok: false, code: getSystemErrorName(-koffi.errno()) };
    },
    whenReadable: (fd, readable) => {
      const poll = koffi.node.poll(fd, { readable: true }, readable);
      poll.unref();
      return {
        pause: () => {
          poll.stop();
        },
        resume: () => {
          poll.start({ readable: true }, readable);
        },
        close: () => {
          poll.close();
        },
      };
    },
  };
}
