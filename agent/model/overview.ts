// A node at a glance, as `top` and the web page show it. It is meant for display and can be sent as JSON: amounts are doubles,
// times are milliseconds since the epoch, and null means unknown. Texts are raw, so each view has to escape them. An optional
// field is absent from an older agent. Enums are closed only if they can never get new values.

import * as z from 'zod';
import { NODE_CONDITIONS, SIGNALS } from '#config/signal.ts';
import { listOf } from '#config/text/json-schemas.ts';
import { openEnum } from '#config/text/open-enum.ts';
import { STORAGE_LIMITS } from './eviction.ts';
import { OUTCOME_FLAGS } from './recorded-eviction.ts';
import { REREAD_CAUSES } from './rereads.ts';
import { ASSUMPTIONS, type ReportedVerdict, type StorageLimitEntry } from './verdict.ts';

const number = z.number();
const text = z.string();
const known = number.nullable();
/** The range of a Date. */
const time = number.min(0).max(8.64e15);
const signal = openEnum(SIGNALS);
const qosClass = z.enum(['Guaranteed', 'Burstable', 'BestEffort']);

export type Severity = z.output<typeof severity>;
const severity = z.enum(['ok', 'near', 'met']);

export type OverviewLimit = z.output<typeof limit>;
const limit = z.union([known, z.literal('max')]);

export type OverviewAgent = z.output<typeof agent>;
const agent = z.object({
  pid: number,
  mode: openEnum(['dry-run', 'enforce']),
  evictions: openEnum(['on', 'dry', 'off']),
  /** Why evictions are not on; null when they are. */
  evictionsBecause: text.nullable(),
});

export type OverviewThreshold = z.output<typeof threshold>;
const threshold = z.object({
  type: z.enum(['hard', 'soft']),
  /** In the signal's unit, even if the threshold is configured as a percentage. */
  amount: number,
  severity,
  /** The time until the threshold is crossed; null if it is met, or if the signal is not known to be falling. */
  crossedInMs: known,
  /** The time until an eviction, including the grace period; 0 if one is due, null if there is no forecast. */
  evictsInMs: known,
});

/** Amounts are bytes, or a count of inodes or process IDs. */
export type OverviewSignal = z.output<typeof reading>;
const reading = z.object({
  signal,
  /** The amount that thresholds are compared with. */
  available: number,
  /** The part of `available` that is page cache in use. The thresholds of `protect` count it as used. */
  cacheInUse: number.optional(),
  capacity: number,
  changePerMinute: known,
  /** The worst severity among the signal's thresholds. */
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
  /** Set if `pod` is null because an eviction is under way or has failed: a short sentence that names its pods. */
  underWay: text.optional(),
  /** Why this pod and not the one after it, or why none. */
  why: text,
  /** Such as "in about 3 min, when memory.available falls below 500Mi". */
  when: text,
  /** Why nodeqos would not carry out the eviction, such as dry-run, and whether a kubelet would evict; null if neither applies. */
  caveat: text.nullable(),
  /** No threshold is near, for the kubelet either, so the pod is only the first in line. */
  isCalm: z.boolean().optional(),
  /** One of the kubelet's thresholds is met, while none of nodeqos is near. `caveat` has the figures. */
  isLeftToKubelet: z.boolean().optional(),
  /** Names the missing input, so that no view reports the node as healthy; absent if nothing is missing. */
  blindness: text.optional(),
  /** Neither nodeqos nor a kubelet is known to act on this. */
  isHypothetical: z.boolean().optional(),
});

const verdict: z.ZodType<ReportedVerdict> = z.object({
  signal,
  threshold: z.enum(['hard', 'soft']).nullable(),
  state: openEnum(['due', 'grace', 'ahead']),
  deferred: z.literal(true).optional(),
  noThreshold: openEnum(['node', 'nodeqos']).optional(),
  pod: text.nullable(),
  reason: text.nullable(),
  why: text,
  imagesFirst: z.literal(true).optional(),
});

