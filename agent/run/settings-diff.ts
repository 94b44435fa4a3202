// Lists the settings that a reload has changed, for the log and the audit record.
import { formatQuantity, type Quantity } from '#config/numbers/quantity.ts';
import type { Threshold } from '#config/signal.ts';
import { groupedBy } from '../text/grouped-by.ts';
import { thresholdAmountText } from '../text/threshold-amount.ts';

type Setting = readonly [path: string, text: string];

/** These settings are listed first, since they explain most other changes. */
const LEADING = ['profile', 'mode'];
/** This setting is omitted, since it is derived from the profile and cannot be set in a file. */
const INTERNAL = 'eviction.actsByProfile';

/**
 * One sorted line per changed setting: `loop.intervalMs: 1000 -> 500`. An added or removed setting shows `none` on the
 * other side.
 */
export function settingsDiff(before: object, after: object): readonly string[] {
  const [old, fresh] = [byPath(before), byPath(after)];
  const changed = [...new Set([...old.keys(), ...fresh.keys()])].filter(
    (path) => path !== INTERNAL && old.get(path) !== fresh.get(path),
  );
  // Omit the line for a list itself when it becomes empty or non-empty, since the lines for its items already show that.
  return changed
    .filter((path) => !changed.some((other) => other.startsWith(`${path}[`)))
    .sort()
    .sort((a, b) => Number(LEADING.includes(b)) - Number(LEADING.includes(a)))
    .map((path) => `${path}: ${old.get(path) ?? 'none'} -> ${fresh.get(path) ?? 'none'}`);
}

/**
 * The text of each setting, by path. A path can have two values, since a soft threshold without a grace period is a second hard
 * one.
 */
function byPath(settings: object): ReadonlyMap<string, string> {
  const groups = groupedBy(flattened(settings, ''), ([path]) => path);
  return new Map([...groups].map(([path, all]) => [path, all.map(([, text]) => text).join(' and ')]));
}

function flattened(value: unknown, path: string): readonly Setting[] {
  if (value === undefined) return [];
  if (typeof value === 'bigint') return [[path, String(value)]];
  if (!isObject(value)) return [[path, JSON.stringify(value)]];
  if (Array.isArray(value)) return listSettings(value, path);
  if (isQuantity(value)) return [[path, formatQuantity(value)]];
  const entries = value instanceof Map ? [...(value as ReadonlyMap<string, unknown>)] : Object.entries(value);
  return entries.flatMap(([key, inner]) => flattened(inner, path === '' ? key : `${path}.${key}`));
}

function listSettings(items: readonly unknown[], path: string): readonly Setting[] {
  if (items.every((item) => typeof item === 'string')) return [[path, JSON.stringify(items)]];
  return items.flatMap((item, index) =>
    isThreshold(item) ? thresholdSettings(item, path) : flattened(item, `${path}[${index}]`),
  );
}

/**
 * Identifies a threshold by type and signal instead of by index, so that adding one does not shift the others. Derived thresholds
 * are omitted, since they change with their originals.
 */
function thresholdSettings(
  { signal, type, value, gracePeriodMs, minReclaim, derived }: Threshold,
  list: string,
): readonly Setting[] {
  if (derived) return [];
  const grace = gracePeriodMs === 0 ? '' : ` for ${gracePeriodMs / 1000} s`;
  const reclaim = minReclaim === null ? '' : ` (minimum reclaim ${thresholdAmountText(minReclaim, signal)})`;
  return [[`${list}[${type} ${signal}]`, `${thresholdAmountText(value, signal)}${grace}${reclaim}`]];
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function isQuantity(value: object): value is Quantity {
  return 'unscaled' in value && typeof value.unscaled === 'bigint';
}

function isThreshold(value: unknown): value is Threshold {
  return isObject(value) && 'signal' in value && 'minReclaim' in value;
}
