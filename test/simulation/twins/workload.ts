import type { Pod } from '../../../agent/model/pod.ts';
import { container, podOf } from '../../fakes/cluster/pods.ts';
import type { SimCgroup } from '../../fakes/simulation/sim-node.ts';
import { CRITICAL_PRIORITY, type FileUse, type LifePod } from './life.ts';

/** Memory that is being taken. */
export interface Rise {
  restMi: number;
  readonly miPerSecond: number;
  readonly done?: () => void;
}

/** A file that is being written or read. */
export interface FileWork {
  readonly use: FileUse;
  readonly mi: number;
  readonly untilMs: number;
}

/** How far back the model remembers what a pod held. */
const MEMORY_MS = 60_000;

/** What runs in one pod of the model, or outside the pods. The model counts in Mi. */
export class Workload {
  /** Anonymous memory, which reclaim cannot take. */
  heldMi = 0;
  activeMi = 0;
  inactiveMi = 0;
  rises: Rise[] = [];
  files: FileWork[] = [];
  readonly #past: { readonly atMs: number; readonly heldMi: number }[] = [];

  get workingSetMi(): number {
    return this.heldMi + this.activeMi;
  }

  get cacheMi(): number {
    return this.activeMi + this.inactiveMi;
  }

  hold(mi: number, atMs: number): void {
    this.#past.push({ atMs, heldMi: this.heldMi });
    this.heldMi = mi;
  }

  /** Its rise above the least that it has held in that time. */
  grownMi(nowMs: number, withinMs = MEMORY_MS): number {
    const recent = this.#past.filter(({ atMs }) => atMs > nowMs - withinMs);
    return recent.reduce((most, { heldMi }) => Math.max(most, this.heldMi - heldMi), 0);
  }
}

export class PodWorkload extends Workload {
  readonly spec: LifePod;
  readonly cgroup: SimCgroup;
  /** The pod as the API server has it. */
  pod: Pod;
  restarts = 0;

  constructor(spec: LifePod, cgroup: SimCgroup) {
    super();
    this.spec = spec;
    this.cgroup = cgroup;
    this.pod = cgroup.pod;
  }

  get isCritical(): boolean {
    return this.spec.priority >= CRITICAL_PRIORITY;
  }

  get limitMi(): number {
    return this.spec.limitMi ?? Infinity;
  }

  /** What it uses beyond its request, as the kubelet counts. */
  get excessMi(): number {
    return this.workingSetMi - this.spec.requestMi;
  }

  override hold(mi: number, atMs: number): void {
    super.hold(mi, atMs);
    this.cgroup.taken.memoryBytes = BigInt(bytesOf(mi));
  }
}

/** In whole pages. */
export function bytesOf(mi: number): number {
  return Math.max(0, Math.round(mi * 256)) * 4096;
}

export function sumOf<T>(items: readonly T[], amount: (item: T) => number): number {
  return items.reduce((sum, item) => sum + amount(item), 0);
}

/** The kubelet's order for memory: pods beyond their requests, then by priority, then by that excess. */
export function byKubeletOrder(a: PodWorkload, b: PodWorkload): number {
  return (
    Number(b.excessMi > 0) - Number(a.excessMi > 0) ||
    a.spec.priority - b.spec.priority ||
    b.excessMi - a.excessMi
  );
}

export function podFor({ name, owner, requestMi, limitMi, priority }: LifePod): Pod {
  const requests = requestMi === 0 ? {} : { cpu: '100m', memory: `${requestMi}Mi` };
  const limits = limitMi === undefined ? {} : { cpu: '100m', memory: `${limitMi}Mi` };
  const ownerReferences = [{ kind: 'ReplicaSet', name: owner, controller: true }];
  return podOf({
    metadata: { name, namespace: 'default', uid: `uid-${name}`, ownerReferences },
    spec: { priority, containers: [container('main', requests, limits)] },
    status: { phase: 'Running', containerStatuses: [{ name: 'main', containerID: `containerd://${name}` }] },
  });
}
