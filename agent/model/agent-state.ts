// The part of /state that the tools read back. agent/report/http/state-document.ts writes it.

import * as z from 'zod';
import type { LeftoverValues } from '#cgroup/write/leftovers.ts';
import { NODE_CONDITIONS, SIGNALS } from '#config/signal.ts';
import { CONFIGURATION_SUMMARY } from '#config/summary.ts';
import { integer, listOf } from '#config/text/json-schemas.ts';
import { openEnum } from '#config/text/open-enum.ts';
import { PROTECTION_OUTCOME } from './rereads.ts';

const text = z.string();
const threshold = z.object({
  signal: openEnum(SIGNALS),
  type: openEnum(['hard', 'soft']),
  value: z.union([z.object({ quantity: integer }), z.object({ percentage: z.number() })]),
});
const growingPod = z.object({
  namespace: text,
  name: text,
  uid: text.nullable(),
  growthPerSecond: z.number(),
});

/** The Memory QoS settings in force. */
export type MemoryQosSetup = z.output<typeof setup>;
const setup = z.object({
  enabled: z.boolean(),
  reservationPolicy: text,
  throttlingFactor: z.number().nullable(),
  protection: text,
  kubeletSetsSums: z.boolean().optional(),
});

/**
 * Why a workload is the reclaim target. `streaming`: it is reading data that it does not come back to. `making-room`: it has the most
 * unprotected cache that is not being reread. `displacing`: every candidate is refaulting, and this one is reading the most.
 */
export const RECLAIM_REASONS = ['streaming', 'displacing', 'making-room'] as const;
export type ReclaimReason = (typeof RECLAIM_REASONS)[number];

/** A container or service from which the agent has reclaimed page cache within the last minute. */
export type ReclaimedFrom = z.output<typeof reclaimedFrom>;
const reclaimedFrom = z.object({
  cgroup: text,
  /** `namespace/name`. Absent unless the agent knows the pod. Leftover cache has no container. */
  pod: text.optional(),
  container: text.optional(),
  /** The cache was left in this pod, tier or slice by cgroups that have been removed. */
  isLeftover: z.literal(true).optional(),
  /** The amount reclaimed from it in the last `overMs`. */
  bytes: integer,
  overMs: z.number(),
  /** The reason for most of that reclaim. */
  reason: openEnum(RECLAIM_REASONS),
});

/** A pod that floods the page cache, and has a memory.high at about its usage for that reason. */
export type LimitedPod = z.output<typeof limitedPod>;
const limitedPod = z.object({
  /** `namespace/name`. */
  pod: text,
  cgroup: text,
  highBytes: integer,
  /** How long it has been limited without a break. */
  forMs: z.number(),
});

/** Why the agent keeps less memory free than its settings ask for. */
export const KEEP_FREE_LIMITS = ['little-cache', 'unreachable-cache', 'unprotected-pods'] as const;

/** The keep-free state, with the fields of `KeepFreeStats`. `keptBytes` is absent unless the agent keeps memory free. */
export type KeepFreeState = z.output<typeof keepFree>;
const keepFree = z.object({
  keptBytes: integer.optional(),
  freeBytes: integer.optional(),
  limitedBy: openEnum(KEEP_FREE_LIMITS).optional(),
  /** The protected pods that may use only some of the NUMA nodes, as `namespace/name`; absent if there are none. */
  boundPods: listOf(text).optional(),
  reclaimedFrom: listOf(reclaimedFrom).optional(),
  limitedPods: listOf(limitedPod).optional(),
});

export const AGENT_STATE = z.object({
  kind: z.literal('AgentState'),
  /** The node conditions, including those still in their pressure transition period. */
  conditions: listOf(openEnum(NODE_CONDITIONS)),
  /** `metSinceMs` is wall clock, and null if the threshold is not met. */
  thresholds: listOf(threshold.extend({ metSinceMs: z.number().nullable(), inGrace: z.boolean() })),
  forecasts: listOf(
    threshold.extend({
      timeLeftMs: z.number(),
      fallPerSecond: z.number(),
      growing: listOf(growingPod).optional(),
    }),
  ).optional(),
  agent: z.object({
    pid: z.number(),
    /** A path of this machine, which distinguishes this agent from one on another root. */
    stateDir: text,
    version: text,
    mode: openEnum(['dry-run', 'enforce']),
    evictions: openEnum(['on', 'dry', 'off']),
    evictionsBecause: text.optional(),
    /** RFC 3339. */
    startedAt: text,
    lastTickAt: text,
    configurationValid: z.boolean(),
    /** Why the configuration on disk is not the one in force. */
    configurationError: text.optional(),
    psiTrigger: z.boolean(),
    /** Set while the parents' memory.low is capped, because the pods' requests exceed the memory that is left. */
    requestsDoNotFit: z.literal(true).optional(),
    /** Absent from an older agent, and dropped if a newer one reports a value that this version does not know. */
    summary: CONFIGURATION_SUMMARY.optional().catch(undefined),
    /** Set while the Node has the make-room taint. */
    roomTaint: z.object({ pod: text, cause: text, until: text }).optional(),
  }),
  /** Absent from an older agent. */
  memoryQosSetup: setup.optional(),
  /** The counts of the last tick; null if Memory QoS is off, or the tree could not be read. */
  memoryQos: z.object({ write: z.number(), keep: z.number() }).nullish(),
  /** Absent from an older agent. */
  protection: PROTECTION_OUTCOME.optional(),
  keepFree: keepFree.optional(),
  /** Current failures, one message each. */
  troubles: listOf(text),
  /** Why the last tick evicted no pod for a threshold that is met. */
  withheld: listOf(z.object({ signal: text, why: text })).default([]),
});
export type AgentState = z.output<typeof AGENT_STATE>;
export type ReportedThreshold = AgentState['thresholds'][number];

/** The results of Memory QoS, which only a running agent knows. */
export type MemoryQosOutcome = Pick<AgentState, 'protection' | 'keepFree'>;

/** The Memory QoS summary at the top of `status` and the web page. An absent field is not known. */
export interface MemoryQosSummary extends MemoryQosOutcome {
  /** The running agent's setup, or else the one in the configuration. */
  readonly setup: MemoryQosSetup;
  readonly values?: { readonly asPlanned: number; readonly toWrite: number };
  /** The memory in use that memory.min or memory.low covers now. */
  readonly protected?: { readonly podsBytes: bigint; readonly servicesBytes: bigint };
  /** Checked only while the running agent is in dry-run. */
  readonly leftover?: LeftoverValues;
}

/** The running agent as `status` shows it. Most fields are absent if it does not respond. */
export interface AgentView
  extends Partial<Omit<AgentState['agent'], 'stateDir'> & Pick<AgentState, 'troubles' | 'withheld'>> {
  readonly pid: number;
}

/** The running agent's state, which a single sample cannot show. */
export interface ReportedAgentState
  extends Pick<
    AgentState,
    'conditions' | 'thresholds' | 'forecasts' | 'memoryQosSetup' | 'memoryQos' | keyof MemoryQosOutcome
  > {
  readonly view: AgentView & Pick<AgentState['agent'], 'mode' | 'lastTickAt'>;
}
