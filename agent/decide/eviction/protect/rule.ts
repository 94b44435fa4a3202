// The eviction rule of `profile: protect`.
//
// When: the kernel or the kubelet is about to kill a pod anyway, or the node stalls (../thresholds/confirmation.ts).
// Who: a pod that is over its request and at least 100Mi above its earlier peak (causes.ts). If there are several, the one that
// has grown the most, although pods marked `evict: first` or stuck at memory.high go before the rest.
//
// Every other shortage is left to the kubelet, if there is one. ../verdict/by-cause.ts applies this rule.

import type { Pod } from '#agent/model/pod.ts';
import { byNumber, orderedBy, whereFirst } from '#agent/text/ordered-by.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import type { Candidate } from '../ranking/candidate.ts';
import type { Growth } from './causes.ts';
import type { Headroom } from './headroom.ts';

/** An eviction is due if less than 50Mi would be left in 200 ms. Below that, the agent itself stalls for lack of memory. */
const OOM_MARGIN = { bytes: 50n * MIB, ms: 200 } as const;
/**
 * nodeqos evicts this far above the kubelet's threshold, so that a slowly leaking pod has time to handle SIGTERM before the
 * kubelet evicts another pod.
 */
const KUBELET_MARGIN_BYTES = 32n * MIB;
/** The kubelet checks its thresholds every 10 s, so it can evict in time if memory lasts this long. */
const TWO_KUBELET_CHECKS_MS = 20_000;

/**
 * How much further available memory may fall before an eviction is due (negative once it is), and whether the OOM killer or the
 * kubelet would act first if nodeqos did not. An eviction is never due above the threshold of `profile: protect`.
 */
export function untilDue(
  { toOomBytes, toKubeletBytes, toThresholdBytes }: Headroom,
  bytesPerMs: number,
): { readonly bytes: bigint; readonly before: 'oom-killer' | 'kubelet' } {
  const oomBytes = toOomBytes - OOM_MARGIN.bytes - BigInt(Math.round(bytesPerMs * OOM_MARGIN.ms));
  const kubeletBytes = toKubeletBytes === undefined ? oomBytes : toKubeletBytes - KUBELET_MARGIN_BYTES;
  return {
    bytes: greatest(toThresholdBytes, least(oomBytes, kubeletBytes)),
    before: kubeletBytes < oomBytes ? 'kubelet' : 'oom-killer',
  };
}

export interface MemoryShortage {
  readonly growth: Growth;
  readonly headroom: Headroom;
  readonly podsBytesPerMs: number;
  readonly isStalled: boolean;
  /** The pods that may be evicted, in the order of ranking/rank.ts, which ignores growth. */
  readonly evictable: readonly Candidate[];
  /** Whether, in an earlier shortage within the last day, a growing pod was evicted instead of this one (spared.ts). */
  readonly wasSpared: (pod: Pod) => boolean;
}

export type Ruling =
  /**
   * `cause` is the growing pod to evict. `spared` are the pods that keep running although the kubelet would evict them first and
   * they exceed their requests by more than `cause` does.
   */
  | { readonly kind: 'evict'; readonly cause: Candidate; readonly spared: readonly Pod[] }
  | { readonly kind: 'spared-before'; readonly cause: Candidate; readonly spared: Pod }
  | { readonly kind: 'bounded-growth'; readonly cause: Candidate }
  | { readonly kind: 'no-cause' };

export function assess(shortage: MemoryShortage): Ruling & { readonly isDue: boolean } {
  const { isStalled, headroom, podsBytesPerMs } = shortage;
  return { ...rulingOn(shortage), isDue: isStalled || untilDue(headroom, podsBytesPerMs).bytes < 0n };
}

/** Which pod to evict once an eviction is due, or why the shortage is left to the kubelet. */
function rulingOn(shortage: MemoryShortage): Ruling {
  const { growth, evictable, wasSpared } = shortage;
  const gains = new Map(growth.causes.map(({ pod, gainedBytes }) => [pod, gainedBytes]));
  const [cause] = evictable
    .filter(({ pod, exceeds }) => exceeds && gains.has(pod))
    .toSorted(
      orderedBy(
        whereFirst(({ firstBy }) => firstBy !== undefined),
        byNumber(({ pod }) => -(gains.get(pod) ?? 0n)),
      ),
    );
  if (cause === undefined) return { kind: 'no-cause' };
  if (isBounded(cause, shortage)) return { kind: 'bounded-growth', cause };
  // A pod that once leaked can keep the node nearly full, so that one new job after another is evicted in its place. So if such a
  // pod has already been spared within a day, leave this shortage to the kubelet, which will evict it.
  const spared = evictable
    .slice(0, evictable.indexOf(cause))
    .flatMap(({ pod, over }) => (over > cause.over ? pod : []));
  const again = spared.find(wasSpared);
  return again === undefined
    ? { kind: 'evict', cause, spared }
    : { kind: 'spared-before', cause, spared: again };
}

/** Whether the growing pods will be stopped by their own memory limits before the node runs short. */
function isBounded(cause: Candidate, { growth, headroom, evictable }: MemoryShortage): boolean {
  if (growth.untilLimitsBytes === undefined) return false;
  const { toOomBytes, toKubeletBytes = toOomBytes } = headroom;
  const bytesPerMs = growth.causes.reduce((sum, one) => sum + Number(one.gainedBytes) / one.overMs, 0);
  const isSlow = Number(toOomBytes) > bytesPerMs * TWO_KUBELET_CHECKS_MS;
  // During slow growth, the kubelet has time to make room by evicting pods of lower priority.
  const lowerPriorityBytes = evictable
    .filter(({ exceeds, priority }) => exceeds && priority < cause.priority)
    .reduce((sum, { over }) => sum + over, 0n);
  return growth.untilLimitsBytes <= least(toOomBytes, toKubeletBytes) + (isSlow ? lowerPriorityBytes : 0n);
}
