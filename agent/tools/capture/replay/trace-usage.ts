import type { ContainerStorage, PodUsage, UsageByUid } from '#agent/model/pod.ts';
import { USAGE_NUMBERS } from '#agent/model/pod.ts';
import { InvalidFieldError } from '#agent/observe/files/fields.ts';
import { unsignedCount } from '#agent/observe/summary/summary-fields.ts';
import { defined } from '#config/text/defined.ts';
import { type KeyPath, parseJson } from '#config/text/document.ts';
import { isRecord, type PlainRecord, type PlainValue, typeName, valueAt } from '#config/text/plain-value.ts';
import { LazyMap } from './lazy-map.ts';

const USAGE_KEY = ',"usage":';
/** Longer lines are parsed whole, which limits the stack that RECORDED_USAGE needs. A line with 500 pods is a tenth of this length. */
const MAX_SPLIT_LENGTH = 1 << 20;

const NAME = String.raw`"[\w.-]*"`;
const COUNT = String.raw`(?:0|[1-9]\d{0,14})`;
const mapOf = (entry: string): string => String.raw`\{(?:${entry}(?:,${entry})*)?\}`;
const COUNTS = mapOf(`${NAME}:${COUNT}`);
const FIELD = `"(?:(?:${USAGE_NUMBERS.join('|')})":${COUNT}|(?:volumeBytes|containerMemoryBytes|containerHeldBytes)":${COUNTS}|containerStorage":${mapOf(`${NAME}:${COUNTS}`)})`;
/** Matches the usage at the end of a line as nodeqos writes it. Anything that matches is valid input for `readUsage`. */
const RECORDED_USAGE = new RegExp(String.raw`${mapOf(`${NAME}:${mapOf(FIELD)}`)}\}$`, 'y');

/**
 * Splits the usage off a line, so that it is parsed only if a decision needs it. Usage is nearly all of a trace, and most ticks do
 * not need it. Returns undefined for a line that is invalid or not formatted as nodeqos writes it, which has to be parsed whole.
 */
export function splitOffUsage(
  line: string,
): { readonly rest: PlainValue; readonly usage: UsageByUid } | undefined {
  const at = line.length > MAX_SPLIT_LENGTH ? -1 : line.indexOf(USAGE_KEY);
  const start = at + USAGE_KEY.length;
  RECORDED_USAGE.lastIndex = start;
  if (at < 0 || !RECORDED_USAGE.test(line)) return undefined;
  const rest = parseJson(`${line.slice(0, start)}null}`);
  if (rest === undefined) return undefined;
  return { rest, usage: new LazyMap(() => readUsage(JSON.parse(line.slice(start, -1)) as PlainValue)) };
}

/**
 * Reads the usage in one line of a trace, by UID. An absent or null value was not measured, and a negative counter is read as 0.
 * Throws InvalidFieldError with the path of any value that is not a count.
 */
export function readUsage(value: PlainValue | undefined): UsageByUid {
  const usage = new Map<string, PodUsage>();
  const record = recordOf(value, ['usage']);
  for (const uid in record) usage.set(uid, usageOf(record[uid], ['usage', uid]));
  return usage;
}

const NUMBERS: ReadonlySet<string> = new Set(USAGE_NUMBERS);

function isUsageNumber(key: string): key is (typeof USAGE_NUMBERS)[number] {
  return NUMBERS.has(key);
}

/** Visits only the fields that are present, for speed: a day's trace of a busy node has tens of millions of these numbers. */
function usageOf(value: PlainValue | undefined, path: KeyPath): PodUsage {
  const record = recordOf(value, path);
  const usage: { -readonly [K in keyof PodUsage]: PodUsage[K] } = {};
  for (const key in record) {
    const field = record[key] ?? null;
    if (field === null) continue;
    if (isUsageNumber(key)) usage[key] = countOf(field, key, path);
    else if (key === 'volumeBytes' || key === 'containerMemoryBytes' || key === 'containerHeldBytes')
      usage[key] = countsOf(field, [...path, key]);
    else if (key === 'containerStorage') usage[key] = storageOf(field, [...path, key]);
  }
  return usage;
}

function countsOf(value: PlainValue, below: KeyPath): ReadonlyMap<string, bigint> {
  const counts = recordOf(value, below);
  return new Map(
    Object.keys(counts).flatMap((name) => {
      const count = countAt(counts, name, below);
      return count === undefined ? [] : [[name, count]];
    }),
  );
}

function storageOf(value: PlainValue, below: KeyPath): ReadonlyMap<string, ContainerStorage> {
  const containers = recordOf(value, below);
  return new Map(
    Object.keys(containers).map((name) => {
      const parts = recordOf(containers[name], [...below, name]);
      const rootfsBytes = countAt(parts, 'rootfsBytes', [...below, name]);
      const logsBytes = countAt(parts, 'logsBytes', [...below, name]);
      return [name, defined({ rootfsBytes, logsBytes })];
    }),
  );
}

function countAt(record: PlainRecord, key: string, path: KeyPath): bigint | undefined {
  const value = valueAt(record, key);
  return value === undefined || value === null ? undefined : countOf(value, key, path);
}

function countOf(value: PlainValue, key: string, path: KeyPath): bigint {
  const count = unsignedCount(value);
  if (count !== undefined) return count;
  const found = typeof value === 'number' ? String(value) : typeName(value);
  throw new InvalidFieldError([...path, key], `expected a whole number of bytes or counts, found ${found}`);
}

/** null counts as an empty map. */
function recordOf(value: PlainValue | undefined, path: KeyPath): PlainRecord {
  if (value === undefined || value === null) return {};
  if (isRecord(value)) return value;
  throw new InvalidFieldError(path, `expected a map, found ${typeName(value)}`);
}
