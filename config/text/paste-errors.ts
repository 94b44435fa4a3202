/** Detects the debris that copying, pasting and redirecting leave in a file. A parser's own message rarely points to it. */
import { CST, Lexer } from 'yaml';
import type { Diagnostic, TextFile } from '../diagnostic.ts';
import { ODD_SPACE, oddSpaceName, showOddSpaces } from './odd-spaces.ts';
import { positionAt } from './position.ts';

const WITHOUT_STDERR = 'remove it, or save the output again without 2>&1';

/** Each matches at the start of an unindented line. */
const STRAY_LINES: readonly (readonly [RegExp, string])[] = [
  [/^[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ /m, `a kubectl log line; ${WITHOUT_STDERR}`],
  [/^Warning: /m, `a kubectl warning; ${WITHOUT_STDERR}`],
  [
    /^(?:Error from server|error: |Unable to connect to the server|The connection to the server)/m,
    'a kubectl error; fix that and save the output again',
  ],
  [/^(?:NAMESPACE +)?NAME {2,}[A-Z]/m, 'a kubectl table header; save the output again with -o json'],
  [/^(?:```|~~~)/m, 'a Markdown code fence; remove it'],
  [
    // ❯ and ➜ are escaped: one such character doubles the memory that the text of a bundle chunk takes.
    /^(?:[$%>\u276f\u279c] |PS [A-Z/].{0,200}>|\[?[\w.-]{1,64}@[\w.-].{0,200}[$#%]|(?:kubectl|oc) )/m,
    'a shell prompt; remove it',
  ],
];

/** A first line that is no key, item, comment or marker, shortly before the start of a Kubernetes object. */
const TEXT_BEFORE_DOCUMENT = /^(?![\w./-]+:|[\s"'#%&!{[-]).+\r?\n(?:.*\r?\n){0,5}(?:\{|apiVersion:|kind:)/;
const HEAD_CHARACTERS = 4096;
const QUOTE_CHARACTERS = 72;

/** Blanks the lines that Helm prints before each chart that it pulls from an OCI registry. Line numbers stay the same. */
export function withoutPullReport(text: string): string {
  return text.includes('Pulled: ')
    ? text.replaceAll(/^(?:Pulled: \S+|Digest: sha\d+:[\da-f]+)(?=[ \t]*(?:#|$))/gm, '')
    : text;
}

/** kubectl prints this line before each container's log. Neither YAML nor JSON can contain it unindented. */
const START_OF_LOG = '\n==== START logs for container ';

/** Detects the output of `kubectl cluster-info dump`. It is rejected, since it would be mistaken for the whole cluster. */
export function clusterInfoDump({ file, text }: TextFile): Diagnostic | undefined {
  const offset = text.indexOf(START_OF_LOG);
  if (offset === -1) return undefined;
  const message =
    "this is the output of kubectl cluster-info dump, which has container logs between its objects, has no PriorityClasses or disruption budgets, and by default covers only two namespaces; save the output of kubectl get nodes,pods,pdb,priorityclasses -A -o json instead, or remove the logs with sed '/^==== START logs/,/==== END logs/d'";
  return { file, ...positionAt(text, offset + 1), path: '', message };
}

/** The likely cause of a syntax error; the error itself if there is no better explanation. */
export function explainSyntaxError(input: TextFile, error: Diagnostic): Diagnostic {
  if (error.line === undefined) return error;
  return templateAction(input) ?? strayLine(input) ?? oddSpaceInSyntax(input) ?? error;
}

/** The first `{{` outside a string or a comment. A rendered chart may have them inside, as in an alerting rule. */
function templateAction({ file, text }: TextFile): Diagnostic | undefined {
  if (!text.includes('{{')) return undefined;
  for (const { word, offset } of tokens(text)) {
    if (word !== '{' || !/^\{\{[^\n]*\}\}|^\{\{-?\s*\/\*/.test(text.slice(offset, offset + HEAD_CHARACTERS)))
      continue;
    const message =
      'this is a Helm template, not a manifest; render the chart with helm template, and pass its output';
    return { file, ...positionAt(text, offset), path: '', message };
  }
  return undefined;
}

/** Finds the first line that a terminal or a web page has added. Call it only for a text that is already known to be unusable. */
export function strayLine({ file, text }: TextFile): Diagnostic | undefined {
  const found = STRAY_LINES.map(([pattern, what]) => ({ offset: text.search(pattern), what }));
  const head = text.slice(0, HEAD_CHARACTERS);
  if (TEXT_BEFORE_DOCUMENT.test(head)) found.push({ offset: 0, what: 'not part of the document; remove it' });
  const [first] = found.filter(({ offset }) => offset >= 0).sort((a, b) => a.offset - b.offset);
  if (first === undefined) return undefined;
  const [line = ''] = text.slice(first.offset, first.offset + HEAD_CHARACTERS).split(/[\r\n]/, 1);
  const message = `the line "${excerpt(line)}" is ${first.what}`;
  return { file, ...positionAt(text, first.offset), path: '', message };
}

/** The start of a line, up to anything that may be a credential. */
function excerpt(line: string): string {
  const secretAt = line.search(/(?<=token|password|secret|bearer|:\/\/|=)|[\w+/-]{24}/i);
  const end = secretAt === -1 ? QUOTE_CHARACTERS : Math.min(secretAt, QUOTE_CHARACTERS);
  return end < line.length ? `${line.slice(0, end)}…` : line;
}

/** An odd space before a word, or after a dash, a key or its colon. It matches no value, so it is safe to quote. */
const IN_SYNTAX = new RegExp(`^(?:-|:|[\\w./-]{1,253}:|[\\w./-]{1,253}(?=.$))?${ODD_SPACE.source}`);

/**
 * Finds the first odd space that is used as indentation or as a separator. YAML reads it as part of a word, so the text may even
 * parse, with a key at the wrong level. Quoted scalars, block scalars and comments are ignored. With the scope `keys`, only the
 * first word of each line is checked.
 */
export function oddSpaceInSyntax(
  { file, text }: TextFile,
  scope: 'all' | 'keys' = 'all',
): Diagnostic | undefined {
  if (!ODD_SPACE.test(text)) return undefined;
  for (const { word, offset, startsLine, isPlainScalar } of tokens(text)) {
    const match = isPlainScalar && (scope === 'all' || startsLine) ? IN_SYNTAX.exec(word)?.[0] : undefined;
    if (match === undefined) continue;
    const message = `"${showOddSpaces(match)}" has ${oddSpaceName(match) ?? ''}, which YAML and JSON do not treat as whitespace; replace each one with a plain space`;
    return { file, ...positionAt(text, offset + match.length - 1), path: '', message };
  }
  return undefined;
}

interface Token {
  readonly word: string;
  readonly offset: number;
  readonly startsLine: boolean;
  readonly isPlainScalar: boolean;
}

function* tokens(text: string): Generator<Token> {
  const markers: readonly string[] = [CST.SCALAR, CST.DOCUMENT, CST.FLOW_END];
  let offset = 0;
  let previous = '';
  let isBlock = false;
  let startsLine = true;
  for (const word of new Lexer().lex(text)) {
    yield { word, offset, startsLine, isPlainScalar: previous === CST.SCALAR && !isBlock };
    if (previous === CST.SCALAR) {
      isBlock = false;
    } else {
      isBlock ||= CST.tokenType(word) === 'block-scalar-header';
    }
    previous = word;
    if (markers.includes(word)) continue;
    offset += word.length;
    startsLine = word.endsWith('\n') || (startsLine && /^ *$/.test(word));
  }
}
