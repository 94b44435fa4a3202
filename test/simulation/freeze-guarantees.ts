import type { CgroupIdentity } from '#agent/ports.ts';
import type { SimKubelet } from '../fakes/simulation/sim-kubelet.ts';
import type { SimCgroup, SimNode } from '../fakes/simulation/sim-node.ts';
import type { SimTime } from '../fakes/simulation/sim-time.ts';
import { nameOf, whyNot } from './pod-rules.ts';
import type { SimSettings } from './settings.ts';

interface Parts {
  readonly node: SimNode;
  readonly kubelet: SimKubelet;
  readonly time: SimTime;
  readonly broken: (sentence: string) => void;
}

/** Five seconds for the API server's answer, and some slack. */
const LONGEST_FREEZE_MS = 5500;

/** The guarantees of freeze, evict, kill. It outlives the agent, as frozen pods and their records do. */
export class FreezeGuarantees {
  /** What the disk says may be frozen, by inode. */
  readonly records = new Map<bigint, CgroupIdentity>();
  readonly #parts: Parts;
  readonly #frozenAtMs = new WeakMap<SimCgroup, number>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The freezer does something to a pod. */
  touched(cgroup: SimCgroup, what: string, settings: SimSettings): void {
    const { kubelet, time, broken } = this.#parts;
    const { pod, inode } = cgroup;
    if (what === 'cgroup.freeze 0') return;
    const fault = (why: string): void => {
      broken(`${what} reached ${nameOf(pod)}, and ${why}`);
    };
    if (settings.evictor !== 'auto' || settings.evictions !== 'on') fault('the settings do not allow that');
    if (what === 'cgroup.freeze 1') {
      this.#frozenAtMs.set(cgroup, time.nowMs);
      const why = whyNot({ ...pod, terminating: false }, settings.policy);
      if (why !== undefined) fault(why);
      if (!this.records.has(inode)) fault('no record says so');
    } else if (kubelet.deletions.has(pod.name)) kubelet.noticeKill(pod);
    else fault('the API server has not accepted its eviction');
  }

  /** At each tick: whoever froze a pod, this process or one that was killed, it has been thawed in time. */
  tick(): void {
    const { node, time, broken } = this.#parts;
    for (const cgroup of node.cgroups) {
      const frozenAtMs = cgroup.isFrozen ? this.#frozenAtMs.get(cgroup) : undefined;
      const frozenMs = time.nowMs - Math.max(frozenAtMs ?? time.nowMs, time.runsSinceMs);
      if (frozenMs > LONGEST_FREEZE_MS) broken(`${nameOf(cgroup.pod)} has been frozen for ${frozenMs} ms`);
    }
  }
}
