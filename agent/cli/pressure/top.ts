import { setTimeout as sleep } from 'node:timers/promises';
import { API_VERSION } from '../../../config/api-version.ts';
import { parseDuration } from '../../../config/numbers/duration.ts';
import { type LookArguments, type NodeStatusReport, readNodeStatus } from '../../assembly/commands/status.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import { type Io, interruptibly } from '../../io.ts';
import { jsonText } from '../../text/json-text.ts';
import { visible } from '../../text/visible.ts';
import { defineCommand } from '../console/command.ts';
import { wrapText } from '../console/wrap.ts';
import { ASK_OPTIONS, NODE_OPTIONS, STATS_OPTIONS } from '../options.ts';
import { statusTable } from './status.ts';

export const topCommand = defineCommand({
  signature: 'top',
  summary: 'The status of a node again and again: live on a terminal, else one JSON line for each look',
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...STATS_OPTIONS,
    ...ASK_OPTIONS,
    interval: {
      type: 'string',
      default: '1s',
      requiresArg: true,
      describe: 'Time between two looks, 100ms to 1h',
    },
    count: { type: 'string', requiresArg: true, describe: 'End after this many looks' },
    output: {
      alias: 'o',
      choices: ['table', 'jsonl'],
      requiresArg: true,
      describe: 'Output format [default: table on a terminal, else jsonl]',
    },
  },
  run: async (args, io) => {
    const format = args.output ?? (io.isTerminal ? 'table' : 'jsonl');
    const intervalMs = intervalOf(args.interval);
    const count = args.count === undefined ? Infinity : countOf(args.count);
    const show = format === 'table' ? terminalScreen(io, args.interval) : jsonLines(io);
    return watch({ args, io, show, intervalMs, count });
  },
});

interface Watching {
  readonly args: LookArguments;
  readonly io: Io;
  readonly show: Show;
  readonly intervalMs: number;
  readonly count: number;
}

/** Looks until it is told to end, or nobody reads. Throws Failure where already the first look fails. */
async function watch({ args, io, show, intervalMs, count }: Watching): Promise<ExitStatus> {
  io.signals?.catch();
  const { signal, readerGone } = io;
  const ends = AbortSignal.any(readerGone === undefined ? [signal] : [signal, readerGone]);
  try {
    for (let look = 0; look < count && !ends.aborted; look += 1) {
      if (look > 0 && !(await pause(intervalMs, ends))) break;
      await lookOnce(args, io, show, look === 0);
    }
    return EXIT.ok;
  } finally {
    show.close();
  }
}

async function lookOnce(args: LookArguments, io: Io, show: Show, isFirst: boolean): Promise<void> {
  const said: string[] = [];
  const { isTerminal, columns, env, signal } = io;
  const listening: Io = {
    isTerminal,
    columns,
    env,
    signal,
    out: () => undefined,
    err: () => undefined,
    warn: (message) => said.push(message),
  };
  try {
    const glance = await interruptibly(
      io,
      () => readNodeStatus(args, listening),
      () => {
        show.close();
      },
    );
    io.signals?.catch();
    show.glance(glance, [...said, ...glance.warnings.map(({ message }) => message)]);
  } catch (error) {
    if (isFirst || !(error instanceof Failure)) throw error;
    show.trouble(error.message);
  }
}

/** Whether the time passed without being told to end. */
async function pause(ms: number, ends: AbortSignal): Promise<boolean> {
  try {
    await sleep(ms, undefined, { signal: ends });
    return true;
  } catch (error) {
    if (ends.aborted) return false;
    throw error;
  }
}

/** One NodeStatus a line. */
function jsonLines(io: Io): Show {
  return {
    glance: ({ status, warnings }, said) => {
      for (const message of said) io.warn(message);
      const document = { apiVersion: API_VERSION, kind: 'NodeStatus', ...status, warnings };
      io.out(`${jsonText(document, 0)}\n`);
    },
    trouble: (sentence) => {
      io.warn(sentence);
    },
    close: () => undefined,
  };
}

function intervalOf(text: string): number {
  const duration = parseDuration(text);
  if (!duration.ok) throw new Failure(EXIT.usage, `--interval ${text}: ${duration.message}`);
  if (duration.value >= SHORTEST_MS && duration.value <= LONGEST_MS) return duration.value;
  throw new Failure(EXIT.usage, `--interval ${text}: give a duration from 100ms to 1h, such as 1s`);
}

const SHORTEST_MS = 100;
const LONGEST_MS = 3_600_000;

function countOf(text: string): number {
  if (/^[1-9][0-9]{0,8}$/.test(text)) return Number(text);
  throw new Failure(EXIT.usage, `--count ${text}: give a whole number from 1`);
}

/** What is done with each look. */
export interface Show {
  /** `said` are the warnings of this look. */
  glance(glance: NodeStatusReport, said: readonly string[]): void;
  /** A look that failed after one that did not: the node may be back in a moment. */
  trouble(sentence: string): void;
  /** Leaves everything as it was. What is shown afterwards needs no cleaning up, so the process may be killed then. */
  close(): void;
}

/** ECMA-48 and xterm: another screen and back, no cursor and back, and drawing over what is there without a flicker. */
const ENTER = '\u001b[?1049h\u001b[?25l\u001b[2J';
const LEAVE = '\u001b[?25h\u001b[?1049l';
const CLEAR_SCREEN = '\u001b[2J';
const HOME = '\u001b[H';
const CLEAR_LINE = '\u001b[K';
const CLEAR_BELOW = '\u001b[J';

/**
 * Shows each look in the place of the one before, on a screen of its own that is gone at the end; where stdout is no terminal,
 * or one that cannot move its cursor, one below the other. Lines that do not fit below are left out.
 */
export function terminalScreen(io: Io, interval: string): Show {
  const isLive = io.isTerminal && io.env['TERM'] !== 'dumb';
  let isOpen = false;
  let opening = ENTER;
  let shown = '';
  const draw = (text: string): void => {
    if (!isLive) {
      io.out(`${text}\n`);
      return;
    }
    if (!isOpen) io.out(opening);
    isOpen = true;
    const rows = text
      .trimEnd()
      .split('\n')
      .slice(0, Math.max(1, (io.rows ?? 24) - 1));
    io.out(`${HOME}${rows.map((row) => `${row}${CLEAR_LINE}\n`).join('')}${CLEAR_BELOW}`);
  };
  return {
    glance: ({ status, hugepagesBytes }, said) => {
      const nowMs = Date.now();
      const { columns } = io;
      const table = statusTable({ columns, status, host: undefined, hugepagesBytes, nowMs });
      const notes = [...new Set(said)].map((message) => note(message, columns));
      shown = [table, ...notes].join('');
      draw(`${head(nowMs, interval)}\n${shown}`);
    },
    trouble: (sentence) => {
      draw(`${head(Date.now(), interval)}\n${note(sentence, io.columns)}\n${shown}`);
    },
    close: () => {
      if (opening !== ENTER) return;
      if (isOpen) io.out(LEAVE);
      isOpen = false;
      opening = CLEAR_SCREEN;
    },
  };
}

function head(nowMs: number, interval: string): string {
  return `nodeqos top, ${new Date(nowMs).toISOString().slice(0, 19)}Z, every ${interval}; Ctrl-C ends\n`;
}

function note(message: string, columns: number): string {
  return `${wrapText(visible(message), columns, 2)}\n`;
}
