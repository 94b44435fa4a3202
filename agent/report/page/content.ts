import { shownOutcome } from '#agent/decide/explain/eviction-outcome.ts';
import { overviewLimit } from '#agent/decide/overview/cgroups.ts';
import type { MemoryQosSummary } from '#agent/model/agent-state.ts';
import type { OverviewEviction } from '#agent/model/overview.ts';
import type { PageDecision, PageMemoryQos, PagePlan } from '#agent/model/page.ts';
import type { RecordedPodEnd } from '#agent/model/recorded-eviction.ts';
import { PROTECTION_STATES } from '#agent/model/rereads.ts';
import { memoryQosFacts } from '#agent/text/memory-qos.ts';
import { EFFECT_NOT_KNOWN, podEndText, unconfirmedEnding } from '#agent/text/unconfirmed-eviction.ts';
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
  ['ended', 'has ended while nodeqos was evicting it'],
  ['ended-late', 'ended late after nodeqos evicted it'],
]);

/** `isAbandoned` means that an earlier run began the eviction, and that nothing will record its outcome. */
type ListedEviction = Omit<OverviewEviction, 'uid'> & {
  readonly insteadOf?: string;
  readonly isAbandoned?: boolean;
};

export function evictionDecision(eviction: ListedEviction, report?: string): PageDecision {
  const { atMs, pod, cause, retried } = eviction;
  const attempts = retried === undefined ? '' : ` (${retried.attempts} attempts)`;
  return {
    atMs,
    lastAtMs: retried?.lastAtMs,
    text: evictionText({ ...eviction, cause: `${cause}${attempts}` }),
    eviction: report === undefined ? { pod, cause } : { pod, cause, report },
  };
}

function evictionText(eviction: ListedEviction): string {
  const { cause, outcome, insteadOf, unconfirmed, ownReason, hasEnded, isAbandoned } = eviction;
  if (isAbandoned === true)
    return `was being evicted by nodeqos for ${cause}; the agent was restarted, and recorded no outcome`;
  const shown = shownOutcome(eviction);
  const known = OUTCOMES.get(shown);
  if (known !== undefined)
    return `${known} for ${cause}${insteadOf === undefined ? '' : `, instead of ${insteadOf}`}`;
  const chosen = `was chosen by nodeqos for ${cause}`;
  if (shown === 'requested') return `${chosen}; the eviction request has not been confirmed`;
  if (shown === 'unanswered') return `${chosen}; ${EFFECT_NOT_KNOWN}`;
  if (unconfirmed === true) return `${chosen}; it ${unconfirmedEnding(ownReason)}`;
  const failure =
    shown === 'withdrawn'
      ? `${chosen}, but the attempt was given up`
      : `could not be evicted by nodeqos (${outcome}) for ${cause}`;
  return hasEnded === true ? `${failure}; it has since ended` : failure;
}

/** The entry for a pod whose end no eviction by nodeqos accounts for. `isUnconfirmed` is that flag of its last eviction. */
export function podEndDecision(
  pod: string,
  end: Omit<RecordedPodEnd, 'time' | 'namespace' | 'name' | 'uid'>,
  atMs: number | undefined,
  isUnconfirmed?: boolean,
): PageDecision {
  const mayBeEvicted = end.hasKubelet && end.evictedByKubelet !== true;
  const hint = mayBeEvicted ? `; nodeqos explain ${pod} says whether the kubelet evicted it` : '';
  return { atMs, text: `${pod} ${podEndText(end, isUnconfirmed)}${hint}`, isEndedPod: true };
}

/** An eviction is placed by its last attempt. Entries without a time come last. */
export function newestFirst(a: PageDecision, b: PageDecision): number {
  return (b.lastAtMs ?? b.atMs ?? 0) - (a.lastAtMs ?? a.atMs ?? 0);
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
