/**
 * Why a workload is asked for page cache. `streaming`: it does not come back for what it has read. `displacing`: it brings in
 * more than any other, and another one is rereading its cache. `making-room`: another workload is warming up.
 */
export const RECLAIM_REASONS = ['streaming', 'displacing', 'making-room'] as const;
export type ReclaimReason = (typeof RECLAIM_REASONS)[number];

/** A container or service that has been made to give up page cache within the last minute. */
export interface ReclaimedWorkload {
  readonly cgroup: string;
  /** What it has given in the last `overMs`. */
  readonly bytes: bigint;
  readonly overMs: number;
  /** The reason for the latest request. */
  readonly reason: ReclaimReason;
}