const storageLimitEntry: z.ZodType<StorageLimitEntry> = z.object({
  pod: text,
  limit: openEnum(STORAGE_LIMITS),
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

/** One container. The stall share and the rates cover about the last minute. */
export type OverviewContainer = z.output<typeof container>;
const container = z.object({
  name: text,
  /** memory.current, and the part that reclaim cannot take. */
  currentBytes: number,
  heldBytes: number,
  /** null if the container has no limit of its own. */
  limitBytes: known,
  requestBytes: number.optional(),
  /** It has no memory request of its own, but a share of a pod-level one. */
  sharesPodRequest: z.boolean().optional(),
  /** Its memory files as they are now. */
  minBytes: limit.optional(),
  lowBytes: limit.optional(),
  highBytes: limit.optional(),
  /** The share of time in which some task waited for memory (PSI). */
  stallPercent: known,
  /** Page cache that was read back after reclaim had taken it. */
  refaultedBytesPerMinute: known,
  /** The total reread since the container started, and the parts of it whose cause the agent has seen. */
  refaultedBytes: number.optional(),
  rereadBytesByCause: z.record(text, number).optional(),
  /** The cause of its latest rereads; absent if that is not known. */
  rereadCause: openEnum(REREAD_CAUSES).optional(),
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
  /** The code for that exemption. */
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
  /** The pod's usage and request of the resource that pods are ranked for, such as PIDs; absent if that is memory. */
  ranked: z.object({ usage: known, request: number }).optional(),
  /** How often the pod and its containers were throttled at memory.high, in total and per minute. */
  highHits: known,
  highHitsPerMinute: known,
  cgroup: cgroup.nullable(),
  /** In a few words, what puts it before the next pod, or what spares it. */
  decidedBy: text.optional(),
  /** The running containers whose cgroups can be read. */
  containers: listOf(container).optional(),
});

/**
 * kubepods or a QoS tier. Guaranteed pods share no cgroup, so that tier has the sums of their values, and neither `high` nor
 * `max`.
 */
export type OverviewTier = z.output<typeof tier>;
const tier = cgroup.extend({
  tier: z.union([z.literal('kubepods'), qosClass]),
  pods: number,
  /** The sum of the working sets of the tier's pods. */
  workingSetBytes: known.optional(),
  requestBytes: number,
});

export type OverviewEviction = z.output<typeof eviction>;
const eviction = z.object({
  /** When its first attempt began. */
  atMs: time,
  /** Set if it was tried more than once: how often, and when the last attempt began. */
  retried: z.object({ attempts: number, lastAtMs: time }).optional(),
  /** `namespace/name`. */
  pod: text,
  uid: text.nullable(),
  /** A signal, a storage limit, or `taint KEY`. */
  cause: text,
  /**
   * The outcome in the audit record. It is `evicting` while there is none, and after a stopping agent has handed the eviction
   * over.
   */
  outcome: text,
  ...OUTCOME_FLAGS,
  /** The pod has left the agent's pod list, although `outcome` does not say that it is gone. */
  hasEnded: z.boolean().optional(),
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
  conditions: listOf(openEnum(NODE_CONDITIONS)),
  /** The conditions whose thresholds are no longer met, with the time until each clears. Absent if there are none. */
  clearing: listOf(z.object({ condition: openEnum(NODE_CONDITIONS), inMs: number })).optional(),
  next,
  /** The verdict, the same as in every other command. `next` is about another signal only while this verdict evicts no pod. */
  verdict: verdict.optional(),
  /** Absent if no pod exceeds a limit on its own storage. */
  overStorageLimit: listOf(storageLimitEntry).optional(),
  /** Empty in an agent's view. */
  assumes: listOf(openEnum(ASSUMPTIONS)).default([]),
  /** In eviction order for `next.signal`; pods that are not evicted come last. */
  pods: listOf(pod),
  /** kubepods, then the three classes; empty without a cgroup tree. */
  tiers: listOf(tier),
  /** The memory in use that memory.min or memory.low covers now; absent without a cgroup tree. */
  protected: z.object({ podsBytes: number, servicesBytes: number }).optional(),
  /** null: there is no audit log that can be read. */
  recent: recent.nullable(),
  /** Problems with the agent or the inputs, one message each. */
  warnings: listOf(text),
});

export const AGENT_OVERVIEW = OVERVIEW.extend({ agent });
