import type { Pod } from '#agent/model/pod.ts';
import { ENDS_AFTER_MS, type SimCgroup, type SimNode } from './sim-node.ts';
import { exposedPod, randomInside, randomPod } from './sim-pods.ts';
import type { SimRandom } from './sim-random.ts';
import type { SimVisibility } from './sim-reader.ts';
import type { SimTime } from './sim-time.ts';

interface KubeletParts {
  readonly random: SimRandom;
  readonly time: SimTime;
  readonly node: SimNode;
  readonly sight: SimVisibility;
  readonly count: (what: string) => void;
}

/** A pod that the API server is deleting. */
export interface Deletion {
  /** When its grace period ends. */
  readonly dueAtMs: number;
  readonly isEviction: boolean;
}

const FEWEST_PODS = 4;
const MOST_PODS = 14;
/** The kubelet grants no less. */
const SHORTEST_GRACE_MS = 2000;
const UNDYING_MS = 120_000;

/** The pods that should run on a simulated node, their owners, and the kubelet that starts and ends them. */
export class SimKubelet {
  pods: readonly Pod[] = [];
  /** The name of the pod that every list lacks. */
  unlisted: string | undefined;
  olderLists: (readonly Pod[])[] = [];
  /** The API server accepts evictions, and nobody ends their pods. */
  isAway = false;
  /** By name of the pod. */
  readonly deletions = new Map<string, Deletion>();
  readonly #parts: KubeletParts;
  #serial = 0;

  constructor(parts: KubeletParts) {
    this.#parts = parts;
    for (let count = 0; count < 2 * FEWEST_PODS; count += 1) this.start();
    this.publish();
  }

  publish(): void {
    const { sight } = this.#parts;
    if (sight.listed !== undefined) this.olderLists = [...this.olderLists.slice(-3), sight.listed];
    sight.listed = this.pods.filter(({ name }) => name !== this.unlisted);
  }

  start(): void {
    const { random } = this.#parts;
    if (this.pods.length >= MOST_PODS) return;
    this.#serial += 1;
    const pod = randomPod(random, this.#serial);
    this.pods = [...this.pods, pod];
    if (random.chance(0.95)) this.run(pod);
  }

  /** Starts a pod that is early in line and ignores SIGTERM, in place of the oldest one if the node is full. */
  startExposed(traits: Parameters<typeof exposedPod>[1]): SimCgroup | undefined {
    const [oldest] = this.pods;
    if (oldest !== undefined && this.pods.length >= MOST_PODS) this.#end(oldest, false);
    this.#serial += 1;
    const pod = exposedPod(this.#serial, traits);
    this.pods = [...this.pods, pod];
    this.publish();
    return this.#parts.node.make(pod, {
      ...randomInside(this.#parts.random),
      temper: 'stubborn',
      isMeasured: true,
    });
  }

  /** Runs a pod in a new cgroup. */
  run(pod: Pod): SimCgroup | undefined {
    return this.#parts.node.make(pod, randomInside(this.#parts.random));
  }

  put(before: Pod, after: Pod): void {
    this.pods = this.pods.map((pod) => (pod === before ? after : pod));
  }

  /** Another pod of the same name. */
  replace(pod: Pod): void {
    const { random, node } = this.#parts;
    node.remove(node.cgroupOf(pod) ?? '');
    this.deletions.delete(pod.name);
    this.#serial += 1;
    const next = randomPod(random, this.#serial, pod.name);
    this.put(pod, next);
    this.run(next);
  }

  /** The API server deletes a pod, or shortens its grace period. After an eviction, its owner sends another to this node. */
  delete(pod: Pod, graceSeconds: number, isEviction: boolean): void {
    const { random, node, time } = this.#parts;
    const graceMs = Math.max(SHORTEST_GRACE_MS, graceSeconds * 1000);
    const deletion = { dueAtMs: time.nowMs + graceMs, isEviction };
    if (deletion.dueAtMs >= (this.deletions.get(pod.name)?.dueAtMs ?? Infinity)) return;
    this.deletions.set(pod.name, deletion);
    this.put(pod, { ...pod, terminating: true });
    this.publish();
    const { temper = 'obedient' } = node.of(pod) ?? {};
    const end = (): void => {
      if (this.deletions.get(pod.name) !== deletion) return;
      if (this.isAway) time.in(1000, end);
      else this.#end(pod, isEviction);
    };
    const endsMs = temper === 'undying' ? UNDYING_MS : Math.min(graceMs, ENDS_AFTER_MS[temper] ?? graceMs);
    time.in(endsMs + random.whole(0, 5) * 100, end);
    // A kubelet does not wait out the grace period of a pod whose containers have already exited.
    if (temper !== 'undying' && node.of(pod)?.containerRuns === false) this.noticeKill(pod);
  }

  /** The containers of a pod are being killed: if it is being deleted, the rest of its grace period is not waited for. */
  noticeKill(pod: Pod): void {
    const { node, time } = this.#parts;
    time.in(1500, () => {
      const deletion = this.deletions.get(pod.name);
      if (deletion === undefined || node.of(pod)?.containerRuns !== false) return;
      if (this.isAway) this.noticeKill(pod);
      else this.#end(pod, deletion.isEviction);
    });
  }

  /** Owners notice at last what has ended, and start others. */
  tidy(): void {
    const { node } = this.#parts;
    const isAlive = (cgroup: SimCgroup | undefined) =>
      cgroup !== undefined && (cgroup.isPopulated || cgroup.tmpfsBytes > 0n);
    this.pods = this.pods.filter(
      (pod) => pod.terminating || pod.cgroupUid === undefined || isAlive(node.of(pod)),
    );
    while (this.pods.length < FEWEST_PODS) this.start();
    for (const { cgroup } of node.cgroups.filter((one) => !isAlive(one))) node.remove(cgroup);
  }

  #end(pod: Pod, isEviction: boolean): void {
    const { node, count } = this.#parts;
    this.deletions.delete(pod.name);
    this.pods = this.pods.filter(({ name }) => name !== pod.name);
    node.remove(node.cgroupOf(pod) ?? '');
    if (isEviction && pod.controllerName !== undefined) {
      count('successor');
      this.#serial += 1;
      const uid = `u${this.#serial}`;
      const successor = { ...pod, name: `p${this.#serial}`, uid, cgroupUid: uid, terminating: false };
      this.pods = [...this.pods, successor];
      this.run(successor);
    }
    this.publish();
  }
}
