// Advises lower requests and limits. A size that is too high only wastes memory, but one that is too low gets the container killed,
// so a size is lowered only as far as the evidence supports.

import { isJob } from '#agent/decide/sizing/workload.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import { greatest, MIB } from '#config/numbers/bytes.ts';
import { MARGINS, percentOf, presumedCacheBytes, type Resize, roundedUp } from './amounts.ts';
import { isVirtualMachine } from './paste.ts';

/** A lower request is worth a rollout only if it saves at least `bytes`, and is at most `toPercent` of the current request. */
const WORTH_LOWERING = { bytes: 32n * MIB, toPercent: 80n } as const;

/**
 * The memory that a lowered limit must leave for the program's code. Page cache is charged to the cgroup that read it first, so a
 * container that starts while its image is cached is charged nothing for its code. On a node that has not run the image yet, that
 * code has to fit within the limit.
 */
const PROGRAM_BYTES = 128n * MIB;

/**
 * The memory that the container was seen to need, with either a lower size or the reason why none is suggested (a clause that
 * follows "but").
 */
export type LowerRequestAdvice = { readonly forBytes: bigint } & (
  | { readonly resize: Resize }
  | { readonly because: string }
);

/** Returns undefined unless the container requests far more than it was seen to need. */
export function adviseLowerRequest(history: ContainerHistory): LowerRequestAdvice | undefined {
  const { neededBytes, mostBytes, peakBytes, hasStart, isGuaranteed } = history;
  const coveredBytes = neededBytes + presumedCacheBytes(history);
  // Never lower nodeqos' own request: its usage peaks during a memory shortage, which the history may not include.
  if (history.container === 'nodeqos' || sizeFor(coveredBytes, history) === undefined) return undefined;
  // memory.peak also covers a startup that no agent watched, and spikes between two readings.
  const floorBytes = isGuaranteed || hasStart === undefined ? peakBytes : undefined;
  const forBytes = greatest(coveredBytes, mostBytes ?? 0n, floorBytes ?? 0n);
  if (sizeFor(forBytes, history) === undefined)
    return { forBytes: neededBytes, because: mainReasonNotToLower(forBytes, history) };
  const resize = sizeFor(
    isGuaranteed ? greatest(forBytes, history.heldBytes + PROGRAM_BYTES) : forBytes,
    history,
  );
  if (resize === undefined) {
    const because = `its limit would have to fall too, and has to leave ${size(PROGRAM_BYTES)} for program code that may now be charged to another cgroup`;
    return { forBytes, because };
  }
  const because = missingEvidence(history);
  return because === undefined ? { forBytes, resize } : { forBytes, because };
}

/** The limit of a Guaranteed pod is lowered with its request, so that the pod keeps its QoS class. */
function sizeFor(neededBytes: bigint, { requestBytes, isGuaranteed }: ContainerHistory): Resize | undefined {
  const bytes = roundedUp(percentOf(neededBytes, isGuaranteed ? MARGINS.limit : MARGINS.request));
  if (requestBytes === undefined || requestBytes - bytes < WORTH_LOWERING.bytes) return undefined;
  if (bytes > percentOf(requestBytes, WORTH_LOWERING.toPercent)) return undefined;
  return { requestBytes: bytes, limitBytes: isGuaranteed ? bytes : undefined };
}

function missingEvidence(history: ContainerHistory): string | undefined {
  const { oomKills, hasOtherOomKill, isGrowing, wasCutShort, mostBytes, peakBytes, hasStart } = history;
  if (isVirtualMachine(history)) return 'the guest of a virtual machine can take all its memory at any time';
  if (oomKills > 0 || hasOtherOomKill === true)
    return 'it has had an OOM kill, so its real peak is not known';
  if (isGrowing === true || wasCutShort === true) return 'it had not stopped growing';
  if (mostBytes === undefined)
    return "some of its history is from an older agent or the kubelet's statistics, which do not count all memory";
  if (peakBytes === undefined && (hasStart === undefined || history.isGuaranteed))
    return `this kernel has no memory.peak to show ${hasStart === undefined ? 'what it took at its start' : 'its shortest peaks'}`;
  const unseen = unseenPods(history);
  if (unseen !== undefined || !history.isGuaranteed || hasStart === true) return unseen;
  return 'the limit of a Guaranteed pod would have to fall too, and its start was not watched';
}

/** The workload kinds that are known to keep their name from one revision to the next. */
const STABLE_NAME_KINDS: readonly string[] = [
  'Deployment',
  'StatefulSet',
  'DaemonSet',
  'CronJob',
  'Rollout',
  'Pod',
];

/** Explains why the history may lack a replica or a revision. Returns undefined if the history is complete. */
function unseenPods({
  kind,
  ownerGroup,
  isOnlyReplica,
  coverage,
  coverageGap,
}: ContainerHistory): string | undefined {
  if (!STABLE_NAME_KINDS.includes(kind) || ownerGroup !== undefined)
    return `nodeqos cannot tell whether earlier revisions ran under another ${kind}, and needed more`;
  if (coverage !== undefined || isOnlyReplica === true) return coverageGap;
  return 'replicas on other nodes may need more; advise --prometheus sees them';
}

function mainReasonNotToLower(forBytes: bigint, history: ContainerHistory): string {
  const { mostBytes = 0n, neededBytes, unjudgedCacheBytes = 0n } = history;
  if (sizeFor(mostBytes, history) !== undefined)
    return `its memory.peak is ${size(forBytes)}${history.hasStart === true ? '' : ', and its start was not watched'}`;
  return unjudgedCacheBytes * 2n >= mostBytes - neededBytes
    ? unjudgedCacheText(unjudgedCacheBytes)
    : `it took up to ${size(mostBytes)} with memory that may be in use, such as what earlier containers have left in its pod`;
}

export function unjudgedCacheText(bytes: bigint): string {
  return `it had up to ${size(bytes)} more of page cache, and only the classic LRU shows whether that is in use`;
}

/** The time between a job's runs counts only if it has run twice, so that a jump of the wall clock is not enough. */
export function isWatchedEnough(history: ContainerHistory, minWatchedMs: number): boolean {
  const { watchedMs, firstSeenMs, lastSeenMs, hasRunAgain } = history;
  const spanMs = isJob(history) && hasRunAgain === true ? lastSeenMs - firstSeenMs : 0;
  return watchedMs > 0 && Math.max(watchedMs, spanMs) >= minWatchedMs;
}
