import type { Fault, Finding, TextFile } from '../finding.ts';
import { findingIn, type Source, sortFindings } from '../source.ts';
import { formatPath } from '../text/position.ts';
import { FORMER_THROTTLING_FACTOR } from './defaults.ts';
import { deriveSettings } from './derive.ts';
import { KUBELET_FIELDS } from './fields.ts';
import type { KubeletFlags } from './flags.ts';
import { type Layers, mergeLayers } from './merge.ts';
import type { KubeletSettings } from './settings.ts';
import { checkShape } from './shape.ts';
import { type CheckedFile, checkFile } from './sources.ts';
import { startupFaults } from './validate.ts';
import { fieldAt } from './values.ts';
import { type KubeletVersion, rulesMinor } from './version.ts';

export interface KubeletReading {
  readonly errors: readonly Finding[];
  readonly warnings: readonly Finding[];
  /** What was taken from a wrapper or from flags. */
  readonly notes?: readonly string[];
  /** Present if and only if there are no errors. */
  readonly settings?: KubeletSettings;
}

export interface KubeletReadOptions {
  readonly version?: KubeletVersion | undefined;
  /** The command line of the kubelet that runs with these files. */
  readonly flags?: KubeletFlags | undefined;
  /** There is a drop-in directory, though it may be empty. */
  readonly hasDropInDirectory?: boolean;
  /** For commands that use the settings rather than judge them: see `startupFaults`. */
  readonly isLenient?: boolean;
  /** The files come from a capture. */
  readonly isRedacted?: boolean;
}

/**
 * Reads a KubeletConfiguration, its drop-ins and flags like a kubelet of the given version. What that kubelet would reject
 * is an error; an evident mistake that it accepts is a warning. Without any input the kubelet's defaults apply.
 */
export function readKubeletConfiguration(
  main: TextFile | undefined,
  dropIns: readonly TextFile[],
  options: KubeletReadOptions = {},
): KubeletReading {
  const { version, flags, isLenient = false, isRedacted = false } = options;
  const minor = rulesMinor(version);
  const mainFile: CheckedFile =
    main === undefined ? { errors: [], warnings: [] } : checkFile(main, 'main', minor);
  const dropInFiles = dropIns.map((file) => checkFile(file, 'drop-in', minor));
  const files = [mainFile, ...dropInFiles];
  const sources = files.flatMap(({ source }) => source ?? []);

  const layers = layersOf(mainFile, dropInFiles, options);
  const stated = [...sources.map(({ record }) => record), layers.flags];
  const derived = deriveSettings(mergeLayers(layers, minor).configuration, stated, minor);
  // Files may have been edited since the kubelet started, so `check` does not take its word for them.
  const isRunning = isLenient && (flags !== undefined || mainFile.wrapper?.holds === 'running');
  const startup = startupFaults(layers, { version, isLenient, isRunning, isRedacted });

  const order = [main, ...dropIns, flags].flatMap((input) => input?.file ?? []);
  const findings = (own: readonly Finding[], faults: readonly Fault[]): readonly Finding[] =>
    sortFindings([...own, ...faults.map((fault) => locate(fault, sources, flags))], order);
  const typeErrors = files.flatMap((file) => file.errors);
  // A value of the wrong type breaks its rule too, which need not be said again.
  const broken = startup.errors.filter(
    ({ path }) => !typeErrors.some((error) => isWithin(formatPath(path), error.path)),
  );
  const errors = findings(typeErrors, [
    ...checkShape(layers.flags, KUBELET_FIELDS, 'exact').errors,
    ...derived.errors,
    ...broken,
  ]);
  const mayBeDefault =
    mainFile.wrapper?.holds === 'running' &&
    derived.settings.memoryThrottlingFactor === FORMER_THROTTLING_FACTOR;
  const settings: KubeletSettings = {
    ...derived.settings,
    ...(version && { version }),
    ...(mayBeDefault && { memoryThrottlingFactorMayBeDefault: true }),
  };
  return {
    errors,
    warnings: findings(
      files.flatMap((file) => file.warnings),
      [...derived.warnings, ...startup.warnings],
    ),
    notes: [...wrapperNotes(mainFile), ...flagNotes(flags)],
    ...(errors.length === 0 ? { settings } : {}),
  };
}

function isWithin(path: string, parent: string): boolean {
  return `${path}.`.startsWith(`${parent}.`);
}

function layersOf(
  main: CheckedFile,
  dropInFiles: readonly CheckedFile[],
  { flags, hasDropInDirectory }: KubeletReadOptions,
): Layers {
  const dropIns = dropInFiles.flatMap(({ source }) => (source === undefined ? [] : [source.record]));
  const runsWithoutMain = flags === undefined ? dropIns.length > 0 : flags.config === undefined;
  return {
    main: main.source?.record ?? (runsWithoutMain ? undefined : {}),
    dropIns: dropIns.length > 0 || hasDropInDirectory === true ? dropIns : undefined,
    flags: flags?.fields ?? {},
  };
}

function locate(fault: Fault, sources: readonly Source[], flags: KubeletFlags | undefined): Finding {
  const field = formatPath(fault.path.slice(0, fault.path[0] === 'featureGates' ? 2 : 1));
  return flags !== undefined && (sources.length === 0 || fieldAt(flags.fields, field) !== undefined)
    ? { file: flags.file, path: formatPath(fault.path), message: fault.message }
    : findingIn(sources, fault);
}

function wrapperNotes({ source, wrapper }: CheckedFile): readonly string[] {
  if (source === undefined || wrapper === undefined) return [];
  const caveat =
    wrapper.holds === 'patch'
      ? "; the platform adds settings of its own, which only the node's /configz shows"
      : '';
  return [`${source.file}: took ${wrapper.description}${caveat}`];
}

function flagNotes(flags: KubeletFlags | undefined): readonly string[] {
  const fields = Object.keys(flags?.fields ?? {}).sort();
  return flags === undefined || fields.length === 0
    ? []
    : [`${flags.file}: took ${fields.join(', ')} from the running kubelet's flags, which override its files`];
}
