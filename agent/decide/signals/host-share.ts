// Tells whether a node that is a container has caused its host's shortage. The nodes of a kind cluster share one host, so a leak
// on one of them looks like a shortage on all.

import type { NestedHostUsage } from '#agent/model/node.ts';
import { least } from '#config/numbers/bytes.ts';
import { NOISE_BYTES, withSample } from './memory-trend.ts';

export interface HostSample extends NestedHostUsage {
  readonly atMs: number;
}

/** How long samples of the host are kept: well over the 5 s that it takes by default to confirm a memory stall. */
const WINDOW_MS = 60_000;
const STEP_MS = 1000;

/** Adds a sample, unless the last one is less than a second old. That bounds their number, since ticks can be 20 ms apart. */
export function withHostSample(samples: readonly HostSample[], now: HostSample): readonly HostSample[] {
  const last = samples.at(-1);
  return last !== undefined && now.atMs - last.atMs < STEP_MS ? samples : withSample(samples, now, WINDOW_MS);
}

/**
 * Whether the host's shortage is caused by processes outside this node. The side that has grown more is to blame. If neither has
 * grown, it is the side that uses more memory.
 */
export function isCausedByOthers(now: NestedHostUsage, earlier: readonly NestedHostUsage[]): boolean {
  const grown = (key: keyof NestedHostUsage): bigint =>
    now[key] - least(now[key], ...earlier.map((one) => one[key]));
  const [ownBytes, othersBytes] = [grown('ownBytes'), grown('othersBytes')];
  const isUnchanged = ownBytes <= NOISE_BYTES && othersBytes <= NOISE_BYTES;
  return isUnchanged ? now.othersBytes > now.ownBytes : othersBytes > ownBytes;
}
