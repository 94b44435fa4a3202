/** The result of a system call; `code` is the errno name, such as ESRCH. */
export type NativeResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly code: string };

/** An armed trigger on a PSI file. */
export interface ArmedTrigger {
  disarm(): void;
}

/** An entry of a directory was written (`change`), or created or removed (`rename`), as for `fs.watch`. */
export type DirectoryListener = (event: 'change' | 'rename', name: string) => void;

/** An inotify instance. The first event is delivered at once, and later ones in batches, ten a second. */
export interface Inotify {
  watch(directory: string, listener: DirectoryListener): NativeResult<{ close(): void }>;
  /** Delivers the queued events at once. */
  flush(): void;
  close(): void;
}

/** System calls that Node.js does not expose. Errors are returned as values; nothing blocks. */
export interface Native {
  /** pidfd_open(2): returns a descriptor that keeps referring to the same process even if its PID is reused. */
  pidfdOpen(pid: number): NativeResult<number>;
  /** pidfd_send_signal(2). */
  pidfdSendSignal(pidfd: number, signal: number): NativeResult<void>;
  /** mlock2(2): keeps the pages of a range in memory once they have been used, without reading the others. */
  lockPages(address: bigint, lengthBytes: bigint): NativeResult<void>;
  /** malloc_trim(3): returns the allocator's free pages to the kernel. Only glibc has it. */
  readonly trimHeap?: () => void;
  /** inotify_init1(2). `onOverflow` is called when the kernel has dropped events. */
  openInotify(onOverflow: () => void): NativeResult<Inotify>;
  /** Sends one datagram to a Unix socket: a path, or `@name` in the abstract namespace. */
  sendDatagram(address: string, text: string): NativeResult<void>;
  /**
   * Arms a PSI trigger (kernel: accounting/psi) such as `some 150000 1000000`, microseconds of stall in a window; `fired`
   * is called at most once a window, and never again after `disarm`.
   */
  armPressureTrigger(path: string, trigger: string, fired: () => void): NativeResult<ArmedTrigger>;
}

/** Why the native module is unavailable, and which features are lost as a result. */
export interface NativeUnavailable {
  readonly whyUnavailable: string;
}

/** Whether there is a native module. */
export function isNative(loaded: Native | NativeUnavailable): loaded is Native {
  return !('whyUnavailable' in loaded);
}
