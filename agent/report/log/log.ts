// The index of winston also loads its file and HTTP transports, and with them TLS and zlib.

import type { Logform, Logger } from 'winston';
import createLogger from 'winston/lib/winston/create-logger.js';
import StreamTransport from 'winston/lib/winston/transports/stream.js';
import type { TimedEvent } from '#agent/model/agent-event.ts';
import type { EventSink } from '#agent/ports.ts';
import { REPORT_INTERVAL_MS } from '#cgroup/write/zeroings.ts';
import { eventLine } from './event-line.ts';

export interface LogTarget {
  readonly stream: NodeJS.WritableStream;
  /** The journal keeps time and level itself: lines get its `<N>` prefix and nothing else. */
  readonly underJournal: boolean;
  /** The least important of syslog's levels that is written. */
  readonly level: string;
  /** Lines of an agent begin with their time: `info.wallMs`, in milliseconds since the epoch. */
  readonly dated?: boolean;
  /** The level is coloured: only on a terminal, and not with NO_COLOR. */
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

/** SGR colours: red for what failed, yellow for what may, bold for what was done. */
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

/** Nearly every pod's protection is reset as it starts, which is routine. One line an hour shows that it happens, and is repaired. */
function firstPodResets(): (timed: TimedEvent) => boolean {
  let loggedAtMs: number | undefined;
  return ({ event, wallMs }) => {
    if (event.kind !== 'drift' || event.reset === undefined || event.pod === null) return false;
    if (loggedAtMs !== undefined && Math.abs(wallMs - loggedAtMs) < REPORT_INTERVAL_MS) return false;
    loggedAtMs = wallMs;
    return true;
  };
}

/** The least important of syslog's levels for `log.level` of nodeqos.yaml. */
export function syslogLevel(level: 'error' | 'warn' | 'info' | 'debug'): string {
  return level === 'warn' ? 'warning' : level;
}
