// Holds the agent's own evictions and freezes to its rule, from what the model knows and not from the agent's reasons. The bounds
// are wider than the rule's, since an agent only has samples.
import type { Twin } from './twin.ts';
import { byKubeletOrder, type PodWorkload, sumOf } from './workload.ts';

export type Violation =
  | 'it is critical, or within its request'
  | 'it has no substantial gain'
  | 'another pod is the cause'
  | 'memory is not running out'
  | 'limits end the growth in time'
  | 'it spares a pod a second time'
  | 'it is frozen although it is not growing';

const MIN_GAIN_MI = 99;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** Growth or a stall counts as continuing until an agent can have seen it end. */
const CONTINUES_MS = 3000;

export class Judge {
  readonly #twin: Twin;
  readonly #sparedAtMs = new Map<PodWorkload, number>();
  #agentSinceMs = 0;

  constructor(twin: Twin) {
    this.#twin = twin;
  }

  /** An agent that restarts knows nothing of the past. */
  agentStarted(): void {
    this.#agentSinceMs = this.#twin.time.nowMs;
    this.#sparedAtMs.clear();
  }

  ofFreeze(pod: PodWorkload): Violation | undefined {
    const isGrowing = pod.spec.swing !== undefined || pod.grownMi(this.#twin.time.nowMs, CONTINUES_MS) > 0;
    return isGrowing ? undefined : 'it is frozen although it is not growing';
  }

  /** Of a pod that the agent chooses now. */
  ofEviction(victim: PodWorkload): Violation | undefined {
    const { kernel, time } = this.#twin;
    if (victim.isCritical || victim.heldMi <= victim.spec.requestMi)
      return 'it is critical, or within its request';
    if (!this.#hasGain(victim)) return 'it has no substantial gain';
    const isAtRest = victim.swungMi + victim.grownMi(time.nowMs, 30_000) === 0;
    if (isAtRest && kernel.pods.some((pod) => this.#isPlainCause(pod))) return 'another pod is the cause';
    if (!this.#isDue) return 'memory is not running out';
    if (this.#isBounded) return 'limits end the growth in time';
    return this.#sparesAgain(victim) ? 'it spares a pod a second time' : undefined;
  }

  #hasGain(pod: PodWorkload): boolean {
    const { nowMs } = this.#twin.time;
    const watchedMs = nowMs - this.#agentSinceMs;
    const grownMi = pod.grownMi(nowMs, watchedMs);
    if (grownMi >= 1 || pod.swungMi === 0) return grownMi + pod.swungMi >= MIN_GAIN_MI;
    // It only swings. Each of the rule's windows knows the samples of one of these two periods.
    const periods = [
      [this.#agentSinceMs, this.#agentSinceMs + watchedMs / 8],
      [Math.max(this.#agentSinceMs, nowMs - 2 * HOUR_MS), nowMs - Math.min(HOUR_MS, (watchedMs * 7) / 8)],
    ] as const;
    return periods.some(([fromMs, toMs]) =>
      pod.samples.every(({ atMs, mi }) => atMs < fromMs || atMs > toMs || pod.heldMi - mi >= MIN_GAIN_MI),
    );
  }

  /** A pod that may be evicted, and is quickly growing beyond both its request and all that it has ever held. */
  #isPlainCause(pod: PodWorkload): boolean {
    const peakMi = pod.peakMi(this.#twin.time.nowMs - 5000);
    return this.#mayBeEvicted(pod) && pod.heldMi - Math.max(pod.spec.requestMi, peakMi) > 2 * MIN_GAIN_MI;
  }

  get #isDue(): boolean {
    const { kernel, kubelet, time, leftMi } = this.#twin;
    const soonMi = sumOf(kernel.pods, (pod) => 4 * pod.grownMi(time.nowMs, 300) + pod.swingMiPerSecond);
    return (
      leftMi - kernel.ofPods('activeMi') - soonMi < 51 ||
      kubelet.aboveThresholdMi < 33 ||
      time.nowMs - kernel.stalledAtMs < CONTINUES_MS
    );
  }

  get #isBounded(): boolean {
    const { kernel, kubelet, time } = this.#twin;
    const grown = kernel.pods.filter((pod) => pod.swungMi + pod.grownMi(time.nowMs, Infinity) > 0);
    const untilLimitsMi = sumOf(grown, (pod) => pod.limitMi - pod.heldMi);
    return (
      kernel.system.grownMi(time.nowMs, Infinity) === 0 &&
      untilLimitsMi < kubelet.aboveThresholdMi - kernel.ownMi
    );
  }

  #sparesAgain(victim: PodWorkload): boolean {
    const { kernel, time } = this.#twin;
    const spared = kernel.pods.filter(
      (pod) =>
        this.#mayBeEvicted(pod) &&
        byKubeletOrder(pod, victim) < 0 &&
        pod.excessMi - pod.activeMi > victim.excessMi,
    );
    const ages = spared.map((pod) => time.nowMs - (this.#sparedAtMs.get(pod) ?? time.nowMs));
    if (this.#mayBeEvicted(victim))
      for (const pod of spared) if (!this.#sparedAtMs.has(pod)) this.#sparedAtMs.set(pod, time.nowMs);
    return ages.some((ms) => ms > 130_000 && ms < DAY_MS);
  }

  #mayBeEvicted(pod: PodWorkload): boolean {
    const { life, kubelet } = this.#twin;
    return !pod.isCritical && !life.budgets.includes(pod.spec.owner) && !kubelet.isEnding(pod);
  }
}
