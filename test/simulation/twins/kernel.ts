import type { LifeNode } from './short-stories.ts';
import { type FileWork, type PodWorkload, sumOf, Workload } from './workload.ts';

/** Memory moves in steps of this length, so both twins are the same until somebody acts. */
export const STEP_MS = 20;
export const DISK_MI_PER_SECOND = 500;
/** The share of the time in which tasks wait while a file that is reread does not fit. */
const STALL_SHARE = 0.25;
const PAGES_PER_MI = 256;

export type Shortage = 'node' | 'kubepods' | 'limit';

/** The memory of a node without swap or protection: pods grow, page cache gives way, and the OOM killer has the last word. */
export class TwinKernel {
  readonly node: LifeNode;
  /** The kernel's own memory, which the kubelet counts as available. */
  readonly ownMi: number;
  readonly system = new Workload();
  /** What else is charged to kubepods: the page cache of pods that are gone, and the agent. */
  readonly leftovers = new Workload();
  pods: PodWorkload[] = [];
  readonly reclaimedPages = { node: 0, kubepods: 0, limit: 0 };
  stallUs = 0;
  stalledAtMs = -Infinity;
  /** When memory was last taken. */
  changedAtMs = 0;
  /** Ends the pod's container. */
  oomKill: (pod: PodWorkload, at: Shortage) => void = () => undefined;
  #nowMs = 0;

  constructor(node: LifeNode) {
    this.node = node;
    this.ownMi = 40 + node.capacityMi / 256;
    this.system.heldMi = node.systemMi - this.ownMi;
  }

  get podsLimitMi(): number {
    return this.node.capacityMi - this.node.reservedMi;
  }

  /** What is charged to kubepods. */
  ofPods(part: 'heldMi' | 'activeMi' | 'inactiveMi'): number {
    return this.leftovers[part] + sumOf(this.pods, (pod) => pod[part]);
  }

  get workingSetMi(): number {
    return this.leftovers.workingSetMi + this.pods.reduce((sum, pod) => sum + pod.workingSetMi, 0);
  }

  /** What can be had before the OOM killer. */
  obtainableMi(of: 'node' | 'kubepods'): number {
    const forPodsMi =
      of === 'node' ? this.node.capacityMi - this.ownMi - this.system.heldMi : this.podsLimitMi;
    let heldMi = 0;
    for (const pod of this.pods) heldMi += pod.heldMi;
    return forPodsMi - (this.leftovers.heldMi + heldMi);
  }

  /** How fast memory is being taken at most. */
  get miPerSecond(): number {
    let sum = 0;
    for (const { swingMiPerSecond, rises } of this.pods) {
      sum += swingMiPerSecond;
      for (const { miPerSecond } of rises) sum += miPerSecond;
    }
    return sum;
  }

