// The settings of the reclaim ladder and of the stuck detector.
import * as z from 'zod';
import { defined } from '../text/defined.ts';
import { duration, shareBelowOne, size } from './value-schemas.ts';

/** Not `off` and `on`, which are booleans in YAML 1.1. */
const MODES = ['disabled', 'dry-run', 'enforce'] as const;
export type MitigationMode = (typeof MODES)[number];

/** The steps of the ladder, in the order in which they are tried. */
export const LADDER_STEPS = ['bestEffort', 'burstable', 'throttle'] as const;
export type LadderStep = (typeof LADDER_STEPS)[number];

export interface ReclaimSettings extends Readonly<Record<LadderStep, MitigationMode>> {
  /** In any minute, over all steps. */
  readonly maxBytes: bigint;
  readonly maxDurationMs: number;
}

export interface StuckSettings {
  readonly mode: MitigationMode;
  /** Whose memory.high is raised: only the values that nodeqos wrote, unless the mode is stated. */
  readonly scope: 'own' | 'all';
  readonly afterMs: number;
  /** A share of the container's usage: 0.25 is 25%. Absent: as much as the node's room allows. */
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
    .describe('Maximum amount to reclaim in any minute. Page cache that keeps coming back is in use'),
  maxDuration: duration('above-zero', { ms: 30_000, text: '30s' })
    .prefault('2s')
    .describe('Longest time that the steps may delay an eviction, at most 30s'),
});

const stuckContainers = z.strictObject({
  mode: z
    .enum(MODES)
    .optional()
    .describe(
      'Whether to raise a memory.high that stalls a container, whoever wrote it. If unset, nodeqos raises only the values that it wrote',
    ),
  after: duration('above-zero')
    .optional()
    .describe('How long a container must stall before memory.high is raised. If unset, there is no delay'),
  step: shareBelowOne()
    .optional()
    .describe(
      "Share of the container's usage that one step adds, at least 8Mi. If unset, a step adds half of the node's spare memory. The result never exceeds memory.max",
    ),
  restoreAfter: duration('above-zero')
    .prefault('5m')
    .describe('How long the working set has to fit under the original memory.high before that is restored'),
  withoutRoom: z
    .enum(['report', 'evict-first'])
    .default('report')
    .describe(
      'If the node has no memory to spare: only report it, or rank its pod first among those over their requests',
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
  const { maxDuration, ...ladder } = document.reclaim;
  const { mode: stated, after = 0, step, restoreAfter, withoutRoom } = document.stuckContainers;
  return {
    reclaim: { ...ladder, maxDurationMs: maxDuration },
    stuckContainers: {
      mode: stated ?? 'enforce',
      scope: stated === undefined ? 'own' : 'all',
      afterMs: after,
      ...defined({ step }),
      restoreAfterMs: restoreAfter,
      withoutRoom,
    },
  };
}

/** Whether any step of the ladder is enabled, if only as a dry-run. */
export function hasLadder(steps: Readonly<Record<LadderStep, MitigationMode>>): boolean {
  return LADDER_STEPS.some((step) => steps[step] !== 'disabled');
}
