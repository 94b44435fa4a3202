// What `status`, `explain` and the page say about a workload that is made to give up page cache.

import type { ReclaimedFrom, ReclaimReason } from '../model/agent-state.ts';
import { humanBytes, humanDuration } from './human.ts';

const SHOWN_WORKLOADS = 3;

const REASONS: Readonly<Record<ReclaimReason, string>> = {
  streaming: 'it is streaming through files',
  displacing: 'it is pushing out page cache that others use',
  'making-room': 'another workload needs the room',
};

/** For example "12Gi in the last 40 s, because it is streaming through files". */
export function reclaimedAmountText({ bytes, overMs, reason }: ReclaimedFrom): string {
  return `${humanBytes(bytes)} in the last ${humanDuration(Math.max(overMs, 1000))}, because ${REASONS[reason]}`;
}

export function reclaimedFromText(workloads: readonly ReclaimedFrom[]): string {
  const texts = workloads.slice(0, SHOWN_WORKLOADS).map((one) => {
    const name = one.pod === undefined ? one.cgroup : `${one.pod} (${one.container ?? one.cgroup})`;
    return `${name} ${reclaimedAmountText(one)}`;
  });
  const more = workloads.length - texts.length;
  return [...texts, ...(more > 0 ? [`and ${more} more`] : [])].join('; ');
}
