import { API_VERSION } from '../../../config/api-version.ts';
import { explainEviction } from '../../assembly/commands/explain-eviction.ts';
import type { PodHistory } from '../../assembly/commands/pod-past.ts';
import { EXIT, Failure } from '../../exit.ts';
import type { Io } from '../../io.ts';
import { reportHtml } from '../../report/owner/report-html.ts';
import { reportText } from '../../report/owner/report-text.ts';
import { instantOf } from '../../text/instant.ts';
import { type OutputFormat, printDocument } from '../console/print.ts';
import { ifGiven, type NodeArguments, nodeQuestion } from '../question.ts';

interface EvictionArguments extends NodeArguments {
  readonly auditLog: string | undefined;
  readonly at: string | undefined;
  readonly output: OutputFormat | 'html';
}

/** `nodeqos explain --evicted`. Throws Failure. */
export async function printEvictionReport(pod: string, args: EvictionArguments, io: Io): Promise<void> {
  const { auditLog, at, output } = args;
  const report = await explainEviction(
    { ...nodeQuestion(args), pod, auditLog, untilMs: ifGiven(at, untilMsOf) },
    io,
  );
  if ('phase' in report) printHistory(report, output, io);
  else if (output === 'html') io.out(reportHtml(report));
  else
    printDocument(io, output, { apiVersion: API_VERSION, kind: 'EvictionReport', ...report }, () =>
      reportText(report),
    );
}

/** A pod that has ended: the report for its owner, or where it was not evicted, only what happened. */
export function printHistory(history: PodHistory, output: EvictionArguments['output'], io: Io): void {
  const { pod, phase, sentences } = history;
  const report = history.report ?? {
    title: phase === null ? `${pod}, as far as it is on record` : `${pod} has ended: ${phase}`,
    happened: sentences.length > 0 ? sentences : ['Its status gives no reason and no failed container.'],
    advice: [],
    numbers: [],
    rankingRule: '',
    considered: [],
  };
  if (output === 'html') io.out(reportHtml(report));
  else
    printDocument(io, output, { apiVersion: API_VERSION, kind: 'PodHistory', ...history }, () =>
      reportText(report),
    );
}

/** A time without a fraction, as an Event has it, stands for its whole second. */
function untilMsOf(text: string): number {
  const instant = instantOf(text);
  if (instant === undefined)
    throw new Failure(EXIT.usage, `--at ${text}: give a time such as 2026-03-01T03:10:00Z`);
  return Number(instant / 1_000_000n) + (text.includes('.') ? 0 : 999);
}
