// Holds the agent to the guarantees of the default profile. It knows the node and the model of the kubelet, but of the agent's
// reasons only the threshold that an eviction is for.
import type { EvictionOrder } from '#agent/model/eviction.ts';
import { NodeObject } from '#test/fakes/api-server/node-object.ts';
import { playAgent, type Watcher } from './agent.ts';
import { excessOf, kubeletRanking, ThresholdWatch } from './kubelet.ts';
import { type NodePod, SceneNode } from './node.ts';
import { RESOURCES, type Resource, type Scene, type SceneThreshold, SIGNALS } from './scene.ts';

/** The waits of the guarantees, less a margin for the time that a request takes. */
const WAIT_MS = { afterGrace: 28_000, afterExit: 9500, afterDeletion: 29_500 } as const;
/** Evictions pause once the kubelet is this late in stopping a pod. */
const KUBELET_LATE_MS = 4000;
const EXHAUSTED_MI = 25;
const RUNS_OUT_WITHIN_SECONDS = 5;
/** A due threshold must lead to an eviction, or to a shorter grace period, within this time. */
const PATIENCE_MS = 5000;
/** The agent can notice a soft threshold this late, and its grace period begins only then. */
const INTERVAL_MS = 1000;

export interface Outcome {
  readonly node: SceneNode;
  readonly breaches: readonly string[];
}

/** Plays a scene with the agent, and checks every eviction. */
export async function refereed(scene: Scene): Promise<Outcome> {
  const referee = new Referee(new SceneNode(scene));
  await playAgent(referee.node, referee.object, referee);
  return { node: referee.node, breaches: [...referee.breaches] };
}

/** Whether these pods together hold less than half of a threshold for disk space or inodes. */
function holdLittle(pods: readonly NodePod[], { resource, below }: SceneThreshold): boolean {
  const held = pods.reduce((sum, { uses }) => sum + uses[resource], 0);
  return (resource === 'disk' || resource === 'inodes') && held < below / 2;
}

class Referee implements Watcher {
  readonly node: SceneNode;
  readonly object = new NodeObject();
  readonly breaches = new Set<string>();
  readonly #requested = new Set<NodePod>();
  readonly #chosenForMemory = new Set<NodePod>();
  /** Since when each thing that the agent has to do has been left undone. */
  #undoneSinceMs = new Map<string, number>();

  constructor(node: SceneNode) {
    this.node = node;
    const watch = new ThresholdWatch(node, INTERVAL_MS);
    node.onStep = () => {
      this.#checkProgress(watch.observe());
    };
  }

  chooses({ pod: { name }, trigger }: EvictionOrder): void {
    const victim = this.node.podNamed(name);
    // Shortening a grace period costs no further pod.
    if (victim.stop !== undefined || trigger.kind !== 'threshold') return;
    const { signal, type } = trigger.threshold;
    const resource = RESOURCES.find((one) => SIGNALS[one] === signal) ?? 'memory';
    const threshold = this.node.scene.thresholds.find(
      (one) => one.resource === resource && (one.graceSeconds === undefined) === (type === 'hard'),
    );
    if (threshold === undefined) throw new Error(`the scene has no ${type} threshold for ${signal}`);
    if (resource === 'memory') this.#chosenForMemory.add(victim);
    this.#checkOrder(victim, resource);
    this.#checkShare(victim, threshold);
    this.#checkNeed(victim, threshold, signal === 'allocatableMemory.available');
  }

