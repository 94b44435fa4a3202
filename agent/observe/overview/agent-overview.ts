import * as z from 'zod';
import { NODE_CONDITIONS, SIGNALS } from '../../../config/signal.ts';
import type { NodeOverview } from '../../model/overview.ts';
import { ASSUMPTIONS } from '../../model/verdict.ts';
import { askAgent } from '../agent/running-agent.ts';

/** The agent gathers an overview only in its spare time. */
const TIMEOUT_MS = 5000;

/** The overview of the agent at `listen`, or why there is none. */
export async function fetchOverview(listen: string, signal: AbortSignal): Promise<NodeOverview | string> {
  const answer = await askAgent(listen, '/overview', TIMEOUT_MS, signal);
  if (typeof answer === 'string') return answer;
  if (answer.status === 404) return 'it is of an older version';
  if (answer.status !== 200) return answer.text.trim().slice(0, 200);
  try {
    return overviewSchema.parse(JSON.parse(answer.text));
  } catch {
    return 'its answer cannot be read; it may be of another version';
  }
}

const number = z.number();
const text = z.string();
const known = number.nullable();
/** The range of a Date. */
const time = number.min(0).max(8.64e15);
const limit = z.union([known, z.literal('max')]);
const signal = z.enum(SIGNALS);
const severity = z.enum(['ok', 'near', 'met']);
const qosClass = z.enum(['Guaranteed', 'Burstable', 'BestEffort']);
const reason = z.string().nullable();
const cgroup = z.object({
  currentBytes: known,
  minBytes: limit,
  lowBytes: limit,
  highBytes: limit,
  maxBytes: limit,
  effectiveMinBytes: known,
  effectiveLowBytes: known,
});
const threshold = z.object({
  type: z.enum(['hard', 'soft']),
  amount: number,
  severity,
  crossedInMs: known,
  evictsInMs: known,
});
const container = z.object({
  name: text,
  currentBytes: number,
  heldBytes: number,
  limitBytes: known,
  stallPercent: known,
  refaultedBytesPerMinute: known,
  highHits: known,
  highHitsPerMinute: known,
});
const pod = z.object({
  namespace: text,
  name: text,
  uid: text.nullable(),
  qosClass,
  priority: number,
  turn: known,
  exemption: text.nullable(),
  reason: reason.optional(),
  why: text,
  grounds: text.optional(),
  workingSetBytes: known,
  requestBytes: number,
  overRequestBytes: known,
  changeBytesPerMinute: known,
  highHits: known,
  highHitsPerMinute: known,
  cgroup: cgroup.nullable(),
  decidedBy: text.optional(),
  containers: z.array(container).optional(),
});
const agent = z.object({
  pid: number,
  mode: z.enum(['dry-run', 'enforce']),
  evictions: z.enum(['on', 'dry', 'off']),
  evictionsBecause: text.nullable(),
});
const eviction = z.object({
  atMs: time,
  pod: text,
  uid: text.nullable(),
  cause: text,
  outcome: text,
  oomKilled: z.boolean().optional(),
});
const write = z.object({ atMs: time, target: text, file: text, from: limit, to: limit, outcome: text });

const overviewSchema = z.object({
  atMs: time,
  nodeName: text.nullable(),
  agent,
  signals: z.array(
    z.object({
      signal,
      available: number,
      capacity: number,
      changePerMinute: known,
      severity,
      thresholds: z.array(threshold),
    }),
  ),
  kubeletAvailableBytes: known,
  honestAvailableBytes: known,
  stallPercent: known,
  conditions: z.array(z.enum(NODE_CONDITIONS)),
  next: z.object({ signal, severity, pod: text.nullable(), why: text, when: text, caveat: text.nullable() }),
  verdict: z
    .object({
      signal,
      threshold: z.enum(['hard', 'soft']).nullable(),
      state: z.enum(['due', 'grace', 'ahead']),
      deferred: z.literal(true).optional(),
      pod: text.nullable(),
      reason,
      why: text,
    })
    .optional(),
  assumes: z.array(z.enum(ASSUMPTIONS)).default([]),
  pods: z.array(pod),
  tiers: z.array(
    cgroup.extend({
      tier: z.union([z.literal('kubepods'), qosClass]),
      pods: number,
      workingSetBytes: known.optional(),
      requestBytes: number,
    }),
  ),
  recent: z.object({ evictions: z.array(eviction), writes: z.array(write) }).nullable(),
  warnings: z.array(text),
});
