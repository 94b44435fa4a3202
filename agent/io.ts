import { SUBJECT, type Subject, type Warning } from '../cgroup/warning.ts';

/** A command's access to its process: data is written to `out`, diagnostics to `err` or `warn`. */
export interface Io {
  /** Writes data to stdout, as it is. */
  out(text: string): void;
  /** Writes binary data to stdout; absent if the command does not own the process. */
  outBytes?(bytes: Uint8Array): void;
  /** Writes to stderr, as it is. */
  err(text: string): void;
  /** Logs a warning on stderr, once per distinct message. One with a subject is left out unless the command has that subject. */
  warn(message: string, subject?: Subject): void;
  /** Adds a subject that the answer has turned out to depend on, and logs its earlier warnings. Absent if nothing is left out. */
  alsoWarnAbout?(subject: Subject): void;
  /** Forgets the warnings that were not given since the previous call, so that they are logged again if they return. */
  expireWarnings?(): void;
  /** Prefixes all further warnings with a timestamp, like the agent's other log lines. */
  dateWarnings?(): void;
  /** Prints the warnings that are held back until the end of the command; absent if warnings are printed at once. */
  flushWarnings?(): void;
  /** Whether stdout is a terminal; colour and progress need one. */
  readonly isTerminal: boolean;
  /** Whether stderr is a terminal, where progress can be shown. Absent means false. */
  readonly isErrTerminal?: boolean;
  /** Width of the terminal, or 100 where there is none. */
  readonly columns: number;
  /** Height of the terminal, or 24 if there is none. Absent means 24 too. */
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
  /** Opens the keyboard for a full-screen command; absent if the command does not own the process. */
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
  /** Restores the default action of the signals until the next `catch`. If a signal was already caught, it ends the process now. */
  release(): Promise<void>;
  /**
   * While `mustFinish` returns true, cleaning up matters more than ending promptly: the deadline does not apply, and signals stay
   * caught.
   */
  waiveDeadlineWhile(mustFinish: () => boolean): void;
  /** Resolves `ms` after a caught signal, or after this call if that is later; never while the deadline is waived. */
  overdue(ms: number): Promise<void>;
  /**
   * Runs `read`, which must be safe to repeat. If its inputs turn out to be slow, it is started again after `beforeSlow`, with
   * signals left to their default action until the event loop turns again or `catch` is called.
   */
  interruptible<T>(read: () => T | Promise<T>, beforeSlow?: () => void): Promise<T>;
}

/** The terminal properties that the layout of a table or a paragraph depends on. */
export type Screen = Pick<Io, 'columns' | 'isTerminal'>;

/** Reads inputs in a command that catches signals, so that a slow read does not delay a signal; see `SignalControl.interruptible`. */
export async function interruptibly<T>(
  io: Io,
  read: () => T | Promise<T>,
  beforeSlow?: () => void,
): Promise<T> {
  return await (io.signals === undefined ? read() : io.signals.interruptible(read, beforeSlow));
}

/** Logs each warning on stderr. */
export function reportWarnings(io: Pick<Io, 'warn'>, warnings: readonly Warning[]): void {
  for (const { message, [SUBJECT]: subject } of warnings) io.warn(message, subject);
}
