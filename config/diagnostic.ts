import { oddSpaceName, showOddSpaces } from './text/odd-spaces.ts';
import type { KeyPath } from './text/position.ts';

/**
 * An error or warning in a file. `line` and `column` start at 1 and are absent without a position (an empty file). `path`
 * is the key path, such as `evictionHard.memory.available`, or empty for the document itself.
 */
export interface Diagnostic {
  readonly file: string;
  readonly line?: number;
  readonly column?: number;
  readonly path: string;
  readonly message: string;
}

/** A file's display name and content. */
export interface TextFile {
  /** Called while a large file is parsed, with the share that is done. */
  readonly onProgress?: (done: number) => void;
  readonly file: string;
  readonly text: string;
}

/** Formats a diagnostic as `file:line:column: path: message`, omitting unknown parts. */
export function formatDiagnostic(diagnostic: Diagnostic): string {
  const position = [diagnostic.file, diagnostic.line, diagnostic.column]
    .filter((part) => part !== undefined)
    .join(':');
  const text = diagnostic.path === '' ? diagnostic.message : `${diagnostic.path}: ${diagnostic.message}`;
  // Point out any unusual space character: a key or value that contains one looks right, so the message alone would be baffling.
  const odd = oddSpaceName(text);
  if (odd === undefined) return `${position}: ${text}`;
  return `${position}: ${showOddSpaces(text)}${text.endsWith('?') ? ' It' : '; it'} has ${odd}`;
}

/** A problem at a configuration path, before it is resolved to a file and line. */
export interface ConfigProblem {
  readonly path: KeyPath;
  readonly message: string;
  /** The path to point at if `path` has a default value and so appears in no file. */
  readonly cause?: KeyPath;
  /** Other fields that could fix the problem, by their dotted names. A platform may set those that a patch leaves out. */
  readonly needs?: readonly string[];
  /** A release after the modelled ones may accept the value, for example as a new choice or with a gate that is on by then. */
  readonly mayBeValidLater?: boolean;
}

/** Validation results: errors reject the file, warnings flag evident mistakes. */
export interface ConfigProblems {
  readonly errors: readonly ConfigProblem[];
  readonly warnings: readonly ConfigProblem[];
}

/** One problem if the rule is broken, else none. `field` is a dotted name or a path. */
export function problemIf(
  isBroken: boolean,
  field: string | KeyPath,
  message: string,
  needs?: ConfigProblem['needs'],
): readonly ConfigProblem[] {
  const path = typeof field === 'string' ? field.split('.') : field;
  return isBroken ? [{ path, message, ...(needs && { needs }) }] : [];
}
