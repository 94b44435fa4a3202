import { finishesWithin } from '#agent/deadline.ts';
import type { StoredEvictions } from '#agent/model/freezing.ts';
import type { Clock } from '#agent/ports.ts';
import type { EventReporter } from '../event-reporter.ts';

/** How long an eviction waits for its pending record to reach the disk. */
const SAVE_TIMEOUT_MS = 1000;
/** A save that takes this much longer than the timeout is reported. A shortage often stalls the disk for a second or two. */
const SLOW_SAVE_MS = 10_000;

export interface SavingDependencies {
  readonly clock: Clock;
  readonly reporter: EventReporter;
  /** `save` resolves once the evictions are on disk, or with an error message. */
  readonly pending: { save(stored: StoredEvictions): Promise<string | undefined> };
}

/**
 * Waits a limited time for the pending evictions to be saved, and reports a failed or slow save. They are saved so that a restarted
 * agent does not evict more pods for the same shortage.
 */
export async function awaitSave(
  save: Promise<string | undefined>,
  { reporter, clock }: SavingDependencies,
): Promise<void> {
  const saving = save.then((error) => reporter.reportFailure('pending', error));
  void finishesWithin(saving, SAVE_TIMEOUT_MS + SLOW_SAVE_MS, clock).then(async (isSaved) => {
    if (!isSaved)
      await reporter.reportFailure('pending', 'pending evictions are not saved yet: the disk is slow');
  });
  await reporter.withinBudget(finishesWithin(saving, SAVE_TIMEOUT_MS, clock));
}
