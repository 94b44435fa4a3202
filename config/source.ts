import type { ConfigProblem, Diagnostic, TextFile } from './diagnostic.ts';
import { readFirstDocument } from './text/document.ts';
import { isRecord, type PlainRecord, type PlainValue, typeName } from './text/plain-value.ts';
import { formatPath, type KeyPath, type Position, type StructuredDocument } from './text/position.ts';

/** The apiVersion and kind that a configuration file must declare. */
export interface Identity {
  readonly apiVersion: string;
  readonly kind: string;
}

/** The parsed first document of a configuration file. */
export interface Source {
  readonly file: string;
  readonly document: StructuredDocument;
  readonly record: PlainRecord;
}

export type SourceReading =
  | { readonly source: Source; readonly warnings: readonly Diagnostic[] }
  | { readonly errors: readonly Diagnostic[] };

/**
 * Reads the first document of a configuration file, as the kubelet does. It must be a map with the expected apiVersion
 * and kind; `identity: 'optional'` allows omitting them.
 */
export function readSource(
  input: TextFile,
  wanted: Identity,
  identity: 'needed' | 'optional',
): SourceReading {
  const reading = readFirstDocument(input);
  if ('diagnostic' in reading) return { errors: [reading.diagnostic] };
  const { document, nextDocumentAt } = reading;
  const value = document?.value ?? null;
  if (document === undefined || value === null) {
    const message = `is empty; write apiVersion: ${wanted.apiVersion} and kind: ${wanted.kind}, or remove the file`;
    return { errors: [{ file: input.file, path: '', message }] };
  }
  if (!isRecord(value)) {
    const message = `expected a map, got ${typeName(value)}; write a ${wanted.kind}`;
    return { errors: [{ file: input.file, ...document.positionOf([]), path: '', message }] };
  }
  const source: Source = { file: input.file, document, record: value };
  const errors = identityProblems(value, wanted, identity).map((problem) => diagnosticIn([source], problem));
  if (errors.length > 0) return { errors: [repeatedKindError(source) ?? errors].flat() };
  const message = 'contains several documents, but only the first is read; remove the others';
  const warnings =
    nextDocumentAt === undefined ? [] : [{ file: input.file, ...nextDocumentAt, path: '', message }];
  return { source, warnings };
}

/** Detects documents that have lost the `---` between them. They parse as one map, which takes the kind of the last. */
export function repeatedKindError({ file, document }: Source): Diagnostic | undefined {
  const repeated = document.duplicates.filter(
    ({ path, overridesMerge }) => path.length === 1 && overridesMerge !== true,
  );
  const kind = repeated.find(({ path }) => path[0] === 'kind');
  if (kind === undefined) return undefined;
  const start = repeated.find(({ path }) => path[0] === 'apiVersion' || path[0] === 'kind') ?? kind;
  const message = `appears twice; if another document starts at line ${start.line}, put --- above that line, or else remove one`;
  return { file, line: kind.line, column: kind.column, path: 'kind', message };
}

function identityProblems(
  record: PlainRecord,
  wanted: Identity,
  identity: 'needed' | 'optional',
): readonly ConfigProblem[] {
  const { apiVersion, kind } = record;
  const isOther = (value: unknown, own: string): boolean =>
    typeof value === 'string' && value !== '' && value !== own;
  // Correcting both fields would not turn another kind of file into this one.
  if (isOther(kind, wanted.kind) && isOther(apiVersion, wanted.apiVersion)) {
    const remedy =
      kind === 'KubeletConfiguration'
        ? 'give this file as --kubelet-config'
        : 'check that it is the right file';
    return [
      {
        path: ['kind'],
        message: `is ${JSON.stringify(kind)}, not a ${wanted.kind} of ${wanted.apiVersion}; ${remedy}`,
      },
    ];
  }
  return (['apiVersion', 'kind'] as const).flatMap((key): ConfigProblem[] => {
    const value = record[key] ?? '';
    if (value === wanted[key] || (value === '' && identity === 'optional')) return [];
    const got = typeof value === 'string' ? JSON.stringify(value) : typeName(value);
    const message = value === '' ? 'is missing' : `is ${got}`;
    return [{ path: [key], message: `${message}; write ${wanted[key]}` }];
  });
}

/**
 * Locates a problem: in the last file that has its path, otherwise at its cause, otherwise at the nearest parent key in any
 * file, otherwise in the first file without a line.
 */
export function diagnosticIn(
  sources: readonly Source[],
  { path, message, cause }: ConfigProblem,
): Diagnostic {
  const above = path.map((_part, index) => path.slice(0, path.length - index));
  const paths = [path, ...(cause === undefined ? [] : [cause]), ...above];
  const found = paths
    .map((position) => positionIn(sources, position))
    .find((position) => position !== undefined);
  return { ...(found ?? { file: sources[0]?.file ?? '' }), path: formatPath(path), message };
}

/** The position of a key in the last file that sets it. */
export function positionIn(
  sources: readonly Source[],
  path: KeyPath,
): (Position & { readonly file: string }) | undefined {
  for (const { file, document } of sources.toReversed()) {
    const position = document.positionOf(path);
    if (position !== undefined) return { file, ...position };
  }
  return undefined;
}

/** Diagnostics in the order of the files, then by position, then by path and message. */
export function sortDiagnostics(
  diagnostics: readonly Diagnostic[],
  files: readonly string[],
): readonly Diagnostic[] {
  return diagnostics.toSorted(
    (a, b) =>
      files.indexOf(a.file) - files.indexOf(b.file) ||
      (a.line ?? 0) - (b.line ?? 0) ||
      (a.column ?? 0) - (b.column ?? 0) ||
      compareTexts(a.path, b.path) ||
      compareTexts(a.message, b.message),
  );
}

function compareTexts(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

/**
 * RFC 7386: maps are merged key by key, null deletes, all else (lists too) replaces what was there. Neither argument is
 * changed.
 */
export function mergePatch(target: PlainValue | undefined, patch: PlainRecord): PlainRecord {
  // Without a prototype a key such as __proto__ is a key like any other.
  const merged = Object.create(null) as Record<string, PlainValue>;
  Object.assign(merged, isRecord(target) ? target : {});
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) {
      Reflect.deleteProperty(merged, key);
    } else {
      merged[key] = isRecord(value) ? mergePatch(merged[key], value) : value;
    }
  }
  return merged;
}
