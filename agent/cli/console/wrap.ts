import type { Io } from '../../io.ts';

/**
 * Breaks a text into lines of at most `width` characters between words, each line after the first indented by `indent`
 * blanks. A word that is longer than a line stays whole. There is no line feed at the end.
 */
export function wrapText(text: string, width: number, indent = 0): string {
  const margin = ' '.repeat(indent);
  const lines: string[] = [];
  let line = /^ */.exec(text)?.[0] ?? '';
  let isEmpty = true;
  for (const word of text.trim().split(/ +/)) {
    if (!isEmpty && line.length + 1 + word.length > width) {
      lines.push(line);
      line = margin + word;
    } else {
      line += isEmpty ? word : ` ${word}`;
    }
    isEmpty = false;
  }
  return [...lines, line].join('\n');
}

/**
 * An Io that wraps long lines, continuing under the start of their last column (or slightly indented). Warnings appear in
 * order between the lines, each once. A word wider than a line is not broken.
 */
export function foldedIo(io: Io): Io {
  const logged = new Set<string>();
  return {
    out: (text) => {
      io.out(fold(text, io.columns));
    },
    err: (text) => {
      io.err(fold(text, io.columns));
    },
    warn: (message) => {
      if (!logged.has(message)) {
        logged.add(message);
        io.err(fold(`warning: ${message}\n`, io.columns));
      }
    },
    isTerminal: io.isTerminal,
    columns: io.columns,
    env: io.env,
    signal: io.signal,
  };
}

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
