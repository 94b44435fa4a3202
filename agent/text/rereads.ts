// What every view says of rereads. The page's bundle has this file too.

import type { ProtectionOutcome, RereadCause } from '../model/rereads.ts';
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
export function protectionText({ state, containers }: ProtectionOutcome): string {
  const names = truncatedList(
    containers.map(
      ({ pod, container, rereadBytes }) => `${pod} (${container}) ${humanBytes(BigInt(rereadBytes))}`,
    ),
  );
  switch (state) {
    case 'holds':
      return 'holds, since no protected container has lately reread within its request';
    case 'fails':
      return `does not hold, since protected containers have lately reread within their requests: ${names}`;
    case 'dry-run':
      return containers.length === 0
        ? 'not enforced in dry-run; no container has lately reread within its request'
        : `not enforced in dry-run; it would help the containers that have lately reread within their requests: ${names}`;
    case 'none':
      return 'none, since the settings protect no running container';
    case 'unknown':
      return 'not known, since the agent cannot observe its node';
  }
}
