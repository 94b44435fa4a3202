// The columns MODE and PROTECTION of `fleet`, and the notes on them below the table.

import { RECENT_MS } from '#agent/decide/rereads/ledger.ts';
import type { AgentReport } from '#agent/model/agent-report.ts';
import { PROTECTION_STATES, type ProtectionOutcome } from '#agent/model/rereads.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { humanDuration } from '#agent/text/human.ts';
import { protectionText, VERDICT_LABELS } from '#agent/text/rereads.ts';
import { truncatedList } from '#agent/text/sentences.ts';
import { isKnown } from '#agent/text/unrecognised.ts';
import { protectionOf, type ReadNode } from './fleet.rules.ts';

const NOT_KNOWN = '?';
/** The most verdicts that are written out below the table. */
const MAX_VERDICTS = 10;

const WHY_NO_VERDICT: Readonly<Record<AgentReport['state'], string>> = {
  answered: 'the agent is too old to give one',
  'not-running': 'no agent was running',
  'no-answer': 'the agent gave no answer',
  unknown: 'it is not known whether an agent was running',
  'not-captured': "the capture does not have the agent's answer; take a new one with this release",
  'no-agent-pod': 'no agent pod is running; for a systemd service, use a capture',
};

/** A verdict covers the last ten minutes, so an older one is shown with its age. `nowMs` is wall-clock time. */
export function protectionCells(agent: AgentReport, nowMs: number): readonly [mode: string, verdict: string] {
  if (agent.state !== 'answered') return [agent.state === 'not-running' ? 'no agent' : NOT_KNOWN, NOT_KNOWN];
  const { mode, protection, lastTickAt } = agent;
  const state = protection?.state;
  const verdict =
    state !== undefined && isKnown(PROTECTION_STATES, state) ? VERDICT_LABELS[state] : NOT_KNOWN;
  const ageMs = nowMs - Date.parse(lastTickAt);
  return [mode, ageMs > RECENT_MS ? `${verdict} (${humanDuration(ageMs)} ago)` : verdict];
}

/** The verdicts that say more than their cell, in the order of the table, and then why the other nodes have none. */
export function protectionNotes(nodes: readonly ReadNode[]): readonly string[] {
  const detailed = nodes.flatMap((node) => {
    const outcome = protectionOf(node);
    return outcome !== undefined && needsNote(outcome) ? { ...node, text: protectionText(outcome) } : [];
  });
  const verdicts = [...groupedBy(detailed, ({ text }) => text)].map(
    ([text, alike]) => `Protection on ${namesOf(alike)}: ${text}`,
  );
  const omitted = verdicts.length - MAX_VERDICTS;
  const without = nodes.filter((node) => protectionOf(node) === undefined);
  return [
    ...verdicts.slice(0, MAX_VERDICTS),
    ...(omitted > 0 ? [`... and ${omitted} more; -o json has every verdict.`] : []),
    ...[...groupedBy(without, ({ agent }) => WHY_NO_VERDICT[agent.state])].map(
      ([why, alike]) => `No verdict for ${namesOf(alike)}: ${why}${firstError(alike)}`,
    ),
  ];
}

function needsNote(outcome: ProtectionOutcome): boolean {
  const { state, containers, pendingLosses, recentFailures, hasUnknownRequests } = outcome;
  const isQuiet = state === 'holds' || state === 'dry-run' || state === 'none';
  const hasLosses = containers.length > 0 || (pendingLosses ?? recentFailures) !== undefined;
  return !isQuiet || hasLosses || hasUnknownRequests === true;
}

function namesOf(nodes: readonly ReadNode[]): string {
  return truncatedList(nodes.map(({ name }) => name));
}

/** Only one error is shown, since each names its own pod or process, and most have the same cause. */
function firstError([first, ...others]: readonly ReadNode[]): string {
  if (first === undefined || first.agent.state === 'answered' || first.agent.message === undefined) return '';
  return `; ${others.length === 0 ? '' : `on ${first.name}, `}${first.agent.message}`;
}
