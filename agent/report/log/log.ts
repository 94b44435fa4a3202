// Import winston's files directly. Its index also loads the file and HTTP transports, and with them TLS and zlib.

import type { Logform, Logger } from 'winston';
import createLogger from 'winston/lib/winston/create-logger.js';
import StreamTransport from 'winston/lib/winston/transports/stream.js';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import type { EventSink } from '#agent/ports.ts';
import { REPORT_INTERVAL_MS } from '#cgroup/write/external-resets.ts';
import { eventLine } from './event-line.ts';

export interface LogTarget {
  readonly stream: NodeJS.WritableStream;
  /** Whether the stream goes to journald, which records the time and level itself. Lines then get only the `<N>` level prefix. */
  readonly underJournal: boolean;
  /** The lowest syslog level that is written. */
  readonly level: string;
  /** Whether lines begin with their time, as an agent's do. It comes from `info.wallMs`, in milliseconds since the epoch. */
  readonly dated?: boolean;
  /** Whether the level is coloured, which it is only on a terminal and without NO_COLOR. */
  readonly coloured?: boolean;
}

/** Syslog's levels, which are also journald's priorities. */
const LEVELS: Readonly<Record<string, number>> = {
  crit: 2,
  error: 3,
  warning: 4,
  notice: 5,
  info: 6,
  debug: 7,
};
/** Where winston's transports look for the finished line. */
const LINE = Symbol.for('message');

function createLog(target: LogTarget): Logger {
  return createLogger({
    levels: LEVELS,
    level: target.level,
    // winston's types declare a class, but it takes any object with this method.
    // eslint-disable-next-line @typescript-eslint/no-unsafe-class-instance-assignment
    format: { transform: (info) => Object.assign(info, { [LINE]: lineOf(info, target) }) },
    transports: [new StreamTransport({ stream: target.stream, eol: '\n' })],
  });
}

/** On a terminal or in a file, a line is `level: message`, after its timestamp. */
function lineOf({ level, message, wallMs }: Logform.TransformableInfo, target: LogTarget): string {
  const text = String(message).replaceAll('\n', ' ');
  if (target.underJournal) return `<${LEVELS[level] ?? 6}>${text}`;
  const time =
    target.dated === true && typeof wallMs === 'number' ? `${new Date(wallMs).toISOString()} ` : '';
  return `${time}${target.coloured === true ? inColour(level) : level}: ${text}`;
}

/** Colours the level with SGR codes: red for errors, yellow for warnings and bold for notices. */
function inColour(level: string): string {
  const code = COLOURS.get(level);
  return code === undefined ? level : `\u001b[${code}m${level}\u001b[0m`;
}

const COLOURS: ReadonlyMap<string, number> = new Map([
  ['crit', 31],
  ['error', 31],
  ['warning', 33],
  ['notice', 1],
]);

/** The streams for decisions and for problems. */
export interface LogSinkTargets {
  readonly decisions: LogTarget;
  readonly failures: LogTarget;
}

/** Logs one line per event. Ticks are not logged, since they would flood the log. */
export function createLogSink(targets: LogSinkTargets): EventSink & { close(): void } {
  const decisions = createLog(targets.decisions);
  const failures = createLog(targets.failures);
  const isFirstPodReset = firstPodResets();
  return {
    name: 'log',
    event: (timed: TimedEvent) => {
      const { level: usual, line, details = [], isFailure } = eventLine(timed);
      const level = isFirstPodReset(timed) ? 'info' : usual;
      for (const message of [line, ...details])
        (isFailure ? failures : decisions).log({ level, message, wallMs: timed.wallMs });
    },
    close: () => {
      decisions.end();
      failures.end();
    },
  };
}

/**
 * Picks the first reset of a pod's protection in each hour, to be logged at info level. Nearly every pod's protection is reset as
 * it starts, so one line an hour is enough to show that this happens and is repaired.
 */
function firstPodResets(): (timed: TimedEvent) => boolean {
  let loggedAtMs: number | undefined;
  return ({ event, wallMs }) => {
    if (event.kind !== 'drift' || event.reset === undefined || event.pod === null) return false;
    if (loggedAtMs !== undefined && Math.abs(wallMs - loggedAtMs) < REPORT_INTERVAL_MS) return false;
    loggedAtMs = wallMs;
    return true;
  };
}

/** Converts `log.level` of nodeqos.yaml to its syslog level. */
export function syslogLevel(level: 'error' | 'warn' | 'info' | 'debug'): string {
  return level === 'warn' ? 'warning' : level;
}
