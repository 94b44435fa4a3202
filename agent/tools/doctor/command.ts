import { defineCommand } from '#agent/cli/console/command.ts';
import { CONFIGURATION_OPTIONS, MACHINE_OPTIONS, ROOT_OPTIONS } from '#agent/cli/options.ts';
import { onNodeParams } from '#agent/cli/parse-params.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { visible } from '#agent/text/visible.ts';
import { API_VERSION } from '#config/api-version.ts';
import { agentLines } from '../shared/agent-text.rules.ts';
import { OUTPUT_OPTIONS } from '../shared/options.ts';
import { printDocument } from '../shared/print.ts';
import { wrapText } from '../shared/wrap-text.ts';
import { gatherFacts } from './gather.ts';
import { CHECK_GROUPS, type CheckState, type DoctorCheck, type DoctorFeature } from './rules/check.ts';
import { type DoctorReport, doctorReport, firstBlocker, shownFeatures } from './rules/report.ts';

export const doctorCommand = defineCommand({
  signature: 'doctor',
  summary: 'Diagnose a node and report which features of nodeqos will work',
  positionals: {},
  options: {
    ...ROOT_OPTIONS,
    ...CONFIGURATION_OPTIONS,
    ...MACHINE_OPTIONS,
    'node-name': { type: 'string', requiresArg: true, describe: 'The name of this node in its cluster' },
    ...OUTPUT_OPTIONS,
  },
  run: async (args, io) => {
    const report = doctorReport(await gatherFacts(onNodeParams(args), io));
    printDocument(io, args.output, { apiVersion: API_VERSION, kind: 'DoctorReport', ...report }, () =>
      doctorTable(report, {
        columns: io.columns,
        inColour: io.isTerminal && (io.env['NO_COLOR'] ?? '') === '',
        nowMs: Date.now(),
      }),
    );
    const blocker = firstBlocker(report.checks);
    if (blocker === undefined) return EXIT.ok;
    throw new Failure(
      EXIT.unavailable,
      `nodeqos cannot work on this node: ${blocker.title}: ${blocker.found}; ${blocker.remedy ?? 'there is no known remedy'}`,
    );
  },
});

/** How a report is shown. */
export interface DoctorView {
  readonly columns: number;
  readonly inColour: boolean;
  /** Wall clock, milliseconds. */
  readonly nowMs: number;
}

const MAX_COLUMNS = 100;

const SGR = { bold: 1, red: 31, green: 32, yellow: 33, grey: 90 } as const;
const COLOUR_OF: Readonly<Record<CheckState | DoctorFeature['works'], number>> = {
  ok: SGR.green,
  yes: SGR.green,
  warning: SGR.yellow,
  partly: SGR.yellow,
  missing: SGR.red,
  no: SGR.red,
  'not-known': SGR.grey,
};

/** Column widths: `not-known` plus one space, and the longest title plus two. */
const STATE_WIDTH = 10;
const TITLE_WIDTH = 30;
const MIN_TEXT_COLUMNS = 24;

/**
 * Renders the running agent, the features that will work, and then the checks by group. A check that is not ok also shows its
 * consequence and remedy.
 */
export function doctorTable(report: DoctorReport, view: DoctorView): string {
  const { agent, checks, summary } = report;
  const { ok, warning, missing, notKnown } = summary;
  const groups = Object.entries(CHECK_GROUPS).map(([group, title]) => [
    heading(title, view),
    ...checks.filter((check) => check.group === group).flatMap((check) => checkLines(check, view)),
  ]);
  const verdict = [
    heading('What will work', view),
    ...shownFeatures(report).flatMap(({ works: how, title, because }) => row(how, title, because, view)),
  ];
  const running = agentLines(agent, view.nowMs).flatMap((text) => hanging('', text, view));
  const counts = `${checks.length} checks: ${ok} ok, ${warning} with a warning, ${missing} missing, ${notKnown} not known`;
  return `${[...(running.length === 0 ? [] : [running]), verdict, ...groups, [counts]].map((lines) => lines.join('\n')).join('\n\n')}\n`;
}

function checkLines(check: DoctorCheck, view: DoctorView): readonly string[] {
  const { state, title, found, consequence, remedy } = check;
  const margin = ' '.repeat(STATE_WIDTH + 2);
  return [
    ...row(state, title, found, view),
    ...(consequence === null ? [] : hanging(`${margin}why: `, consequence, view)),
    ...(remedy === null ? [] : hanging(`${margin}do:  `, remedy, view)),
  ];
}

function row(
  state: CheckState | DoctorFeature['works'],
  title: string,
  text: string,
  view: DoctorView,
): readonly string[] {
  const [first = '', ...rest] = hanging(
    `  ${state.padEnd(STATE_WIDTH)}${title.padEnd(TITLE_WIDTH)}`,
    text,
    view,
  );
  return [first.replace(state, coloured(state, COLOUR_OF[state], view)), ...rest];
}

/** Wraps a text after `head` with a hanging indent. */
function hanging(head: string, text: string, { columns }: DoctorView): readonly string[] {
  const width = Math.max(Math.min(columns, MAX_COLUMNS) - head.length, MIN_TEXT_COLUMNS);
  const lines = wrapText(visible(text), width).split('\n');
  return lines.map((line, index) => `${index === 0 ? head : ' '.repeat(head.length)}${line}`);
}

function heading(text: string, view: DoctorView): string {
  return coloured(text.toUpperCase(), SGR.bold, view);
}

function coloured(text: string, code: number, { inColour }: DoctorView): string {
  return inColour ? `\u001b[${code}m${text}\u001b[0m` : text;
}
