import { Writable } from 'node:stream';
import type { Io } from '#agent/io.ts';
import type { EventSink } from '#agent/ports.ts';
import { type AuditFailure, openAuditFile } from '#agent/report/audit/audit-file.ts';
import { isJournalStream } from '#agent/report/log/journal-stream.ts';
import { createLogSink, type LogTarget, syslogLevel } from '#agent/report/log/log.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';

/** The audit log and the log. */
export interface RunSinks {
  readonly auditFile: string;
  readonly sinks: readonly EventSink[];
  close(): Promise<void>;
}

/** Opens the audit log and the log, which has decisions on stdout and problems on stderr. */
export function openSinks(
  { audit, log }: NodeQosSettings,
  stateDirectory: string,
  io: Io,
  onFailure: (failure: AuditFailure) => void,
): RunSinks {
  const file = audit.file ?? `${stateDirectory}/audit.jsonl`;
  const auditFile = openAuditFile(
    { file, maxBytes: audit.maxBytes, keep: audit.keep },
    onFailure,
    `${stateDirectory}/unwritten-records`,
  );
  const level = syslogLevel(log.level);
  const lines = createLogSink({ decisions: target(io, 1, level), failures: target(io, 2, level) });
  return {
    auditFile: file,
    sinks: [auditFile, lines],
    close: async () => {
      // Close the audit log first, so that the records that it has lost can still be logged.
      await auditFile.close();
      lines.close();
    },
  };
}

function target(io: Io, fd: 1 | 2, level: string): LogTarget {
  return {
    stream: new Writable({
      decodeStrings: false,
      write: (text, _encoding, done) => {
        if (fd === 1) io.out(String(text));
        else io.err(String(text));
        done();
      },
    }),
    underJournal: isJournalStream(io.env, fd),
    level,
    dated: true,
    coloured: io.isTerminal && io.env['NO_COLOR'] === undefined,
  };
}