  /** A repeated request sets the taint only once it has succeeded. */
  requests(pod: NodePod): void {
    if (this.#chosenForMemory.has(pod) && !this.#requested.has(pod) && !this.object.isTainted)
      this.#breach(`taint: ${pod.name} is evicted for memory before the node is tainted`);
    this.#requested.add(pod);
  }

  /** No pod of lower priority is passed over. If nothing is in the way, the victim is the kubelet's. */
  #checkOrder(victim: NodePod, resource: Resource): void {
    const ranking = kubeletRanking(this.node, resource);
    const ahead = ranking.slice(0, ranking.indexOf(victim));
    if (this.#isKubeletLate) return;
    const lower = ahead.find((pod) => this.#isEvictable(pod) && pod.priority < victim.priority);
    if (lower !== undefined)
      this.#breach(`order: ${victim.name} goes before ${lower.name}, whose priority is lower`);
    const [first] = ahead;
    const isTie = first !== undefined && excessOf(first, resource) === excessOf(victim, resource);
    if (first !== undefined && this.#isEvictable(first) && !isTie && this.node.scene.outage === undefined)
      this.#breach(`order: ${victim.name} goes, but the kubelet would evict ${first.name}`);
  }

  /** No pod goes for a disk of which the pods that can go hold little. A budget may have recovered, so its pod counts. */
  #checkShare(victim: NodePod, threshold: SceneThreshold): void {
    const holders = this.node.listed.filter(
      (pod) => pod.spec.isProtected !== true && (pod.stop === undefined || this.#hasLongGrace(pod)),
    );
    if (holdLittle(holders, threshold))
      this.#breach(`share: ${victim.name} goes although the pods hold little of the ${threshold.resource}`);
  }

  /** No pod goes while those that are terminating will free enough. */
  #checkNeed(victim: NodePod, threshold: SceneThreshold, isOfKubepods: boolean): void {
    const { node } = this;
    const { resource, below, minimumReclaim = 0 } = threshold;
    const isHardMemory = resource === 'memory' && threshold.graceSeconds === undefined;
    if (isHardMemory && this.#isRunningOut) return;
    // Beside a kubelet, nodeqos does not end a pod for memory that is within its request.
    const keepsItsGrace = (pod: NodePod): boolean =>
      node.scene.neverKills === true || (node.scene.hasKubelet && excessOf(pod, resource) <= 0);
    const awaited = [...this.#evictedPods, ...this.#deletedAndFirst(resource)].filter(
      (pod) => !(isHardMemory && this.#hasLongGrace(pod) && keepsItsGrace(pod)),
    );
    const expected = awaited.reduce(
      (sum, pod) => sum + pod.uses[resource] + (isOfKubepods ? 0 : node.lagging(pod, resource)),
      isOfKubepods ? node.available(resource) : node.shown(resource),
    );
    if (expected < below + minimumReclaim) return;
    const names = awaited.map(({ name }) => name).join(', ');
    this.#breach(
      `count: ${victim.name} goes although ${names || 'no pod'} had to be waited for, and enough ${resource} would be free`,
    );
  }

  /** The agent neither leaves a due threshold alone, nor waits for a grace period that it may shorten. */
  #checkProgress(due: readonly SceneThreshold[]): void {
    const { nowMs } = this.node.time;
    const undone = due.flatMap((threshold) => this.#undoneAt(threshold));
    this.#undoneSinceMs = new Map(undone.map((what) => [what, this.#undoneSinceMs.get(what) ?? nowMs]));
    for (const [what, sinceMs] of this.#undoneSinceMs)
      if (nowMs - sinceMs > PATIENCE_MS) this.#breach(`delay: ${what}`);
  }

  #undoneAt(threshold: SceneThreshold): readonly string[] {
    const { resource, graceSeconds } = threshold;
    const { scene, pods, time } = this.node;
    const [first] = kubeletRanking(this.node, resource);
    // After an outage, the next request can be 5 s away.
    const isDown = time.nowMs < ((scene.outage?.untilSeconds ?? -Infinity) + 5) * 1000;
    if (first === undefined || first.spec.isProtected === true || isDown || this.#isKubeletLate) return [];
    if (scene.hasKubelet && excessOf(first, resource) <= 0) return [];
    const holders = pods.filter((pod) => this.#isEvictable(pod) || (pod === first && pod.stop !== undefined));
    if (holdLittle(holders, threshold)) return [];
    const stopping = pods.filter((pod) => pod.stop !== undefined && time.nowMs < pod.exitsAtMs + 20_000);
    if (stopping.length === 0) return this.#isEvictable(first) ? [`no pod is evicted for ${resource}`] : [];
    const mayShorten = graceSeconds === undefined && scene.neverKills !== true;
    const isOnlyOne = stopping.length === 1 && this.#hasLongGrace(first) && time.nowMs < first.shutsDownAtMs;
    return mayShorten && isOnlyOne ? [`the grace period of ${first.name} is not shortened`] : [];
  }

  /** The evicted pods whose wait has not ended. */
  get #evictedPods(): readonly NodePod[] {
    const { pods, time } = this.node;
    return pods.filter(
      ({ stop, exitsAtMs }) =>
        stop?.by === 'eviction' &&
        time.nowMs < Math.min(stop.graceEndsAtMs + WAIT_MS.afterGrace, exitsAtMs + WAIT_MS.afterExit),
    );
  }

  /** The pods that somebody else has deleted, and that rank before every evictable pod. */
  #deletedAndFirst(resource: Resource): readonly NodePod[] {
    const ranking = kubeletRanking(this.node, resource);
    const position = ranking.findIndex((pod) => this.#isEvictable(pod));
    return ranking
      .slice(0, position < 0 ? undefined : position)
      .filter(
        ({ stop }) => stop?.by === 'deletion' && this.node.time.nowMs < stop.atMs + WAIT_MS.afterDeletion,
      );
  }

  /** A budget counts as in the way only once the pod has been asked for. */
  #isEvictable(pod: NodePod): boolean {
    const isRefused = pod.spec.hasBudget === true && this.#requested.has(pod);
    return pod.stop === undefined && pod.spec.isProtected !== true && !isRefused;
  }

  #hasLongGrace({ stop, hasExited }: NodePod): boolean {
    return (
      stop !== undefined &&
      !hasExited &&
      (stop.by === 'deletion'
        ? stop.graceEndsAtMs - stop.atMs > 10_000
        : stop.graceEndsAtMs - this.node.time.nowMs > 2000)
    );
  }

  get #isKubeletLate(): boolean {
    const { scene, pods, time } = this.node;
    return (
      scene.hasKubelet &&
      pods.some(
        ({ stop, hasExited }) =>
          !hasExited && time.nowMs > (stop?.graceEndsAtMs ?? Infinity) + KUBELET_LATE_MS,
      )
    );
  }

  /** Whether memory is exhausted, or a pod keeps growing and is about to exhaust it. A single step does not count. */
  get #isRunningOut(): boolean {
    const { pods, time } = this.node;
    const perSecond = pods.reduce((sum, { spec: { growth }, grewAtMs }) => {
      if (
        growth?.resource !== 'memory' ||
        time.nowMs - grewAtMs > 1000 * Math.max(1, growth.everySeconds ?? 0)
      )
        return sum;
      const { fromSeconds = 0, untilSeconds = Infinity } = growth;
      return untilSeconds - fromSeconds < 1 ? sum : sum + growth.perSecond;
    }, 0);
    return this.node.shown('memory') <= Math.max(EXHAUSTED_MI, perSecond * RUNS_OUT_WITHIN_SECONDS);
  }

  #breach(sentence: string): void {
    if (!this.breaches.has(sentence)) this.node.say(`BREACH: ${sentence}`);
    this.breaches.add(sentence);
  }
}
