import { atRest } from '../../../config/eviction/derived.ts';
import { least, MIB } from '../../../config/numbers/bytes.ts';
import type { Threshold } from '../../../config/signal.ts';
import type { Readings, SignalReading } from '../../model/node.ts';
import { usable, usableWithReserve } from '../eviction/signals/own-pages.ts';
import { marginsBytes } from '../reclaim/amounts.ts';

/** Never handed out, whatever the thresholds are: the kubelet's default for memory.available. */
const RESERVE_BYTES = 100n * MIB;

/**
 * What pods can take before nodeqos or the kubelet beside it would evict for memory, each by its own number. Without a
 * reading of memory.available there is none.
 */
export function roomBytes(
  readings: Readings,
  thresholds: { readonly own: readonly Threshold[]; readonly kubelet: readonly Threshold[] },
): bigint {
  const reading = readings.get('memory.available');
  if (reading === undefined) return 0n;
  // The kubelet's number ignores the limit of a node that is a container.
  const underLimitBytes =
    reading.limitBytes === undefined || reading.isHonest === true ? undefined : reading.honestBytes;
  // A hard threshold is only confirmed once the reserve is spent too.
  const ofType = (type: Threshold['type'], amount: (reading: SignalReading) => bigint): readonly bigint[] =>
    marginsBytes(thresholds.own.filter((threshold) => threshold.type === type).map(atRest), readings, amount);
  return least(
    usableWithReserve(reading) - RESERVE_BYTES,
    ...(underLimitBytes === undefined ? [] : [underLimitBytes - RESERVE_BYTES]),
    ...ofType('hard', usableWithReserve),
    ...ofType('soft', usable),
    ...marginsBytes(thresholds.kubelet, readings, ({ available }) => available),
  );
}
