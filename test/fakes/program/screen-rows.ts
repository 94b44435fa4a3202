/** The rows that a text takes on a terminal of 80 columns. */
export function screenRows(text: string): number {
  const lines = text.trimEnd().split('\n');
  return lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / 80)), 0);
}
