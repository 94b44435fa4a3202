import { formatLimit, type Limit, parseLimit } from '../../../cgroup/tree/memory-files.ts';
import { temporaryRecords } from '../../../cgroup/write/temporary.ts';
import type { RequestedWrite } from '../../act/memory-qos/limit-writes.ts';
import {
  isOurs,
  type JournalledLimits,
  restoreTemporary,
  temporaryHigh,
  writeTemporary,
} from '../../act/relief/temporary-high.ts';
import type { WriteQueue } from '../../act/relief/write-queue.ts';
import { podName } from '../../decide/pods/pod.ts';
import type { Pod } from '../../model/pod.ts';
import type { CgroupIdentity } from '../../ports.ts';
import type { EventReporter } from '../event-reporter.ts';
import { writeEvent } from '../memory-qos/write-events.ts';

const RETRY_MS = 10_000;
const NO_JOURNAL = 'the lock or the journal is unavailable, so the value could not be restored later';

/** A temporary value of memory.high. */
export interface Override extends CgroupIdentity {
  readonly pod: Pod;
  readonly container: string | null;
  readonly from: Limit;
  readonly toBytes: bigint;
  readonly reason: string;
}

export interface OverrideDependencies {
  /** undefined while the lock, the mount or the journal is unavailable. */
  limits(): JournalledLimits | undefined;
  readonly reporter: EventReporter;
  readonly queue: WriteQueue;
}

/** Sets temporary values of memory.high, and sees to it that each is restored: also those that an earlier run left. */
export class Overrides {
  readonly #deps: OverrideDependencies;
  /** The last that were available: a value is restored even if the lock has been lost since. */
  #limits: JournalledLimits | undefined;
  readonly #held = new Set<string>();
  /** The cgroups whose value is still to be restored, with the reason. */
  readonly #owed = new Map<string, string>();
  #retryAtMs = 0;

  constructor(deps: OverrideDependencies) {
    this.#deps = deps;
  }

  /** Call from a task of the queue. Resolves with whether it was written; until `release`, it counts as held anyway. */
  async set(override: Override, isWanted: () => boolean): Promise<boolean> {
    const write = requestedWrite(override);
    const limits = this.#deps.limits();
    this.#held.add(override.cgroup);
    this.#owed.delete(override.cgroup);
    const result =
      limits === undefined
        ? ({ write, outcome: 'failed', error: NO_JOURNAL } as const)
        : await writeTemporary(limits, write, isWanted);
    if (result !== undefined) void this.#deps.reporter.event(writeEvent(result));
    return result?.outcome === 'written';
  }

  reportDryRun(override: Override): void {
    const { pod, container, cgroup, file, from, desired: to, reason } = requestedWrite(override);
    void this.#deps.reporter.event({
      kind: 'write',
      pod,
      container,
      cgroup,
      file,
      from,
      to,
      reason,
      outcome: 'wanted',
    });
  }

  /** Restores a value in the background, after the writes that are queued. */
  release(cgroup: string, reason: string): void {
    this.#held.delete(cgroup);
    this.#owed.set(cgroup, reason);
    this.#deps.queue.add(async () => {
      const limits = this.#limits;
      const record = limits && temporaryHigh(limits, cgroup);
      const result = limits && record && (await restoreTemporary(limits, record, `restored: ${reason}`));
      if (result !== undefined) void this.#deps.reporter.event(writeEvent(result));
      if (limits === undefined || temporaryHigh(limits, cgroup) === undefined) this.#owed.delete(cgroup);
    });
  }

  releaseAll(reason: string): void {
    for (const cgroup of [...this.#held, ...this.#owed.keys()])
      this.release(cgroup, this.#owed.get(cgroup) ?? reason);
  }

  /** The original values of the raised cgroups. Releases those that are gone, or that another writer has changed. */
  raised(highOf: (cgroup: string) => Limit | undefined): ReadonlyMap<string, bigint> {
    const originals = new Map<string, bigint>();
    for (const cgroup of this.#held) {
      const record = this.#limits && temporaryHigh(this.#limits, cgroup);
      const original = parseLimit(record?.restoreTo ?? '');
      const high = highOf(cgroup);
      const isRaised =
        record !== undefined && high !== undefined && high !== original && isOurs(formatLimit(high), record);
      if (isRaised && typeof original === 'bigint') originals.set(cgroup, original);
      else this.release(cgroup, 'the temporary value is no longer in force');
    }
    return originals;
  }

  /** Call on every tick: restores what an earlier run left, and retries what failed. */
  tick(atMs: number): void {
    const limits = this.#deps.limits();
    if (limits !== undefined && limits !== this.#limits) {
      this.#limits = limits;
      for (const { cgroup } of temporaryRecords(limits.journal.journal))
        if (!this.#held.has(cgroup)) this.release(cgroup, 'an earlier run left a temporary value');
    }
    if (this.#deps.queue.isBusy || this.#owed.size === 0 || atMs < this.#retryAtMs) return;
    this.#retryAtMs = atMs + RETRY_MS;
    for (const [cgroup, reason] of this.#owed) this.release(cgroup, reason);
  }
}

function requestedWrite(override: Override): RequestedWrite & { readonly from: string } {
  const { pod, container, cgroup, inode, from, toBytes, reason } = override;
  return {
    ...{ cgroup, inode, container, reason },
    pod: podName(pod),
    owner: { namespace: pod.namespace, pod: pod.name, container },
    file: 'memory.high',
    from: formatLimit(from),
    desired: formatLimit(toBytes),
  };
}
