// The doctor's report as text.

import { counted } from '#agent/text/human.ts';
import { listed } from '#agent/text/sentences.ts';
import { visible } from '#agent/text/visible.ts';
import { agentLines } from '../shared/agent-text.rules.ts';
import { wrapText } from '../shared/wrap-text.ts';
import { CHECK_GROUPS, type CheckState, type DoctorCheck, type DoctorFeature } from './rules/check.ts';
import { type DoctorReport, shownFeatures } from './rules/report.ts';

/** How a report is shown. */
export interface DoctorView {
  readonly columns: number;
  readonly inColour: boolean;
  /** Wall clock, milliseconds. */
  readonly nowMs: number;
  /** Whether to list every feature and check, and not only the problems. */
  readonly showsAll?: boolean;
}

type Paragraph = readonly string[];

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

/** The states of a problem, the most serious first. */
const PROBLEM_STATES: readonly CheckState[] = ['missing', 'warning', 'not-known'];

/** Column widths: `not-known` plus one space, and the longest title plus two. */
const STATE_WIDTH = 10;
const TITLE_WIDTH = 30;
const MIN_TEXT_COLUMNS = 24;

/** Renders the conclusion, then the problems or the whole table, and then the counts. */
export function doctorText(report: DoctorReport, view: DoctorView): string {
  const problems = PROBLEM_STATES.flatMap((state) =>
    report.checks.filter((check) => check.state === state && check.isSkipped !== true),
  );
  const body =
    view.showsAll === true ? tableOf(report, view) : problems.map((check) => problemLines(check, view));
  const counts = indented(countsText(report, problems.length, view), view);
  return `${[conclusionLines(report, view), ...body, counts].map((lines) => lines.join('\n')).join('\n\n')}\n`;
}

function conclusionLines({ conclusion, agent }: DoctorReport, view: DoctorView): Paragraph {
  const line = (term: string, text: string | undefined): readonly string[] =>
    text === undefined ? [] : [`${term}: ${text}`];
  return [
    ...line('Memory QoS', conclusion.memoryQos),
    ...line('Kernel', conclusion.kernel),
    ...line('Agent', conclusion.agent),
    ...agentLines(agent, view.nowMs),
    ...line('Protection', conclusion.protection),
    ...line('Evictions', conclusion.evictions),
  ].flatMap((text) => indented(text, view));
}

function countsText({ checks, summary }: DoctorReport, problems: number, { showsAll }: DoctorView): string {
  const skipped = checks.length - summary.ok - problems;
  const counts = listed([
    `${summary.ok} passed`,
    ...(problems === 0 ? [] : [counted(BigInt(problems), 'found a problem', 'found problems')]),
    ...(skipped === 0 ? [] : [`${skipped} cannot be made from here`]),
  ]);
  return `Of ${checks.length} checks of the setup, ${counts}.${showsAll === true ? '' : ' Add --all to list them.'}`;
}

function problemLines(check: DoctorCheck, view: DoctorView): Paragraph {
  const { state, title, found } = check;
  return [
    ...withColouredState(state, indented(`${state}: ${title}: ${found}`, view), view),
    ...adviceLines(check, '  ', view),
  ];
}

/** The features that will work, and the checks by group. */
function tableOf(report: DoctorReport, view: DoctorView): readonly Paragraph[] {
  const features = shownFeatures(report).flatMap(({ works, title, because }) =>
    row(works, title, because, view),
  );
  const groups = Object.entries(CHECK_GROUPS).map(([group, title]) => [
    heading(title, view),
    ...report.checks
      .filter((check) => check.group === group)
      .flatMap((check) => [
        ...row(check.state, check.title, check.found, view),
        ...adviceLines(check, ' '.repeat(STATE_WIDTH + 2), view),
      ]),
  ]);
  return [[heading('What will work', view), ...features], ...groups];
}

function adviceLines(
  { details = [], consequence, remedy }: DoctorCheck,
  margin: string,
  view: DoctorView,
): Paragraph {
  return [
    ...details.flatMap((detail) => hanging(`${margin}- `, detail, view)),
    ...(consequence === null ? [] : hanging(`${margin}why: `, consequence, view)),
    ...(remedy === null ? [] : hanging(`${margin}do:  `, remedy, view)),
  ];
}

function row(state: keyof typeof COLOUR_OF, title: string, text: string, view: DoctorView): Paragraph {
  const head = `  ${state.padEnd(STATE_WIDTH)}${title.padEnd(TITLE_WIDTH)}`;
  return withColouredState(state, hanging(head, text, view), view);
}

function withColouredState(
  state: keyof typeof COLOUR_OF,
  [first = '', ...rest]: Paragraph,
  view: DoctorView,
): Paragraph {
  return [first.replace(state, coloured(state, COLOUR_OF[state], view)), ...rest];
}

/** Wraps a text, and indents its further lines a little. */
function indented(text: string, { columns }: DoctorView): Paragraph {
  return wrapText(visible(text), Math.min(columns, MAX_COLUMNS), 2).split('\n');
}

/** Wraps a text after `head` with a hanging indent. */
function hanging(head: string, text: string, { columns }: DoctorView): Paragraph {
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
