import { API_VERSION } from '../api-version.ts';
import type { ConfigProblem, ConfigProblems, Diagnostic, TextFile } from '../diagnostic.ts';
import {
  allocatableCopies,
  readThresholds,
  shadowedSoftThresholds,
  sortThresholds,
  type ThresholdPaths,
} from '../eviction/thresholds.ts';
import { diagnosticIn, mergePatch, positionIn, readSource, type Source, sortDiagnostics } from '../source.ts';
import { defined } from '../text/defined.ts';
import { type PlainRecord, type PlainValue, valueIn } from '../text/plain-value.ts';
import { formatPath } from '../text/position.ts';
import { actProblems, actWarnings, conflictingSettings, ineffectiveSettings } from './consistency.ts';
import {
  actsByProfile,
  type DefaultsWithoutKubelet,
  defaultsWithoutKubelet,
  PROTECT,
  weakenedProfileProblems,
  withProfile,
} from './profile.ts';
import { KIND, NODEQOS_SCHEMA } from './schema.ts';
import { ANY_REMEDY, problemsOf } from './schema-errors.ts';
import { type NodeQosSettings, settingsOf } from './settings.ts';
import { impossibleLabels, labelsWithoutValue, sizesWithoutUnit } from './typos.ts';

export interface NodeQosReading {
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  /** Present if and only if there are no errors. These are the settings for a kubelet's node; `settingsOnNode` adapts them. */
  readonly settings?: NodeQosSettings;
  readonly withoutKubelet?: DefaultsWithoutKubelet;
  /**
   * The positions of the explicit keys that `protect` has a default for; absent under the profile `kubelet`, which has no
   * defaults.
   */
  readonly configuredAt?: ConfiguredAt;
}

/** The file and line that set each key, by its path, such as `loop.pollMemory`. */
export type ConfiguredAt = ReadonlyMap<string, { readonly file: string; readonly line: number }>;

const IDENTITY = { apiVersion: API_VERSION, kind: KIND };

/**
 * Reads nodeqos' own configuration: the main file and its drop-ins in the order given, merged as merge patches (maps by
 * key, lists whole, null deletes). Every key has a default, so no file at all is fine; unknown and duplicate keys are
 * errors. A drop-in may leave out apiVersion and kind.
 */
export function readNodeQosConfiguration(
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
): NodeQosReading {
  const errors: Diagnostic[] = [];
  const warnings: Diagnostic[] = [];
  const inputs = [...(main === undefined ? [] : [main]), ...dropIns];
  const sources = inputs
    .map((input) => openSource(input, input === main ? 'needed' : 'optional', { errors, warnings }))
    .filter((source) => source !== undefined);
  const explicit = sources.reduce<PlainRecord>((record, source) => mergePatch(record, source.record), {
    ...IDENTITY,
  });
  const result = derive(explicit);
  const files = inputs.map(({ file }) => file);
  errors.push(...result.errors.map((problem) => diagnosticIn(sources, problem)));
  warnings.push(
    ...result.warnings.map((problem) => diagnosticIn(sources, problem)),
    ...labelsWithoutValue(sources),
  );
  const sorted = { errors: sortDiagnostics(errors, files), warnings: sortDiagnostics(warnings, files) };
  const { settings } = result;
  if (settings === undefined || errors.length > 0) return sorted;
  const configuredAt = settings.profile === 'protect' ? profileKeysIn(sources, explicit) : undefined;
  return {
    ...sorted,
    settings,
    withoutKubelet: defaultsWithoutKubelet(explicit),
    ...defined({ configuredAt }),
  };
}

/**
 * Settings for undoing nodeqos' writes while its configuration is invalid: the defaults, plus the valid keys that say where and
 * how it has written. `isGuess` is true if a file or its stateDir could not be read.
 */
export function settingsForUndo(
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
): {
  readonly settings: NodeQosSettings;
  readonly isGuess: boolean;
} {
  const files = main === undefined ? dropIns : [main, ...dropIns];
  const sources = readableSources(main, dropIns);
  const explicit = sources.reduce<PlainRecord>((record, source) => mergePatch(record, source.record), {});
  const patches: readonly PlainRecord[] = [
    { stateDir: valueIn(explicit, ['stateDir']) ?? stateDirLineIn(files) ?? null },
    { mode: valueIn(explicit, ['mode']) ?? null },
    { profile: valueIn(explicit, ['profile']) ?? null },
    { memoryQos: { writer: valueIn(explicit, ['memoryQos', 'writer']) ?? null } },
    { kubeletConfiguration: valueIn(explicit, ['kubeletConfiguration']) ?? null },
  ];
  const kept = patches.filter(
    (patch) => NODEQOS_SCHEMA.safeParse(mergePatch(IDENTITY, patch), { jitless: true }).success,
  );
  const document = NODEQOS_SCHEMA.parse(kept.reduce<PlainRecord>(mergePatch, IDENTITY), { jitless: true });
  return {
    settings: settingsOf(document),
    isGuess: sources.length < files.length || !kept.some((patch) => 'stateDir' in patch),
  };
}

