import type { Clock } from '#agent/ports.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { detectKubelet, type KubeletDetection, listeningKubelet } from './detection.ts';

/** Long enough to cover a kubelet's crash loop or upgrade. */
const LATELY_MS = 15 * MINUTE_MS;

/** Tracks the node's kubelet for a running agent. */
export class KubeletTracker {
  readonly #files: FileTree;
  readonly #clock: Clock;
  #detection: KubeletDetection;
  #seenAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    { files, kubelet }: { readonly files: FileTree; readonly kubelet: KubeletDetection },
    clock: Clock,
  ) {
    this.#files = files;
    this.#clock = clock;
    this.#detection = this.#noted(kubelet);
  }

  /** The result of the last detection. */
  get detection(): KubeletDetection {
    return this.#detection;
  }

  /**
   * Whether a kubelet was seen within LATELY_MS. If so, nodeqos leaves alone the Memory QoS values that the kubelet writes. Evictions
   * do not depend on this.
   */
  get hasRunLately(): boolean {
    return this.#clock.nowMs() - this.#seenAtMs < LATELY_MS;
  }

  detect(): KubeletDetection {
    this.#detection = this.#noted(detectKubelet(this.#files, this.#detection));
    return this.#detection;
  }

  /** Checks only the sockets, and returns a message with the evidence if a kubelet is running. */
  checkSockets(): string | undefined {
    const running = listeningKubelet(this.#files);
    if (running !== undefined) this.#detection = this.#noted({ ...this.#detection, running, hasRun: true });
    return running;
  }

  #noted(detection: KubeletDetection): KubeletDetection {
    if (detection.running !== undefined) this.#seenAtMs = this.#clock.nowMs();
    return detection;
  }
}
