import type { Io } from '#agent/io.ts';
import { jsonText } from '#agent/text/json-text.ts';
import { API_VERSION } from '#config/api-version.ts';
import { statusTable } from '../inspect/status/command.ts';
import { type NodeStatusReport, readNodeStatus, type StatusParams } from '../inspect/status/status.ts';
import { paragraph } from '../shared/print.ts';
import type { Display } from './refresh.ts';

interface Refresh extends NodeStatusReport {
  /** The report's warnings, plus those raised while its inputs were loaded. */
  readonly messages: readonly string[];
}

async function readStatus(params: StatusParams, { env }: Io, signal: AbortSignal): Promise<Refresh> {
  const messages: string[] = [];
  const report = await readNodeStatus(params, { env, signal, warn: (message) => messages.push(message) });
  return { ...report, messages: [...messages, ...report.warnings.map(({ message }) => message)] };
}

/** One NodeStatus per line. */
export function jsonLines(params: StatusParams, io: Io): Display<Refresh> {
  return {
    read: (signal) => readStatus(params, io, signal),
    show: ({ status, warnings, messages }) => {
      for (const message of messages) io.warn(message);
      const document = { apiVersion: API_VERSION, kind: 'NodeStatus', ...status, warnings };
      io.out(`${jsonText(document, 0)}\n`);
    },
    showError: (message) => {
      io.warn(message);
    },
  };
}

/**
 * Prints the table of `status --all` at each refresh, below the previous one. This is for a pipe, or a terminal that cannot move its
 * cursor.
 */
export function statusTables(params: StatusParams, io: Io, interval: string): Display<Refresh> {
  let shown = '';
  const note = (message: string): string => paragraph(message, io);
  const print = (text: string): void => {
    io.out(
      `nodeqos top, ${new Date().toISOString().slice(0, 19)}Z, every ${interval}; Ctrl-C quits\n\n${text}\n`,
    );
  };
  return {
    read: (signal) => readStatus(params, io, signal),
    show: ({ messages, ...report }) => {
      const table = statusTable({
        ...report,
        columns: io.columns,
        host: undefined,
        nowMs: Date.now(),
        showsAll: true,
      });
      shown = [table, ...[...new Set(messages)].map(note)].join('');
      print(shown);
    },
    showError: (message) => {
      print(`${note(message)}\n${shown}`);
    },
  };
}
