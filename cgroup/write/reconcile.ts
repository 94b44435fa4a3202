import type { PlanEntry } from '../plan/diff.ts';
import { targetKey } from '../tree/limit-port.ts';
import { isProtectionFile } from '../tree/memory-files.ts';

/** The constraints on which plan entries may be written now. Files are identified by `targetKey`. */
export interface ReconcileLimits {
  /** Repairs are paused: another writer keeps changing these. */
  readonly paused: ReadonlySet<string>;
  /** In backoff after a failed write. */
  readonly inBackoff: ReadonlySet<string>;
  /** Being written, or about to be. */
  readonly inFlight: ReadonlySet<string>;
  /** How many may be written at once. */
  readonly budget: number;
  /** Whether relief takes over this write, which then uses no budget. It is called only for entries that would be written now. */
  isTakenOver?(entry: LocatedEntry): boolean;
}

/** An entry whose cgroup is known. */
export type LocatedEntry = PlanEntry & { readonly cgroup: string };

/**
 * Selects this tick's writes from the differing entries, in write order, up to the budget. The rest are found again at
 * the next tick; raises of min and low sort first, so no lowering starts before every raise is written. While a min or
 * low write is in flight, no later one starts.
 */
export function writesOfTick(
  differing: readonly PlanEntry[],
  limits: ReconcileLimits,
): readonly LocatedEntry[] {
  const writes: LocatedEntry[] = [];
  let isProtecting = false;
  for (const entry of differing) {
    if (writes.length >= limits.budget) break;
    if (!isLocated(entry)) continue;
    const key = targetKey(entry);
    const isProtection = isProtectionFile(entry.file);
    if (limits.inFlight.has(key)) {
      isProtecting ||= isProtection;
    } else if (!limits.paused.has(key) && !limits.inBackoff.has(key) && !(isProtection && isProtecting)) {
      if (limits.isTakenOver?.(entry) !== true) writes.push(entry);
    }
  }
  return writes;
}

function isLocated(entry: PlanEntry): entry is LocatedEntry {
  return entry.cgroup !== null;
}
