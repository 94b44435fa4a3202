// The text that `status`, `explain` and the web page show for a workload from which the agent reclaims page cache.

import type { ReclaimedFrom, ReclaimReason } from '../model/agent-state.ts';
import { humanBytes, humanDuration } from './human.ts';
import { labelOf } from './unrecognised.ts';

const SHOWN_WORKLOADS = 3;

const REASONS: Readonly<Record<ReclaimReason, string>> = {
  streaming: 'it is streaming through files',
  displacing: 'all large unprotected caches are in use, and it is reading the most',
  'making-room': 'its page cache seems to be idle',
};

/** For example "12Gi in the last 40 s, because it is streaming through files". */
export function reclaimedAmountText({ bytes, overMs, reason, isLeftover }: ReclaimedFrom): string {
  const why = isLeftover
    ? 'that cache was left behind by containers or services that have ended'
    : labelOf(REASONS, reason, 'of ');
  return `${humanBytes(bytes)} in the last ${humanDuration(Math.max(overMs, 1000))}, because ${why}`;
}

export function reclaimedFromText(workloads: readonly ReclaimedFrom[]): string {
  const texts = workloads.slice(0, SHOWN_WORKLOADS).map((one) => {
    const name = one.container === undefined ? (one.pod ?? one.cgroup) : `${one.pod} (${one.container})`;
    return `${name} ${reclaimedAmountText(one)}`;
  });
  const more = workloads.length - texts.length;
  return [...texts, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}