  advanceTo(nowMs: number): void {
    while (this.#nowMs + STEP_MS <= nowMs) this.stepTo(this.#nowMs + STEP_MS);
  }

  /** Moves memory in one step. Files need steps of `STEP_MS`. */
  stepTo(nowMs: number): void {
    const stepMs = nowMs - this.#nowMs;
    this.#nowMs = nowMs;
    const busy = this.pods.filter(
      ({ rises, files, spec, cgroup }) =>
        (rises.length + files.length > 0 || spec.swing !== undefined) &&
        cgroup.containerRuns &&
        !cgroup.isFrozen,
    );
    if (busy.length === 0 && this.system.rises.length === 0) return;
    this.changedAtMs = nowMs;
    this.#grow(this.system, stepMs);
    for (const pod of busy) {
      this.#grow(pod, stepMs);
      pod.swingFor(stepMs);
      pod.files = pod.files.filter(({ untilMs }) => untilMs >= this.#nowMs);
      for (const file of pod.files) useFile(pod, file);
      if (pod.heldMi > pod.limitMi) this.oomKill(pod, 'limit');
      this.#reclaim([pod], pod.heldMi + pod.cacheMi - pod.limitMi, 'limit');
    }
    const isShort = [this.#fit('kubepods'), this.#fit('node')].includes(true);
    const lacksCache = ({ files, cacheMi }: PodWorkload): boolean =>
      files.some(({ use, mi }) => use === 'reread' && cacheMi < mi);
    if (isShort && busy.some(lacksCache)) {
      this.stallUs += STEP_MS * 1000 * STALL_SHARE;
      this.stalledAtMs = this.#nowMs;
    }
  }

  #grow(workload: Workload, stepMs: number): void {
    if (workload.rises.length === 0) return;
    for (const rise of workload.rises) {
      const mi = Math.min(rise.restMi, (rise.miPerSecond * stepMs) / 1000);
      rise.restMi -= mi;
      workload.hold(workload.heldMi + mi, this.#nowMs);
      if (rise.restMi <= 0) rise.done?.();
    }
    workload.rises = workload.rises.filter(({ restMi }) => restMi > 0);
  }

  /** Returns whether anything had to give way. */
  #fit(of: 'node' | 'kubepods'): boolean {
    while (this.obtainableMi(of) < 0) {
      const [victim] = this.pods
        .filter(({ heldMi }) => heldMi > 0)
        .sort((a, b) => this.#badness(b, of) - this.#badness(a, of));
      if (victim === undefined) break;
      this.oomKill(victim, of);
    }
    let cacheMi = 0;
    for (const pod of this.pods) cacheMi += pod.cacheMi;
    const lackingMi = this.leftovers.cacheMi + cacheMi - this.obtainableMi(of);
    if (lackingMi > 0) this.#reclaim([this.leftovers, ...this.pods], lackingMi, of);
    return lackingMi > 0;
  }

  /** Takes inactive pages from each in proportion, and refills that list from the active one (mm/vmscan.c, inactive_is_low). */
  #reclaim(from: readonly Workload[], lackingMi: number, at: Shortage): void {
    if (lackingMi <= 0) return;
    this.reclaimedPages[at] += Math.ceil(lackingMi * PAGES_PER_MI);
    const cacheMi = sumOf(from, (one) => one.cacheMi);
    for (const one of from.filter((candidate) => candidate.cacheMi > 0)) {
      const keptMi = one.cacheMi * Math.max(0, 1 - lackingMi / cacheMi);
      const ratio = keptMi < 1024 ? 1 : Math.sqrt((10 * keptMi) / 1024);
      one.activeMi = Math.min(one.activeMi, (keptMi * ratio) / (1 + ratio));
      one.inactiveMi = keptMi - one.activeMi;
    }
  }

  /** mm/oom_kill.c, oom_badness, with the oom_score_adj that the kubelet gives to each class. */
  #badness({ heldMi, spec: { requestMi, limitMi } }: PodWorkload, of: 'node' | 'kubepods'): number {
    const { capacityMi } = this.node;
    const burstable = Math.min(999, Math.max(3, 1000 - Math.floor((1000 * requestMi) / capacityMi)));
    const adjustment = requestMi === 0 ? 1000 : requestMi === limitMi ? -997 : burstable;
    return heldMi + (adjustment * (of === 'node' ? capacityMi : this.podsLimitMi)) / 1000;
  }
}

/** Pages come in inactive, and become active when they are read again. */
function useFile(pod: PodWorkload, { use, mi }: FileWork): void {
  const stepMi = (DISK_MI_PER_SECOND * STEP_MS) / 1000;
  if (use !== 'reread' || pod.cacheMi < mi) {
    pod.inactiveMi += stepMi;
    return;
  }
  const promotedMi = Math.max(0, Math.min(4 * stepMi, pod.inactiveMi, mi - pod.activeMi));
  pod.inactiveMi -= promotedMi;
  pod.activeMi += promotedMi;
}
