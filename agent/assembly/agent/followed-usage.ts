// The working sets that `protection: safe` sizes the memory.min of kubepods by.
import type { QosPod } from '../../../cgroup/memory-qos/model.ts';
import type { FileTree } from '../../../cgroup/tree/file-tree.ts';
import type { CgroupLayout } from '../../../cgroup/tree/layout.ts';
import { least } from '../../../config/numbers/bytes.ts';
import { workingSetOf } from '../../observe/node/cgroup-usage.ts';

type QosClasses = readonly QosPod['qosClass'][];

export interface FollowedUsage {
  /** undefined for a pod that is not followed, or could not be read. */
  readonly workingSets: ReadonlyMap<QosPod, bigint | undefined>;
  /** Whether they are worth reading again, by their sum alone. An unknown sum counts as moved. */
  readonly hasMoved: () => boolean;
}

/** Returns a reader of the pods of these classes, which gives undefined while there are none. */
export function usageFollower(
  classes: QosClasses,
  layout: CgroupLayout,
  tree: FileTree,
): (pods: readonly QosPod[]) => FollowedUsage | undefined {
  let last: FollowedUsage | undefined;
  return (all) => {
    const pods = all.filter(({ qosClass }) => classes.includes(qosClass));
    if (pods.length === 0) return undefined;
    if (last === undefined || !isStillValid(last, pods))
      last = readUsage(pods, tree, () => workingSetOfClasses(classes, layout, tree));
    return last;
  };
}

/** A Guaranteed pod cannot exceed its request, so memory that shifts among such pods leaves the memory.min as it is. */
function isStillValid({ workingSets, hasMoved }: FollowedUsage, pods: readonly QosPod[]): boolean {
  const countsInFull = (pod: QosPod): boolean =>
    workingSets.get(pod) !== undefined &&
    pod.qosClass === 'Guaranteed' &&
    pod.overrides?.protection?.value !== 'none';
  return pods.length === workingSets.size && pods.every(countsInFull) && !hasMoved();
}

/** Well below the 5% by which the memory.min has to be off before it is written. */
const MOVED_DIVISOR = 100n;

function readUsage(
  pods: readonly QosPod[],
  tree: FileTree,
  readSum: () => bigint | undefined,
): FollowedUsage {
  const read = ({ cgroup, requestBytes }: QosPod): bigint | undefined =>
    cgroup === null || requestBytes === 0n ? undefined : workingSetOf(tree, cgroup);
  const workingSets = new Map(pods.map((pod) => [pod, read(pod)]));
  const protectedBytes = pods.reduce(
    (sum, pod) => sum + least(workingSets.get(pod) ?? 0n, pod.requestBytes),
    0n,
  );
  const before = readSum();
  const hasMoved = (): boolean => {
    const now = readSum();
    if (before === undefined || now === undefined) return true;
    return (now > before ? now - before : before - now) > protectedBytes / MOVED_DIVISOR;
  };
  return { workingSets, hasMoved };
}

/** Guaranteed pods have no cgroup in common, so the other tiers are taken off kubepods. */
function workingSetOfClasses(classes: QosClasses, layout: CgroupLayout, tree: FileTree): bigint | undefined {
  const others = [layout.besteffort, ...(classes.includes('Burstable') ? [] : [layout.burstable])];
  const all = workingSetOf(tree, layout.kubepods);
  return all && others.reduce((rest, tier) => rest - (workingSetOf(tree, tier) ?? 0n), all);
}
