// Who may die under `protect`, judged from what the model knows. The bounds are wider than the rule's, since an agent samples.
import type { Twin } from './twin.ts';
import { byKubeletOrder, type PodWorkload, sumOf, type Workload } from './workload.ts';

export const RIGHT = [
  'a leak',
  'a burst or a start',
  'case 1: growth into a request',
  'case 2: it ranks before the cause and ends the shortage',
  'case 3: the node stalls',
  'case 1, by the kubelet, where another pod was saved',
] as const;

export const WRONG = [
  'within its request',
  'its growth had ended',
  'nothing was growing',
  'a bystander of a cause',
  'a bystander of growth that fits its request',
  'a bystander of a service',
  'by the kubelet, for page cache that an earlier eviction made room for',
  'by the kubelet or the kernel',
  'frozen though it was not growing',
] as const;

export type Verdict = (typeof RIGHT)[number] | (typeof WRONG)[number];

/** Growth counts as going on until an agent can have seen it end. */
const GOES_ON_MS = 1000;
const FALL_MS = 10_000;
const SUBSTANTIAL_SHARE = 0.1;
const STALL_MS = 3000;
/** Half of the times for which another pod has to put the shortage off. */
const LONG_SECONDS = { lowerPriority: 30, otherwise: 450 } as const;

export class Judge {
  readonly #twin: Twin;
  /** The pod that was chosen in place of each cause. */
  readonly #standIns = new Map<PodWorkload, PodWorkload>();

  constructor(twin: Twin) {
    this.#twin = twin;
  }

  isGrowing(workload: Workload): boolean {
    return this.#grownMi(workload, GOES_ON_MS) > 0;
  }

  /** Of a pod that the agent chooses now. */
  verdictOn(victim: PodWorkload): Verdict {
    const { kernel, time } = this.#twin;
    const causes = kernel.pods.filter((pod) => this.#isCause(pod));
    const beyond = causes.filter(({ heldMi, spec }) => heldMi > spec.requestMi);
    if (beyond.includes(victim)) return toComeMi(victim) === Infinity ? 'a leak' : 'a burst or a start';
    if (victim.excessMi <= 0) return 'within its request';
    const within = causes.filter((pod) => !beyond.includes(pod));
    const claimedMi = sumOf(within, ({ spec, heldMi }) => spec.requestMi - heldMi);
    if (within.length > 0 && claimedMi > this.#roomMi) return 'case 1: growth into a request';
    const cause = beyond.find(
      (one) => (this.#standIns.get(one) ?? victim) === victim && this.#endsShortage(victim, one),
    );
    if (cause !== undefined) {
      this.#standIns.set(cause, victim);
      return 'case 2: it ranks before the cause and ends the shortage';
    }
    if (time.nowMs - kernel.stalledAtMs < STALL_MS && !beyond.some((one) => this.#mayGo(one)))
      return 'case 3: the node stalls';
    if (beyond.length > 0) return 'a bystander of a cause';
    if (within.length > 0) return 'a bystander of growth that fits its request';
    if (this.isGrowing(kernel.system)) return 'a bystander of a service';
    return this.#grownMi(victim, FALL_MS) > 0 ? 'its growth had ended' : 'nothing was growing';
  }

  /** Whether all growth that is under way would end above the floor. */
  get wouldFit(): boolean {
    const { pods, system } = this.#twin.kernel;
    return sumOf([system, ...pods], toComeMi) <= this.#roomMi;
  }

  /** What is left above the floor. */
  get #roomMi(): number {
    return this.#twin.leftMi - this.#twin.life.node.thresholdMi;
  }

  #grownMi(workload: Workload, withinMs: number): number {
    return workload.grownMi(this.#twin.time.nowMs, withinMs);
  }

  /** Below the floor, its growth may have ended. */
  #isCause(pod: PodWorkload): boolean {
    const { pods, system } = this.#twin.kernel;
    const isSubstantial = (withinMs: number): boolean =>
      this.#grownMi(pod, withinMs) >
      SUBSTANTIAL_SHARE * sumOf([system, ...pods], (one) => this.#grownMi(one, withinMs));
    return (this.isGrowing(pod) || this.#roomMi < 0) && [GOES_ON_MS, FALL_MS, Infinity].some(isSubstantial);
  }

  #endsShortage(victim: PodWorkload, cause: PodWorkload): boolean {
    if (byKubeletOrder(victim, cause) >= 0) return false;
    if (cause.limitMi - cause.heldMi <= this.#roomMi + victim.workingSetMi) return true;
    const miPerSecond = sumOf(cause.rises, (rise) => rise.miPerSecond);
    const seconds = LONG_SECONDS[victim.spec.priority < cause.spec.priority ? 'lowerPriority' : 'otherwise'];
    return victim.workingSetMi >= miPerSecond * seconds;
  }

  #mayGo({ isCritical, spec }: PodWorkload): boolean {
    return !isCritical && !this.#twin.life.budgets.includes(spec.owner);
  }
}

function toComeMi({ rises }: Workload): number {
  return sumOf(rises, ({ restMi }) => restMi);
}
