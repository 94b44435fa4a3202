// A node at a glance, as `top` and the web page show it. It is for display and survives JSON: amounts are doubles, times are
// milliseconds since the epoch, and null means unknown. Texts are raw, so whoever shows them has to escape them.
// A field that is optional here is absent from an older agent.

import * as z from 'zod';
import { NODE_CONDITIONS, SIGNALS } from '#config/signal.ts';
import { listOf } from '#config/text/json-schemas.ts';
import { STORAGE_LIMITS } from './eviction.ts';
import { OUTCOME_FLAGS } from './recorded-eviction.ts';
import { REREAD_CAUSES } from './rereads.ts';
import { ASSUMPTIONS, type StorageLimitEntry, type VerdictEntry } from './verdict.ts';

const number = z.number();
const text = z.string();
const known = number.nullable();
/** The range of a Date. */
const time = number.min(0).max(8.64e15);
const signal = z.enum(SIGNALS);
const qosClass = z.enum(['Guaranteed', 'Burstable', 'BestEffort']);

export type Severity = z.output<typeof severity>;
const severity = z.enum(['ok', 'near', 'met']);

export type OverviewLimit = z.output<typeof limit>;
const limit = z.union([known, z.literal('max')]);

export type OverviewAgent = z.output<typeof agent>;
const agent = z.object({
  pid: number,
  mode: z.enum(['dry-run', 'enforce']),
  evictions: z.enum(['on', 'dry', 'off']),
  /** null when they are on. */
  evictionsBecause: text.nullable(),
});

export type OverviewThreshold = z.output<typeof threshold>;
const threshold = z.object({
  type: z.enum(['hard', 'soft']),
  /** In the signal's unit, also if it is configured as a percentage. */
  amount: number,
  severity,
  /** null: it is met, or the signal is not known to be falling. */
  crossedInMs: known,
  /** Until it evicts, grace period included; 0: it is due. null: there is no forecast. */
  evictsInMs: known,
});

/** Amounts are bytes, or a count of inodes or process IDs. */
export type OverviewSignal = z.output<typeof reading>;
const reading = z.object({
  signal,
  /** What thresholds are compared with. */
  available: number,
  /** The part of that which is page cache in use. The thresholds of `protect` count it as used. */
  cacheInUse: number.optional(),
  capacity: number,
  changePerMinute: known,
  /** The worst of its thresholds. */
  severity,
  /** Highest first, the order in which a falling signal crosses them. */
  thresholds: listOf(threshold),
});

/** Who is evicted next, why and when. */
const next = z.object({
  /** The most urgent signal, which the pods are ranked for. */
  signal,
  severity,
  /** `namespace/name`; null: no pod can be evicted. */
  pod: text.nullable(),
  /** Why this pod and not the one after it, or why none. */
  why: text,
  /** Such as "in about 3 min, when memory.available falls below 500Mi". */
  when: text,
  /** What keeps nodeqos from doing it, such as dry-run, and whether a kubelet would evict; null: neither. */
  caveat: text.nullable(),
  /** No threshold is near, for the kubelet either, so the pod is only the first in line. */
  isCalm: z.boolean().optional(),
  /** What is not known, so that no view may claim calm; absent if the node can be seen. */
  blindness: text.optional(),
  /** Neither nodeqos nor a kubelet is known to act on this. */
  isHypothetical: z.boolean().optional(),
});

const verdict: z.ZodType<VerdictEntry> = z.object({
  signal,
  threshold: z.enum(['hard', 'soft']).nullable(),
  state: z.enum(['due', 'grace', 'ahead']),
  deferred: z.literal(true).optional(),
  noThreshold: z.enum(['node', 'nodeqos']).optional(),
  pod: text.nullable(),
  reason: text.nullable(),
  why: text,
  imagesFirst: z.literal(true).optional(),
});

const storageLimitEntry: z.ZodType<StorageLimitEntry> = z.object({
  pod: text,
  limit: z.enum(STORAGE_LIMITS),
  message: text,
  reason: text.nullable(),
  why: text.nullable(),
});

/** A cgroup's memory files as they are now, and the protection that counts in node-wide reclaim. */
export type OverviewCgroup = z.output<typeof cgroup>;
const cgroup = z.object({
  currentBytes: known,
  minBytes: limit,
  lowBytes: limit,
  highBytes: limit,
  maxBytes: limit,
  effectiveMinBytes: known,
  effectiveLowBytes: known,
});

/** The share and the rates are of about the last minute. */
export type OverviewContainer = z.output<typeof container>;
const container = z.object({
  name: text,
  /** memory.current, and the part that reclaim cannot take. */
  currentBytes: number,
  heldBytes: number,
  /** null: it has none of its own. */
  limitBytes: known,
  requestBytes: number.optional(),
  /** Its memory files as they are now. */
  minBytes: limit.optional(),
  lowBytes: limit.optional(),
  highBytes: limit.optional(),
  /** The share of time in which some task waited for memory (PSI). */
  stallPercent: known,
  /** Page cache that was read back after reclaim had taken it. */
  refaultedBytesPerMinute: known,
  /** The same since it started, and the parts of that whose cause the agent has seen. */
  refaultedBytes: number.optional(),
  rereadBytesByCause: z.partialRecord(z.enum(REREAD_CAUSES), number).optional(),
  /** The cause of its latest rereads; absent if that is not known. */
  rereadCause: z.enum(REREAD_CAUSES).optional(),
  highHits: known,
  highHitsPerMinute: known,
});

