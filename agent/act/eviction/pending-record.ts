import { type Amount, isSignal, type Threshold } from '../../../config/signal.ts';
import { defined } from '../../../config/text/defined.ts';
import type {
  EvictionCause,
  PendingEviction,
  RecentEviction,
  Recovery,
  StorageLimit,
  UnfinishedEviction,
} from '../../model/eviction.ts';
import { MEMORY_DETAILS } from '../../model/node.ts';
import type { PodUsage } from '../../model/pod.ts';
import { USAGE_NUMBERS } from '../../model/pod.ts';

type Json = Readonly<Record<string, unknown>>;

const STORAGE_LIMITS: readonly StorageLimit[] = [
  'emptydirfs.limit',
  'ephemeralpodfs.limit',
  'ephemeralcontainerfs.limit',
];

/** A pending eviction as plain JSON. Integers are strings, since JSON parsers keep them exact only up to 2^53. */
export function printPending(pending: PendingEviction): Json {
  const { usage, unfinished, shortage, ...rest } = pending;
  return {
    ...rest,
    ...defined({ shortage: shortage && printShortage(shortage) }),
    usage: usage && printUsage(usage),
    unfinished: unfinished && printUnfinished(unfinished),
  };
}

/** Reads what printPending wrote; undefined for anything else. */
export function parsePending(value: unknown): PendingEviction | undefined {
  const fields = asObject(value);
  const identity = fields === undefined ? undefined : parseIdentity(fields);
  const usage = optional(fields?.['usage'], parseUsage);
  const unfinished = optional(fields?.['unfinished'], parseUnfinished);
  const shortage = optional(fields?.['shortage'], parseShortage);
  if (identity === undefined || !usage.ok || !unfinished.ok || !shortage.ok) {
    return undefined;
  }
  return {
    ...identity,
    usage: usage.value,
    unfinished: unfinished.value,
    ...defined({ shortage: shortage.value }),
  };
}

/** A counted eviction as plain JSON, without the replicas: the file is written on the way to a signal and has to stay small. */
export function printRecent({ key, atMs, owner, isSuccessor }: RecentEviction): Json {
  return { key, atMs, owner, isSuccessor };
}

/** Reads what printRecent wrote; undefined for anything else. */
export function parseRecent(value: unknown): RecentEviction | undefined {
  const { key, atMs, owner, isSuccessor } = asObject(value) ?? {};
  return isText(key) && isNumber(atMs)
    ? { key, atMs, ...(isText(owner) ? { owner } : {}), isSuccessor: isSuccessor === true }
    : undefined;
}

type Optional<T> = { readonly ok: true; readonly value: T | undefined } | { readonly ok: false };

/** Parses a field that may be absent, but must be valid if present. */
function optional<T>(field: unknown, parse: (field: unknown) => T | undefined): Optional<T> {
  if (field === undefined) {
    return { ok: true, value: undefined };
  }
  const value = parse(field);
  return value === undefined ? { ok: false } : { ok: true, value };
}

/** Which pod was evicted, and when. */
function parseIdentity(fields: Json): Omit<PendingEviction, 'usage' | 'unfinished' | 'shortage'> | undefined {
  const { namespace, name, uid, cgroupUid, evictedAtMs, gracePeriodSeconds, goneAtMs } = fields;
  if (!isText(namespace) || !isText(name) || !isNumber(evictedAtMs) || !isNumber(gracePeriodSeconds)) {
    return undefined;
  }
  return {
    namespace,
    name,
    ...(isText(uid) ? { uid } : {}),
    ...(isText(cgroupUid) ? { cgroupUid } : {}),
    evictedAtMs,
    gracePeriodSeconds,
    ...(isNumber(goneAtMs) ? { goneAtMs } : {}),
  };
}

function printShortage({ signal, available, back }: Recovery): Json {
  return { signal, available: `${available}`, back: `${back}` };
}

function parseShortage(value: unknown): Recovery | undefined {
  const fields = asObject(value);
  const signal = fields?.['signal'];
  const available = parseInteger(fields?.['available']);
  const back = parseInteger(fields?.['back']);
  return isText(signal) && isSignal(signal) && available !== undefined && back !== undefined
    ? { signal, available, back }
    : undefined;
}

/** Usage per container and per volume is dropped: it is not needed to track what an eviction frees. */
function printUsage(usage: PodUsage): Json {
  return Object.fromEntries(
    USAGE_NUMBERS.flatMap((key) => (usage[key] === undefined ? [] : [[key, `${usage[key]}`]])),
  );
}

function parseUsage(value: unknown): PodUsage | undefined {
  const fields = asObject(value);
  if (fields === undefined) {
    return undefined;
  }
  const usage: Partial<Record<(typeof USAGE_NUMBERS)[number], bigint>> = {};
  for (const key of USAGE_NUMBERS) {
    if (fields[key] !== undefined) {
      const amount = parseInteger(fields[key]);
      if (amount === undefined) {
        return undefined;
      }
      usage[key] = amount;
    }
  }
  return usage;
}