/** The last stateDir on a line of its own, which can still be read when the rest of its file cannot be parsed. */
function stateDirLineIn(files: readonly TextFile[]): PlainValue | undefined {
  const lines = files.flatMap((file) => {
    const text = /^stateDir:.*/m.exec(file.text)?.[0];
    return text === undefined ? [] : [{ ...file, text }];
  });
  return valueIn(readableSources(undefined, lines).at(-1)?.record ?? {}, ['stateDir']);
}

/** Locates a problem that was found after these files were read. */
export function nodeqosDiagnostic(
  problem: ConfigProblem,
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
): Diagnostic {
  return diagnosticIn(readableSources(main, dropIns), problem);
}

function readableSources(main: TextFile | undefined, dropIns: readonly TextFile[]): readonly Source[] {
  return (main === undefined ? dropIns : [main, ...dropIns]).flatMap(
    (file) => openSource(file, file === main ? 'needed' : 'optional', { errors: [], warnings: [] }) ?? [],
  );
}

function profileKeysIn(sources: readonly Source[], explicit: PlainRecord): ConfiguredAt {
  const paths = Object.entries(PROTECT).flatMap(([section, keys]) =>
    Object.keys(keys).map((key) => [section, key]),
  );
  return new Map(
    paths.flatMap((path) => {
      // A drop-in may have deleted the key with null.
      const place = valueIn(explicit, path) === undefined ? undefined : positionIn(sources, path);
      return place === undefined ? [] : [[formatPath(path), { file: place.file, line: place.line }] as const];
    }),
  );
}

function openSource(
  input: TextFile,
  identity: 'needed' | 'optional',
  sink: { readonly errors: Diagnostic[]; readonly warnings: Diagnostic[] },
): Source | undefined {
  const reading = readSource(input, IDENTITY, identity);
  if ('errors' in reading) {
    sink.errors.push(...reading.errors);
    return undefined;
  }
  const { source } = reading;
  sink.warnings.push(...reading.warnings);
  for (const { path, line, column, overridesMerge } of source.document.duplicates) {
    if (overridesMerge === true) continue;
    const message = 'appears twice; remove one';
    sink.errors.push({ file: source.file, line, column, path: formatPath(path), message });
  }
  return source;
}

interface Derived extends ConfigProblems {
  readonly settings?: NodeQosSettings;
}

function derive(configuration: PlainRecord): Derived {
  // `jitless`, because compiling a parser takes longer than this single parse.
  const result = NODEQOS_SCHEMA.safeParse(configuration, {
    jitless: true,
    // Applies where a schema has no remedy of its own.
    error: ({ code }) => (code === 'invalid_type' ? ANY_REMEDY : undefined),
  });
  if (!result.success) return { errors: problemsOf(result.error.issues, configuration), warnings: [] };
  const document = withProfile(result.data, configuration);
  const reading =
    document.eviction.thresholds && readThresholds(document.eviction.thresholds, NODEQOS_THRESHOLD_PATHS);
  const isActDefault = actsByProfile(document, configuration);
  const errors = [
    ...(reading?.errors ?? []),
    ...conflictingSettings(document),
    ...(isActDefault ? [] : actProblems(document)),
  ];
  const warnings = [
    ...(reading === undefined
      ? []
      : [...reading.warnings, ...shadowedSoftThresholds(reading.thresholds, NODEQOS_THRESHOLD_PATHS)]),
    ...ineffectiveSettings(document),
    ...impossibleLabels(document),
    ...sizesWithoutUnit(configuration),
    ...(isActDefault ? [] : actWarnings(document)),
    ...weakenedProfileProblems(document, configuration),
  ];
  const thresholds =
    reading && sortThresholds([...reading.thresholds, ...allocatableCopies(reading.thresholds)]);
  const settings = settingsOf(document, { thresholds, ...(isActDefault && { actsByProfile: true }) });
  return { errors, warnings, settings };
}

export const NODEQOS_THRESHOLD_PATHS: ThresholdPaths = {
  hard: ['eviction', 'thresholds', 'hard'],
  soft: ['eviction', 'thresholds', 'soft'],
  softGracePeriod: ['eviction', 'thresholds', 'softGracePeriod'],
  minimumReclaim: ['eviction', 'thresholds', 'minimumReclaim'],
};
