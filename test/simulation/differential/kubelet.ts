// A model of the kubelet's eviction manager. It shares no code with the agent.
import { MIN_GRACE_SECONDS, type NodePod, POD_GRACE_SECONDS, SceneNode } from './node.ts';
import type { Resource, Scene, SceneThreshold } from './scene.ts';

const HOUSEKEEPING_MS = 10_000;
const CLEAN_UP_MS = 30_000;

/** How far a pod is over its request. A scene has requests only for memory. */
export function excessOf(pod: NodePod, resource: Resource): number {
  return pod.uses[resource] - (resource === 'memory' ? (pod.spec.requestMi ?? 0) : 0);
}

/** The pods that have not exited, in the order of rankMemoryPressure, rankDiskPressureFunc or rankPIDPressure. */
export function kubeletRanking(node: SceneNode, resource: Resource): readonly NodePod[] {
  const exceeds = (pod: NodePod): number => Number(resource === 'pids' || excessOf(pod, resource) > 0);
  return node.pods
    .filter(({ hasExited }) => !hasExited)
    .sort(
      (a, b) =>
        exceeds(b) - exceeds(a) || a.priority - b.priority || excessOf(b, resource) - excessOf(a, resource),
    );
}

/** Tracks which thresholds are met and past their grace periods. */
export class ThresholdWatch {
  readonly #node: SceneNode;
  readonly #extraGraceMs: number;
  readonly #metSinceMs = new Map<SceneThreshold, number>();
  #due: readonly SceneThreshold[] = [];

  /** `extraGraceMs` lengthens the grace period of every soft threshold. */
  constructor(node: SceneNode, extraGraceMs = 0) {
    this.#node = node;
    this.#extraGraceMs = extraGraceMs;
  }

  /** Reads the signals, and returns the thresholds that call for an eviction. */
  observe(): readonly SceneThreshold[] {
    const { scene, time } = this.#node;
    this.#due = scene.thresholds.filter((threshold) => {
      const { resource, below, graceSeconds = 0, minimumReclaim = 0 } = threshold;
      if (this.#node.shown(resource) >= below + (this.#due.includes(threshold) ? minimumReclaim : 0)) {
        this.#metSinceMs.delete(threshold);
        return false;
      }
      const sinceMs = this.#metSinceMs.get(threshold) ?? time.nowMs;
      this.#metSinceMs.set(threshold, sinceMs);
      return time.nowMs - sinceMs >= graceSeconds * 1000 + (graceSeconds > 0 ? this.#extraGraceMs : 0);
    });
    return this.#due;
  }
}

/** Plays a scene with the kubelet alone. It evicts one pod, waits for its clean-up, and looks again at once. */
export function playKubelet(scene: Scene): SceneNode {
  const node = new SceneNode({ ...scene, hasKubelet: true });
  const watch = new ThresholdWatch(node);
  const wait = (ms: number, isSuccessStatus = (): boolean => false): void => {
    const untilMs = node.time.nowMs + ms;
    while (node.time.nowMs < untilMs && !node.isOver && !isSuccessStatus()) node.time.next();
  };
  while (!node.isOver) {
    const due = watch.observe();
    const threshold = due.find(({ resource }) => resource === 'memory') ?? due[0];
    const [victim] = threshold ? kubeletRanking(node, threshold.resource) : [];
    if (threshold === undefined || victim === undefined) {
      wait(HOUSEKEEPING_MS);
      continue;
    }
    const askedSeconds =
      threshold.graceSeconds === undefined ? 1 : Math.min(scene.maxPodGraceSeconds ?? 0, POD_GRACE_SECONDS);
    const graceSeconds = Math.max(MIN_GRACE_SECONDS, askedSeconds);
    node.terminate(victim, graceSeconds);
    wait(Math.max(10, 1.5 * graceSeconds) * 1000, () => victim.hasExited);
    // It checks for the clean-up once a second.
    wait(1000);
    wait(CLEAN_UP_MS - 1000, () => victim.isRemoved);
  }
  return node;
}
