import { fstatSync, writeFileSync } from 'node:fs';
import type { Io } from '#agent/io.ts';
import { StopSignals } from './stop-signals.ts';
import { warningLog } from './warning-log.ts';

/** An Io that must be closed, which flushes its output before the process exits. */
export interface ProcessIo extends Io {
  close(): Promise<FlushResult>;
}

/** The result of flushing the output. */
interface FlushResult {
  /** The errno code if stdout could not be written, as on a full disk. EPIPE is not a failure. */
  readonly errorCode: string | undefined;
  /** False if a stalled reader would keep the process from exiting. */
  readonly isDrained: boolean;
}

/**
 * The Io of the real process. A failed stream (`| head`, a full disk) ends the output, never the command: `apply` must still
 * finish and return its own status.
 */
export function processIo(owner: NodeJS.Process): ProcessIo {
  const signals = new StopSignals(owner);

  const readerGone = new AbortController();
  const failed = new Map<NodeJS.WriteStream, string>();
  const fail = (stream: NodeJS.WriteStream, error: NodeJS.ErrnoException): void => {
    if (!failed.has(stream)) failed.set(stream, error.code ?? error.message);
    if (stream === owner.stdout) readerGone.abort();
  };
  for (const stream of [owner.stdout, owner.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      fail(stream, error);
    });
  }
  const isOutFile = fstatSync(owner.stdout.fd).isFile();
  const nonBlocking = new Map<NodeJS.WriteStream, NonBlockingStream>();
  const write = (stream: NodeJS.WriteStream, text: string | Uint8Array): void => {
    if (failed.has(stream)) return;
    try {
      // Use writeFileSync, which loops. Node's stream for a file ignores a short write, which is the first symptom of a full disk.
      if (stream === owner.stdout && isOutFile) writeFileSync(owner.stdout.fd, Buffer.from(text));
      else if (typeof text === 'string') (nonBlocking.get(stream) ?? stream).write(text);
      else stream.write(text);
    } catch (error) {
      fail(stream, error as NodeJS.ErrnoException);
    }
  };
  return {
    out: (text) => {
      write(owner.stdout, text);
    },
    outBytes: (bytes) => {
      write(owner.stdout, bytes);
    },
    err: (text) => {
      write(owner.stderr, text);
    },
    readerGone: readerGone.signal,
    neverWait: () => {
      for (const stream of [owner.stdout, owner.stderr]) nonBlocking.set(stream, neverWait(stream));
    },
    ...warningLog(owner.env, (line) => {
      write(owner.stderr, line);
    }),
    openKeyboard: async (listener) => (await import('./keyboard.ts')).openKeyboard(owner, listener),
    isTerminal: owner.stdout.isTTY,
    isErrTerminal: owner.stderr.isTTY,
    // The terminal can be resized at any time. A serial console reports a width of 0.
    get columns() {
      return owner.stdout.isTTY && owner.stdout.columns > 0 ? owner.stdout.columns : 100;
    },
    get rows() {
      return owner.stdout.isTTY ? owner.stdout.rows : 24;
    },
    env: owner.env,
    signal: signals.signal,
    signals,
    close: async () => {
      const open = [...nonBlocking].filter(([stream]) => !failed.has(stream));
      const drained = await Promise.all(open.map(([, writer]) => writer.end()));
      // Wait one turn of the event loop, because a failure of the last write is reported asynchronously.
      await new Promise((resolve) => setImmediate(resolve));
      const code = failed.get(owner.stdout);
      return { errorCode: code === 'EPIPE' ? undefined : code, isDrained: !drained.includes(false) };
    },
  };
}

/** The buffer limit. Further lines are dropped, since the node may be short of memory. */
const MAX_BUFFERED_BYTES = 1024 * 1024;
/** How long the reader has to drain the buffer at exit. */
const DRAIN_TIMEOUT_MS = 1000;

/** A stream whose writer never waits for its reader. */
interface NonBlockingStream {
  write(text: string): void;
  /** Resolves to true once the buffer is drained, or to false on timeout. */
  end(): Promise<boolean>;
}

/**
 * Writes without blocking and with a bounded buffer: a starved journald must neither stall the agent nor make it use up
 * the node's memory. Excess lines are dropped and counted.
 */
function neverWait(stream: NodeJS.WriteStream): NonBlockingStream {
  let dropped = 0;
  return {
    write: (text) => {
      if (stream.writableLength > MAX_BUFFERED_BYTES) {
        dropped += 1;
        return;
      }
      const missed =
        dropped === 0 ? '' : `${dropped} lines were dropped before this one: the reader is too slow\n`;
      dropped = 0;
      stream.write(`${missed}${text}`);
    },
    end: async () => {
      if (stream.writableLength > 0) await drainOrTimeout(stream);
      return stream.writableLength === 0;
    },
  };
}

function drainOrTimeout(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, DRAIN_TIMEOUT_MS);
    stream.write('', () => {
      clearTimeout(timer);
      resolve();
    });
  });
}
