import type { ConfigProblem, ConfigProblems, Diagnostic, TextFile } from '../diagnostic.ts';
import { diagnosticIn, positionIn, type Source, sortDiagnostics } from '../source.ts';
import { defined } from '../text/defined.ts';
import type { PlainRecord } from '../text/plain-value.ts';
import { formatPath } from '../text/position.ts';
import { FORMER_THROTTLING_FACTOR, withDefaults } from './defaults.ts';
import { type Derived, deriveSettings } from './derive.ts';
import { KUBELET_FIELDS } from './fields.ts';
import type { KubeletFlags } from './flags.ts';
import {
  asKnownApiVersion,
  asWarning,
  impossiblePolicy,
  isOnlyWarning,
  type KubeletReadContext,
  toleratesAnyValue,
  withoutPaths,
} from './later-releases.ts';
import { lostDefaults } from './lost-defaults.ts';
import { type Layers, mergeLayers } from './merge.ts';
import type { KubeletSettings } from './settings.ts';
import { type CheckedFile, checkFile } from './sources.ts';
import { checkTypes } from './type-check.ts';
import { startupProblems } from './validate.ts';
import { fieldAt } from './values.ts';
import { DEFAULT_MINOR, type KubeletVersion, rulesMinor } from './version.ts';
import { asProblemsOfPatch } from './wrappers.ts';

/** Tells the user where some of the kubelet's settings come from. */
export interface KubeletNote {
  readonly message: string;
  /** Set if the note says that the main file is a wrapper, such as a response of /configz. */
  readonly isAboutWrapper?: true;
  /** The fields that the note is about; absent if it is about a whole file. */
  readonly fields?: readonly string[];
}

export interface KubeletReading {
  readonly errors: readonly Diagnostic[];
  readonly warnings: readonly Diagnostic[];
  /** Notes for the user on which settings came from a wrapper document or from flags. */
  readonly notes?: readonly KubeletNote[];
  /** Present if and only if there are no errors. */
  readonly settings?: KubeletSettings;
}

export interface KubeletReadOptions {
  readonly version?: KubeletVersion;
  /** The command line of the kubelet that runs with these files. */
  readonly flags?: KubeletFlags;
  /** There is a drop-in directory, though it may be empty. */
  readonly hasDropInDirectory?: boolean;
  /** Set by commands that use the settings rather than validate them: see `startupProblems`. */
  readonly isLenient?: boolean;
  /** The node has a kubelet, even if it is down or its `flags` and `version` cannot be read. */
  readonly hasKubelet?: boolean;
  /** On such a node, no invalid value is an error. */
  readonly mustContinue?: boolean;
  /** The files come from a capture. */
  readonly isRedacted?: boolean;
}

/**
 * Reads a KubeletConfiguration, its drop-ins and flags like a kubelet of the given version. What that kubelet would reject
 * is an error; an evident mistake that it accepts is a warning, and so is what this particular kubelet may accept
 * (later-releases.ts). Without any input the kubelet's defaults apply.
 */
