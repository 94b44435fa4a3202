// The text that every view shows for rereads. This file is also part of the web page's bundle.

import type {
  PendingLoss,
  PROTECTION_STATES,
  ProtectionFailure,
  ProtectionLoss,
  ProtectionOutcome,
  RereadCause,
} from '../model/rereads.ts';
import { humanBytes } from './human.ts';
import { truncatedList } from './sentences.ts';
import { labelOf, unrecognisedText } from './unrecognised.ts';

const CAUSE_LABELS: Readonly<Record<RereadCause, string>> = {
  limit: 'at its limit',
  throttled: 'by throttling',
  'within-request': 'within its request',
  'beyond-request': 'beyond its request',
};

/** The first words of each verdict. */
export const VERDICT_LABELS: Readonly<Record<(typeof PROTECTION_STATES)[number], string>> = {
  holds: 'holds',
  fails: 'does not hold',
  'not-in-force': 'not in force',
  'dry-run': 'not enforced',
  none: 'none',
  unknown: 'unknown',
};

const UNKNOWN_REQUESTS =
  'Burstable pods are not protected, because the pod source does not report their requests; the agent has to reach the API server: set api.kubeconfig in nodeqos.yaml, and leave pods.source at auto';

/** Completes "its page cache was reclaimed". */
export function causeLabel(cause: string): string {
  return labelOf(CAUSE_LABELS, cause, 'for the reason ');
}

/** The verdict on protection, worded to follow "Protection". */
export function protectionText(outcome: ProtectionOutcome): string {
  const { state, lastFailure, hasUnknownRequests } = outcome;
  return [
    stateText(outcome),
    ...(hasUnknownRequests === true ? [UNKNOWN_REQUESTS] : []),
    ...(lastFailure === undefined || state === 'fails' ? [] : [lastFailureText(lastFailure)]),
  ].join('; ');
}

function lastFailureText(failure: ProtectionFailure): string {
  return `it last failed for ${failure.pod} (${failure.container}) ${failureText(failure)}`;
}

/** How much a container has lost, when, and why. It follows the container's name. */
export function pendingLossText({ lostBytes, lostAt, cause }: PendingLoss): string {
  const time = lostAt === undefined ? '' : ` at ${timeText(lostAt)}`;
  const why = cause === undefined ? '' : ` (likely cause: ${cause.message})`;
  return `lost ${humanBytes(BigInt(lostBytes))} of page cache within its request${time} and has not reread it yet${why}`;
}

/** A failure as one sentence, for the Event of its pod. */
export function containerFailureText(loss: ProtectionLoss): string {
  return `Container ${loss.container} ${amountsText(loss)} of page cache within its request${circumstancesText(loss)}.`;
}

function pendingLossesText({ pendingLosses = [] }: ProtectionOutcome): string {
  const losses = pendingLosses.map((loss) => `${loss.pod} (${loss.container}) ${pendingLossText(loss)}`);
  return losses.length === 0 ? '' : `, but ${truncatedList(losses)}`;
}

/** When protection failed, why, and what helps. It follows "failed". */
export function failureText(failure: ProtectionFailure): string {
  return `at ${timeText(failure.at)}${circumstancesText(failure)}`;
}

function circumstancesText({ lostAt, cause }: Pick<ProtectionLoss, 'lostAt' | 'cause'>): string {
  if (cause === undefined) return '';
  const loss = lostAt === undefined ? '' : ` of the loss at ${timeText(lostAt)}`;
  return `; likely cause${loss}: ${cause.message}; remedy: ${cause.remedy}`;
}

function stateText(outcome: ProtectionOutcome): string {
  const { state, containers, reason, watchingSince } = outcome;
  const losses = truncatedList(containers.map(lossText));
  switch (state) {
    case 'holds':
      return `${VERDICT_LABELS.holds}${pendingLossesText(outcome)}; ${historyText(outcome)}`;
    case 'fails':
      return `${VERDICT_LABELS.fails}; page cache was reclaimed within a request: ${losses}${explanationText(outcome)}`;
    case 'not-in-force':
      return `${VERDICT_LABELS['not-in-force']}; ${reason?.message ?? 'run nodeqos doctor to see why'}`;
    case 'dry-run':
      return containers.length === 0
        ? `${VERDICT_LABELS['dry-run']} in dry-run; no container would have needed it ${dryRunPeriodText(watchingSince)}`
        : `${VERDICT_LABELS['dry-run']} in dry-run; these containers would benefit: ${losses}`;
    case 'none':
      return outcome.hasUnknownRequests === true
        ? VERDICT_LABELS.none
        : `${VERDICT_LABELS.none}; the settings do not protect any running container`;
    case 'unknown':
      return `${VERDICT_LABELS.unknown}; the agent cannot observe its node`;
    default:
      return [
        `reported as ${unrecognisedText(state)}`,
        ...(reason === undefined ? [] : [reason.message]),
        ...(containers.length === 0 ? [] : [losses]),
      ].join('; ');
  }
}

function lossText(loss: ProtectionLoss): string {
  return `${loss.pod} (${loss.container}) ${amountsText(loss)}`;
}

function amountsText({ lostBytes, rereadBytes }: ProtectionLoss): string {
  const lost = lostBytes === undefined ? '' : `lost ${humanBytes(BigInt(lostBytes))} and `;
  return `${lost}reread ${humanBytes(BigInt(rereadBytes))}`;
}

/** The cause of the worst container's loss, and any obstacle that it does not name. */
function explanationText({ containers: [worst], reason }: ProtectionOutcome): string {
  const circumstances = worst === undefined ? '' : circumstancesText(worst);
  return reason === undefined || circumstances.includes(reason.message)
    ? circumstances
    : `${circumstances}; protection is not in force now: ${reason.message}`;
}

/** Says for how long protection has held. An older agent does not report when it began to watch. */
function historyText({ watchingSince, lastFailure }: ProtectionOutcome): string {
  if (watchingSince === undefined) return 'no failures in the last 10 minutes';
  const since = `the agent started watching at ${timeText(watchingSince)}`;
  return lastFailure === undefined ? `no failures since ${since}` : since;
}

function dryRunPeriodText(watchingSince: string | undefined): string {
  return watchingSince === undefined
    ? 'in the last 10 minutes'
    : `recently (the agent started watching at ${timeText(watchingSince)}, and looks back 10 minutes at most)`;
}

/** Formats an RFC 3339 time that is in UTC. */
function timeText(time: string): string {
  return `${time.slice(0, 10)} ${time.slice(11, 19)} UTC`;
}
