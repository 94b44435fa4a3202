import { isCriticalPriority } from '#agent/decide/pods/pod.ts';
import type { OverviewCgroup, OverviewLimit, Severity } from '#agent/model/overview.ts';
import { humanBytes } from '#agent/text/human.ts';
import type { Style } from './lines.ts';

export const UNKNOWN = '-';

export const SEVERITY_COLOURS: Readonly<Record<Severity, Style>> = {
  ok: 'green',
  near: 'yellow',
  met: 'red',
};

/** Formats bytes briefly enough for a column, like 853Mi, 22.1Mi, 1.1Gi, 512B or 0. */
export function bytesText(amount: OverviewLimit): string {
  if (typeof amount !== 'number') return amount ?? UNKNOWN;
  if (amount === 0) return '0';
  return humanBytes(BigInt(Math.round(amount)))
    .replace(/ bytes?/, 'B')
    .replace(/\d{3,}\.\d/, (digits) => String(Math.round(Number(digits))));
}

/** Formats a count like 99999, 120k or 34M. */
export function countText(count: number | null): string {
  if (count === null) return UNKNOWN;
  if (String(count).length <= 5) return String(count);
  return Math.abs(count) < 1e7 ? `${Math.round(count / 1e3)}k` : `${Math.round(count / 1e6)}M`;
}

export function signedBytesText(amount: number | null): string {
  return amount !== null && amount > 0 ? `+${bytesText(amount)}` : bytesText(amount);
}

/** Formats a priority. It is never abbreviated, since 100k or 2000M would look like a size. */
export function priorityText(priority: number): string {
  return isCriticalPriority(priority) ? 'system' : String(priority);
}

/** The greater of the effective memory.min and the effective memory.low. */
export function protectionOf(cgroup: OverviewCgroup | null): OverviewLimit {
  return cgroup && greater(cgroup.effectiveMinBytes, cgroup.effectiveLowBytes);
}

function greater(a: number | null, b: number | null): number | null {
  return a === null || b === null ? null : Math.max(a, b);
}

/** Formats the time of day in UTC, like the log. */
export function timeText(wallMs: number): string {
  return new Date(wallMs).toISOString().slice(-13, -5);
}
