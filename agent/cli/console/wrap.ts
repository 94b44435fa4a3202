/** Wraps every line of the text to `columns`. */
export function wrapLines(text: string, columns: number): string {
  return text
    .split('\n')
    .map((line) => wrapLine(line, columns))
    .join('\n');
}

function wrapLine(line: string, columns: number): string {
  // Colour codes do not count towards the width.
  if (line.replaceAll(/\u001b\[[\d;]*m/g, '').length <= columns) {
    return line;
  }
  const indent = ' '.repeat(hangingIndent(line, columns));
  const lines: string[] = [];
  let rest = line;
  while (rest.length > columns) {
    const start = lines.length === 0 ? indent.length : indent.length + 1;
    const blank = rest.lastIndexOf(' ', columns);
    const at = blank >= start ? blank : rest.indexOf(' ', columns);
    if (at === -1) {
      break;
    }
    lines.push(rest.slice(0, at).trimEnd());
    rest = indent + rest.slice(at).trimStart();
  }
  return [...lines, rest].join('\n');
}

/**
 * The indent for continuation lines: the start of the last table column that leaves a third of the width, or else the line's own
 * indent plus two.
 */
function hangingIndent(line: string, columns: number): number {
  const limit = Math.floor((columns * 2) / 3);
  let indent = (/^ */.exec(line)?.[0].length ?? 0) + 2;
  for (const gap of line.matchAll(/\S( {2,})(?=\S)/g)) {
    const column = gap.index + 1 + (gap[1]?.length ?? 0);
    if (column <= limit) {
      indent = column;
    }
  }
  return indent;
}
