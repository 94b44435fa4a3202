import { type Warning, warning } from '../../cgroup/warning.ts';
import type { Pod } from '../model/pod.ts';
import { foreignList } from './foreign-pods.ts';
import { counted } from './human.ts';

/** The pods that a node shows, by cgroup UID. */
export interface ObservedPods {
  /** All that have a cgroup or statistics. */
  readonly here: ReadonlySet<string>;
  /** Those of them that have processes. */
  readonly running: ReadonlySet<string>;
}

/** How a list of pods compares with what runs on the node. */
export interface ListCoverage {
  /** Why the list cannot be this node's; undefined where it can. */
  readonly foreign: string | undefined;
  /** Cgroup UIDs of running pods that the list lacks. */
  readonly unlisted: readonly string[];
}

/** Compares the pods that count on a node with those observed on it. `finished` pods are listed, though they do not count. */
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
  return { foreign: pods.length === 0 ? empty : foreignList(pods, observed), unlisted };
}

/** The warning for a list that is not this node's; none for any other. */
export function foreignListWarnings({ foreign }: ListCoverage): readonly Warning[] {
  return foreign === undefined ? [] : [warning('pods-of-another-node', foreign)];
}

/** What a ranking has to say about its list: the pod that should go first may be one that it lacks. */
export function coverageWarnings(coverage: ListCoverage): readonly Warning[] {
  const { length } = coverage.unlisted;
  return length === 0
    ? []
    : [...foreignListWarnings(coverage), warning('pods-not-listed', incompleteList(length))];
}

/** The sentence for a list that lacks this many running pods. */
export function incompleteList(unlistedCount: number): string {
  const pods = counted(BigInt(unlistedCount), 'pod runs here that is', 'pods run here that are');
  return `${pods} not in the list, and cannot be ranked or evicted; check that the list is whole and of this node (kubectl get pods --all-namespaces)`;
}
