import { type ConfigProblem, problemIf } from '../diagnostic.ts';
import { asBoolean, asRecord, type PlainRecord, valueAt } from '../text/plain-value.ts';
import DEPENDENCIES from './gate-dependencies.json' with { type: 'json' };
import STAGES from './gate-stages.json' with { type: 'json' };
import { entriesAt } from './values.ts';
import { NEWEST_MINOR } from './version.ts';

/** For each gate, the minor releases in which its entry changes. test/tools/kubelet-gates.js generates both tables. */
type Table = Readonly<Record<string, Readonly<Record<string, string>>>>;

interface GateSpec {
  /** alpha, beta, ga or deprecated. */
  readonly stage: string;
  readonly isOn: boolean;
  readonly isLocked: boolean;
}

const REMOVED = 'removed';
const STAGE_SWITCHES: Readonly<Record<string, string>> = { alpha: 'AllAlpha', beta: 'AllBeta' };

function history(table: Table, gate: string): readonly (readonly [string, string])[] {
  return Object.hasOwn(table, gate) ? Object.entries(table[gate] ?? {}) : [];
}

function entryAt(table: Table, gate: string, minor: number): string | undefined {
  return history(table, gate).findLast(([since]) => Number(since) <= minor)?.[1];
}

/** undefined if the kubelet of this release does not know the gate. */
export function gateSpec(gate: string, minor: number): GateSpec | undefined {
  const [stage = REMOVED, value, lock] = entryAt(STAGES, gate, minor)?.split(' ') ?? [];
  return stage === REMOVED ? undefined : { stage, isOn: value === 'on', isLocked: lock !== undefined };
}

/** A feature gate's explicit value; null counts as false, as Go decodes it. */
export function explicitGate(configuration: PlainRecord, gate: string): boolean | undefined {
  const value = valueAt(asRecord(configuration['featureGates']), gate);
  return value === null ? false : asBoolean(value);
}

/** The value that a configuration gives a gate, by name or through AllAlpha or AllBeta. */
export function configuredGate(configuration: PlainRecord, gate: string, minor: number): boolean | undefined {
  const all = STAGE_SWITCHES[gateSpec(gate, minor)?.stage ?? ''];
  return (
    explicitGate(configuration, gate) ?? (all === undefined ? undefined : explicitGate(configuration, all))
  );
}

/** Whether a feature is on. One whose gate has been removed keeps its last default. */
export function isGateOn(configuration: PlainRecord, gate: string, minor: number): boolean {
  if (entryAt(STAGES, gate, minor) === REMOVED) return isGateOn(configuration, gate, minor - 1);
  return configuredGate(configuration, gate, minor) ?? gateSpec(gate, minor)?.isOn ?? false;
}

export function unknownGates(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  return entriesAt(configuration, 'featureGates')
    .filter(([gate]) => gateSpec(gate, minor) === undefined)
    .map(([gate]) => ({
      path: ['featureGates', gate],
      message:
        minor > NEWEST_MINOR && gateInAnyCase(gate) === undefined
          ? 'nodeqos does not know this feature gate; check its name'
          : `unknown feature gate, so kubelet 1.${minor} will not start; ${unknownGateRemedy(gate, minor)}`,
    }));
}

function gateInAnyCase(gate: string): string | undefined {
  return Object.keys(STAGES).find((name) => name.toLowerCase() === gate.toLowerCase());
}

function unknownGateRemedy(gate: string, minor: number): string {
  const releases = history(STAGES, gate).map(([since]) => Number(since));
  const added = releases.find((since) => since > minor);
  if (added !== undefined) return `it is new in 1.${added}: remove it or upgrade the kubelet`;
  if (releases.length > 0)
    return `1.${Math.max(...releases) - 1} is the last release that has it: remove it for later ones`;
  const meant = gateInAnyCase(gate);
  return meant === undefined ? 'remove it' : `names are case sensitive: write ${meant}`;
}

/** Finds locked gates that are set to the other value, or else gates that are on while a gate that they depend on is off. */
export function gateConflicts(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const explicit = entriesAt(configuration, 'featureGates');
  const locked = explicit.flatMap(([gate]) => {
    const spec = gateSpec(gate, minor);
    if (spec?.isLocked !== true) return [];
    const message = `is locked to ${String(spec.isOn)} in kubelet 1.${minor}; remove it`;
    return problemIf(explicitGate(configuration, gate) === !spec.isOn, ['featureGates', gate], message);
  });
  return locked.length > 0 || explicit.length === 0 ? locked : unmetDependencies(configuration, minor);
}

function unmetDependencies(configuration: PlainRecord, minor: number): readonly ConfigProblem[] {
  const isOn = (gate: string): boolean => isGateOn(configuration, gate, minor);
  return Object.keys(DEPENDENCIES)
    .filter(isOn)
    .flatMap((gate) =>
      (entryAt(DEPENDENCIES, gate, minor)?.match(/\w+/g) ?? [])
        .filter((needed) => !isOn(needed))
        .map((needed) => ({
          path: ['featureGates', explicitGate(configuration, needed) === undefined ? gate : needed],
          message: `${gate} is on and depends on ${needed} in kubelet 1.${minor}; set both to true or both to false`,
          mayBeValidLater: true,
        })),
    );
}
