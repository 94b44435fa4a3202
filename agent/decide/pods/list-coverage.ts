import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import { counted } from '#agent/text/human.ts';
import { type Warning, warning } from '#cgroup/warning.ts';
import { areSamePods, isFinished } from './pod.ts';

/** The pods that are observed on a node, by cgroup UID. */
export interface ObservedPods {
  /** All pods that have a cgroup or statistics. */
  readonly here: ReadonlySet<string>;
  /** The pods that also have processes. */
  readonly running: ReadonlySet<string>;
}

/** How a list of pods compares with what runs on the node. */
export interface ListCoverage {
  /** Why the list cannot be this node's; undefined if it can. */
  readonly foreign: string | undefined;
  /** Cgroup UIDs of running pods missing from the list. */
  readonly unlisted: readonly string[];
}

/**
 * Compares a node's active pods with those observed on it. A `finished` pod is not active, but does not count as missing from the
 * list.
 */
export function listCoverage(
  pods: readonly Pod[],
  observed: ObservedPods,
  finished: readonly Pod[] = [],
): ListCoverage {
  const listed = new Set([...pods, ...finished].map(({ cgroupUid }) => cgroupUid));
  const unlisted = [...observed.running].filter((uid) => !listed.has(uid));
  if (unlisted.length === 0) return { foreign: undefined, unlisted };
  const running = counted(BigInt(unlisted.length), 'pod runs', 'pods run');
  const empty = `the list names no pod, while ${running} here: it is not this node's; check the URL, --node-name or the file`;
  return { foreign: pods.length === 0 ? empty : whyPodListIsForeign(pods, observed), unlisted };
}

/** Warns if the pod list is not this node's. */
export function foreignListWarnings({ foreign }: ListCoverage): readonly Warning[] {
  return foreign === undefined ? [] : [warning('pods-of-another-node', foreign)];
}

/** Warnings for a ranking: the pod that should be evicted first may be missing from the list. */
export function coverageWarnings(coverage: ListCoverage): readonly Warning[] {
  const { length } = coverage.unlisted;
  return length === 0
    ? []
    : [...foreignListWarnings(coverage), warning('pods-not-listed', incompleteList(length))];
}

/** The message for an incomplete pod list. */
export function incompleteList(unlistedCount: number): string {
  const pods = counted(BigInt(unlistedCount), 'pod runs here that is', 'pods run here that are');
  return `${pods} not in the list, and cannot be ranked or evicted, so the agent spares all pods within their requests; check that the list is complete and for this node (kubectl get pods --all-namespaces)`;
}

/**
 * The pods that should have a cgroup: they have a UID and are neither Pending nor finished. Pods without a phase, as
 * from a file, count.
 */
export function podsWithCgroups(pods: readonly Pod[]): readonly Pod[] {
  return pods.filter((pod) => pod.cgroupUid !== undefined && pod.phase !== 'Pending' && !isFinished(pod));
}

/**
 * Returns an error if the list is another node's: it names pods that should be running, none has a cgroup here, and
 * other pods do run. Undefined if it could be this node's: it is empty, all its pods are pending, or nothing runs here.
 */
export function whyPodListIsForeign(
  pods: readonly Pod[],
  { here, running }: ObservedPods,
): string | undefined {
  const named = podsWithCgroups(pods);
  const isOfHere = pods.some(({ cgroupUid }) => cgroupUid !== undefined && here.has(cgroupUid));
  if (named.length === 0 || isOfHere || running.size === 0) return undefined;
  const list = counted(BigInt(named.length), 'pod, which does not run', 'pods, none of which runs');
  const others = counted(BigInt(running.size), 'other does', 'others do');
  return `the list names ${list} here, while ${others}: it is another node's; check the URL, --node-name or the file`;
}

/**
 * Reduces an observation, for a trace, to the pods that have statistics. A list from a file still contains evicted
 * pods, and a replay would wait for them to exit. The previous array is reused while the same pods run, since a trace
 * records only changes.
 */
export function runningPodsOnly(before: Observation | undefined, now: Observation): Observation {
  const { usage, pods } = now;
  if (usage === undefined) return now;
  const running = pods.filter(({ cgroupUid }) => cgroupUid !== undefined && usage.has(cgroupUid));
  return { ...now, pods: before !== undefined && areSamePods(before.pods, running) ? before.pods : running };
}
