import { childController } from '#agent/deadline.ts';
import { Failure } from '#agent/exit.ts';
import { type Io, interruptibly } from '#agent/io.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';

export interface Schedule {
  readonly intervalMs: number;
  readonly count: number;
}

/** Reads and shows the content of each refresh. */
export interface Display<T> {
  read(signal: AbortSignal): Promise<T>;
  show(content: T): void;
  /** Called when a refresh fails after an earlier one succeeded, since the error may be transient. */
  showError(message: string): void;
  /** Called before a slow read, during which a signal would end the process without any cleanup. */
  beforeSlowRead?(): void;
}

/** Refreshes until `stop` aborts or stdout is closed. Throws Failure if the first refresh fails. */
export async function keepRefreshing<T>(
  display: Display<T>,
  { intervalMs, count }: Schedule,
  io: Io,
  stop = childController(io.signal),
): Promise<void> {
  io.signals?.catch();
  io.readerGone?.addEventListener('abort', () => {
    stop.abort();
  });
  const isStopped = (): boolean => stop.signal.aborted;
  for (let refreshes = 0; refreshes < count; refreshes += 1) {
    if (refreshes > 0) await systemClock.sleep(intervalMs, stop.signal);
    if (isStopped()) return;
    try {
      const content = await interruptibly(
        io,
        () => display.read(stop.signal),
        () => display.beforeSlowRead?.(),
      );
      io.signals?.catch();
      if (!isStopped()) display.show(content);
    } catch (error) {
      if (refreshes > 0 && isStopped()) return;
      if (refreshes === 0 || !(error instanceof Failure)) throw error;
      display.showError(error.message);
    }
  }
}
