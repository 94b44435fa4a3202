import type { WithheldEviction } from '#agent/model/eviction.ts';

/**
 * The reasons to report for a tick's withheld evictions. A signal without a new sample is not evaluated again, so its previous
 * reasons are repeated. If it had none, a pod was chosen at the last sample, and the wait for a new sample is reported only if
 * evictions are real (`isEvicting`).
 */
export function lastingReasons(
  now: readonly WithheldEviction[],
  before: readonly WithheldEviction[],
  isEvicting: boolean,
): readonly WithheldEviction[] {
  return now.flatMap((one) => {
    if (one.waitsFor !== 'sample') return [one];
    const last = before.filter(({ signal }) => signal === one.signal);
    return last.length > 0 || !isEvicting ? last : [one];
  });
}
