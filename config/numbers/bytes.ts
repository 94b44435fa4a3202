export const KIB = 1n << 10n;
export const MIB = 1n << 20n;
export const GIB = 1n << 30n;

export function least(first: bigint, ...others: readonly bigint[]): bigint {
  return others.reduce((a, b) => (b < a ? b : a), first);
}

export function greatest(first: bigint, ...others: readonly bigint[]): bigint {
  return others.reduce((a, b) => (b > a ? b : a), first);
}

export function roundedUpTo(bytes: bigint, stepBytes: bigint): bigint {
  return ((bytes + stepBytes - 1n) / stepBytes) * stepBytes;
}

const UNITS = ['Ki', 'Mi', 'Gi', 'Ti', 'Pi', 'Ei'] as const;

/** Formats bytes: 400Mi, 22.1Mi, -1.5Gi, 512 bytes. Rounded to one decimal, which is omitted if it is 0. */
export function humanBytes(bytes: bigint): string {
  if (bytes < 0n) return `-${humanBytes(-bytes)}`;
  if (bytes === 1n) return '1 byte';
  if (bytes < 1024n) return `${bytes} bytes`;
  let unit = 0;
  while (unit < UNITS.length - 1 && tenths(bytes, unit) >= 10240n) unit += 1;
  const rounded = tenths(bytes, unit);
  const fraction = rounded % 10n === 0n ? '' : `.${rounded % 10n}`;
  return `${rounded / 10n}${fraction}${UNITS[unit] ?? ''}`;
}

/**
 * Formats bytes in whole Mi from 100Mi to 10Gi, where a tenth of a Gi would hide differences. Round values such as 1.5Gi stay in
 * Gi.
 */
export function preciseBytes(bytes: bigint): string {
  const mebibytes = (bytes + MIB / 2n) / MIB;
  const isRound = bytes % (GIB / 2n) === 0n;
  return mebibytes >= 100n && mebibytes < 10_240n && !isRound ? `${mebibytes}Mi` : humanBytes(bytes);
}

/** A request, a limit or the value of a cgroup's memory file: 0, 1894Mi, 2Gi, max. */
export function humanLimit(limit: bigint | 'max'): string {
  return limit === 'max' || limit === 0n ? String(limit) : preciseBytes(limit);
}

function tenths(bytes: bigint, unit: number): bigint {
  const size = 1024n ** BigInt(unit + 1);
  return (bytes * 20n + size) / (size * 2n);
}

/** The sum of the known parts; undefined if none is known. */
export function sumOfKnown(parts: readonly (bigint | undefined)[]): bigint | undefined {
  const known = parts.filter((part) => part !== undefined);
  return known.length === 0 ? undefined : known.reduce((sum, part) => sum + part, 0n);
}

/** An amount that is not known counts as 0. */
export function sumOf<T>(items: readonly T[], bytesOf: (item: T) => bigint | undefined): bigint {
  return items.reduce((sum, item) => sum + (bytesOf(item) ?? 0n), 0n);
}

export function magnitude(bytes: bigint): bigint {
  return bytes < 0n ? -bytes : bytes;
}
