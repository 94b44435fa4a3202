// A kubelet may be newer than nodeqos' tables, and accept settings that they reject. That must not keep the agent from running.
import type { ConfigProblem, Diagnostic, TextFile } from '../diagnostic.ts';
import { isList, isRecord, type PlainRecord, type PlainValue } from '../text/plain-value.ts';
import type { KeyPath } from '../text/position.ts';
import { DEFAULT_MINOR, type KubeletVersion, NEWEST_MINOR } from './version.ts';

export interface KubeletReadContext {
  readonly version: KubeletVersion | undefined;
  /** The caller uses the settings, rather than validating them as `check` does. */
  readonly isLenient: boolean;
  /** The node has a kubelet. Without one, the thresholds are meant for nodeqos, so invalid ones are errors. */
  readonly hasKubelet: boolean;
}

/** Whether the kubelet may be newer than the tables, so that any invalid value could be valid in its release. */
export function isNewerThanTables({ version, isLenient, hasKubelet }: KubeletReadContext): boolean {
  return isLenient && (version === undefined ? hasKubelet : version.minor > NEWEST_MINOR);
}

/** Whether a problem is only a warning, because the tables cannot confirm it for this kubelet's release. */
export function isOnlyWarning({ unverifiedFromMinor }: ConfigProblem, reader: KubeletReadContext): boolean {
  if (isNewerThanTables(reader)) return true;
  if (unverifiedFromMinor === undefined) return false;
  const { version, isLenient } = reader;
  if (version === undefined) return isLenient;
  return isLenient ? version.minor > DEFAULT_MINOR : version.minor >= unverifiedFromMinor;
}

/** Rewords an error as a warning, by adding that the kubelet may accept the value. */
export function asWarning<T extends ConfigProblem | Diagnostic>(
  problem: T,
  { version }: KubeletReadContext,
): T {
  const kubelet = version === undefined ? 'a newer kubelet' : `kubelet 1.${version.minor}`;
  return { ...problem, message: `${problem.message} (${kubelet} may accept it, so nodeqos continues)` };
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
