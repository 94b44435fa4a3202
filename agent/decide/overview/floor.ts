// How far a signal is from the floor of its derived threshold, as the rule of the profile protect (growth/rule.ts) counts.
import { least } from '../../../config/numbers/bytes.ts';
import { MINUTE_MS } from '../../../config/numbers/duration.ts';
import type { Signal, Threshold } from '../../../config/signal.ts';
import type { Observation } from '../../model/observation.ts';
import { KUBELET_ENDS_WITHIN_MS } from '../eviction/grace.ts';
import { causesOf, headroomOf } from '../eviction/growth/causes.ts';
import { endsWithin, isGoingOn, LEAST_CACHE_BYTES, SHUTDOWN_MS } from '../eviction/growth/rule.ts';
import type { GrowthSample } from '../eviction/state/state.ts';

export interface Floor {
  readonly floorBytes: number;
  /** How far the threshold is above it. */
  readonly marginBytes: number;
  /** How far the signal is above it, reserve included. */
  readonly aboveFloorBytes: number;
  /** The page cache in use that counts as taken, since a pod is growing beyond its request; otherwise 0. */
  readonly cacheInUseBytes: number;
  /** What such pods may still take, even from that cache. */
  readonly allowanceBytes: number;
}

/** Only an agent has the samples that show who is growing. */
export function floorsOf(
  thresholds: readonly Threshold[],
  observation: Observation,
  samples: readonly GrowthSample[],
): ReadonlyMap<Signal, Floor> {
  return new Map(
    thresholds.flatMap((threshold): readonly (readonly [Signal, Floor])[] => {
      const { signal, basis } = threshold;
      const reading = observation.readings.get(signal);
      if (basis === undefined || reading === undefined) return [];
      const { aboveFloorBytes, aboveThresholdBytes, cacheInUseBytes } = headroomOf(
        threshold,
        reading,
        samples,
      );
      const growing = causesOf(samples, signal, observation).beyondRequest.filter(isGoingOn);
      const takesCache = growing.length > 0 && !endsWithin(growing, aboveFloorBytes - cacheInUseBytes);
      const allowedBytes = least(LEAST_CACHE_BYTES, aboveFloorBytes, cacheInUseBytes);
      const floor = {
        floorBytes: Number(basis.restingBytes),
        marginBytes: Number(aboveFloorBytes - aboveThresholdBytes),
        aboveFloorBytes: Number(aboveFloorBytes),
        cacheInUseBytes: takesCache ? Number(cacheInUseBytes) : 0,
        allowanceBytes: takesCache
          ? Number(growing.reduce((left, one) => left - one.takenBytes, allowedBytes))
          : 0,
      };
      return [[signal, floor]];
    }),
  );
}

/** How much further the signal falls at this rate until the rule acts. A pod that is slow enough goes early, to get its SIGTERM. */
export function fallUntilDue(
  { floorBytes, marginBytes, aboveFloorBytes, cacheInUseBytes, allowanceBytes }: Floor,
  ratePerMinute: number,
): number {
  const bytesPerMs = Math.max(0, -ratePerMinute) / MINUTE_MS;
  const leadBytes = Math.min(marginBytes, bytesPerMs * SHUTDOWN_MS);
  const isSlow = floorBytes + cacheInUseBytes + leadBytes > bytesPerMs * KUBELET_ENDS_WITHIN_MS;
  return Math.max(0, allowanceBytes, aboveFloorBytes - cacheInUseBytes - (isSlow ? leadBytes : 0));
}
