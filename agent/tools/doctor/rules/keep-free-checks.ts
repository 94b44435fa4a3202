import type { KeepFreeState } from '#agent/model/agent-state.ts';
import { keptFreeText } from '#agent/text/memory-qos.ts';
import { type DoctorCheck, ok, problem, type Subject } from './check.ts';
import type { DoctorFacts } from './facts.ts';

const KEPT_FREE: Subject = { id: 'keep-free', group: 'nodeqos', title: 'Kept free' };

/** There is a check only while a running agent keeps memory free. */
export function keepFreeChecks({ own }: DoctorFacts): readonly DoctorCheck[] {
  const keepFree = own.outcome?.keepFree;
  const found = keepFree && keptFreeText(keepFree);
  if (keepFree === undefined || found === undefined) return [];
  const remedy = remedyOf(keepFree);
  if (remedy === undefined) return [ok(KEPT_FREE, found)];
  const consequence = 'the kernel can reclaim the page cache of protected pods';
  return [problem(KEPT_FREE, 'warning', found, { consequence, remedy })];
}

/** undefined if nothing is amiss. With little unprotected page cache, nothing floods the node. */
function remedyOf({ keptBytes = 0n, freeBytes, limitedBy, boundPods }: KeepFreeState): string | undefined {
  const classicLru =
    'boot the node with the classic LRU, as "The classic LRU" in the Memory QoS reference describes';
  if (limitedBy === 'unprotected-pods') return 'run nodeqos status to see why the values are not written';
  // During a flood, free memory swings below the goal between two requests.
  if (freeBytes !== undefined && freeBytes * 2n < keptBytes)
    return 'check nodeqos status for a keep-free error; if there is none, give the agent more CPU';
  if (limitedBy === 'unreachable-cache' || boundPods !== undefined)
    return `if nodeqos status says that protection does not hold, ${classicLru}`;
  return undefined;
}
