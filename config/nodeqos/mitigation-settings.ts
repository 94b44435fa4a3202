// The settings of reclaim before eviction, and of the relief of containers that are stuck at memory.high.
import * as z from 'zod';
import { defined } from '../text/defined.ts';
import { duration, shareBelowOne, size } from './value-schemas.ts';

/** The modes are not called `off` and `on`, because those are booleans in YAML 1.1. */
const MODES = ['disabled', 'dry-run', 'enforce'] as const;
export type MitigationMode = (typeof MODES)[number];

/** The steps of reclaim before eviction, in the order in which they are tried. */
export const PRE_EVICTION_RECLAIM_STEPS = ['bestEffort', 'burstable', 'throttle'] as const;
export type PreEvictionReclaimStep = (typeof PRE_EVICTION_RECLAIM_STEPS)[number];

export interface ReclaimSettings extends Readonly<Record<PreEvictionReclaimStep, MitigationMode>> {
  /** The most that all steps together may reclaim in any minute. */
  readonly maxBytes: bigint;
  readonly maxDurationMs: number;
}

export interface StuckSettings {
  readonly mode: MitigationMode;
  /** Which memory.high values may be raised: those that nodeqos wrote or plans, or all if the mode is set explicitly. */
  readonly scope: 'own' | 'all';
  readonly afterMs: number;
  /** The size of a raise, as a share of the container's usage: 0.25 is 25%. If absent, a raise takes half of the node's headroom. */
  readonly step?: number;
  readonly restoreAfterMs: number;
  readonly withoutRoom: 'report' | 'evict-first';
}

export interface MitigationSettings {
  readonly reclaim: ReclaimSettings;
  readonly stuckContainers: StuckSettings;
}

const mode = (description: string) => z.enum(MODES).default('disabled').describe(description);

const reclaim = z.strictObject({
  bestEffort: mode('First step before an eviction for memory: reclaim the page cache of BestEffort pods'),
  burstable: mode('Second step: reclaim the page cache of Burstable pods, down to their requests'),
  throttle: mode('Third step: lower memory.high of the pod that would be evicted, until reclaim ends'),
  maxBytes: size()
    .prefault('1Gi')
    .describe(
      'Maximum amount to reclaim in any minute. If more page cache than this keeps coming back, it is in use, and a pod is evicted instead',
    ),
  maxDuration: duration('above-zero', { ms: 30_000, text: '30s' })
    .prefault('2s')
    .describe('Longest time that the steps may delay an eviction, at most 30s'),
});

const stuckContainers = z.strictObject({
  mode: z
    .enum(MODES)
    .optional()
    .describe(
      'Whether to raise a memory.high that stalls a container, whatever its value. If unset, nodeqos raises the values that it wrote, and those that equal its plan',
    ),
  after: duration('above-zero')
    .optional()
    .describe('How long a container must stall before memory.high is raised. If unset, there is no delay'),
  step: shareBelowOne()
    .optional()
    .describe(
      "How much each step raises memory.high, as a share of the container's usage, but at least 8Mi. If unset, a step adds half of the node's spare memory. The result never exceeds memory.max",
    ),
  restoreAfter: duration('above-zero')
    .prefault('5m')
    .describe(
      "How long a container's working set must stay below its original memory.high before that value is restored",
    ),
  withoutRoom: z
    .enum(['report', 'evict-first'])
    .default('report')
    .describe(
      'What happens to a stalled container if the node has no memory to spare. report only reports it, and evict-first also ranks its pod first among those over their requests',
    ),
});

/** The two sections of nodeqos.yaml. */
export const MITIGATION_SECTIONS = {
  reclaim: reclaim.prefault({}),
  stuckContainers: stuckContainers.prefault({}),
};

export function mitigationSettings(
  document: z.output<z.ZodObject<typeof MITIGATION_SECTIONS>>,
): MitigationSettings {
  const { maxDuration, ...reclaimSettings } = document.reclaim;
  const { mode: explicitMode, after = 0, step, restoreAfter, withoutRoom } = document.stuckContainers;
  return {
    reclaim: { ...reclaimSettings, maxDurationMs: maxDuration },
    stuckContainers: {
      mode: explicitMode ?? 'enforce',
      scope: explicitMode === undefined ? 'own' : 'all',
      afterMs: after,
      ...defined({ step }),
      restoreAfterMs: restoreAfter,
      withoutRoom,
    },
  };
}

/** Whether any step of reclaim before eviction is enabled, even as a dry-run. */
export function hasPreEvictionReclaim(
  steps: Readonly<Record<PreEvictionReclaimStep, MitigationMode>>,
): boolean {
  return PRE_EVICTION_RECLAIM_STEPS.some((step) => steps[step] !== 'disabled');
}
