// Matches a container's rereads with the reclaim that came before them. The kernel only counts both, so each reclaim is booked to a
// cause, and rereads draw on those balances. Reclaim takes the oldest pages first, so the latest loss is the most likely to be missed.

import {
  type Balance,
  REREAD_CAUSES,
  type RereadCause,
  type RereadMinute,
  type Rereads,
  type Turnover,
} from '#agent/model/rereads.ts';
import { byNumber, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { least, sumOf } from '#config/numbers/bytes.ts';
import { HOUR_MS, MINUTE_MS } from '#config/numbers/duration.ts';
import { LEAST_REREAD_BYTES } from './cause.ts';

/** Rereads count as recent for this long. */
const RECENT_MS = 10 * MINUTE_MS;
export const BALANCE_KEPT_MS = 24 * HOUR_MS;
/** A container under constant reclaim would otherwise add a balance with every sample. */
const MAX_BALANCES = 32;

/** Books the reclaim, and then charges the rereads to the newest balances. Rereads beyond all balances get no cause. */
export function nextRereads(
  before: Rereads | undefined,
  { reclaimed, rereadBytes, atMs }: Turnover,
): Rereads | undefined {
  if (reclaimed.length === 0 && (before === undefined || rereadBytes <= 0n)) return before;
  const booked = [...openBalances(before, atMs), ...reclaimed.map((one) => ({ ...one, atMs }))];
  const [bytes, minutes] = [{ ...before?.bytes }, { ...before?.minutes }];
  const balances: Balance[] = [];
  let leftBytes = rereadBytes;
  for (const balance of booked.toReversed()) {
    const { cause } = balance;
    const drawnBytes = leftBytes > 0n ? least(leftBytes, balance.bytes) : 0n;
    if (drawnBytes < balance.bytes) balances.unshift({ ...balance, bytes: balance.bytes - drawnBytes });
    if (drawnBytes === 0n) continue;
    leftBytes -= drawnBytes;
    bytes[cause] = (bytes[cause] ?? 0n) + drawnBytes;
    minutes[cause] = withRereads(recentMinutes(minutes[cause], atMs), drawnBytes, atMs);
  }
  return { balances: compacted(balances), bytes, minutes };
}

/** Merges the balances of one cause that are closest in time. The sum keeps the earlier time, so nothing is kept for over a day. */
function compacted(balances: readonly Balance[]): readonly Balance[] {
  if (balances.length <= MAX_BALANCES) return balances;
  const [closest] = balances
    .flatMap((later, index) => {
      const earlier = balances.slice(0, index).findLast(({ cause }) => cause === later.cause);
      return earlier === undefined ? [] : { earlier, later };
    })
    .sort(byNumber(({ earlier, later }) => later.atMs - earlier.atMs));
  if (closest === undefined) return balances;
  const { earlier, later } = closest;
  return compacted(
    balances
      .filter((one) => one !== later)
      .map((one) => (one === earlier ? { ...one, bytes: one.bytes + later.bytes } : one)),
  );
}

function openBalances(rereads: Rereads | undefined, nowMs: number): readonly Balance[] {
  return (rereads?.balances ?? []).filter(({ atMs }) => nowMs - atMs < BALANCE_KEPT_MS);
}

function withRereads(minutes: readonly RereadMinute[], bytes: bigint, atMs: number): readonly RereadMinute[] {
  const last = minutes.at(-1);
  const isSameMinute =
    last !== undefined && Math.floor(last.lastAtMs / MINUTE_MS) === Math.floor(atMs / MINUTE_MS);
  return isSameMinute
    ? [...minutes.slice(0, -1), { bytes: last.bytes + bytes, lastAtMs: atMs }]
    : [...minutes, { bytes, lastAtMs: atMs }];
}

function recentMinutes(minutes: readonly RereadMinute[] | undefined, nowMs: number): readonly RereadMinute[] {
  return (minutes ?? []).filter(({ lastAtMs }) => nowMs - lastAtMs < RECENT_MS);
}

/** Forgets everything but the totals, which are counters. */
export function onlyTotals(rereads: Rereads | undefined): Rereads | undefined {
  return rereads && { bytes: rereads.bytes };
}

/** What a container has reread for this cause in the last ten minutes. */
export function recentRereadBytes(rereads: Rereads | undefined, cause: RereadCause, nowMs: number): bigint {
  return sumOf(recentMinutes(rereads?.minutes?.[cause], nowMs), ({ bytes }) => bytes);
}

/** What a container has lost to this cause, after `sinceMs` if that is given, and not reread yet. */
export function balanceBytes(
  rereads: Rereads | undefined,
  cause: RereadCause,
  nowMs: number,
  sinceMs = -Infinity,
): bigint {
  return sumOf(openBalances(rereads, nowMs), (one) =>
    one.cause === cause && one.atMs > sinceMs ? one.bytes : 0n,
  );
}

/** The cause that the views name: that of the latest rereads, unless those were only a few pages. Of several, the largest. */
export function latestCause({ minutes = {} }: Pick<Rereads, 'minutes'> = {}): RereadCause | undefined {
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
