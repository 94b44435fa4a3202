import type { OverviewLimit } from '../model/overview.ts';
import type { PageOrigin } from '../model/page.ts';
import { humanBytes } from '../text/human.ts';

export function bytes(amount: OverviewLimit): string {
  if (amount === null) return 'unknown';
  return amount === 'max' || amount === 0 ? String(amount) : humanBytes(BigInt(Math.round(amount)));
}

/** The viewer's local time, with the date unless it is today; in a trace, the time since its start. */
export function time(atMs: number, origin: PageOrigin): string {
  const date = new Date(atMs);
  if (origin.kind === 'trace') return `${Math.floor(atMs / 3_600_000)}:${date.toISOString().slice(-10, -5)}`;
  const clock = date.toTimeString().slice(0, 8);
  const day = date.toDateString();
  return day === new Date().toDateString() ? clock : `${day.slice(4, 10)} ${clock}`;
}
