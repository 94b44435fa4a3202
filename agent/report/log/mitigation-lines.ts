import type {
  PreEvictionReclaimEvent,
  PreEvictionReclaimOutcome,
  ReclaimEvent,
  StallKind,
  StuckAction,
  StuckEvent,
} from '#agent/model/mitigation-events.ts';
import { humanBytes, humanDuration, preciseBytes } from '#agent/text/human.ts';

interface Line {
  readonly level: 'error' | 'warning' | 'notice' | 'info' | 'debug';
  readonly text: string;
  readonly isFailure?: boolean;
}

const GIVEN_UP: Readonly<Record<Exclude<PreEvictionReclaimOutcome, 'cleared' | 'dry-run'>, string>> = {
  insufficient: 'too little can be reclaimed',
  urgent: 'there is no time for it',
  'max-bytes': 'it would exceed reclaim.maxBytes in this minute',
  'max-duration': 'reclaim.maxDuration has passed',
  cancelled: 'it was cancelled by a reload or a shutdown',
};

const STUCK: Readonly<Record<StuckAction, string>> = {
  relax: 'the node has room for more',
  'no-room': 'the node has no room for more',
  'evict-first': 'the node has no room for more, so its pod moves up the eviction ranking',
  'at-limit': 'memory.max leaves no room to raise it; raise its memory limit',
  release: 'it is no longer throttled, and the eviction thresholds apply',
};

const STALLS: Readonly<Record<StallKind, string>> = {
  'no-cache': 'has no page cache left to give up',
  thrashing: 'reads back what is reclaimed',
  'no-progress': 'makes no progress',
};

export function reclaimLine({ step, pod, requestedBytes, freedBytes, outcome, error }: ReclaimEvent): Line {
  const from = `from ${pod} (reclaim.${step})`;
  const requested = humanBytes(requestedBytes);
  if (outcome === 'wanted') return { level: 'info', text: `would reclaim ${requested} ${from}` };
  if (outcome === 'vanished') return { level: 'debug', text: `cannot reclaim ${from}: the cgroup is gone` };
  if (outcome === 'failed')
    return { level: 'error', isFailure: true, text: `cannot reclaim ${from}: ${error ?? 'unknown error'}` };
  const freed = freedBytes === undefined ? 'an unknown amount' : humanBytes(freedBytes);
  return { level: 'info', text: `reclaimed ${freed} ${from}, ${requested} requested` };
}

export function preEvictionReclaimLine({
  outcome,
  signal,
  pod,
  requestedBytes,
  gainedBytes,
  tookMs,
}: PreEvictionReclaimEvent): Line {
  if (outcome === 'dry-run')
    return {
      level: 'notice',
      text: `reclaim is dry-run only, so the eviction of ${pod} does not wait for it`,
    };
  const verdict =
    outcome === 'cleared'
      ? `reclaim avoided the eviction of ${pod}`
      : `reclaim does not avoid the eviction of ${pod}: ${GIVEN_UP[outcome]}`;
  if (requestedBytes === 0n || gainedBytes === null) return { level: 'notice', text: verdict };
  const change =
    gainedBytes < 0n ? `fell by ${humanBytes(-gainedBytes)}` : `rose by ${humanBytes(gainedBytes)}`;
  return { level: 'notice', text: `${verdict}; ${signal} ${change} in ${humanDuration(tookMs)}` };
}

export function stuckLine({
  pod,
  container,
  highBytes,
  currentBytes,
  stalledMs,
  action,
  cause,
}: StuckEvent): Line {
  const name = container === null ? pod : `${pod}, container ${container},`;
  const usage = `with a memory.current of ${preciseBytes(currentBytes)} under a memory.high of ${preciseBytes(highBytes)}`;
  const lasted = stalledMs < 1000 ? '' : `, and has been stuck for ${humanDuration(stalledMs)}`;
  return {
    level: action === 'relax' ? 'notice' : 'warning',
    text: `${name} ${STALLS[cause]}, ${usage}${lasted}: ${STUCK[action]}`,
  };
}
