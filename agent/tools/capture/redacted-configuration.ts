import {
  CST,
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  parseDocument,
  type Scalar,
  visit,
} from 'yaml';
import { readFirstDocument } from '#config/text/document.ts';
import type { KeyPath } from '#config/text/position.ts';
import { type FieldRules, withoutUrlSecrets } from './secret-fields.ts';

/** A range of a text and its replacement. */
interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/**
 * Redacts everything that `rules` do not keep: other values, comments, anchor names, tags and further documents. Edits in
 * place, so that lines and columns in messages match the node's file. Returns undefined for invalid YAML, in which secrets
 * cannot be identified.
 */
export function redactedConfiguration(text: string, rules: FieldRules): string | undefined {
  const reading = readFirstDocument({ file: '', text });
  if ('diagnostic' in reading) return undefined;
  const document = parseDocument(text, {
    schema: 'failsafe',
    uniqueKeys: false,
    resolveKnownTags: false,
    logLevel: 'silent',
  });
  const own = text.slice(0, document.range[2]);
  const redacted = edited(own, [...scalarEdits(document, own, rules), ...decorationEdits(own)]);
  if (reading.nextDocumentAt === undefined) return redacted;
  // Keep the next document on its original line, since the warning about it names that line.
  return `${redacted}${'\n'.repeat(Math.max(0, reading.nextDocumentAt.line - redacted.split('\n').length))}--- redacted\n`;
}

function scalarEdits(document: Document, source: string, rules: FieldRules): readonly Edit[] {
  const kept = keptScalars(document, rules);
  const keyName = numbering();
  const edits: Edit[] = [];
  visit(document, {
    Scalar: (role, scalar) => {
      const [start, end] = scalar.range ?? [0, 0];
      const value = String(scalar.value);
      if (kept.has(scalar)) {
        const clean = withoutUrlSecrets(value);
        if (clean !== value) edits.push({ start, end, text: JSON.stringify(clean) });
      } else if (!/^(?:|~|null|true|false|<<|""|'')$/i.test(source.slice(start, end))) {
        const maxLength = endsLine(source, end) ? Infinity : end - start;
        edits.push({
          start,
          end,
          text: role === 'key' ? `"${keyName(value)}"` : placeholder(scalar, maxLength),
        });
      }
    },
  });
  return edits;
}

/** The keys and values that nodeqos reads, following aliases and merge keys. */
function keptScalars(document: Document, rules: FieldRules): ReadonlySet<unknown> {
  const kept = new Set<unknown>();
  const resolved = (node: unknown): unknown => (isAlias(node) ? node.resolve(document) : node);
  const walkPair = (key: unknown, value: unknown, path: KeyPath): void => {
    const name = isScalar(key) ? String(key.value) : '';
    if (rules.keepsKeysOf(path)) kept.add(key);
    if (name === '<<') for (const map of isSeq(value) ? value.items : [value]) walk(resolved(map), path);
    else walk(value, [...path, name]);
  };
  const walk = (node: unknown, path: KeyPath): void => {
    if (isMap(node)) for (const { key, value } of node.items) walkPair(resolved(key), resolved(value), path);
    else if (isSeq(node))
      for (const [index, item] of node.items.entries()) walk(resolved(item), [...path, index]);
    else if (isScalar(node) && rules.keepsValue(path, String(node.value))) kept.add(node);
  };
  walk(document.contents, []);
  return kept;
}

/**
 * A replacement that is valid under the scalar's tag and no longer than `maxLength`, so that the rest of the line keeps its
 * columns.
 */
function placeholder({ tag = '' }: Scalar, maxLength: number): string {
  if (/:(?:int|float)$/.test(tag)) return '0';
  if (tag.endsWith(':bool')) return 'no';
  return ['"redacted"', '""'].find(({ length }) => length <= maxLength) ?? 'x';
}

/** Redacts comments, anchors and tags: an unquoted password that starts with & or ! parses as an anchor or a tag. */
function decorationEdits(source: string): readonly Edit[] {
  const anchorName = numbering();
  const edits: Edit[] = [];
  let start = 0;
  let isScalarNext = false;
  for (const lexeme of new Lexer().lex(source)) {
    const type: string | null = isScalarNext ? null : CST.tokenType(lexeme);
    isScalarNext = type === 'scalar';
    // Skip the lexer's own markers, which are not in the text.
    if ([CST.SCALAR, CST.DOCUMENT, CST.FLOW_END].includes(lexeme)) continue;
    const end = start + lexeme.length;
    if (type === 'comment') edits.push({ start, end, text: '#' });
    if (type === 'anchor' || type === 'alias')
      edits.push({ start, end, text: lexeme.charAt(0) + anchorName(lexeme.slice(1)) });
    if (type === 'tag' && !/^!!(?:str|int|float|bool|null|map|seq)$/.test(lexeme))
      edits.push({ start, end, text: '!' });
    start = end;
  }
  return edits;
}

/** Returns a function that replaces names with numbers. Equal names get the same number. */
function numbering(): (name: string) => string {
  const numbers = new Map<string, number>();
  return (name) => {
    const number = numbers.get(name) ?? numbers.size + 1;
    numbers.set(name, number);
    return String(number);
  };
}

/** Applies the edits. It preserves line breaks, and the width of any range that more text follows on the same line. */
function edited(source: string, edits: readonly Edit[]): string {
  let result = '';
  let done = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start)) {
    // Skip a comment in the header of a block scalar: it was already replaced with the scalar.
    if (start < done) continue;
    const lines = source.slice(start, end).split('\n');
    const blank = lines.map((line, index) => {
      const width = index < lines.length - 1 || endsLine(source, end) ? 0 : line.length;
      return (index === 0 ? text : '').padEnd(width);
    });
    result += source.slice(done, start) + blank.join('\n');
    done = end;
  }
  return result + source.slice(done);
}

/** Whether no key can follow `offset` on its line. If so, no message can refer to a later column, and the width may change. */
function endsLine(source: string, offset: number): boolean {
  const rest = /[^:\n#]*(?:\n|(?<=\s)#|$)/y;
  rest.lastIndex = offset;
  return source[offset - 1] === '\n' || rest.test(source);
}
