import type { OverviewInputs } from '#agent/decide/overview/overview.ts';
import type { OverviewAgent } from '#agent/model/overview.ts';
import { type Available, hard, readingsOf, soft } from './eviction.ts';
import { policyOf } from './policy.ts';
import type { UsedPod } from './ranking.ts';

export const HARD = hard('memory.available', '500Mi');
export const SOFT = soft('memory.available', '1Gi', 90);
export const ENFORCING: OverviewAgent = { pid: 7, mode: 'enforce', evictions: 'on', evictionsBecause: null };

/** A node of 16Gi with these pods and so much memory left. */
export function overviewInputs(
  pods: readonly UsedPod[],
  memory: Available,
  others: Parameters<typeof readingsOf>[0] = {},
): OverviewInputs {
  return {
    wallMs: Date.UTC(2026, 0, 1, 3),
    policy: policyOf([HARD, SOFT]),
    observation: {
      atMs: 0,
      readings: readingsOf({ 'memory.available': memory, ...others }),
      pods: pods.map(({ pod }) => pod),
      usage: new Map(pods.map(({ pod, usage = {} }) => [pod.cgroupUid ?? '', usage])),
      layout: 'single',
    },
  };
}
