import type { OverviewLimit } from '#agent/model/overview.ts';
import type { PageDecision, PageOrigin } from '#agent/model/page.ts';
import { humanBytes } from '#agent/text/human.ts';

export function bytes(amount: OverviewLimit): string {
  if (amount === null) return 'unknown';
  return amount === 'max' || amount === 0 ? String(amount) : humanBytes(BigInt(Math.round(amount)));
}

function isRelative(origin: PageOrigin): boolean {
  return origin.kind === 'trace' && !origin.hasClock;
}

/** In UTC, like `top` and the log, with the date unless it is today; in a trace without a clock, the time since its start. */
export function axisTime(atMs: number, origin: PageOrigin): string {
  const date = new Date(atMs);
  const clock = date.toISOString().slice(-13, -5);
  if (isRelative(origin)) return `${Math.floor(atMs / 3_600_000)}${clock.slice(2)}`;
  const day = date.toUTCString().slice(5, 16);
  return new Date().toUTCString().includes(day) ? clock : `${day.slice(0, 6)} ${clock}`;
}

/** `axisTime` with its time zone. */
export function time(atMs: number, origin: PageOrigin): string {
  return `${axisTime(atMs, origin)}${isRelative(origin) ? '' : ' UTC'}`;
}

/** The time of a decision, or of the first and the last attempt of an eviction. */
export function decisionTime({ atMs, lastAtMs }: PageDecision, origin: PageOrigin): string {
  if (atMs === undefined) return 'time unknown';
  return lastAtMs === undefined
    ? time(atMs, origin)
    : `${axisTime(atMs, origin)} to ${time(lastAtMs, origin)}`;
}

/** When a capture was taken, as far as that is known. */
export function captureTime({ takenAtMs, modifiedAtMs }: Extract<PageOrigin, { kind: 'capture' }>): string {
  const full = (atMs: number): string => `${new Date(atMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
  if (takenAtMs !== undefined) return `taken at ${full(takenAtMs)}`;
  return modifiedAtMs === undefined ? 'time unknown' : `file last written at ${full(modifiedAtMs)}`;
}
