// The part of /state that the tools read back. agent/report/http/state-document.ts writes it.
import * as z from 'zod';
import { NODE_CONDITIONS, SIGNALS } from '#config/signal.ts';
import { integer, listOf } from '#config/text/json-schemas.ts';
import { PROTECTION_OUTCOME } from './rereads.ts';

const text = z.string();
const threshold = z.object({
  signal: z.enum(SIGNALS),
  type: z.enum(['hard', 'soft']),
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
});

/**
 * Why a workload is asked for page cache. `streaming`: it does not come back for what it has read. `displacing`: it brings in
 * more than any other, and another one is rereading its cache. `making-room`: another workload is warming up.
 */
export const RECLAIM_REASONS = ['streaming', 'displacing', 'making-room'] as const;
export type ReclaimReason = (typeof RECLAIM_REASONS)[number];

/** A container or service that has been made to give up page cache within the last minute. */
export type ReclaimedFrom = z.output<typeof reclaimedFrom>;
const reclaimedFrom = z.object({
  cgroup: text,
  /** `namespace/name`. Both names are absent unless it is a container that the agent knows. */
  pod: text.optional(),
  container: text.optional(),
  /** What it has given in the last `overMs`. */
  bytes: integer,
  overMs: z.number(),
  /** The reason for most of that. */
  reason: z.enum(RECLAIM_REASONS),
});

/** As in the tick's record. `keptBytes` is absent unless the agent keeps memory free. */
export type KeepFreeState = z.output<typeof keepFree>;
const keepFree = z.object({
  keptBytes: integer.optional(),
  freeBytes: integer.optional(),
  limitedBy: z.enum(['little-cache', 'unreachable-cache', 'unprotected-pods']).optional(),
  /** The protected pods that may use only some of the NUMA nodes, as `namespace/name`; absent if there are none. */
  boundPods: listOf(text).optional(),
  reclaimedFrom: listOf(reclaimedFrom).optional(),
});

export const AGENT_STATE = z.object({
  kind: z.literal('AgentState'),
  /** With their transition period. */
  conditions: listOf(z.enum(NODE_CONDITIONS)),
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
    mode: z.enum(['dry-run', 'enforce']),
    evictions: z.enum(['on', 'dry', 'off']),
    evictionsBecause: text.optional(),
    /** RFC 3339. */
    startedAt: text,
    lastTickAt: text,
    configurationValid: z.boolean(),
    /** Why the configuration on disk is not the one in force. */
    configurationError: text.optional(),
    psiTrigger: z.boolean(),
    /** Set while the Node is tainted to keep room free. */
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

/** What Memory QoS achieves, which only a running agent knows. */
export type MemoryQosOutcome = Pick<AgentState, 'protection' | 'keepFree'>;

/** What `status` and the page begin with. A part that is absent is not known. */
export interface MemoryQosSummary extends MemoryQosOutcome {
  /** The running agent's, else that of the configuration. */
  readonly setup: MemoryQosSetup;
  readonly values?: { readonly asPlanned: number; readonly toWrite: number };
  /** The memory in use that memory.min or memory.low covers now. */
  readonly protected?: { readonly podsBytes: bigint; readonly servicesBytes: bigint };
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
  readonly view: AgentView;
}