export function readKubeletConfiguration(
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
  options: KubeletReadOptions = {},
): KubeletReading {
  const { version, flags, mustContinue, isLenient = false, isRedacted = false } = options;
  const minor = rulesMinor(version);
  const hasKubelet = options.hasKubelet === true || flags !== undefined;
  const takesAnyApiVersion = toleratesAnyValue({ version, isLenient, hasKubelet, mustContinue });
  const checked = (file: TextFile, role: 'main' | 'drop-in'): CheckedFile =>
    (takesAnyApiVersion ? checkInAnyApiVersion : checkFile)(file, role, version?.minor ?? minor);
  const mainFile: CheckedFile = main === undefined ? { errors: [], warnings: [] } : checked(main, 'main');
  const dropInFiles = dropIns.map((file) => checked(file, 'drop-in'));
  const files = [mainFile, ...dropInFiles];
  const sources = files.flatMap(({ source }) => source ?? []);

  const layers = layersOf(mainFile, dropInFiles, options);
  const isConfigz = mainFile.wrapper?.kind === 'running';
  // For `check`, a running kubelet does not prove the files valid, since they may have been edited after it started.
  const isRunning = isLenient && (flags !== undefined || isConfigz);
  const reader: KubeletReadContext = {
    version,
    isLenient,
    hasKubelet: hasKubelet || isRunning,
    mustContinue,
  };
  const whole = derivedFor(reader, layers, [...sources.map(({ record }) => record), layers.flags]);
  const origin = { isConfigz, file: positionIn(sources, ['evictionHard'])?.file };
  const warnings = [...lostDefaults(layers, minor, origin), ...whole.warnings];
  const derived = { ...whole, ...adjustedForPatch({ ...whole, warnings }, mainFile) };
  const startup = adjustedForPatch(
    startupProblems(layers, { version, isLenient, isRunning, isRedacted }),
    mainFile,
  );

  const order = [main, ...dropIns, flags].flatMap((input) => input?.file ?? []);
  const diagnostics = (
    own: readonly Diagnostic[],
    problems: readonly ConfigProblem[],
  ): readonly Diagnostic[] =>
    sortDiagnostics([...own, ...problems.map((problem) => locate(problem, sources, flags))], order);
  const typeErrors = files.flatMap((file) => file.errors);
  // Drop the rule violations that merely follow from a type error, which is reported already.
  const broken = startup.errors.filter(
    ({ path }) => !typeErrors.some((error) => isWithin(formatPath(path), error.path)),
  );
  const problems = [
    ...checkTypes(layers.flags, KUBELET_FIELDS, 'exact').errors,
    ...derived.errors,
    ...broken,
  ];
  const downgraded = problems.filter((problem) => isOnlyWarning(problem, reader));
  // Another kubelet may accept other types, but a file that cannot be parsed stays an error: no release starts with it.
  const downgradedTypes = toleratesAnyValue(reader)
    ? files.flatMap((file) => (file.source ? file.errors : []))
    : [];
  const errors = diagnostics(
    typeErrors.filter((error) => !downgradedTypes.includes(error)),
    problems.filter((problem) => !downgraded.includes(problem)),
  );
  return {
    errors,
    warnings: diagnostics(
      [
        ...files.flatMap((file) => file.warnings),
        ...downgradedTypes.map((error) => asWarning(error, reader)),
      ],
      [...derived.warnings, ...startup.warnings, ...downgraded.map((problem) => asWarning(problem, reader))],
    ),
    notes: [...wrapperNotes(mainFile), ...flagNotes(flags)],
    ...(errors.length === 0 ? { settings: withOrigin(derived.settings, version, isConfigz) } : {}),
  };
}

/** Adds the kubelet's release, and marks a throttling factor that /configz shows even if nobody has set it. */
function withOrigin(
  settings: KubeletSettings,
  version: KubeletVersion | undefined,
  isConfigz: boolean,
): KubeletSettings {
  const mayHaveDefault = version === undefined || version.minor < DEFAULT_MINOR;
  const mayBeDefault =
    isConfigz && mayHaveDefault && settings.memoryThrottlingFactor === FORMER_THROTTLING_FACTOR;
  return {
    ...settings,
    ...defined({ version }),
    ...(mayBeDefault && { memoryThrottlingFactorMayBeDefault: true }),
  };
}

/** Locates a problem that was found after these files were read. */
export function kubeletDiagnostic(
  problem: ConfigProblem,
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
  { version, flags }: KubeletReadOptions,
): Diagnostic {
  const sources = (main === undefined ? dropIns : [main, ...dropIns]).flatMap(
    (file) =>
      checkInAnyApiVersion(file, file === main ? 'main' : 'drop-in', rulesMinor(version)).source ?? [],
  );
  const diagnostic = locate(problem, sources, flags);
  return diagnostic.file === '' ? { ...diagnostic, file: "the kubelet's defaults" } : diagnostic;
}

