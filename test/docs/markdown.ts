/** As much Markdown as the documentation's tests read and write. */
import { readdirSync, readFileSync } from 'node:fs';

export interface Page {
  readonly path: string;
  readonly text: string;
}

const FENCED_BLOCK = /^```.*?^```$/gms;

/** Every Markdown file of the project. */
export function readPages(): readonly Page[] {
  const nested = ['docs', 'systemd', 'test'].flatMap((directory) =>
    readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => `${directory}/${name}`),
  );
  return [...readdirSync('.'), ...nested]
    .filter((path) => path.endsWith('.md') && !path.includes('/node_modules/'))
    .toSorted()
    .map((path) => ({ path, text: readFileSync(path, 'utf8') }));
}

/** The first group of every match. */
export function captures(text: string, pattern: RegExp): readonly string[] {
  return [...text.matchAll(pattern)].map(([, group = '']) => group);
}

/** The targets of links within the repository. */
export function localLinks(text: string): readonly string[] {
  return captures(text.replace(FENCED_BLOCK, ''), /\]\(([^)]+)\)/g).filter((link) => !/^[a-z]+:/.test(link));
}

/** The anchors that GitHub gives the headings. */
export function anchors(text: string): readonly string[] {
  return captures(text.replace(FENCED_BLOCK, ''), /^#+ (.+)$/gm).map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
}

/** Inline code, and the lines of indented code blocks without their shell comments. */
export function codeSnippets(text: string): readonly string[] {
  const unfenced = text.replace(FENCED_BLOCK, '');
  const lines = captures(unfenced, /^ {4}(\S.*)$/gm).map((line) => line.replace(/(^| +)# .*/, ''));
  return [...captures(unfenced, /`([^`]+)`/g), ...lines];
}

export function codeList(names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(', ');
}

/** Plain text that renders as it is. */
export function escaped(text: string): string {
  return text.replace(/[*<]/g, '\\$&');
}

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}
