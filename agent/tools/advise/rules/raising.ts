// Computes the higher request and limit that fix a sizing problem.

import type { ContainerHistory, SizingAdvice } from '#agent/model/sizing.ts';
import { preciseBytes as size } from '#agent/text/human.ts';
import { qosChangeNotes } from '#agent/text/qos-change.ts';
import { greatest, least, MIB } from '#config/numbers/bytes.ts';
import { MARGINS, percentOf, presumedCacheBytes, type Resize, roundedUp } from './amounts.ts';
import { unjudgedCacheText } from './lowering.ts';
import { isVirtualMachine } from './paste.ts';

/** A smaller increase is not worth a rollout. */
export const WORTH_RAISING_BYTES = 8n * MIB;

/** The amounts to set, if any, and the sentences that go with them. */
export interface Remedy {
  readonly resize?: Resize;
  readonly notes: readonly string[];
}

export interface SizingProblem extends Pick<SizingAdvice, 'code' | 'severity'> {
  /** The problem, worded to follow "It ...". */
  readonly what: string;
  readonly limitBytes?: bigint;
}

/** Suggests no value if it would be a guess, would lower a limit, or would leave the pod Pending. */
export function suggestMemoryIncrease(history: ContainerHistory, problem: SizingProblem): Remedy {
  const { wasCutShort, isGrowing, listed, requestBytes, roomBytes } = history;
  if (isVirtualMachine(history))
    return {
      notes: ["KubeVirt sizes this pod from the guest's memory and an overhead, so check those settings."],
    };
  const leak = 'so look for a leak first, because no size is large enough for a leak.';
  // In dry-run, a leak stops growing only when the node is full, so its peak shows what the node had free, not what it needs.
  if ((wasCutShort ?? history.wasTrialCause) === true) {
    const setting = problem.limitBytes === undefined ? 'request' : 'limit';
    return {
      notes: [
        `${wasCutShort === true ? 'It was evicted, killed or deleted' : 'Dry-run would have evicted its pod'} while it grew, ${leak}`,
        `If that growth is expected, raise its ${setting} to the peak that you expect.`,
      ],
    };
  }
  const notes = isGrowing === true ? [`It was still growing, ${leak}`] : [];
  // For a container that still grows, a higher limit buys time, but no request would be high enough.
  if (isGrowing === true && problem.limitBytes === undefined) return { notes };
  const resize = raised(history, problem);
  const highestBytes = listed?.limitBytes ?? 0n;
  if ((resize.limitBytes ?? highestBytes) < highestBytes)
    return {
      notes: [
        ...notes,
        `Another replica has a limit of ${size(highestBytes)}, so let its rollout finish first.`,
      ],
    };
  if (resize.requestBytes !== undefined && roomBytes !== undefined && resize.requestBytes > roomBytes)
    return {
      notes: [
        ...notes,
        `It should request ${size(resize.requestBytes)}, but its node has room for ${size(roomBytes)} at most, so it needs a larger node first.`,
      ],
    };
  if (requestBytes === undefined && resize.limitBytes !== undefined)
    notes.push('If the pod has a limit of its own, raise that too: none of its containers may have more.');
  return { resize, notes: [...notes, ...classNotes(history, resize), ...cacheNotes(history)] };
}

function classNotes(
  { isGuaranteed, requestBytes, limitBytes }: ContainerHistory,
  resize: Resize,
): readonly string[] {
  if (requestBytes === undefined)
    return isGuaranteed ? ['Raise the requests with the limits, or the pod is no longer Guaranteed.'] : [];
  if (isGuaranteed || resize.requestBytes === undefined) return [];
  return qosChangeNotes(requestBytes, resize.requestBytes, resize.limitBytes ?? limitBytes);
}

/** Notes on page cache that may or may not be in use: how much of it the advice counts, and how much it leaves out. */
function cacheNotes(history: ContainerHistory): readonly string[] {
  const { neededBytes, unjudgedCacheBytes = 0n } = history;
  const presumedBytes = presumedCacheBytes(history);
  const uncertainBytes = unjudgedCacheBytes - presumedBytes;
  const notes: string[] = [];
  if (presumedBytes >= WORTH_RAISING_BYTES)
    notes.push(
      `This advice counts ${size(presumedBytes)} of inactive page cache that had stopped growing, and so may be in use.`,
    );
  if (uncertainBytes >= greatest(WORTH_RAISING_BYTES, neededBytes / 8n))
    notes.push(`It may need even more: ${unjudgedCacheText(uncertainBytes)}.`);
  return notes;
}

/** Keeps a Guaranteed pod Guaranteed, and never raises a request above its limit. */
function raised(history: ContainerHistory, problem: SizingProblem): Resize {
  const neededBytes = greatest(
    // Prometheus may have the `held` series but lack the `needed` one.
    greatest(history.neededBytes, history.heldBytes) + presumedCacheBytes(history),
    history.oomLimitBytes ?? 0n,
  );
  const wantedBytes = roundedUp(percentOf(neededBytes, MARGINS.request));
  const limitBytes = problem.limitBytes && greatest(roundedUp(problem.limitBytes), wantedBytes);
  if (history.requestBytes === undefined) return { limitBytes };
  if (history.isGuaranteed && limitBytes !== undefined) return { requestBytes: limitBytes, limitBytes };
  const requestBytes = least(wantedBytes, limitBytes ?? history.limitBytes ?? wantedBytes);
  return { requestBytes: requestBytes > history.requestBytes ? requestBytes : undefined, limitBytes };
}
