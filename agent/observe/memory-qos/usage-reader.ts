import type { MemoryLeft } from '#agent/decide/memory-qos/spare.ts';
import type { UsagePlan, UsageReading } from '#agent/decide/memory-qos/usage-plan.ts';
import type { QosPod } from '#cgroup/memory-qos/model.ts';

/** Reads one part of the planner's input for its next step, and skips whatever has not changed. */
export interface UsageReader {
  /** Sets the pods that are read from now on. */
  list(pods: readonly QosPod[]): void;
  read(before: UsagePlan, left: MemoryLeft, atMs: number): UsageReading;
}
