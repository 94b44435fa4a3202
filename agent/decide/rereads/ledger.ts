// Matches a container's rereads with the reclaim that came before them. The kernel only counts the two separately. So each reclaim
// is recorded with its cause as a balance (bytes lost and not yet reread), and rereads are subtracted from those balances. The
// newest balance is used first: reclaim takes the oldest pages first, so the latest loss is the most likely to be reread.

import {
  type CacheTurnover,
  type LossCircumstances,
  REREAD_CAUSES,
  type ReclaimBalance,
  type RereadCause,
  type RereadLedger,
  type RereadMinute,
} from '#agent/model/rereads.ts';
import { byNumber, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { least, sumOf } from '#config/numbers/bytes.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import { LEAST_REREAD_BYTES } from './cause.ts';

/** Rereads count as recent for this long. */
export const RECENT_MS = 10 * MINUTE_MS;
export const BALANCE_KEPT_MS = 24 * HOUR_MS;
/** A cap, since a container under constant reclaim adds a balance with every sample. */
const MAX_BALANCES = 32;

/**
 * Records the reclaim as balances, and then subtracts the rereads from the newest ones. Rereads beyond all balances get no cause.
 */
export function nextRereads(
  before: RereadLedger | undefined,
  { reclaimed, rereadBytes, atMs }: CacheTurnover,
): RereadLedger | undefined {
  if (reclaimed.length === 0 && (before === undefined || rereadBytes <= 0n)) return before;
  const attributed = [...openBalances(before, atMs), ...reclaimed.map((one) => ({ ...one, atMs }))];
  const [bytes, minutes] = [{ ...before?.bytes }, { ...before?.minutes }];
  const balances: ReclaimBalance[] = [];
  let leftBytes = rereadBytes;
  for (const balance of attributed.toReversed()) {
    const { cause } = balance;
    const drawnBytes = leftBytes > 0n ? least(leftBytes, balance.bytes) : 0n;
    if (drawnBytes < balance.bytes) balances.unshift({ ...balance, bytes: balance.bytes - drawnBytes });
    if (drawnBytes === 0n) continue;
    leftBytes -= drawnBytes;
    bytes[cause] = (bytes[cause] ?? 0n) + drawnBytes;
    minutes[cause] = withRereads(
      recentMinutes(minutes[cause], atMs),
      { ...balance, bytes: drawnBytes },
      atMs,
    );
  }
  return { balances: compacted(balances), bytes, minutes };
}

/** Merges the balances of one cause that are closest in time. The sum keeps the earlier time, so nothing is kept for over a day. */
function compacted(balances: readonly ReclaimBalance[]): readonly ReclaimBalance[] {
  if (balances.length <= MAX_BALANCES) return balances;
  const [closest] = balances
    .flatMap((later, index) => {
      const earlier = balances.slice(0, index).findLast(({ cause }) => cause === later.cause);
      return earlier === undefined ? [] : { earlier, later };
    })
    .sort(byNumber(({ earlier, later }) => later.atMs - earlier.atMs));
  if (closest === undefined) return balances;
  const { earlier, later } = closest;
  const merged = { ...larger(earlier, later), atMs: earlier.atMs, bytes: earlier.bytes + later.bytes };
  return compacted(balances.filter((one) => one !== later).map((one) => (one === earlier ? merged : one)));
}

function larger(one: ReclaimBalance, other: ReclaimBalance): ReclaimBalance {
  return other.bytes > one.bytes ? other : one;
}

function openBalances(rereads: RereadLedger | undefined, nowMs: number): readonly ReclaimBalance[] {
  return (rereads?.balances ?? []).filter(({ atMs }) => nowMs - atMs < BALANCE_KEPT_MS);
}

function withRereads(
  minutes: readonly RereadMinute[],
  drawn: ReclaimBalance,
  atMs: number,
): readonly RereadMinute[] {
  const last = minutes.at(-1);
  const isSameMinute =
    last !== undefined && Math.floor(last.lastAtMs / MINUTE_MS) === Math.floor(atMs / MINUTE_MS);
  const source = drawn.loss === undefined ? undefined : drawn;
  if (!isSameMinute) return [...minutes, { bytes: drawn.bytes, lastAtMs: atMs, source }];
  const largest = source && last.source ? larger(last.source, source) : (last.source ?? source);
  return [...minutes.slice(0, -1), { bytes: last.bytes + drawn.bytes, lastAtMs: atMs, source: largest }];
}

function recentMinutes(minutes: readonly RereadMinute[] | undefined, nowMs: number): readonly RereadMinute[] {
  return (minutes ?? []).filter(({ lastAtMs }) => nowMs - lastAtMs < RECENT_MS);
}

/** Forgets everything but the totals, which are counters. */
export function onlyTotals(rereads: RereadLedger | undefined): RereadLedger | undefined {
  return rereads && { bytes: rereads.bytes };
}

/** The bytes that a container has reread for this cause in the last ten minutes. */
export function recentRereadBytes(
  rereads: RereadLedger | undefined,
  cause: RereadCause,
  nowMs: number,
): bigint {
  return sumOf(recentMinutes(rereads?.minutes?.[cause], nowMs), ({ bytes }) => bytes);
}

/** The bytes that a container has lost to this cause, after `sinceMs` if that is given, and has not reread yet. */
export function balanceBytes(
  rereads: RereadLedger | undefined,
  cause: RereadCause,
  nowMs: number,
  sinceMs = -Infinity,
): bigint {
  return sumOf(openBalances(rereads, nowMs), (one) =>
    one.cause === cause && one.atMs > sinceMs ? one.bytes : 0n,
  );
}

/**
 * The time and likely cause of most of a container's loss within its request. Picks the cause with the most bytes, and then its
 * largest entry. The loss consists of the recent rereads and the balances from after `sinceMs`.
 */
export function mainLoss(
  rereads: RereadLedger | undefined,
  nowMs: number,
  sinceMs = -Infinity,
): LossCircumstances | undefined {
  const parts = [
    ...recentMinutes(rereads?.minutes?.['within-request'], nowMs).map(({ source, bytes }) => ({
      loss: source?.loss,
      bytes,
    })),
    ...openBalances(rereads, nowMs).filter(({ atMs }) => atMs > sinceMs),
  ].filter(({ loss }) => loss !== undefined);
  const bytesOfCause = (code: string | undefined): bigint =>
    sumOf(parts, ({ loss, bytes }) => (loss?.cause.code === code ? bytes : 0n));
  return parts.sort(
    orderedBy(
      byNumber(({ loss }) => -bytesOfCause(loss?.cause.code)),
      byNumber(({ bytes }) => -bytes),
    ),
  )[0]?.loss;
}

/**
 * The cause to show for a container: the cause of its latest rereads, unless those were only a few pages. Ties go to the cause
 * with more bytes.
 */
export function latestCause({ minutes = {} }: Pick<RereadLedger, 'minutes'> = {}): RereadCause | undefined {
  const all = REREAD_CAUSES.flatMap((cause) => {
    const own = minutes[cause] ?? [];
    const lastAtMs = own.at(-1)?.lastAtMs;
    return lastAtMs === undefined ? [] : { cause, lastAtMs, bytes: sumOf(own, ({ bytes }) => bytes) };
  });
  return all.sort(
    orderedBy(
      whereFirst(({ bytes }) => bytes >= LEAST_REREAD_BYTES),
      byNumber(({ lastAtMs }) => -lastAtMs),
      byNumber(({ bytes }) => -bytes),
    ),
  )[0]?.cause;
}
