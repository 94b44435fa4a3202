export const KIB = 1n << 10n;
export const MIB = 1n << 20n;
export const GIB = 1n << 30n;

export function least(first: bigint, ...others: readonly bigint[]): bigint {
  return others.reduce((a, b) => (b < a ? b : a), first);
}

export function greatest(first: bigint, ...others: readonly bigint[]): bigint {
  return others.reduce((a, b) => (b > a ? b : a), first);
}
