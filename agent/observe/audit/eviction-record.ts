import * as z from 'zod';
import { SIGNALS } from '../../../config/signal.ts';
import { OOM_LIMITS } from '../../model/oom.ts';
import type { RecordedOomKill, RecordedStall } from '../../model/pod-past.ts';
import type { RecordedEviction, RecordedForecast } from '../../model/recorded-eviction.ts';
import { withFieldsFromWords } from './worded-candidate.ts';

const integer = z.union([
  z.bigint(),
  z
    .number()
    .refine(Number.isInteger)
    .transform((value) => BigInt(value)),
]);
const identity = { namespace: z.string(), name: z.string(), uid: z.string().nullable() };
const growing = z.array(z.object({ ...identity, grownBytes: integer, overMs: z.number() })).optional();

const candidate = z.object({
  ...identity,
  priority: z.number(),
  group: z.string().optional(),
  firstBecause: z.string().optional(),
  firstBy: z.enum(['annotation', 'rule', 'stuck']).optional(),
  isPriorityUnknown: z.literal(true).optional(),
  pageCacheBytes: integer.optional(),
  usage: integer.nullable(),
  request: integer.nullable(),
  overRequest: integer.nullable(),
  evictable: z.boolean(),
  reason: z.string().nullable().optional(),
  why: z.string(),
});

const CAUSE = z.union([
  z.object({
    threshold: z.object({
      signal: z.enum(SIGNALS),
      type: z.enum(['hard', 'soft']),
      value: z.union([z.object({ quantity: integer }), z.object({ percentage: z.number().min(0).max(1) })]),
    }),
    available: integer,
    capacity: integer,
    ownProtectedBytes: integer.optional(),
    honestBytes: integer.optional(),
    expectedGrowthBytes: integer.optional(),
    isHonest: z.boolean().optional(),
    memAvailableBytes: integer.optional(),
    psi: z.object({ some: z.object({ avg10: z.number() }) }).nullish(),
    metSince: z.string().optional(),
  }),
  z.object({ signal: z.enum(['emptydirfs.limit', 'ephemeralpodfs.limit', 'ephemeralcontainerfs.limit']) }),
  z.object({ taint: z.object({ key: z.string(), value: z.string(), effect: z.string() }) }),
]);

const EVICTION = z.object({
  time: z.string(),
  ...identity,
  controller: z.string().nullish(),
  memoryLimitBytes: integer.optional(),
  growing,
  message: z.string(),
  rank: z.array(candidate.transform(withFieldsFromWords)),
  evictor: z.string(),
  attempt: z.number().optional(),
  gracePeriodSeconds: z.number(),
  graceGrantedMs: z.number().optional(),
  oomKilled: z.boolean().optional(),
  outcome: z.enum(['gone', 'still-there', 'refused', 'unreachable', 'dry-run']).optional(),
  why: z.string().optional(),
  because: z.string().optional(),
  handedOver: z.boolean().optional(),
});

const FORECAST = z.object({
  time: z.string(),
  signal: z.enum(SIGNALS),
  growing: z.array(
    z.object({ ...identity, growthPerSecond: z.number().min(0).max(Number.MAX_SAFE_INTEGER) }),
  ),
  over: z.boolean(),
});

const OOM_KILL = z.object({
  time: z.string(),
  ...identity,
  container: z.string().nullable(),
  limit: z.object({ of: z.enum(OOM_LIMITS), bytes: integer.optional() }).optional(),
  memory: z
    .object({
      ageMs: z.number(),
      currentBytes: integer,
      anonBytes: integer,
      sharedBytes: integer,
      kernelBytes: integer,
      cacheBytes: integer,
    })
    .optional(),
  before: z
    .object({
      overMs: z.number(),
      grownBytes: integer,
      stalledMs: z.number().optional(),
      refaultedBytes: integer.optional(),
      highEvents: integer.optional(),
    })
    .optional(),
  growing,
});

const STALL = z.object({
  time: z.string(),
  pod: z.string(),
  container: z.string().nullable(),
  highBytes: integer,
  action: z.string(),
});

/** Reads an audit record of the kind `oom-kill`. Undefined if it names no pod. */
export function recordedOomKill(record: unknown): RecordedOomKill | undefined {
  return OOM_KILL.safeParse(record).data;
}

/** Reads an audit record of the kind `stuck`. */
export function recordedStall(record: unknown): RecordedStall | undefined {
  return STALL.safeParse(record).data;
}

/** Reads an audit record of the kind `forecast`. Undefined for anything else. */
export function recordedForecast(record: unknown): RecordedForecast | undefined {
  return FORECAST.safeParse(record).data;
}

/** Reads an audit record of the kind `evicting` or `eviction`, parsed from JSON or still in memory. Undefined for anything else. */
export function recordedEviction(record: unknown): RecordedEviction | undefined {
  const eviction = EVICTION.safeParse(record).data;
  const cause = CAUSE.safeParse(record).data;
  return eviction && cause && { ...eviction, cause };
}
