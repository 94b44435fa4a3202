import { shownOutcome } from '#agent/decide/explain/eviction-outcome.ts';
import { overviewLimit } from '#agent/decide/overview/cgroups.ts';
import type { MemoryQosSummary } from '#agent/model/agent-state.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import type { PageDecision, PageMemoryQos, PagePlan } from '#agent/model/page.ts';
import { PROTECTION_STATES } from '#agent/model/rereads.ts';
import { memoryQosFacts } from '#agent/text/memory-qos.ts';
import { EFFECT_NOT_KNOWN, unconfirmedEnding } from '#agent/text/unconfirmed-eviction.ts';
import { isKnown } from '#agent/text/unrecognised.ts';
import type { PlanEntry, PlanSummary } from '#cgroup/plan/diff.ts';
import { parseLimit } from '#cgroup/tree/memory-files.ts';
import type { Journal } from '#cgroup/write/journal.ts';
import type { JournalRecord } from '#cgroup/write/journal-record.ts';
import { raisedFromBytes, temporaryRecords } from '#cgroup/write/temporary.ts';

const MAX_WRITES = 200;

const OUTCOMES = new Map([
  ['evicting', 'is being evicted by nodeqos'],
  ['gone', 'was evicted by nodeqos'],
  ['oom-killed', 'was OOM-killed while nodeqos was evicting it'],
  ['already-deleted', 'was already deleted when nodeqos chose it'],
  ['dry-run', 'would have been evicted by nodeqos'],
  ['still-there', 'kept running after nodeqos evicted it'],
  ['ended-late', 'ended late after nodeqos evicted it'],
  ['unknown', 'was being evicted by nodeqos'],
]);

type ListedEviction = Omit<OverviewEviction, 'uid'> & { readonly insteadOf?: string };

export function evictionDecision(eviction: ListedEviction, report?: string): PageDecision {
  const { atMs, pod, cause } = eviction;
  return {
    atMs,
    text: evictionText(eviction),
    eviction: report === undefined ? { pod, cause } : { pod, cause, report },
  };
}

function evictionText(eviction: ListedEviction): string {
  const { cause, outcome, insteadOf, unconfirmed, ownReason } = eviction;
  const shown = shownOutcome(eviction);
  if (unconfirmed === true && !['evicting', 'unknown', 'oom-killed'].includes(shown)) {
    const hasEnded = outcome === 'gone' || outcome === 'ended-late';
    return `was chosen by nodeqos for ${cause}; ${hasEnded ? `it ${unconfirmedEnding(ownReason)}` : EFFECT_NOT_KNOWN}`;
  }
  const instead = insteadOf === undefined ? '' : `, instead of ${insteadOf}`;
  const unknown = outcome === 'unknown' ? '; the agent was restarted, and recorded no outcome' : '';
  const what = OUTCOMES.get(shown) ?? `could not be evicted by nodeqos (${outcome})`;
  return `${what} for ${cause}${instead}${unknown}`;
}

/** Entries without a time come last. */
export function newestFirst(a: PageDecision, b: PageDecision): number {
  return (b.atMs ?? 0) - (a.atMs ?? 0);
}

/**
 * `isDryRun` is the running agent's mode. Without a running agent there is no verdict, so the state is `none` if no pod is
 * protected, and otherwise `unknown`.
 */
export function pageMemoryQos(summary: MemoryQosSummary, isDryRun: boolean): PageMemoryQos {
  const state = summary.protection?.state ?? (summary.protected?.podsBytes === 0n ? 'none' : 'unknown');
  const known = isKnown(PROTECTION_STATES, state) ? state : 'unknown';
  return { state: summary.setup.enabled ? known : 'off', facts: memoryQosFacts(summary, isDryRun) };
}

/** The plan as the page shows it. The journal supplies the memory.high values that the agent has temporarily raised. */
export function pagePlan(entries: readonly PlanEntry[], summary: PlanSummary, journal?: Journal): PagePlan {
  const writes = entries.filter(({ action }) => action === 'write').slice(0, MAX_WRITES);
  return {
    summary,
    raised: (journal === undefined ? [] : temporaryRecords(journal)).flatMap(raisedThrottle),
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

function raisedThrottle(record: JournalRecord): PagePlan['raised'] {
  const { owner, cgroup, written } = record;
  const plannedBytes = raisedFromBytes(record);
  if (plannedBytes === undefined) return [];
  const names = owner === undefined ? [cgroup] : [owner.namespace, owner.pod, owner.container];
  const target = names.filter((name) => name !== null).join('/');
  return [{ target, from: Number(plannedBytes), to: overviewLimit(parseLimit(written)) }];
}
