// The node of a scene: what its pods use, and how they end. It knows nothing of thresholds.
import { SimTime } from '#test/fakes/simulation/sim-time.ts';
import { type Growth, RESOURCES, type Resource, type Scene, type ScenePod } from './scene.ts';

const STEP_MS = 50;
const PLENTY = 50_000;
const DEFAULT_USES = { memory: 50, disk: 1, inodes: 10, pids: 5 } as const;
export const POD_GRACE_SECONDS = 30;
/** The kubelet grants no less. */
export const MIN_GRACE_SECONDS = 2;

export class NodePod {
  readonly spec: ScenePod;
  readonly uses: Record<Resource, number>;
  /** Set once it has been told to stop. `graceEndsAtMs` is the end of the shortest grace period that it was given. */
  stop: { readonly by: 'eviction' | 'deletion'; readonly atMs: number; graceEndsAtMs: number } | undefined;
  shutsDownAtMs = Infinity;
  /** The memory that it released at its exit. */
  releasedMi = 0;
  hasExited = false;
  isRemoved = false;
  freezes = 0;
  grewAtMs = -Infinity;

  constructor(spec: ScenePod) {
    this.spec = spec;
    this.uses = { ...DEFAULT_USES, ...spec.uses };
  }

  get name(): string {
    return this.spec.name;
  }

  get priority(): number {
    return this.spec.priority ?? 0;
  }

  get exitsAtMs(): number {
    return this.shutsDownAtMs + (this.spec.exitSeconds ?? 0.1) * 1000;
  }
}

export class SceneNode {
  readonly scene: Scene;
  readonly time = new SimTime();
  readonly pods: readonly NodePod[];
  /** The names of the evicted pods, in order. */
  readonly evicted: string[] = [];
  /** What happened, for a person who looks into a scene. */
  readonly account: string[] = [];
  leastMemoryMi = Infinity;
  onStep: () => void = () => undefined;
  readonly #capacities: ReadonlyMap<Resource, number>;
  #grownOutside = 0;

  constructor(scene: Scene) {
    this.scene = scene;
    this.time.nowMs = 0;
    this.pods = scene.pods.map((spec) => new NodePod(spec));
    this.#capacities = new Map(
      RESOURCES.map((resource) => [resource, this.#used(resource) + (scene.available[resource] ?? PLENTY)]),
    );
    this.#scheduleStep();
  }

  get isOver(): boolean {
    return this.time.nowMs >= this.scene.seconds * 1000;
  }

  /** The pods that have not been removed. Without a kubelet, none ever is. */
  get listed(): readonly NodePod[] {
    return this.pods.filter((pod) => !pod.isRemoved);
  }

  podNamed(name: string): NodePod {
    const pod = this.pods.find((one) => one.name === name);
    if (pod === undefined) throw new Error(`the scene has no pod ${name}`);
    return pod;
  }

  capacity(resource: Resource): number {
    return this.#capacities.get(resource) ?? 0;
  }

  /** What is really available. The counters of kubepods show that too. */
  available(resource: Resource): number {
    return this.capacity(resource) - this.#used(resource);
  }

  /** What the node's counters show as available. */
  shown(resource: Resource): number {
    const shown = this.pods.reduce(
      (rest, pod) => rest - this.lagging(pod, resource),
      this.available(resource),
    );
    return Math.max(0, shown);
  }

  /** What the pod has released, and the node's counters do not show yet. */
  lagging(pod: NodePod, resource: Resource): number {
    const isRecent = this.time.nowMs < pod.exitsAtMs + (this.scene.lagSeconds ?? 0) * 1000;
    return resource === 'memory' && isRecent ? pod.releasedMi : 0;
  }

  /** Tells a pod to stop. A later call can only shorten its grace period. */
  terminate(pod: NodePod, graceSeconds: number, by: 'eviction' | 'deletion' = 'eviction'): void {
    const { nowMs } = this.time;
    if (pod.stop === undefined) {
      this.say(`${pod.name} is ${by === 'eviction' ? 'evicted' : 'deleted'} with ${graceSeconds} s of grace`);
      if (by === 'eviction') this.evicted.push(pod.name);
    }
    pod.stop ??= { by, atMs: nowMs, graceEndsAtMs: Infinity };
    pod.stop.graceEndsAtMs = Math.min(pod.stop.graceEndsAtMs, nowMs + graceSeconds * 1000);
    const shutdownMs = (pod.spec.shutdownSeconds ?? 0.2) * 1000;
    pod.shutsDownAtMs = Math.min(pod.stop.graceEndsAtMs, pod.stop.atMs + shutdownMs);
  }

  say(sentence: string): void {
    this.account.push(`${(this.time.nowMs / 1000).toFixed(2)} s: ${sentence}`);
  }

  #used(resource: Resource): number {
    const outside = this.scene.outside?.resource === resource ? this.#grownOutside : 0;
    return this.pods.reduce((sum, { uses }) => sum + uses[resource], outside);
  }

  #scheduleStep(): void {
    this.time.in(STEP_MS, () => {
      for (const pod of this.pods) this.#advance(pod);
      this.#grownOutside += this.#growthNow(this.scene.outside) ?? 0;
      this.leastMemoryMi = Math.min(this.leastMemoryMi, this.available('memory'));
      this.onStep();
      this.#scheduleStep();
    });
  }

  #advance(pod: NodePod): void {
    const { nowMs } = this.time;
    const { deletedAtSeconds = Infinity, cleanUpSeconds = 1 } = pod.spec;
    if (pod.stop === undefined && nowMs >= deletedAtSeconds * 1000)
      this.terminate(pod, pod.spec.graceSeconds ?? POD_GRACE_SECONDS, 'deletion');
    if (nowMs < pod.shutsDownAtMs && pod.freezes === 0) this.#grow(pod);
    if (nowMs >= pod.exitsAtMs && !pod.hasExited) {
      pod.hasExited = true;
      this.say(`${pod.name} has exited`);
      pod.releasedMi = pod.uses.memory;
      Object.assign(pod.uses, { memory: 0, pids: 0 });
    }
    pod.isRemoved = this.scene.hasKubelet && nowMs >= pod.exitsAtMs + cleanUpSeconds * 1000;
    if (pod.isRemoved) Object.assign(pod.uses, { disk: 0, inodes: 0 });
  }

  #grow(pod: NodePod): void {
    const { growth } = pod.spec;
    const amount = this.#growthNow(growth);
    if (growth === undefined || amount === undefined) return;
    pod.uses[growth.resource] += amount;
    pod.grewAtMs = this.time.nowMs;
  }

  /** How much a growth takes at this step; undefined if it rests. There is no OOM killer: it stalls once nothing is left. */
  #growthNow(growth: Growth | undefined): number | undefined {
    if (growth === undefined) return undefined;
    const { nowMs } = this.time;
    const { resource, perSecond, fromSeconds = 0, untilSeconds = Infinity, everySeconds } = growth;
    const everyMs = everySeconds === undefined ? STEP_MS : everySeconds * 1000;
    if (nowMs <= fromSeconds * 1000 || nowMs > Math.round(untilSeconds * 1000)) return undefined;
    if (everySeconds !== undefined && nowMs % everyMs !== 0) return undefined;
    return Math.min((perSecond * everyMs) / 1000, this.available(resource));
  }
}
