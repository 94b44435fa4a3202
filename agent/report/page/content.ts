import { shownOutcome } from '#agent/decide/explain/eviction-outcome.ts';
import { overviewLimit } from '#agent/decide/overview/cgroups.ts';
import type { MemoryQosSummary } from '#agent/model/agent-state.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import type { PageDecision, PageMemoryQos, PagePlan } from '#agent/model/page.ts';
import { memoryQosFacts } from '#agent/text/memory-qos.ts';
import type { PlanEntry, PlanSummary } from '#cgroup/plan/diff.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';

const MAX_WRITES = 200;

const OUTCOMES = new Map([
  ['evicting', 'is being evicted'],
  ['gone', 'was evicted'],
  ['oom-killed', 'was OOM-killed during its eviction'],
  ['already-deleted', 'was already deleted when it was chosen'],
  ['dry-run', 'would have been evicted'],
  ['still-there', 'outlived its eviction'],
]);

export function evictionDecision(
  eviction: Omit<OverviewEviction, 'uid'> & { readonly insteadOf?: string },
  report?: string,
): PageDecision {
  const { atMs, pod, cause, outcome, insteadOf } = eviction;
  const instead = insteadOf === undefined ? '' : `, instead of ${insteadOf}`;
  const what = OUTCOMES.get(shownOutcome(eviction));
  return {
    atMs,
    text: `${what ?? `could not be evicted (${outcome})`} for ${cause}${instead}`,
    eviction: report === undefined ? { pod, cause } : { pod, cause, report },
  };
}

/** `isDryRun` is about the running agent. Without one, only the absence of all protection is known. */
export function pageMemoryQos(summary: MemoryQosSummary, isDryRun: boolean): PageMemoryQos {
  const state = summary.protection?.state ?? (summary.protected?.podsBytes === 0n ? 'none' : 'unknown');
  return { state: summary.setup.enabled ? state : 'off', facts: memoryQosFacts(summary, isDryRun) };
}

export function pagePlan(entries: readonly PlanEntry[], summary: PlanSummary): PagePlan {
  const writes = entries.filter(({ action }) => action === 'write').slice(0, MAX_WRITES);
  return {
    summary,
    writes: writes.map(({ namespace, pod, container, cgroup, file, current, desired, reason }) => ({
      target: (pod === null ? [cgroup] : [namespace, pod, container])
        .filter((part) => part !== null)
        .join('/'),
      file,
      from: overviewLimit(parseLimit(current ?? '')),
      to: overviewLimit(parseLimit(desired)),
      reason,
    })),
  };
}
