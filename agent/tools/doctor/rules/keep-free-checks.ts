import { KEEP_FREE_LIMITS, type KeepFreeState } from '#agent/model/agent-state.ts';
import { keptFreeText } from '#agent/text/memory-qos.ts';
import { isKnown } from '#agent/text/unrecognised.ts';
import { type DoctorCheck, NEWER_AGENT, ok, problem, type Subject } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const KEPT_FREE: Subject = { id: 'keep-free', group: 'nodeqos', title: 'Kept free' };

/** Checks the keep-free state. Returns no check unless a running agent keeps memory free. */
export function keepFreeChecks({ own }: DoctorFacts): readonly DoctorCheck[] {
  const keepFree = own.outcome?.keepFree;
  const found = keepFree && keptFreeText(keepFree);
  if (keepFree === undefined || found === undefined) return [];
  const remedy = remedyOf(keepFree);
  if (remedy === undefined) {
    const isUnderstood = keepFree.limitedBy === undefined || isKnown(KEEP_FREE_LIMITS, keepFree.limitedBy);
    return [isUnderstood ? ok(KEPT_FREE, found) : problem(KEPT_FREE, 'not-known', found, NEWER_AGENT)];
  }
  const consequence = 'the kernel can reclaim the page cache of protected pods';
  return [problem(KEPT_FREE, 'warning', found, { consequence, remedy })];
}

/**
 * The remedy for a keep-free problem; undefined if there is none. A lack of unprotected page cache is not a problem, since it
 * means that nothing is flooding the node.
 */
function remedyOf({ keptBytes = 0n, freeBytes, limitedBy, boundPods }: KeepFreeState): string | undefined {
  const classicLru =
    'boot the node with the classic LRU, as "The classic LRU" in the Memory QoS reference describes';
  if (limitedBy === 'unprotected-pods') return 'run nodeqos status to see why the values are not written';
  // Warn only below half the goal, since during a flood free memory dips below the goal between two reclaim requests.
  if (freeBytes !== undefined && freeBytes * 2n < keptBytes)
    return 'check nodeqos status for a keep-free error; if there is none, give the agent more CPU';
  if (limitedBy === 'unreachable-cache' || boundPods !== undefined)
    return `if nodeqos status says that protection does not hold, ${classicLru}`;
  return undefined;
}
