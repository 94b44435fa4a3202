/** RFC 3339 as Kubernetes parses it: any fractional precision, no leap seconds. */
const RFC_3339 =
  /^(\d{4}-\d{2}-(\d{2}))[Tt]((?:[01]\d|2[0-3]):\d{2}:\d{2})(?:\.(\d+))?([Zz]|[+-]\d{2}:\d{2})$/;

const DIGITS_OF_NANOSECONDS = 9;

/** Parses a time such as 2026-03-01T10:00:00.5Z to Unix nanoseconds, dropping finer digits. Undefined if it is invalid. */
export function instantOf(text: string): bigint | undefined {
  const [, date = '', day = '', time = '', fraction = '', zone = ''] = RFC_3339.exec(text) ?? [];
  const ms = Date.parse(`${date}T${time}${zone.toUpperCase()}`);
  if (Number.isNaN(ms) || !isDay(date, Number(day))) return undefined;
  if (fraction === '') return BigInt(ms) * 1_000_000n;
  const nanoseconds = fraction.slice(0, DIGITS_OF_NANOSECONDS).padEnd(DIGITS_OF_NANOSECONDS, '0');
  return BigInt(ms) * 1_000_000n + BigInt(nanoseconds);
}

/** Whether the day exists in its month. Date alone would roll an out-of-range day over into the next month. */
function isDay(date: string, day: number): boolean {
  return day <= 28 || new Date(date).getUTCDate() === day;
}
