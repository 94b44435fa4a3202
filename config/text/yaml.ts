import {
  Composer,
  type CST,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  type Node,
  Parser,
  type YAMLError,
} from 'yaml';
import type { Diagnostic, TextFile } from '../diagnostic.ts';
import { asList, asRecord, type PlainValue } from './plain-value.ts';
import {
  DEEPEST_LEVEL,
  type KeyPath,
  positionAt,
  type StructuredDocument,
  TOO_DEEP,
  withoutPositions,
} from './position.ts';
import { type ListPieces, type Piece, splitDocuments, splitItems } from './yaml-split.ts';
import { keyText, YamlProblem, YamlWalk } from './yaml-walk.ts';

type Reading = { readonly documents: readonly StructuredDocument[] } | { readonly diagnostic: Diagnostic };

/**
 * Above this a text is read in pieces, since its syntax tree takes a hundred times its size; positions are not kept then.
 */
const LARGEST_WHOLE = 2 * 1024 * 1024;
const LARGEST_PIECE = 8 * 1024 * 1024;
/** How much of an oversized piece is parsed, to see whether the error should blame its nesting rather than its size. */
const DEPTH_SAMPLE = 1024 * 1024;
/** A loose limit for the parser. YamlWalk enforces the exact depth later, and can report the position. */
const DEEPEST_PARSER_STACK = 2 * DEEPEST_LEVEL;

/**
 * Reads the documents of a YAML text as the kubelet does (sigs.k8s.io/yaml over go-yaml v2): YAML 1.1 scalars, merge keys
 * in document order, and the last of duplicate keys wins. Aliases that would multiply the document are rejected.
 */
export function readYamlDocuments(input: TextFile): Reading {
  if (input.text.length <= LARGEST_WHOLE || input.text.startsWith('%')) {
    return readPiece(input.file, { text: input.text, linesBefore: 0 });
  }
  const documents: StructuredDocument[] = [];
  let parsed = 0;
  const read = (piece: Piece): Reading => {
    const reading = readPiece(input.file, piece);
    parsed += piece.text.length;
    input.onProgress?.(parsed / input.text.length);
    return reading;
  };
  for (const piece of splitDocuments(input.text)) {
    const list = piece.text.length > LARGEST_WHOLE ? splitItems(piece) : undefined;
    const reading = list === undefined ? read(piece) : readList(list, read);
    if ('diagnostic' in reading) return reading;
    documents.push(...reading.documents.map(({ value }) => withoutPositions(value)));
  }
  return { documents };
}

function readList({ frame, groups }: ListPieces, read: (piece: Piece) => Reading): Reading {
  const around = read(frame);
  if ('diagnostic' in around) return around;
  const items: PlainValue[] = [];
  for (const group of groups) {
    const reading = read(group);
    if ('diagnostic' in reading) return reading;
    for (const item of asList(reading.documents[0]?.value) ?? []) items.push(item);
  }
  const record = asRecord(around.documents[0]?.value) ?? {};
  return { documents: [withoutPositions({ ...record, items })] };
}

function readPiece(file: string, { text, linesBefore }: Piece): Reading {
  if (text.length > LARGEST_PIECE) {
    const message =
      syntaxTree(text.slice(0, DEPTH_SAMPLE)) === undefined
        ? TOO_DEEP
        : 'contains a YAML document that exceeds 8 MB and is not a List; convert it to JSON';
    return { diagnostic: { file, line: linesBefore + 1, column: 1, path: '', message } };
  }
  const reading = readWhole({ file, text });
  if (!('diagnostic' in reading) || reading.diagnostic.line === undefined) return reading;
  return { diagnostic: { ...reading.diagnostic, line: reading.diagnostic.line + linesBefore } };
}

function readWhole(input: TextFile): Reading {
  const tokens = syntaxTree(input.text);
  if (tokens === undefined) return { diagnostic: { file: input.file, path: '', message: TOO_DEEP } };
  const composer = new Composer({
    schema: 'failsafe',
    uniqueKeys: false,
    prettyErrors: false,
    resolveKnownTags: false,
    logLevel: 'error',
  });
  const documents: StructuredDocument[] = [];
  for (const node of composer.compose(tokens)) {
    const [error] = node.errors;
    if (error !== undefined) return { diagnostic: syntaxDiagnostic(input, error) };
    const document = yamlDocument(node.contents, input.text);
    if (document instanceof YamlProblem) {
      const message = document.message;
      return {
        diagnostic: { file: input.file, ...positionAt(input.text, document.offset), path: '', message },
      };
    }
    documents.push(document);
  }
  return { documents };
}

/** Parses token by token, so that it can stop at the first stray token, and at excessive nesting, where it returns undefined. */
function syntaxTree(text: string): readonly CST.Token[] | undefined {
  const parser = new Parser();
  const tokens: CST.Token[] = [];
  let hasDocument = false;
  for (const lexeme of new Lexer().lex(text)) {
    for (const token of parser.next(lexeme)) {
      tokens.push(token);
      hasDocument ||= token.type === 'document';
      if (hasDocument && token.type === 'error') return tokens;
    }
    if (parser.stack.length > DEEPEST_PARSER_STACK) return undefined;
  }
  return [...tokens, ...parser.end()];
}

/** The library's message without the text that it quotes, which may be a password that lacks its quotes. */
function withoutSource({ code, message }: YAMLError): string {
  if (code === 'TAG_RESOLVE_FAILED') return 'Invalid tag';
  if (code === 'BAD_DQ_ESCAPE') return 'Invalid escape sequence';
  return message.replace(/(?<=\w): .*|\.$/s, '');
}

function syntaxDiagnostic(input: TextFile, error: YAMLError): Diagnostic {
  if (error.code === 'RESOURCE_EXHAUSTION') {
    return { file: input.file, path: '', message: TOO_DEEP };
  }
  // A key that is indented too far is reported where the value above it starts.
  const remedy =
    error.code === 'BLOCK_AS_IMPLICIT_KEY'
      ? 'check the indentation of the next line, or quote a value that has ": " in it'
      : 'fix this line or the one before it';
  const message = `is not YAML: ${withoutSource(error)}; ${remedy}`;
  return { file: input.file, ...positionAt(input.text, error.pos[0]), path: '', message };
}

function yamlDocument(contents: Node | null, text: string): StructuredDocument | YamlProblem {
  const walk = new YamlWalk();
  const value = walk.valueOf(contents, []);
  if (value instanceof YamlProblem) return value;
  return {
    value,
    positionOf: (path) => {
      const offset = offsetOf(contents, path, walk);
      return offset === undefined ? undefined : positionAt(text, offset);
    },
    duplicates: walk.duplicates.map(({ offset, ...key }) => ({ ...key, ...positionAt(text, offset) })),
  };
}

function offsetOf(contents: Node | null, path: KeyPath, walk: YamlWalk): number | undefined {
  let node: unknown = contents;
  let offset = contents?.range?.[0];
  for (const part of path) {
    const target: unknown = isAlias(node) ? walk.targetOf(node) : node;
    if (isSeq(target) && typeof part === 'number') {
      node = target.items[part];
      offset = nodeOffset(node);
    } else if (isMap(target)) {
      const pair = target.items.findLast(({ key }) => isScalar(key) && keyText(key) === String(part));
      node = pair?.value;
      offset = nodeOffset(pair?.key);
    } else {
      return undefined;
    }
  }
  return offset;
}

function nodeOffset(node: unknown): number | undefined {
  return isScalar(node) || isMap(node) || isSeq(node) || isAlias(node) ? node.range?.[0] : undefined;
}