function printUnfinished({ place, cause }: UnfinishedEviction): Json {
  const where = place === undefined ? {} : { cgroup: place.cgroup, inode: `${place.inode}` };
  return { ...where, cause: printCause(cause) };
}

function parseUnfinished(value: unknown): UnfinishedEviction | undefined {
  const fields = asObject(value);
  const { cgroup, inode: digits } = fields ?? {};
  const inode = parseInteger(digits);
  const cause = parseCause(fields?.['cause']);
  if (cause === undefined) return undefined;
  if (cgroup === undefined && digits === undefined) return { cause };
  return isText(cgroup) && inode !== undefined ? { cause, place: { cgroup, inode } } : undefined;
}

const CAUSE_DETAILS = [...MEMORY_DETAILS, 'expectedGrowthBytes'] as const;

function printCause(cause: EvictionCause): Json {
  if (cause.kind !== 'threshold') {
    return { ...cause };
  }
  const { threshold, available, capacity, isHonest } = cause;
  const details = CAUSE_DETAILS.flatMap((key) =>
    cause[key] === undefined ? [] : [[key, `${cause[key]}`] as const],
  );
  // Only what parseThreshold reads: a derived threshold's basis is of no use to a resumed eviction.
  const { id, signal, type, gracePeriodMs, derived, value, minReclaim } = threshold;
  return {
    kind: cause.kind,
    threshold: {
      ...{ id, signal, type, gracePeriodMs, derived },
      value: printAmount(value),
      minReclaim: minReclaim === null ? null : printAmount(minReclaim),
    },
    available: `${available}`,
    capacity: `${capacity}`,
    ...Object.fromEntries(details),
    ...(isHonest && { isHonest }),
  };
}

function parseCause(value: unknown): EvictionCause | undefined {
  const fields = asObject(value);
  switch (fields?.['kind']) {
    case 'storage-limit':
      return parseStorageCause(fields);
    case 'taint':
      return parseTaintCause(fields);
    default:
      return parseThresholdCause(fields);
  }
}

function parseStorageCause({ limit: text, message }: Json): EvictionCause | undefined {
  const limit = STORAGE_LIMITS.find((name) => name === text);
  return limit !== undefined && isText(message) ? { kind: 'storage-limit', limit, message } : undefined;
}

function parseThresholdCause(fields: Json | undefined): EvictionCause | undefined {
  const threshold = parseThreshold(fields?.['threshold']);
  const available = parseInteger(fields?.['available']);
  const capacity = parseInteger(fields?.['capacity']);
  const details = CAUSE_DETAILS.flatMap((key) => {
    const amount = parseInteger(fields?.[key]);
    return amount === undefined ? [] : [[key, amount] as const];
  });
  const honest = fields?.['isHonest'] === true ? ({ isHonest: true } as const) : {};
  return threshold !== undefined && available !== undefined && capacity !== undefined
    ? { kind: 'threshold', threshold, available, capacity, ...Object.fromEntries(details), ...honest }
    : undefined;
}

function parseTaintCause({ taint, message }: Json): EvictionCause | undefined {
  const { key, value, effect } = asObject(taint) ?? {};
  return isText(key) && isText(value) && isText(effect) && isText(message)
    ? { kind: 'taint', taint: { key, value, effect }, message }
    : undefined;
}

function parseThreshold(value: unknown): Threshold | undefined {
  const fields = asObject(value);
  if (fields === undefined) {
    return undefined;
  }
  const { id, signal, type, gracePeriodMs, derived } = fields;
  const amount = parseAmount(fields['value']);
  const minReclaim = fields['minReclaim'] === null ? null : parseAmount(fields['minReclaim']);
  if (!isText(id) || !isText(signal) || !isSignal(signal) || !isNumber(gracePeriodMs)) {
    return undefined;
  }
  const isOfAKind = type === 'hard' || type === 'soft';
  return isOfAKind && amount !== undefined && minReclaim !== undefined
    ? { id, signal, type, value: amount, gracePeriodMs, minReclaim, derived: derived === true }
    : undefined;
}

function printAmount(amount: Amount): Json {
  return 'quantity' in amount ? { quantity: `${amount.quantity}` } : amount;
}

function parseAmount(value: unknown): Amount | undefined {
  const fields = asObject(value);
  const quantity = parseInteger(fields?.['quantity']);
  const percentage = fields?.['percentage'];
  if (quantity !== undefined) {
    return { quantity };
  }
  return isNumber(percentage) ? { percentage } : undefined;
}

function asObject(value: unknown): Json | undefined {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Json) : undefined;
}

function parseInteger(value: unknown): bigint | undefined {
  return isText(value) && /^-?[0-9]{1,30}$/.test(value) ? BigInt(value) : undefined;
}

function isText(value: unknown): value is string {
  return typeof value === 'string';
}

function isNumber(value: unknown): value is number {
  return typeof value === 'number' && Number.isFinite(value);
}
