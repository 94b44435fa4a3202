import { fstatSync, writeFileSync } from 'node:fs';
import type { Logger } from 'winston';
import type { Io } from '../../io.ts';
import { isJournalStream } from '../../report/log/log.ts';
import { visible } from '../../text/visible.ts';
import { StopSignals } from './stop-signals.ts';

/** An Io with an end: what was handed to the logger is written before the process goes. */
export interface ProcessIo extends Io {
  close(): Promise<LastWords>;
}

/** What became of the output at the end. */
interface LastWords {
  /** The system's code where stdout could not be written, as on a full disk; a reader that went away is no fault. */
  readonly fault: string | undefined;
  /** False where a reader does not take what is left, and would keep the process from ending. */
  readonly areTaken: boolean;
}

/**
 * The real outside of a command: the process' own streams, and a logger for warnings that is loaded only when there is
 * one to give. A stream that fails (`| head`, a full disk) ends the output and never the command: `apply` whose words nobody
 * reads must still do its work and give its own status.
 */
export function processIo(owner: NodeJS.Process): ProcessIo {
  const signals = new StopSignals(owner);
  const said = new Set<string>();
  let logging: Promise<Logger> | undefined;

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
  const unhurried = new Map<NodeJS.WriteStream, NonBlockingStream>();
  const write = (stream: NodeJS.WriteStream, text: string): void => {
    if (failed.has(stream)) return;
    try {
      // Node's stream for a file ignores a short write, which is how a disk that fills up first shows. writeFileSync loops.
      if (stream === owner.stdout && isOutFile) writeFileSync(owner.stdout.fd, Buffer.from(text));
      else (unhurried.get(stream) ?? stream).write(text);
    } catch (error) {
      fail(stream, error as NodeJS.ErrnoException);
    }
  };
  return {
    out: (text) => {
      write(owner.stdout, text);
    },
    // What is said after a warning is written after it, though the logger may still be loading.
    err: (text) => {
      if (logging === undefined) write(owner.stderr, text);
      else
        void logging.then(() => {
          write(owner.stderr, text);
        });
    },
    readerGone: readerGone.signal,
    neverWait: () => {
      for (const stream of [owner.stdout, owner.stderr]) unhurried.set(stream, neverWait(stream));
    },
    warn: (message) => {
      if (said.has(message)) return;
      said.add(message);
      logging ??= import('../../report/log/log.ts').then(({ createLog }) =>
        createLog({ stream: owner.stderr, underJournal: isJournalStream(owner.env, 2), level: 'info' }),
      );
      void logging.then((log) => {
        if (!failed.has(owner.stderr)) log.warning(visible(message));
      });
    },
    isTerminal: owner.stdout.isTTY,
    isErrTerminal: owner.stderr.isTTY,
    // A terminal changes its size while it is watched.
    get columns() {
      return owner.stdout.isTTY ? owner.stdout.columns : 100;
    },
    get rows() {
      return owner.stdout.isTTY ? owner.stdout.rows : 24;
    },
    env: owner.env,
    signal: signals.signal,
    signals,
    close: async () => {
      (await logging)?.end();
      const open = [...unhurried].filter(([stream]) => !failed.has(stream));
      const taken = await Promise.all(open.map(([, writer]) => writer.end()));
      // What was written last is only known to have failed once the stream has tried.
      await new Promise((resolve) => setImmediate(resolve));
      const code = failed.get(owner.stdout);
      return { fault: code === 'EPIPE' ? undefined : code, areTaken: !taken.includes(false) };
    },
  };
}

/** What may wait for a reader; beyond it lines are dropped, since memory is what the node is short of. */
const MOST_WAITING_BYTES = 1024 * 1024;
/** At the end, how long a reader may take for what still waits. */
const LAST_WORDS_MS = 1000;

/** A stream whose writer never waits for its reader. */
export interface NonBlockingStream {
  write(text: string): void;
  /** Resolves when all was taken, or after a while; then with false. */
  end(): Promise<boolean>;
}

/**
 * Writes to a stream without ever waiting for its reader, and without keeping all that it does not take: a journal that is
 * starved itself must neither stop the agent nor have it take the memory that the node is short of. What is too much is
 * dropped and counted.
 */
export function neverWait(stream: NodeJS.WriteStream): NonBlockingStream {
  let lost = 0;
  return {
    write: (text) => {
      if (stream.writableLength > MOST_WAITING_BYTES) {
        lost += 1;
        return;
      }
      const missed = lost === 0 ? '' : `${lost} lines before this one were not taken and are lost\n`;
      lost = 0;
      stream.write(`${missed}${text}`);
    },
    end: async () => {
      if (stream.writableLength > 0) await takenOrLate(stream);
      return stream.writableLength === 0;
    },
  };
}

function takenOrLate(stream: NodeJS.WriteStream): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, LAST_WORDS_MS);
    stream.write('', () => {
      clearTimeout(timer);
      resolve();
    });
  });
}
