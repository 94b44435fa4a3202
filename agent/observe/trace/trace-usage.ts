import type { KeyPath } from '../../../config/text/document.ts';
import {
  isRecord,
  type PlainRecord,
  type PlainValue,
  typeName,
  valueAt,
} from '../../../config/text/plain-value.ts';
import type { ContainerStorage, PodUsage, UsageByUid } from '../../model/pod.ts';
import { USAGE_NUMBERS } from '../../model/pod.ts';
import { FieldFault } from '../files/fields.ts';
import { unsignedCount } from '../summary/summary-shape.ts';

/**
 * Reads the usage of one line of a trace, by UID. What is absent or null was not measured; a counter that came out negative
 * is 0. Throws FieldFault with the path of what is not a count.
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

/** Visits only the fields that are there: a day of a busy node has tens of millions of these numbers. */
function usageOf(value: PlainValue | undefined, path: KeyPath): PodUsage {
  const record = recordOf(value, path);
  const usage: { -readonly [K in keyof PodUsage]: PodUsage[K] } = {};
  for (const key in record) {
    const field = record[key] ?? null;
    if (field === null) continue;
    if (isUsageNumber(key)) usage[key] = countOf(field, key, path);
    else if (key === 'volumeBytes' || key === 'containerMemoryBytes')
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
      const storage: ContainerStorage = {
        ...(rootfsBytes === undefined ? {} : { rootfsBytes }),
        ...(logsBytes === undefined ? {} : { logsBytes }),
      };
      return [name, storage];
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
  throw new FieldFault([...path, key], `expected a whole number of bytes or counts, found ${found}`);
}

/** null counts as an empty map. */
function recordOf(value: PlainValue | undefined, path: KeyPath): PlainRecord {
  if (value === undefined || value === null) return {};
  if (isRecord(value)) return value;
  throw new FieldFault(path, `expected a map, found ${typeName(value)}`);
}
