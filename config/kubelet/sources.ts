import { type ConfigProblem, type Diagnostic, problemIf, type TextFile } from '../diagnostic.ts';
import { diagnosticIn, mergePatch, type Source } from '../source.ts';
import type { PlainRecord } from '../text/plain-value.ts';
import { formatPath, type KeyPath } from '../text/position.ts';
import { addedAfter, KUBELET_FIELDS, withoutLaterFields } from './fields.ts';
import { checkTypes } from './type-check.ts';
import { fieldAt } from './values.ts';
import { NEWEST_MINOR } from './version.ts';
import { openKubeletFile, type Wrapper } from './wrappers.ts';

/** One file and what is wrong with it on its own. */
export interface CheckedFile {
  /** Absent if it has no usable document. */
  readonly source?: Source;
  readonly wrapper?: Wrapper;
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
}

/** Parses one file and checks its field names and types. */
export function checkFile(input: TextFile, role: 'main' | 'drop-in', minor: number): CheckedFile {
  const opened = openKubeletFile(input, role);
  if ('errors' in opened) return { errors: opened.errors, warnings: [] };
  const { source } = opened;
  const isMain = role === 'main';
  // Null in a patch deletes, whatever the type of the field is.
  const typed = isMain ? source.record : mergePatch({}, source.record);
  const types = checkTypes(withoutLaterFields(typed, minor), KUBELET_FIELDS, isMain ? 'exact' : 'any-case');
  const locate = (problem: ConfigProblem): Diagnostic => diagnosticIn([source], problem);
  const duplicates = source.document.duplicates.map(({ path, line, column }) => ({
    file: source.file,
    line,
    column,
    path: formatPath(path),
    message: `appears twice, ${isMain ? 'and the last one wins' : 'which is not allowed in a drop-in'}; remove one`,
  }));
  const lateSwitch = problemIf(
    !isMain && fieldAt(typed, 'mergeDefaultEvictionSettings') !== undefined,
    'mergeDefaultEvictionSettings',
    'has no effect in a drop-in, which is applied after the defaults; remove it, and list every signal that you need in evictionHard',
  );
  return {
    ...opened,
    source: isMain ? source : locatedInAnyCase(source),
    errors: [...types.errors.map(locate), ...(isMain ? [] : duplicates)],
    warnings: [
      ...opened.warnings,
      ...[
        ...types.unknown.map((problem) => unknownField(problem, minor)),
        ...laterFields(typed, minor),
        ...lateSwitch,
      ].map(locate),
      ...(isMain ? duplicates : []),
    ],
  };
}

/** Softens the warning about an unknown field for a later release, whose kubelet may have fields that the table lacks. */
function unknownField(problem: ConfigProblem, minor: number): ConfigProblem {
  const message = 'nodeqos does not know this field and ignores it; check its name and indentation';
  return minor > NEWEST_MINOR && problem.mayBeValidLater === true ? { ...problem, message } : problem;
}

function laterFields(record: PlainRecord, minor: number): readonly ConfigProblem[] {
  return Object.keys(record).flatMap((field) => {
    const added = addedAfter(field, minor);
    if (added === undefined) return [];
    const message = `is new in 1.${added}, so kubelet 1.${minor} ignores it; remove it or upgrade the kubelet`;
    return [{ path: [field], message }];
  });
}

/** Makes position lookups ignore the case of top-level keys: rules name a field in its proper case, which a drop-in need not use. */
function locatedInAnyCase(source: Source): Source {
  const { document, record } = source;
  const spelled = (path: KeyPath): KeyPath =>
    path.map((part, depth) =>
      depth === 0
        ? (Object.keys(record).find((key) => key.toLowerCase() === String(part).toLowerCase()) ?? part)
        : part,
    );
  return {
    ...source,
    document: {
      value: record,
      duplicates: document.duplicates,
      positionOf: (path) => document.positionOf(path) ?? document.positionOf(spelled(path)),
    },
  };
}
