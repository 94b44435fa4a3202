import { asInteger, isList, isRecord, type PlainValue, typeName, valueAt } from '#config/text/plain-value.ts';

/** The expected type of a part of the summary. */
type SummaryField =
  | 'integer'
  | 'text'
  | { readonly listOf: SummaryField }
  | { readonly keys: Readonly<Record<string, SummaryField>> };

const MEMORY: SummaryField = {
  keys: {
    time: 'text',
    availableBytes: 'integer',
    workingSetBytes: 'integer',
    usageBytes: 'integer',
    rssBytes: 'integer',
  },
};
const FILESYSTEM: SummaryField = {
  keys: {
    time: 'text',
    availableBytes: 'integer',
    capacityBytes: 'integer',
    usedBytes: 'integer',
    inodes: 'integer',
    inodesFree: 'integer',
    inodesUsed: 'integer',
  },
};
const USED: SummaryField = { keys: { name: 'text', usedBytes: 'integer', inodesUsed: 'integer' } };

/** The fields of /stats/summary that any command reads (kubelet: stats/v1alpha1). A capture keeps only these. */
const SUMMARY: SummaryField = {
  keys: {
    node: {
      keys: {
        nodeName: 'text',
        memory: MEMORY,
        fs: FILESYSTEM,
        runtime: { keys: { imageFs: FILESYSTEM, containerFs: FILESYSTEM } },
        rlimit: { keys: { time: 'text', maxpid: 'integer', curproc: 'integer' } },
        systemContainers: { listOf: { keys: { name: 'text', memory: MEMORY } } },
      },
    },
    pods: {
      listOf: {
        keys: {
          podRef: { keys: { uid: 'text' } },
          memory: MEMORY,
          swap: { keys: { swapUsageBytes: 'integer' } },
          process_stats: { keys: { process_count: 'integer' } },
          'ephemeral-storage': USED,
          volume: { listOf: USED },
          containers: { listOf: { keys: { name: 'text', memory: MEMORY, rootfs: USED, logs: USED } } },
        },
      },
    },
  },
};

/**
 * A warning about fields of the wrong type, which are ignored; undefined if there are none. Absent and null fields are just
 * missing.
 */
export function wrongTypeMessage(summary: PlainValue): string | undefined {
  const [first, ...others] = wrongTypes(summary, SUMMARY, '');
  if (first === undefined) return undefined;
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
  return `${first}, so it is ignored${more}; check who writes this summary`;
}

/** Strips the fields that are not read. A value of the wrong type keeps only its type, which is all that the warning needs. */
export function knownFieldsOf(value: PlainValue, expected: SummaryField = SUMMARY): PlainValue {
  if (typeof value === 'string') return expected === 'text' ? value : '';
  if (isList(value)) {
    return typeof expected === 'object' && 'listOf' in expected
      ? value.map((item) => knownFieldsOf(item, expected.listOf))
      : [];
  }
  if (!isRecord(value)) return value;
  const keys = typeof expected === 'object' && 'keys' in expected ? expected.keys : {};
  return Object.fromEntries(
    Object.entries(keys).flatMap(([key, inside]) => {
      const field = valueAt(value, key);
      return field === undefined ? [] : [[key, knownFieldsOf(field, inside)] as const];
    }),
  );
}

function wrongTypes(value: PlainValue | undefined, expected: SummaryField, at: string): readonly string[] {
  if (value === undefined || value === null) return [];
  if (expected === 'integer') return asInteger(value) === undefined ? [`${at} is ${notInteger(value)}`] : [];
  if (expected === 'text')
    return typeof value === 'string' ? [] : [`${at} is ${typeName(value)}, not a string`];
  if ('listOf' in expected) {
    if (!isList(value)) return [`${at} is ${typeName(value)}, not a list`];
    return value.flatMap((one, index) => wrongTypes(one, expected.listOf, `${at}[${index}]`));
  }
  if (!isRecord(value)) return [`${at} is ${typeName(value)}, not a map`];
  return Object.entries(expected.keys).flatMap(([key, inside]) =>
    wrongTypes(valueAt(value, key), inside, at === '' ? key : `${at}.${key}`),
  );
}

function notInteger(value: PlainValue): string {
  return typeof value === 'number' ? 'a fractional number' : `${typeName(value)}, not an integer`;
}

/**
 * A number that may be negative. The kubelet subtracts unsigned and writes 2^64 - n for -n (working set above the limit),
 * so values from 2^63 on are negative.
 */
export function signedInteger(value: PlainValue | undefined): bigint | undefined {
  // A fast path: V8 converts a 32-bit integer to a BigInt inline, but calls its runtime for any other number.
  if (typeof value === 'number' && (value | 0) === value) return BigInt(value | 0);
  const integer = asInteger(value);
  return integer === undefined ? undefined : BigInt.asIntN(64, integer);
}

/** A counter of the summary; one that came out negative is 0. */
export function unsignedCount(value: PlainValue | undefined): bigint | undefined {
  const integer = signedInteger(value);
  if (integer === undefined) return undefined;
  return integer < 0n ? 0n : integer;
}