/** Except for `ranked`, the amounts are of memory, whichever signal the pods are ranked for. */
export type OverviewPod = z.output<typeof pod>;
const pod = z.object({
  namespace: text,
  name: text,
  uid: text.nullable(),
  qosClass,
  priority: number,
  /** 1 is evicted first; null: it is not evicted. */
  turn: known,
  /** Why it is not evicted, in a few words such as `critical`; null if it has a turn. */
  exemption: text.nullable(),
  /** The same as its kind. */
  reason: text.nullish(),
  /** One sentence, as `rank` gives it. */
  why: text,
  /** That sentence without the turn. */
  grounds: text.optional(),
  /** As the ranking counts it, under `eviction.availability` and `eviction.swap`. */
  workingSetBytes: known,
  requestBytes: number,
  /** Negative within its request. */
  overRequestBytes: known,
  changeBytesPerMinute: known,
  /** Its usage and request of what the pods are ranked for, such as PIDs; absent if that is memory. */
  ranked: z.object({ usage: known, request: number }).optional(),
  /** How often the pod and its containers were throttled at memory.high: in all, and lately. */
  highHits: known,
  highHitsPerMinute: known,
  cgroup: cgroup.nullable(),
  /** In a few words, what puts it before the next pod, or what spares it. */
  decidedBy: text.optional(),
  /** Those that run, as far as their cgroups can be read. */
  containers: listOf(container).optional(),
});

/** Guaranteed pods have no cgroup in common: that tier has the sums of theirs, and neither `high` nor `max`. */
export type OverviewTier = z.output<typeof tier>;
const tier = cgroup.extend({
  tier: z.union([z.literal('kubepods'), qosClass]),
  pods: number,
  /** The sum of its pods'. */
  workingSetBytes: known.optional(),
  requestBytes: number,
});

export type OverviewEviction = z.output<typeof eviction>;
const eviction = z.object({
  atMs: time,
  /** `namespace/name`. */
  pod: text,
  uid: text.nullable(),
  /** A signal, a storage limit, or `taint KEY`. */
  cause: text,
  /** That of its audit record, or `evicting` while there is none. */
  outcome: text,
  ...OUTCOME_FLAGS,
});

/** `target` is `namespace/pod`, `namespace/pod/container`, or else the cgroup. `outcome` is that of its audit record. */
export type OverviewWrite = z.output<typeof write>;
const write = z.object({ atMs: time, target: text, file: text, from: limit, to: limit, outcome: text });

/** From the end of the audit log, newest first. */
export type RecentActions = z.output<typeof recent>;
const recent = z.object({ evictions: listOf(eviction), writes: listOf(write) });

export type NodeOverview = z.output<typeof OVERVIEW>;
const OVERVIEW = z.object({
  atMs: time,
  nodeName: text.nullable(),
  /** null: this is not an agent's view. */
  agent: agent.nullable(),
  /** The observed signals: memory.available first, then the most urgent. */
  signals: listOf(reading),
  /** memory.available as the kubelet counts it, and what is really free or reclaimable. */
  kubeletAvailableBytes: known,
  honestAvailableBytes: known,
  /** The share of the last ten seconds in which some task waited for memory (PSI). */
  stallPercent: known,
  conditions: listOf(z.enum(NODE_CONDITIONS)),
  /** Those of them whose thresholds are no longer met. Absent if there are none. */
  clearing: listOf(z.object({ condition: z.enum(NODE_CONDITIONS), inMs: number })).optional(),
  next,
  /** As every command gives it. `next` is for another signal only while this evicts no pod. */
  verdict: verdict.optional(),
  /** Absent if no pod exceeds a limit on its own storage. */
  overStorageLimit: listOf(storageLimitEntry).optional(),
  /** Empty in an agent's view. */
  assumes: listOf(z.enum(ASSUMPTIONS)).default([]),
  /** In eviction order for `next.signal`; pods that are not evicted come last. */
  pods: listOf(pod),
  /** kubepods, then the three classes; empty without a cgroup tree. */
  tiers: listOf(tier),
  /** The memory in use that memory.min or memory.low covers now; absent without a cgroup tree. */
  protected: z.object({ podsBytes: number, servicesBytes: number }).optional(),
  /** null: there is no audit log that can be read. */
  recent: recent.nullable(),
  /** What is wrong with the agent or with the inputs, one message each. */
  warnings: listOf(text),
});

export const AGENT_OVERVIEW = OVERVIEW.extend({ agent });
