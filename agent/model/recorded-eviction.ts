// The audit records that are read back. Fields are named as in the log. The schema of an eviction also types its writer.
// Logs outlive releases, so a new field has to be optional.
import * as z from 'zod';
import { SIGNALS } from '#config/signal.ts';
import { integer, lenient, listOf } from '#config/text/json-schemas.ts';
import { MAKE_ROOM_REASONS, OWN_REASONS, PROMOTION_REASONS, STORAGE_LIMITS } from './eviction.ts';
import { OOM_LIMITS } from './oom.ts';

const text = z.string();
const identity = { namespace: text, name: text, uid: text.nullable() };
/** The pods that grew in the minute before a memory shortage, fastest first. */
const growing = listOf(z.object({ ...identity, grownBytes: integer, overMs: z.number() })).optional();

const candidate = z.object({
  ...identity,
  priority: z.number(),
  group: text.optional(),
  firstBecause: text.optional(),
  firstBy: z.enum(PROMOTION_REASONS).optional(),
  roomFor: z.object({ pod: text, reason: z.enum(MAKE_ROOM_REASONS) }).optional(),
  isPriorityUnknown: z.literal(true).optional(),
  pageCacheBytes: integer.optional(),
  usage: integer.nullable(),
  request: integer.nullable(),
  overRequest: integer.nullable(),
  evictable: z.boolean(),
  reason: text.nullish(),
  why: text,
});

/** The threshold of an eviction record, with the readings of that moment. */
export type RecordedShortage = z.output<typeof shortage>;
const shortage = z.object({
  threshold: z.object({
    signal: z.enum(SIGNALS),
    type: z.enum(['hard', 'soft']),
    value: z.union([z.object({ quantity: integer }), z.object({ percentage: z.number().min(0).max(1) })]),
  }),
  available: integer,
  capacity: integer,
  ownProtectedBytes: integer.optional(),
  honestBytes: integer.optional(),
  cacheInUseBytes: integer.optional(),
  expectedGrowthBytes: integer.optional(),
  isHonest: z.boolean().optional(),
  memAvailableBytes: integer.optional(),
  psi: z.object({ some: z.object({ avg10: z.number() }) }).nullish(),
  metSince: text.optional(),
});

/** The `evictor` of an `unresumed` record. Only the record of the eviction's start names the real evictor. */
export const UNKNOWN_EVICTOR = 'unknown';

const taint = z.object({ key: text, value: text, effect: text });

export type RecordedCause = z.output<typeof CAUSE>;
export const CAUSE = z.union([shortage, z.object({ signal: z.enum(STORAGE_LIMITS) }), z.object({ taint })]);

/** The fields recorded when an eviction begins, apart from its `CAUSE`. The record of its end repeats them. */
export type RecordedStart = z.output<typeof start>;
const start = z.object({
  ...identity,
  /** The kind of its controller; null if it has none. */
  controller: text.nullish(),
  /** The limit of the whole pod. Absent if a container has none, and in records from 0.1.0. */
  memoryLimitBytes: integer.optional(),
  /** A signal or a storage limit; null for a taint. */
  signal: text.nullish(),
  taint: taint.optional(),
  confirmedBy: text.optional(),
  growing,
  message: text,
  rank: listOf(candidate),
  evictor: text,
  /** The configured evictor, if a fallback was used instead. */
  insteadOf: text.optional(),
  attempt: z.number().optional(),
  gracePeriodSeconds: z.number(),
});

