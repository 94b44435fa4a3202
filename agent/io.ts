import type { Warning } from '../cgroup/warning.ts';

/** A command's access to its process: data is written to `out`, diagnostics to `err` or `warn`. */
export interface Io {
  /** Writes data to stdout, as it is. */
  out(text: string): void;
  /** The same for binary data; absent where the command does not own the process. */
  outBytes?(bytes: Uint8Array): void;
  /** Writes to stderr, as it is. */
  err(text: string): void;
  /** Logs a warning on stderr, once per distinct message. */
  warn(message: string): void;
  /** Forgets the warnings that were not given since the previous call, so that they are logged again if they return. */
  expireWarnings?(): void;
  /** From now on a warning begins with its time, like the other lines of an agent. */
  dateWarnings?(): void;
  /** Prints the warnings that wait for the end of the command; absent where none wait. */
  flushWarnings?(): void;
  /** Whether stdout is a terminal; colour and progress need one. */
  readonly isTerminal: boolean;
  /** Whether stderr is a terminal, where progress can be shown; absent: it is not. */
  readonly isErrTerminal?: boolean;
  /** Width of the terminal, or 100 where there is none. */
  readonly columns: number;
  /** Height of the terminal; 24 if there is none, or if absent. */
  readonly rows?: number;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** Aborted at SIGINT and SIGTERM once `signals.catch` was called; until then they end the process. */
  readonly signal: AbortSignal;
  /** Absent where the command does not own the process. */
  readonly signals?: SignalControl;
  /** Aborted when stdout can no longer be written, so that commands that only print can stop. */
  readonly readerGone?: AbortSignal;
  /** Makes all further output non-blocking: lines that the reader does not consume in time are dropped. */
  neverWait?(): void;
  /** For a command that fills the screen; absent where the command does not own the process. */
  openKeyboard?(listener: TerminalListener): Promise<Keyboard>;
}

export interface TerminalListener {
  /** A printable ASCII character, or a name such as `up`, `enter` or `ctrl-c`. */
  readonly key: (name: string) => void;
  readonly resize: () => void;
  readonly hangUp: () => void;
}

export interface Keyboard {
  /** Takes keys one by one and without echo, Ctrl-C too. Does nothing if stdin is no terminal, or in a background job. */
  capture(): void;
  release(): void;
  /** Releases the keyboard and stops the process, as Ctrl-Z does. Returns when it is continued. */
  suspend(): void;
  close(): void;
}

/** Controls how SIGINT and SIGTERM end the process. */
export interface SignalControl {
  /** From now on the first signal aborts `Io.signal`; a second one ends the process. */
  catch(): void;
  /** Leaves signals to their default action again, until the next `catch`. One that was caught ends the process now. */
  release(): Promise<void>;
  /** While `mustFinish` holds, cleaning up matters more than ending promptly: no deadline, and signals stay caught. */
  waiveDeadlineWhile(mustFinish: () => boolean): void;
  /** Resolves `ms` after a caught signal, or after this call if that is later; never while the deadline is waived. */
  overdue(ms: number): Promise<void>;
  /**
   * Runs `read`, which must be safe to repeat. If its inputs turn out to be slow, it is started again after `beforeSlow`, with
   * signals left to their default action until the event loop turns again or `catch` is called.
   */
  interruptible<T>(read: () => T | Promise<T>, beforeSlow?: () => void): Promise<T>;
}

/** What a table or a paragraph is laid out for. */
export type Screen = Pick<Io, 'columns' | 'isTerminal'>;

/** Reads inputs in a command that catches signals, without delaying them; see `SignalControl.interruptible`. */
export async function interruptibly<T>(
  io: Io,
  read: () => T | Promise<T>,
  beforeSlow?: () => void,
): Promise<T> {
  return await (io.signals === undefined ? read() : io.signals.interruptible(read, beforeSlow));
}

/** Logs each warning on stderr. */
export function reportWarnings(io: Pick<Io, 'warn'>, warnings: readonly Warning[]): void {
  for (const { message } of warnings) io.warn(message);
}
