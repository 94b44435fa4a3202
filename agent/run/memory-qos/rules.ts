import type { PodPlan } from '#agent/decide/memory-qos/planner.ts';
import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import type { TreeObstacles } from '#agent/decide/rereads/obstacle.ts';
import type { AgentMode } from '#agent/model/agent-event.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { DesiredValue } from '#cgroup/memory-qos/model.ts';
import type { DesiredValues } from '#cgroup/write/pipeline.ts';
import type { MitigationSettings } from '#config/nodeqos/mitigation-settings.ts';
import type { Threshold } from '#config/signal.ts';

/** The desired values for a pod list, with the means to keep them up to date as usage changes. */
export interface AgentPlan extends DesiredValues, Pick<TreeObstacles, 'ancestors'> {
  /** Warnings about these values, for the log and the agent's status. */
  readonly warnings?: readonly string[];
  /** Returns all desired values if one that depends on pod usage has changed since the last call; otherwise undefined. */
  readonly updateForUsage?: (atMs: number, left?: MemoryLeft) => readonly DesiredValue[] | undefined;
  /** The plans of the single pods. */
  readonly podPlans?: readonly PodPlan[];
  /** Whether the parents' memory.low is capped right now, because the pods' requests do not fit. */
  readonly isCapped?: () => boolean;
  /** Whether memory.min now pins more page cache than the node can spare. */
  readonly pinsTooMuch?: (spareBytes: bigint | undefined) => boolean;
}

/** What the reconciler takes from the configuration. A reload replaces all of it. */
export interface MemoryQosRules {
  readonly mode: AgentMode;
  /** How many writes one tick may start, not counting urgent lowerings of memory.min (see usage-based-min/). */
  readonly maxWritesPerTick: number;
  /** Whether a memory.high that equals the plan counts as the agent's own even if the journal does not have it. */
  readonly adoptsThrottles?: boolean;
  desired(pods: readonly Pod[], atMs: number, left?: MemoryLeft, isListIncomplete?: boolean): AgentPlan;
  /** Describes the other program that probably writes this cgroup's limits. */
  likelyWriter(cgroup: string): string;
}

/** The mitigation settings in effect. A mitigation set to `enforce` only acts if the agent is in enforce mode too. */
export interface MitigationRules extends MitigationSettings {
  /** The thresholds of a kubelet that also evicts on this node. */
  readonly kubeletThresholds: readonly Threshold[];
  readonly mode: AgentMode;
  /** Whether nodeqos' memory.high is lifted when the agent stops enforcing. */
  readonly liftsThrottles: boolean;
  /** `memoryQos.enabled` is false. */
  readonly isMemoryQosOff?: boolean;
}
