import { setTimeout as sleep } from 'node:timers/promises';
import { API_VERSION } from '../../../config/api-version.ts';
import {
  type NodeStatusReport,
  readNodeStatus,
  type StatusQuestion,
} from '../../assembly/commands/status.ts';
import { EXIT, type ExitStatus, Failure } from '../../exit.ts';
import { type LoadContext } from '../../inputs/question.ts';
import { type Io, interruptibly } from '../../io.ts';
import { jsonText } from '../../text/json-text.ts';
import { visible } from '../../text/visible.ts';
import { defineCommand } from '../console/command.ts';
import { wrapText } from '../console/wrap.ts';
import { ASK_OPTIONS, NODE_OPTIONS, STATS_OPTIONS } from '../options.ts';
import { ifGiven, intervalOf, nodeQuestion, parseAll } from '../question.ts';
import { statusTable } from './status.ts';

const MIN_INTERVAL_MS = 100;

export const topCommand = defineCommand({
  signature: 'top',
  summary: 'Watch the status of a node: live on a terminal, else one JSON line per refresh',
  positionals: {},
  options: {
    ...NODE_OPTIONS,
    ...STATS_OPTIONS,
    ...ASK_OPTIONS,
    interval: {
      type: 'string',
      default: '1s',
      requiresArg: true,
      describe: 'Refresh interval, 100ms to 1h',
    },
    count: { type: 'string', requiresArg: true, describe: 'Exit after this many refreshes' },
    output: {
      alias: 'o',
      choices: ['table', 'jsonl'],
      requiresArg: true,
      describe: 'Output format [default: table on a terminal, else jsonl]',
    },
  },
  run: async (args, io) => {
    const parsed = parseAll({
      intervalMs: () => intervalOf(args.interval, MIN_INTERVAL_MS),
      count: () => ifGiven(args.count, countOf) ?? Infinity,
      question: () => ({ ...nodeQuestion(args), listen: args.listen }),
    });
    const format = args.output ?? (io.isTerminal ? 'table' : 'jsonl');
    const display = format === 'table' ? terminalScreen(io, args.interval) : jsonLines(io);
    return await watch({ ...parsed, io, display });
  },
});

interface TopSession {
  readonly question: StatusQuestion;
  readonly io: Io;
  readonly display: Display;
  readonly intervalMs: number;
  readonly count: number;
}

/** Refreshes until interrupted or until stdout is closed. Throws Failure if the first refresh fails. */
async function watch({ question, io, display, intervalMs, count }: TopSession): Promise<ExitStatus> {
  io.signals?.catch();
  const { signal, readerGone } = io;
  const stopped = AbortSignal.any(readerGone === undefined ? [signal] : [signal, readerGone]);
  try {
    for (let refreshes = 0; refreshes < count && !stopped.aborted; refreshes += 1) {
      if (refreshes > 0 && !(await pause(intervalMs, stopped))) break;
      await refresh(question, io, display, refreshes === 0);
    }
    return EXIT.ok;
  } finally {
    display.close();
  }
}

async function refresh(question: StatusQuestion, io: Io, display: Display, isFirst: boolean): Promise<void> {
  const messages: string[] = [];
  const context: LoadContext = { env: io.env, signal: io.signal, warn: (message) => messages.push(message) };
  try {
    const report = await interruptibly(
      io,
      () => readNodeStatus(question, context),
      () => {
        display.close();
      },
    );
    io.signals?.catch();
    display.show(report, [...messages, ...report.warnings.map(({ message }) => message)]);
  } catch (error) {
    if (isFirst || !(error instanceof Failure)) throw error;
    display.showError(error.message);
  }
}

/** Returns false if the sleep was interrupted. */
async function pause(ms: number, stopped: AbortSignal): Promise<boolean> {
  try {
    await sleep(ms, undefined, { signal: stopped });
    return true;
  } catch (error) {
    if (stopped.aborted) return false;
    throw error;
  }
}

/** One NodeStatus per line. */
function jsonLines(io: Io): Display {
  return {
    show: ({ status, warnings }, messages) => {
      for (const message of messages) io.warn(message);
      const document = { apiVersion: API_VERSION, kind: 'NodeStatus', ...status, warnings };
      io.out(`${jsonText(document, 0)}\n`);
    },
    showError: (message) => {
      io.warn(message);
    },
    close: () => undefined,
  };
}

function countOf(text: string): number {
  if (/^[1-9][0-9]{0,8}$/.test(text)) return Number(text);
  throw new Failure(EXIT.usage, `--count ${text}: give a whole number from 1`);
}

/** Where each refresh is shown. */
interface Display {
  /** `messages` are the warnings of this refresh. */
  show(report: NodeStatusReport, messages: readonly string[]): void;
  /** A refresh failed after an earlier one succeeded: the error may be transient. */
  showError(message: string): void;
  /** Restores the terminal. Later output needs no cleanup, so the process may be killed from then on. */
  close(): void;
}

/** ECMA-48 and xterm sequences: the alternate screen, hiding the cursor, and redrawing without flicker. */
const ENTER = '\u001b[?1049h\u001b[?25l\u001b[2J';
const LEAVE = '\u001b[?25h\u001b[?1049l';
const CLEAR_SCREEN = '\u001b[2J';
const HOME = '\u001b[H';
const CLEAR_LINE = '\u001b[K';
const CLEAR_BELOW = '\u001b[J';

/**
 * Redraws each refresh in place on the alternate screen, dropping lines that do not fit. In a pipe or on a dumb terminal,
 * refreshes are appended instead.
 */
function terminalScreen(io: Io, interval: string): Display {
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
    show: ({ status, hugepagesBytes, gapEvidence }, messages) => {
      const nowMs = Date.now();
      const { columns } = io;
      const table = statusTable({ columns, status, host: undefined, hugepagesBytes, gapEvidence, nowMs });
      const notes = [...new Set(messages)].map((message) => note(message, columns));
      shown = [table, ...notes].join('');
      draw(`${head(nowMs, interval)}\n${shown}`);
    },
    showError: (message) => {
      draw(`${head(Date.now(), interval)}\n${note(message, io.columns)}\n${shown}`);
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
  return `nodeqos top, ${new Date(nowMs).toISOString().slice(0, 19)}Z, every ${interval}; Ctrl-C quits\n`;
}

function note(message: string, columns: number): string {
  return `${wrapText(visible(message), columns, 2)}\n`;
}
