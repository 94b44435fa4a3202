/** Escapes text for man(7), so that nothing is read as a request and hyphens can be pasted into a shell. */
export function roffText(text: string): string {
  const escaped = text.replaceAll('\\', '\\e').replaceAll('-', '\\-').replaceAll('"', '\\(dq');
  return escaped.replaceAll("'", '\\(aq').replaceAll(/^\./gm, '\\&.');
}

/** A tagged paragraph; both arguments are already roff. */
export function taggedParagraph(tag: string, body: string): string {
  return `.TP\n${tag}\n${body}\n`;
}

/** The title line of a man page: the TH macro of man(7). */
export function titleLine(name: string, section: number, { date, version }: ManPageEdition): string {
  return `.TH "${roffText(name)}" "${section}" "${date}" "nodeqos ${version}" "nodeqos"\n`;
}

/** The version and date (such as 2026-11-30) of the pages. */
export interface ManPageEdition {
  readonly date: string;
  readonly version: string;
}
