import { greatest, least, MIB } from '#config/numbers/bytes.ts';

/** The margin for growth is at least 1/40 of the needed memory, so a cgroup that needs 40Gi gets 1Gi more, up to `maxBytes`. */
const MARGIN_DIVISOR = 40n;
const TOLERATED_EXCESS_BYTES = 64n * MIB;

/** The memory that a usage-based memory.low has to cover. */
export interface Demand {
  readonly neededBytes: bigint;
  /** The margin for growth until the next reading. */
  readonly slackBytes: bigint;
  readonly maxBytes?: bigint;
}

/**
 * A memory.low that covers the needed memory plus a margin for growth. To keep writes rare, the current value stays until half of
 * the margin is used up, or the value is far too high.
 */
export function withSlack({ neededBytes, slackBytes, maxBytes }: Demand, currentBytes: bigint): bigint {
  const marginBytes = neededBytes / MARGIN_DIVISOR;
  const bounded = (bytes: bigint): bigint => least(bytes, maxBytes ?? bytes);
  const targetBytes = bounded(neededBytes + greatest(slackBytes, marginBytes));
  const lowestBytes = (neededBytes + targetBytes) / 2n;
  const highestBytes = bounded(targetBytes + greatest(TOLERATED_EXCESS_BYTES, marginBytes));
  return currentBytes >= lowestBytes && currentBytes <= highestBytes ? currentBytes : targetBytes;
}
