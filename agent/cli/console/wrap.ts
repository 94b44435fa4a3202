/** The text with every line folded. */
export function fold(text: string, columns: number): string {
  return text
    .split('\n')
    .map((line) => foldLine(line, columns))
    .join('\n');
}

function foldLine(line: string, columns: number): string {
  // Colour codes take no room.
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

/** The start of the last column that leaves a third of the width, else the line's indent plus two. */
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
