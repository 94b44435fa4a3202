import type { NodeFacts } from '#config/eviction/derived.ts';
import type { FilesystemLayout, Readings } from './node.ts';
import type { Pod, UsageByUid } from './pod.ts';

/** Everything an eviction decision may know about the node at one moment: plain data that can be recorded and replayed. */
export interface Observation {
  /** The monotonic time of this tick. */
  readonly atMs: number;
  /** The same moment in milliseconds since the epoch, if a trace has it. No decision uses it. */
  readonly wallMs?: number;
  /** A signal that is absent was not observed. Its `atMs`, where there is one, is the time of the sample, on the same clock. */
  readonly readings: Readings;
  /** The node's pods; decisions ignore finished ones. */
  readonly pods: readonly Pod[];
  /** How old the list of pods is; absent: fresh. */
  readonly podsAgeMs?: number;
  /** Why there is no newer list: its source does not answer, or the answer was rejected. */
  readonly podsError?: string;
  /** The age of the node's taints; set only if taint evictions are enabled. */
  readonly taintsAgeMs?: number;
  /** undefined: there are no pod statistics yet, so pods cannot be ranked. */
  readonly usage: UsageByUid | undefined;
  /** The usage as last read. It differs from `usage`, where a pod that is being evicted has its peak since the eviction began. */
  readonly usageNow?: UsageByUid;
  readonly layout: FilesystemLayout;
  /** How many running pods are missing from the list; absent if none is known to be. */
  readonly unlistedPods?: number;
  /** `namespace/name` of a pod whose eviction the API server or the runtime has not answered yet. */
  readonly unanswered?: string;
  /** The other inputs of derived thresholds besides the readings, recorded so that a replay derives the same thresholds. */
  readonly node?: Pick<NodeFacts, 'hasKubelet' | 'kernelBytes'>;
  /** Whether evictions go through the API server, which leaves it to the kubelet to end a pod. */
  readonly evictsThroughApi?: true;
  /** The path of the operator's stop file, while it exists. */
  readonly stopFile?: string;
}
