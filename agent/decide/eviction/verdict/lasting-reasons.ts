import type { Withheld } from '#agent/model/eviction.ts';

/**
 * The reasons to report for a tick. A signal without a new sample is not judged again, so its last reasons still hold. If it had
 * none, a pod was chosen, and only real evictions then wait for the next sample.
 */
export function lastingReasons(
  now: readonly Withheld[],
  before: readonly Withheld[],
  isEvicting: boolean,
): readonly Withheld[] {
  return now.flatMap((one) => {
    if (one.waitsFor !== 'sample') return [one];
    const last = before.filter(({ signal }) => signal === one.signal);
    return last.length > 0 || !isEvicting ? last : [one];
  });
}