/** Flags that qualify an outcome. Lists of evictions carry these fields too. */
export const OUTCOME_FLAGS = {
  /** The kernel's OOM killer struck before the eviction had finished. */
  oomKilled: z.boolean().optional(),
  /** The API server no longer had the pod. */
  alreadyDeleted: z.boolean().optional(),
  /** The pod was deleted although a PodDisruptionBudget had refused. */
  budgetOverridden: z.boolean().optional(),
  /** An earlier run of the agent began the eviction, and this run only found its outcome. */
  unresumed: z.boolean().optional(),
  /** With the outcome `refused`: nobody has refused, but the agent gave the attempt up. */
  withdrawn: z.boolean().optional(),
  /** The API server was not seen to accept the request, and nodeqos did not stop the pod itself. */
  unconfirmed: z.boolean().optional(),
  /** With `unconfirmed`: why the pod has ended, if its status says so. */
  ownReason: lenient(z.enum(OWN_REASONS)),
};

/** The fields added by the record of the eviction's end, whose kind is `eviction`. */
export type RecordedEnd = z.output<typeof EVICTION_END>;
export const EVICTION_END = z.object({
  /** Absent if only the start of the eviction was recorded. */
  outcome: z.enum(['gone', 'still-there', 'refused', 'unreachable', 'dry-run']).optional(),
  ...OUTCOME_FLAGS,
  why: text.optional(),
  because: text.optional(),
  handedOver: z.boolean().optional(),
  reactionMs: lenient(z.number()),
  tookMs: lenient(z.number()),
  graceGrantedMs: z.number().optional(),
  frozenMs: lenient(z.number()),
  killedBecause: lenient(text),
  alsoFrozen: lenient(listOf(z.object({ ...identity, frozenMs: z.number() }))),
  warnings: lenient(listOf(text)),
});

export const EVICTION = z.object({ time: text, ...start.shape, ...EVICTION_END.shape });

/** The fields that a list of evictions shows. It can also show an outcome that only a newer release knows. */
export const EVICTION_SUMMARY = EVICTION.pick({
  time: true,
  namespace: true,
  name: true,
  uid: true,
  signal: true,
  taint: true,
  handedOver: true,
}).extend({ outcome: text.optional(), ...OUTCOME_FLAGS });

export interface RecordedEviction extends z.output<typeof EVICTION> {
  readonly cause: RecordedCause;
  /** The forecast that announced the shortage, from an earlier record. */
  readonly forecast?: RecordedForecast;
  /** The end of a pod that outlived this attempt, from a later record. */
  readonly podEnd?: RecordedPodEnd;
}

/** A record of the kind `pod-ended`. `PodEnd` explains the fields. */
export type RecordedPodEnd = z.output<typeof POD_END>;
export const POD_END = z.object({
  time: text,
  ...identity,
  hasKubelet: z.boolean(),
  evictedByKubelet: z.boolean().optional(),
  message: text.optional(),
});

export type RecordedForecast = z.output<typeof FORECAST>;
export const FORECAST = z.object({
  time: text,
  signal: z.enum(SIGNALS),
  growing: listOf(z.object({ ...identity, growthPerSecond: z.number().min(0).max(Number.MAX_SAFE_INTEGER) })),
  /** The forecast was withdrawn. */
  over: z.boolean(),
});

/** Only a kill that names a pod matches. `OomFigures` explains the figures. */
export type RecordedOomKill = z.output<typeof OOM_KILL>;
export const OOM_KILL = z.object({
  time: text,
  ...identity,
  container: text.nullable(),
  limit: z.object({ of: z.enum(OOM_LIMITS), bytes: integer.optional() }).optional(),
  memory: z
    .object({
      ageMs: z.number(),
      currentBytes: integer,
      anonBytes: integer,
      sharedBytes: integer,
      lockedBytes: integer.optional(),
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
  protectedCache: z.object({ minBytes: integer, lowBytes: integer }).optional(),
  spare: z
    .object({
      availableBytes: integer,
      capacityBytes: integer,
      numaNodes: z.number().optional(),
      boundPods: z.number().optional(),
    })
    .optional(),
  growing,
});

export type RecordedStall = z.output<typeof STALL>;
export const STALL = z.object({
  time: text,
  pod: text,
  container: text.nullable(),
  highBytes: integer,
  action: text,
});
