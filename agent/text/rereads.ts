// What every view says of rereads. The page's bundle has this file too.

import type { ProtectionLoss, ProtectionOutcome, RereadCause } from '../model/rereads.ts';
import { humanBytes } from './human.ts';
import { truncatedList } from './sentences.ts';

/** Each completes "its page cache was reclaimed". */
export const CAUSE_LABELS: Readonly<Record<RereadCause, string>> = {
  limit: 'at its limit',
  throttled: 'by throttling',
  'within-request': 'within its request',
  'beyond-request': 'beyond its request',
};

/** Follows "Protection". */
export function protectionText(outcome: ProtectionOutcome): string {
  const { state, containers, reason } = outcome;
  const losses = truncatedList(containers.map(lossText));
  switch (state) {
    case 'holds':
      return `holds; ${historyText(outcome)}`;
    case 'fails':
      return `does not hold; page cache was reclaimed within a request: ${losses}${reason === undefined ? '' : `; likely cause: ${reason.message}`}`;
    case 'not-in-force':
      return `not in force; ${reason?.message ?? 'run nodeqos doctor to see why'}`;
    case 'dry-run':
      return containers.length === 0
        ? 'not enforced in dry-run; no container would have needed it in the last 10 minutes'
        : `not enforced in dry-run; these containers would benefit: ${losses}`;
    case 'none':
      return 'none; the settings do not protect any running container';
    case 'unknown':
      return 'unknown; the agent cannot observe its node';
  }
}

function lossText({ pod, container, lostBytes, rereadBytes }: ProtectionLoss): string {
  const lost = lostBytes === undefined ? '' : `lost ${humanBytes(BigInt(lostBytes))} and `;
  return `${pod} (${container}) ${lost}reread ${humanBytes(BigInt(rereadBytes))}`;
}

/** An older agent does not say since when it has been watching. */
function historyText({ watchingSince, lastFailure }: ProtectionOutcome): string {
  if (watchingSince === undefined) return 'no failures in the last 10 minutes';
  const since = `the agent started watching at ${timeText(watchingSince)}`;
  return lastFailure === undefined
    ? `no failures since ${since}`
    : `it last failed for ${lastFailure.pod} (${lastFailure.container}) at ${timeText(lastFailure.at)}; ${since}`;
}

/** Takes RFC 3339 in UTC. */
function timeText(time: string): string {
  return `${time.slice(0, 10)} ${time.slice(11, 19)} UTC`;
}
