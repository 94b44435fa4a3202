import { type ConfigProblem, type ConfigProblems, problemIf } from '../diagnostic.ts';
import { addedAfter, withoutLaterFields } from './fields.ts';
import { gateConflicts, unknownGates } from './gates.ts';
import { type Layers, mergeLayers } from './merge.ts';
import { featureProblems } from './rules/features.ts';
import { managerProblems } from './rules/managers.ts';
import { podProblems } from './rules/pods.ts';
import { serverProblems } from './rules/server.ts';
import { textAt } from './values.ts';
import { type KubeletVersion, NEWEST_MINOR, OLDEST_MINOR, rulesMinor } from './version.ts';

interface Circumstances {
  readonly version: KubeletVersion | undefined;
  /** Without a known version, accept what any modelled release accepts. */
  readonly isLenient: boolean;
  /** A kubelet is running with this configuration, which overrules the tables: vendors add gates and change defaults. */
  readonly isRunning: boolean;
  /** The files come from a capture, which redacts the strings that nodeqos does not use. */
  readonly isRedacted: boolean;
}

const MINORS = Array.from({ length: NEWEST_MINOR - OLDEST_MINOR + 1 }, (_, index) => OLDEST_MINOR + index);

/** The problems that would keep a kubelet from starting, except in the settings that nodeqos itself uses, which derive.ts checks. */
export function startupProblems(layers: Layers, circumstances: Circumstances): ConfigProblems {
  const { version, isLenient, isRunning, isRedacted } = circumstances;
  const minor = rulesMinor(version);
  const { unknown, broken } = problemsIn(layers, minor, isRedacted);
  const warnings = problemIf(
    !isRedacted && /^[^/]/.test(textAt(layers.main, 'podLogsDir')),
    'podLogsDir',
    "is relative, so pod logs are written under this file's directory (in a drop-in, the kubelet would fail to start); write an absolute path",
  );
  if ((isRunning || isRedacted) && version?.source !== 'option')
    return { errors: [], warnings: [...warnings, ...unknown, ...broken] };
  if (version?.minor === minor) return { errors: [...unknown, ...broken], warnings };
  // For a kubelet newer than the tables, do not try other releases: what they accept says nothing about it.
  if (version !== undefined && version.minor > minor)
    return { errors: broken, warnings: [...warnings, ...unknownGatesIn(layers, version.minor)] };

  const accepting = (broken.length === 0 ? [] : MINORS)
    .map((other) => ({ minor: other, ...problemsIn(layers, other, isRedacted) }))
    .filter((other) => other.broken.length === 0 && other.unknown.length <= unknown.length);
  if (accepting.length === 0) return { errors: broken, warnings: [...warnings, ...unknown] };
  const minors = accepting.map((other) => other.minor);
  const hinted = broken.map((problem) => withOtherReleases(problem, minors));
  // A gate that only those releases know shows that the file was written for one of them.
  return isLenient || accepting.some((other) => other.unknown.length < unknown.length)
    ? { errors: [], warnings: [...warnings, ...unknown, ...hinted] }
    : { errors: hinted, warnings: [...warnings, ...unknown] };
}

/**
 * Adds the releases that would start to a problem's message. It lists separately those that only start because they predate the
 * field.
 */
function withOtherReleases(problem: ConfigProblem, minors: readonly number[]): ConfigProblem {
  const ignoring = minors.filter((minor) => addedAfter(String(problem.path[0]), minor) !== undefined);
  const accepting = minors.filter((minor) => !ignoring.includes(minor));
  const clause = (verb: string, some: readonly number[]): readonly string[] =>
    some.length === 0 ? [] : [`${verb} by ${some.map((minor) => `1.${minor}`).join(', ')}`];
  const hint = [...clause('accepted', accepting), ...clause('the field is ignored', ignoring)].join('; ');
  return { ...problem, message: `${problem.message} (${hint}: see --kubelet-version)` };
}

function problemsIn(
  layers: Layers,
  minor: number,
  isRedacted: boolean,
): Readonly<Record<'unknown' | 'broken', readonly ConfigProblem[]>> {
  const { configuration, steps } = mergeLayers(layers, minor);
  const known = withoutLaterFields(configuration, minor);
  const rules = isRedacted
    ? [featureProblems]
    : [featureProblems, serverProblems, podProblems, managerProblems];
  return {
    unknown: unknownGatesIn(layers, minor),
    broken: [
      ...distinct(steps.flatMap((step) => gateConflicts(step, minor))),
      ...rules.flatMap((rule) => rule(known, minor)),
    ],
  };
}

function unknownGatesIn(layers: Layers, minor: number): readonly ConfigProblem[] {
  return distinct(mergeLayers(layers, minor).steps.flatMap((step) => unknownGates(step, minor)));
}

function distinct(problems: readonly ConfigProblem[]): readonly ConfigProblem[] {
  return [...new Map(problems.map((problem) => [JSON.stringify(problem), problem])).values()];
}
