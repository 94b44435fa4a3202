import { isDeepStrictEqual } from 'node:util';
import type { TemporaryLimits } from '#agent/act/memory-qos/temporary-limits.ts';
import { headroomBytes } from '#agent/decide/signals/margins.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { formatLimit } from '#cgroup/tree/memory-files.ts';
import type { StuckSettings } from '#config/nodeqos/mitigation-settings.ts';
import type { Threshold } from '#config/signal.ts';
import { Relief, type ReliefPorts } from './relief.ts';
import type { MitigationRules } from './rules.ts';

/**
 * The part of a tick that keeps a memory.high from hanging a container. It restores the temporary values that are due, runs relief,
 * and lifts the throttles when the agent stops enforcing.
 */
export class ThrottleStep {
  readonly relief: Relief;
  readonly #temporary: TemporaryLimits;
  #settings: MitigationRules;
  /** Whether `stop` is still lifting throttles. */
  isLifting = false;

  constructor(ports: ReliefPorts, settings: MitigationRules) {
    this.relief = new Relief(ports, stuckInForce(settings));
    this.#temporary = ports.temporary;
    this.#settings = settings;
  }

  /** Switches to new settings between two ticks. Relieved containers stay relieved. */
  use(settings: MitigationRules): void {
    const before = this.#settings;
    this.#settings = settings;
    if (isDeepStrictEqual(settings, before)) return;
    this.relief.use(stuckInForce(settings));
    if (!before.liftsThrottles) return;
    if (settings.mode === 'dry-run') this.#temporary.liftAll('dry-run cannot relieve a stalled container');
    else if (settings.isMemoryQosOff === true && before.isMemoryQosOff !== true)
      this.#temporary.liftAll('Memory QoS is turned off');
  }

  /** Call before a tick's decision. Restores what an earlier run left lowered, and retries the restores that have failed. */
  beginTick(atMs: number): void {
    this.#temporary.tick(atMs);
  }

  /** Call after a tick's decision. Gives relief the pods, and the node's headroom above these thresholds and the kubelet's. */
  run({ atMs, pods, readings }: Observation, thresholds: readonly Threshold[]): void {
    const all = { own: thresholds, kubelet: this.#settings.kubeletThresholds };
    this.relief.tick(atMs, pods, headroomBytes(readings, all));
  }

  /** For dry-run: the higher memory.high that enforce mode would write in place of this entry, if any. */
  wouldStartRelieved(entry: PlanEntry): Pick<PlanEntry, 'desired' | 'reason'> | undefined {
    const limit =
      this.#settings.stuckContainers.mode === 'enforce' ? this.relief.inPlaceOf(entry) : undefined;
    return limit && { desired: formatLimit(limit.to), reason: limit.reason };
  }

  /** Lifts the throttles if the settings call for it, and waits for all writes of temporary values. */
  async stop(): Promise<void> {
    const temporary = this.#temporary;
    this.relief.halt();
    temporary.retryRestores();
    this.isLifting = this.#settings.liftsThrottles;
    if (this.isLifting)
      temporary.liftAll('nodeqos is stopping, and nothing else would relieve a stalled container');
    else if (this.#settings.mode === 'enforce')
      temporary.liftAll('nodeqos is stopping, and the value is for a smaller limit', 'outgrown');
    await temporary.idle();
    this.isLifting = false;
  }
}

function stuckInForce({ stuckContainers, mode }: MitigationRules): StuckSettings {
  return stuckContainers.mode === 'enforce' ? { ...stuckContainers, mode } : stuckContainers;
}
