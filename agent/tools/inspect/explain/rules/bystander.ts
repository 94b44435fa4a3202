// At a limit that pods share, the kernel kills by size and oom_score_adj, regardless of which pod caused the shortage.

import { podName } from '#agent/decide/pods/pod.ts';
import { memoryRequestBytes } from '#agent/decide/pods/resources.ts';
import type { Container } from '#agent/model/pod.ts';
import type { RecordedOomKill } from '#agent/model/recorded-eviction.ts';
import { counted } from '#agent/text/human.ts';
import { MIB } from '#config/numbers/bytes.ts';

const SHARED_LIMITS: readonly string[] = ['node', 'kubepods', 'tier'];
/** The victim counts as growing from `ownBytes` of growth, and other pods count as causing the shortage from `othersBytes`. */
const GROWTH = { ownBytes: 8n * MIB, othersBytes: 64n * MIB } as const;

/** Says that a victim did not cause the shortage, where the record shows that. `container` is absent if its pod is gone. */
export function bystanderLines(kill: RecordedOomKill, container: Container | undefined): readonly string[] {
  const grounds = SHARED_LIMITS.includes(kill.limit?.of ?? '') ? groundsOf(kill, container) : undefined;
  return grounds === undefined
    ? []
    : [
        `It was probably a bystander: ${grounds}. The kernel chooses its victim by size and oom_score_adj, not by who caused the shortage.`,
      ];
}

function groundsOf(kill: RecordedOomKill, container: Container | undefined): string | undefined {
  const { memory, before, spare, growing = [] } = kill;
  const isGrowing =
    (before?.grownBytes ?? 0n) >= GROWTH.ownBytes || growing.some((one) => podName(one) === podName(kill));
  if (memory === undefined || isGrowing) return undefined;
  const { boundPods = 0 } = spare ?? {};
  if (boundPods > 0)
    return `it could use every NUMA node, while ${counted(BigInt(boundPods), 'other pod was', 'other pods were')} bound to only some (cpuset.mems)`;
  // If the node still had memory at the kill and NUMA does not explain that, the victim itself may have allocated it after the
  // last reading.
  if (spare !== undefined && (spare.numaNodes ?? 1) === 1) return undefined;
  if (growing.some(({ grownBytes }) => grownBytes >= GROWTH.othersBytes))
    return 'it was not seen to grow, and others were';
  const isWithinRequest =
    container !== undefined && memory.currentBytes - memory.cacheBytes <= memoryRequestBytes(container);
  return spare === undefined && isWithinRequest
    ? 'it was not seen to grow, and was within its request'
    : undefined;
}