function adjustedForPatch(problems: ConfigProblems, { source, wrapper }: CheckedFile): ConfigProblems {
  return source && wrapper?.kind === 'patch' ? asProblemsOfPatch(problems, source.record, wrapper) : problems;
}

function checkInAnyApiVersion(file: TextFile, role: 'main' | 'drop-in', minor: number): CheckedFile {
  const explicit = checkFile(file, role, minor);
  const known = asKnownApiVersion(file);
  if (explicit.source !== undefined || known === file) return explicit;
  const checked = checkFile(known, role, minor);
  const message = 'is not known to nodeqos, so the file is read as kubelet.config.k8s.io/v1beta1';
  return { ...checked, warnings: [{ file: file.file, path: 'apiVersion', message }, ...checked.warnings] };
}

/** The problems of the whole configuration, and its settings without the invalid values that only cause a warning. */
function derivedFor(reader: KubeletReadContext, layers: Layers, explicit: readonly PlainRecord[]): Derived {
  const minor = rulesMinor(reader.version);
  const { configuration } = mergeLayers(layers, minor);
  const derived = deriveSettings(configuration, explicit, minor);
  const paths = [...derived.errors, ...checkTypes(configuration, KUBELET_FIELDS, 'exact').errors]
    .filter((problem) => isOnlyWarning(problem, reader))
    .map(({ path }) => path)
    .concat(impossiblePolicy(configuration, reader.version));
  if (paths.length === 0) return derived;
  const { settings } = deriveSettings(
    withDefaults(withoutPaths(configuration, paths), () => false),
    explicit.map((record) => withoutPaths(record, paths)),
    minor,
  );
  return { ...derived, settings };
}

function isWithin(path: string, parent: string): boolean {
  return `${path}.`.startsWith(`${parent}.`);
}

function layersOf(
  main: CheckedFile,
  dropInFiles: readonly CheckedFile[],
  { flags, hasDropInDirectory, isRedacted }: KubeletReadOptions,
): Layers {
  // Older captures have "redacted" as the swap behaviour. Drop it, so that it is not mistaken for an unknown behaviour.
  const recordOf = ({ record }: Source): PlainRecord =>
    isRedacted === true && fieldAt(record, 'memorySwap.swapBehavior') === 'redacted'
      ? withoutPaths(record, [['memorySwap']])
      : record;
  const dropIns = dropInFiles.flatMap(({ source }) => (source === undefined ? [] : [recordOf(source)]));
  const runsWithoutMain = flags === undefined ? dropIns.length > 0 : flags.config === undefined;
  return {
    main: (main.source && recordOf(main.source)) ?? (runsWithoutMain ? undefined : {}),
    dropIns: dropIns.length > 0 || hasDropInDirectory === true ? dropIns : undefined,
    flags: flags?.fields ?? {},
  };
}

function locate(
  problem: ConfigProblem,
  sources: readonly Source[],
  flags: KubeletFlags | undefined,
): Diagnostic {
  const field = formatPath(problem.path.slice(0, problem.path[0] === 'featureGates' ? 2 : 1));
  return flags !== undefined && (sources.length === 0 || fieldAt(flags.fields, field) !== undefined)
    ? { file: flags.file, path: formatPath(problem.path), message: problem.message }
    : diagnosticIn(sources, problem);
}

function wrapperNotes({ source, wrapper }: CheckedFile): readonly KubeletNote[] {
  if (source === undefined || wrapper === undefined) return [];
  const caveat =
    wrapper.kind === 'patch'
      ? "; the platform adds settings of its own, which only the node's /configz shows"
      : '';
  return [{ message: `${source.file}: using ${wrapper.description}${caveat}`, isAboutWrapper: true }];
}

function flagNotes(flags: KubeletFlags | undefined): readonly KubeletNote[] {
  const fields = Object.keys(flags?.fields ?? {}).sort();
  if (flags === undefined || fields.length === 0) return [];
  const message = `${flags.file}: using ${fields.join(', ')} from the running kubelet's flags, which override its files`;
  return [{ message, fields }];
}
