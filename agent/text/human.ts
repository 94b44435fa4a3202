export { humanBytes, humanLimit, preciseBytes } from '#config/numbers/bytes.ts';

/** Formats a duration: 250 ms, 1.5 s, 45 s, 12 min, 5 h. Truncated, so it never overstates. */
export function humanDuration(ms: number): string {
  const seconds = ms / 1000;
  if (seconds < 1) return `${Math.floor(ms)} ms`;
  if (seconds < 10) return `${Math.floor(seconds * 10) / 10} s`;
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return `${Math.floor(seconds / 3600)} h`;
}

/** A count with its noun: 1 process, 2 processes. */
export function counted(count: bigint, one: string, many: string): string {
  return `${count} ${count === 1n ? one : many}`;
}

const ORDINALS = [
  'first',
  'second',
  'third',
  'fourth',
  'fifth',
  'sixth',
  'seventh',
  'eighth',
  'ninth',
  'tenth',
] as const;

/** A 1-based ordinal: first to tenth, then 11th, 21st, 102nd. */
export function ordinal(place: number): string {
  const word = ORDINALS[place - 1];
  if (word !== undefined) return word;
  const teens = place % 100;
  if (teens >= 11 && teens <= 13) return `${place}th`;
  return `${place}${(['th', 'st', 'nd', 'rd'] as const)[place % 10] ?? 'th'}`;
}
