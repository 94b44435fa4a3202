export function median(values: readonly number[]): number | undefined {
  const sorted = values.toSorted((a, b) => a - b);
  const [low, high] = [Math.floor, Math.ceil].map((round) => sorted[round((sorted.length - 1) / 2)]);
  return low === undefined || high === undefined ? undefined : (low + high) / 2;
}

/** `median (worst)`. */
export function spread(
  values: readonly number[],
  worst: (...all: number[]) => number,
  digits: number,
): string {
  const middle = median(values);
  return middle === undefined ? '-' : `${middle.toFixed(digits)} (${worst(...values).toFixed(digits)})`;
}

export function markdownTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows].map((row) => `| ${row.join(' | ')} |`).join('\n');
}
