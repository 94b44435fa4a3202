// Finds workloads that may be other revisions of the same application. Knative, blue-green releases and many operators create a new
// Deployment for each revision. Nothing in the pods links these, so this is a heuristic. A false match delays the advice to lower a
// size by a week.
import { isJob } from '#agent/decide/sizing/workload.ts';
import type { WorkloadContainer } from '#agent/model/sizing.ts';
import { groupedBy } from '#agent/text/grouped-by.ts';
import { byText } from '#agent/text/ordered-by.ts';

/** A container as the agents observed it during the week. `hasPods` is false for a workload that they never saw. */
export interface ObservedContainer extends WorkloadContainer {
  readonly heldBytes: number;
  readonly sinceSeconds: number;
  readonly hasPods: boolean;
}

/** Matches a part of a name that is a number, a version, a hash or the colour of a release. */
const REVISION =
  /[-.](?:[a-z]*\d[a-z\d]*|[b-df-hj-np-tv-xz]{5,}|blue|green|canary|primary|stable|preview)(?=[-.]|$)/g;
/**
 * Containers that were first seen within this time count as equally old, since the agents of one installation do not all start at
 * once.
 */
const SAME_START_SECONDS = 3600;

/** Returns a function that finds a workload which may be another revision of the given one. */
export function otherRevisionFinder(
  all: readonly ObservedContainer[],
): (one: ObservedContainer) => ObservedContainer | undefined {
  const nameOf = (one: ObservedContainer): string => [one.namespace, one.kind, one.workload].join('\0');
  const stemOf = (one: ObservedContainer): string =>
    [
      one.namespace,
      isJob(one) || one.kind === 'Pod' ? one.kind : '',
      one.workload.replace(REVISION, ''),
    ].join('\0');
  const roleOf = (one: ObservedContainer): string => [one.namespace, one.kind, one.container].join('\0');
  // A CronJob that has run counts as existing between its runs, although it then has no pods.
  const existing = new Set(
    all.filter((one) => one.hasPods || (one.kind === 'CronJob' && one.heldBytes > 0)).map(nameOf),
  );
  const isGone = (one: ObservedContainer): boolean => !existing.has(nameOf(one));
  const sorted = all.toSorted(byText(nameOf));
  const [namesakes, gone] = [groupedBy(sorted, stemOf), groupedBy(sorted.filter(isGone), roleOf)];
  return (one) => {
    const isOlderAndLarger = (other: ObservedContainer): boolean =>
      other.sinceSeconds + SAME_START_SECONDS < one.sinceSeconds && other.heldBytes > one.heldBytes;
    return (
      namesakes
        .get(stemOf(one))
        ?.find((other) => nameOf(other) !== nameOf(one) && (isGone(other) || isOlderAndLarger(other))) ??
      gone.get(roleOf(one))?.find(isOlderAndLarger)
    );
  };
}
