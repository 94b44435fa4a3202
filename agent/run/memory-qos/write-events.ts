import type { FinishedWrites, RequestedWrite } from '#agent/act/memory-qos/limit-writes.ts';
import { dryRunWriteEvent, writeEvent } from '#agent/act/memory-qos/write-event.ts';
import { type AgentEvent, isRoutine, type LimitOwner } from '#agent/model/agent-event.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { targetKey } from '#cgroup/tree/limit-port.ts';
import { isThrottle } from '#cgroup/tree/memory-files.ts';
import type { WriteResult } from '#cgroup/write/apply.ts';
import type { Drift } from '#cgroup/write/drift.ts';
import { ownerField } from '#cgroup/write/journal-record.ts';
import { listedOriginal } from '#cgroup/write/originals.ts';
import type { LocatedEntry } from '#cgroup/write/reconcile.ts';
import { memoryMaxOf, type PodSizes } from '#cgroup/write/resizes.ts';
import type { EventReporter } from '../event-reporter.ts';

/** The pod and container that a plan entry belongs to. */
function ownerOf({
  namespace,
  pod,
  container,
}: Pick<PlanEntry, 'namespace' | 'pod' | 'container'>): LimitOwner {
  return { pod: pod === null ? null : `${namespace ?? ''}/${pod}`, container };
}

/** The events for finished writes, followed by a summary if the log shows any of them at its default level. */
export function writeEvents(
  results: readonly WriteResult<RequestedWrite>[],
  { written, failed }: { readonly written: number; readonly failed: number },
): readonly AgentEvent[] {
  const events = results.map(writeEvent);
  const routine = events.filter(isRoutine).length;
  if (events.every(isQuiet)) return events;
  return [...events, { kind: 'plan-applied', written: written - routine, failed, wanted: 0 }];
}

/** Whether the log omits the event at its default level. */
function isQuiet(event: AgentEvent): boolean {
  return (
    isRoutine(event) || (event.kind === 'write' && event.isAdjustment === true && event.outcome !== 'failed')
  );
}

/** The event for a value that another writer changed. Every drift matches one of the differing entries. */
export function driftEvent(drift: Drift, differing: readonly PlanEntry[]): AgentEvent {
  const entry = differing.find(({ cgroup, file }) => cgroup === drift.cgroup && file === drift.file);
  const owner = entry === undefined ? { pod: null, container: null } : ownerOf(entry);
  return { kind: 'drift', ...owner, ...drift };
}

/**
 * The write for a plan entry; empty if its cgroup is gone. It carries the cgroup's current inode, so that it cannot be applied to
 * a later cgroup with the same name.
 */
export function requestedWrite(
  entry: LocatedEntry,
  tree: FileTree,
  sizes: PodSizes = {},
): readonly RequestedWrite[] {
  const { cgroup, file, current, desired, reason } = entry;
  const inode = tree.inodeOf(cgroup);
  const isAdjustment = current === '0' ? undefined : entry.followsUsage;
  return inode === undefined
    ? []
    : [
        {
          ...ownerOf(entry),
          ...ownerField(entry),
          cgroup,
          file,
          inode,
          desired,
          from: current,
          reason,
          isAdjustment,
          isService: entry.isService,
          isAdoption: entry.isAdoption,
          ...listedOriginal(
            entry.file,
            sizes.ofKubelet?.get(targetKey(entry)),
            sizes.resizing?.has(entry.cgroup) === true,
          ),
          memoryMax: isThrottle(file, desired) ? memoryMaxOf(cgroup, tree) : undefined,
        },
      ];
}

/** The temporary memory.high that would replace a planned one that stalls its container; undefined if none is needed. */
export type RelievedEntry = (entry: PlanEntry) => Pick<PlanEntry, 'desired' | 'reason'> | undefined;

/** Reports what dry-run would write: each file once, and again when its current or desired value changes. */
export class DryRunWrites {
  readonly #reporter: EventReporter;
  readonly #relieved: RelievedEntry | undefined;
  #reported = new Map<string, string>();
  #differing: readonly PlanEntry[] | undefined;

  constructor(reporter: EventReporter, relieved?: RelievedEntry) {
    this.#reporter = reporter;
    this.#relieved = relieved;
  }

  async report(differing: readonly PlanEntry[]): Promise<void> {
    if (differing === this.#differing) return;
    this.#differing = differing;
    const before = this.#reported;
    this.#reported = new Map();
    const events: AgentEvent[] = [];
    for (const entry of differing) {
      const { cgroup, file, current, desired } = entry;
      if (cgroup === null) continue;
      const key = targetKey({ cgroup, file });
      const what = `${current ?? 'unknown'} -> ${desired}`;
      this.#reported.set(key, what);
      if (before.get(key) === what) continue;
      const isAdjustment = before.has(key) ? entry.followsUsage : undefined;
      const write = { ...entry, ...ownerOf(entry), ...this.#relieved?.(entry), cgroup, from: current };
      events.push(dryRunWriteEvent({ ...write, isAdjustment }));
    }
    if (events.length === 0) return;
    const sum = { kind: 'plan-applied', written: 0, failed: 0, wanted: events.length } as const;
    await this.#reporter.events(events.every(isQuiet) ? events : [...events, sum]);
  }
}

/** The results of a reconciler's writes since startup. */
export class WriteTotals {
  #hasWritten = false;
  readonly #failures = new Set<string | undefined>();
  /** Whether the last reconciliation had values to write, but the lock, the mount or the journal was unavailable. */
  lacksAccess = false;

  get hasWritten(): boolean {
    return this.#hasWritten;
  }

  /** The errno codes of all failures, the journal's included; undefined stands for a failure without one. */
  get failures(): ReadonlySet<string | undefined> {
    return this.#failures;
  }

  /** Adds finished writes; returns how many of them succeeded and how many failed. */
  add({ results, journal }: FinishedWrites): { readonly written: number; readonly failed: number } {
    const failed = results.filter(({ outcome }) => outcome === 'failed');
    const written = results.filter(({ outcome }) => outcome === 'written').length;
    this.#hasWritten ||= written > 0;
    for (const { code } of failed) this.#failures.add(code);
    if (journal !== undefined && journal !== 'kept') this.#failures.add(journal.code);
    return { written, failed: failed.length };
  }
}
