// A kubelet may be a vendor's build or newer than nodeqos' tables, and accept settings that they reject.
// That must not keep the agent from running.
import type { ConfigProblem, Diagnostic, TextFile } from '../diagnostic.ts';
import { isList, isRecord, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import type { KeyPath } from '../text/position.ts';
import { gateSpec, isGateOn } from './gates.ts';
import { textAt } from './values.ts';
import { type KubeletVersion, NEWEST_MINOR } from './version.ts';

export interface KubeletReadContext {
  readonly version: KubeletVersion | undefined;
  /** The caller uses the settings, rather than validating them as `check` does. */
  readonly isLenient: boolean;
  /** The node has a kubelet. Without one, the thresholds are meant for nodeqos, so invalid ones are errors. */
  readonly hasKubelet: boolean;
  /** The caller has no earlier settings to fall back on, and cannot give up. */
  readonly mustContinue?: boolean;
}

/** Whether no invalid value is an error: the kubelet may be newer than the tables, or the caller has to continue beside it. */
export function toleratesAnyValue({
  version,
  isLenient,
  hasKubelet,
  mustContinue,
}: KubeletReadContext): boolean {
  const trustsKubelet = hasKubelet && (version === undefined || mustContinue === true);
  return isLenient && (trustsKubelet || isAfterNewest(version));
}

/** Whether a problem is only a warning, because the tables cannot confirm it for this kubelet. */
export function isOnlyWarning({ mayBeValidLater }: ConfigProblem, reader: KubeletReadContext): boolean {
  const mayBeLater = reader.version === undefined ? reader.isLenient : isAfterNewest(reader.version);
  return toleratesAnyValue(reader) || (mayBeValidLater === true && mayBeLater);
}

/** Rewords an error as a warning, by adding why nodeqos continues. */
export function asWarning<T extends ConfigProblem | Diagnostic>(
  problem: T,
  { version }: KubeletReadContext,
): T {
  return { ...problem, message: `${problem.message} (${doubtAbout(version)}, so nodeqos continues)` };
}

function doubtAbout(version: KubeletVersion | undefined): string {
  if (version === undefined) return 'a newer kubelet may accept it';
  return isAfterNewest(version)
    ? `kubelet 1.${version.minor} may accept it`
    : "the node's kubelet may be a vendor's build or may not have read this yet";
}

function isAfterNewest(version: KubeletVersion | undefined): boolean {
  return version !== undefined && version.minor > NEWEST_MINOR;
}

/**
 * The path of a reservation policy that this kubelet is known not to have. Taking it at its word would leave the sums of the parent
 * cgroups to a kubelet that never writes them.
 */
export function impossiblePolicy(
  configuration: PlainRecord,
  version: KubeletVersion | undefined,
): readonly KeyPath[] {
  if (version === undefined || isAfterNewest(version)) return [];
  const gate = 'NodeMemoryReservationPolicy';
  const hasGate = gateSpec(gate, version.minor) !== undefined && isGateOn(configuration, gate, version.minor);
  const needsGate = ['Soft', 'Hard'].includes(textAt(configuration, 'memoryReservationPolicy'));
  return needsGate && !hasGate ? [['memoryReservationPolicy']] : [];
}

/** Rewrites a file's apiVersion to v1beta1, so that it can be read. Returns the same object if nothing changes. */
export function asKnownApiVersion(input: TextFile): TextFile {
  const text = input.text.replace(/(?<=apiVersion"?: *["']?kubelet\.config\.k8s\.io\/)v\w+/g, 'v1beta1');
  return text === input.text ? input : { ...input, text };
}

/** A configuration without the values at these paths. */
export function withoutPaths(record: PlainRecord, paths: readonly KeyPath[]): PlainRecord {
  return Object.fromEntries(keptEntries(Object.entries(record), paths));
}

function keptEntries<Key extends KeyPath[number]>(
  entries: readonly (readonly [Key, PlainValue])[],
  paths: readonly KeyPath[],
): readonly (readonly [Key, PlainValue])[] {
  return entries.flatMap(([key, value]): (readonly [Key, PlainValue])[] => {
    const below = paths.filter(([first]) => first === key).map((path) => path.slice(1));
    if (below.some(({ length }) => length === 0)) return [];
    if (isList(value)) return [[key, keptEntries([...value.entries()], below).map(([, item]) => item)]];
    return [[key, isRecord(value) ? withoutPaths(value, below) : value]];
  });
}
