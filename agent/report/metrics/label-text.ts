const SPECIAL = /[\\"\n]/g;
const escaped = (character: string): string => (character === '\n' ? '\\n' : `\\${character}`);

/** Labels in the text format of Prometheus, without the braces. */
export function labelText(labels: Readonly<Record<string, string>>): string {
  return Object.keys(labels)
    .map((name) => `${name}="${labels[name]?.replace(SPECIAL, escaped) ?? ''}"`)
    .join(',');
}
