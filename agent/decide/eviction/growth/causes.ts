// What the rule of the profile protect looks at: who takes a signal's memory, and how far that is from its floor.
import { atRest } from '../../../../config/eviction/derived.ts';
import { greatest, least } from '../../../../config/numbers/bytes.ts';
import { amountIn } from '../../../../config/numbers/percent.ts';
import type { Signal, Threshold } from '../../../../config/signal.ts';
import type { SignalReading } from '../../../model/node.ts';
import type { Observation } from '../../../model/observation.ts';
import type { Pod } from '../../../model/pod.ts';
import { usableWithReserve } from '../signals/own-pages.ts';
import { requestFor } from '../signals/usage.ts';
import { type GrowthSample, usageOf } from '../state/state.ts';
import { growthOf, type Rise } from './rise.ts';
import { cacheInUseBytes, roomToLimitBytes } from './samples.ts';

/** A rise, and how far it can go on. */
export interface Grower extends Rise {
  /** To its limit or, within its request, to that; undefined: without end. */
  readonly roomBytes: bigint | undefined;
}

/** A pod that makes a substantial part of the fall. Of one beyond its request, only what lies beyond counts as taken. */
export interface Cause extends Grower {
  readonly pod: Pod;
}

export interface Causes {
  readonly beyondRequest: readonly Cause[];
  readonly withinRequest: readonly Cause[];
  /** Empty, or one for all that is outside the pods. */
  readonly outside: readonly Grower[];
  readonly overMs: number;
  readonly fallBytesPerMs: number;
}

/** What a signal has left. */
export interface Headroom {
  readonly leftBytes: bigint;
  /** Both are negative once the signal is below. */
  readonly aboveThresholdBytes: bigint;
  readonly aboveFloorBytes: bigint;
  /** The part of both that pods keep reading within their requests. */
  readonly cacheInUseBytes: bigint;
}

export function causesOf(samples: readonly GrowthSample[], signal: Signal, observation: Observation): Causes {
  const { pods, outside, overMs, fallBytesPerMs } = growthOf(samples, signal);
  const [beyondRequest, withinRequest]: [Cause[], Cause[]] = [[], []];
  for (const pod of observation.pods) {
    const { cgroupUid = '' } = pod;
    const rise = pods.get(cgroupUid);
    if (rise === undefined) continue;
    const heldBytes = samples.at(-1)?.heldBytes.get(cgroupUid) ?? 0n;
    const overBytes = heldBytes - (requestFor(pod, signal, 'nodeqos') ?? 0n);
    const roomBytes = roomToLimitBytes(pod, observation.usage && usageOf(pod, observation.usage));
    if (overBytes > 0n)
      beyondRequest.push({ ...rise, pod, takenBytes: least(rise.takenBytes, overBytes), roomBytes });
    else withinRequest.push({ ...rise, pod, roomBytes: -overBytes });
  }
  const others = outside && { ...outside, takenBytes: outside.grownBytes, roomBytes: undefined };
  return {
    beyondRequest,
    withinRequest,
    outside: others === undefined ? [] : [others],
    overMs,
    fallBytesPerMs,
  };
}

/** `freedBytes` is what the evictions under way will bring back. */
export function headroomOf(
  threshold: Threshold,
  reading: SignalReading,
  samples: readonly GrowthSample[],
  freedBytes = 0n,
): Headroom {
  const leftBytes = usableWithReserve(reading) + greatest(0n, freedBytes);
  return {
    leftBytes,
    aboveThresholdBytes: leftBytes - amountIn(threshold.value, reading.capacity),
    aboveFloorBytes: leftBytes - amountIn(atRest(threshold).value, reading.capacity),
    cacheInUseBytes: cacheInUseBytes(samples, reading),
  };
}
