import type { PageDecision, PageOrigin, PageSnapshot, PlannedWrite } from '#agent/model/page.ts';
import { fileValueText } from '#agent/text/limit-change.ts';
import { h, show, withAttributes } from './dom.ts';
import { bytes, decisionTime } from './format.ts';

const NO_DECISIONS = {
  agent: 'None so far.',
  capture: 'A capture is a single snapshot and contains no decisions.',
  trace: 'This configuration meets no threshold in the trace.',
} as const;

/** Shows the decisions, newest first. */
export function showDecisions({ decisions, origin }: PageSnapshot): void {
  const items = decisions.map((decision) => decisionItem(decision, origin));
  show('decisions', items.length === 0 ? h('p.note', NO_DECISIONS[origin.kind]) : h('ol', ...items));
}

function decisionItem(decision: PageDecision, origin: PageOrigin): HTMLElement {
  const { text, eviction } = decision;
  const when = h('span.note', decisionTime(decision, origin));
  if (eviction === undefined) return h('li', when, h('p', text));
  const { pod, report } = eviction;
  const link = (label: string, href: string): HTMLElement =>
    withAttributes(h('a', label), { href, 'aria-label': `${label}: ${pod}` });
  return h(
    'li.met',
    when,
    h('p', h('strong', pod), ` ${text}`),
    report !== undefined &&
      h(
        'p',
        link('Report for its owner', `report.html?${new URLSearchParams({ pod: report }).toString()}`),
        ' · ',
        link('as text', `report.txt?${new URLSearchParams({ pod: report }).toString()}`),
      ),
  );
}

/** Shows the pending Memory QoS writes as a diff. */
export function showPlan({ plan }: PageSnapshot): void {
  if ('unavailable' in plan) {
    show('plan', h('p.note', plan.unavailable));
    return;
  }
  const { write, keep, missing } = plan.summary;
  const omitted = write - plan.writes.length;
  show(
    'plan',
    h(
      'p.note',
      `${write === 0 ? 'No' : write} ${write === 1 ? 'value is' : 'values are'} to be written; ${keep} already match the plan`,
      missing > 0 && `, and ${missing} have no cgroup`,
    ),
    ...plan.raised.map(({ target, from, to }) =>
      h(
        'p.note',
        h('strong', target),
        `: the agent has raised its memory.high from ${bytes(from)} to ${bytes(to)} to prevent a stall`,
      ),
    ),
    ...plan.writes.map(hunk),
    omitted > 0 && h('p.note', `And ${omitted} more: nodeqos plan -o diff lists them all.`),
  );
}

function hunk({ target, file, from, to, reason }: PlannedWrite): HTMLElement {
  // Show exact bytes if rounding would hide the change.
  const text = bytes(from) === bytes(to) ? String : bytes;
  return h(
    'div.hunk',
    h('p', h('strong', target), h('span.note', reason)),
    h(
      'p',
      h('del.met', `- ${file} ${fileValueText(file, from, text)}`),
      h('ins.ok', `+ ${file} ${fileValueText(file, to, text)}`),
    ),
  );
}
