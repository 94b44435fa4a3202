import type { Clock } from '#agent/ports.ts';
import type { FileTree } from '#cgroup/tree/file-tree.ts';
import { MINUTE_MS } from '#config/numbers/duration.ts';
import { type KubeletSighting, listeningKubelet, lookForKubelet } from './sighting.ts';

/** Outlasts a kubelet that crashes in a loop, and its upgrade. */
const LATELY_MS = 15 * MINUTE_MS;

/** What a running agent has seen of its node's kubelet. */
export class KubeletTracker {
  readonly #files: FileTree;
  readonly #clock: Clock;
  #sighting: KubeletSighting;
  #seenAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    { files, kubelet }: { readonly files: FileTree; readonly kubelet: KubeletSighting },
    clock: Clock,
  ) {
    this.#files = files;
    this.#clock = clock;
    this.#sighting = this.#noted(kubelet);
  }

  /** The result of the last look. */
  get sighting(): KubeletSighting {
    return this.#sighting;
  }

  /** For this long, the Memory QoS values that a kubelet writes are left to it. Evictions do not depend on it. */
  get hasRunLately(): boolean {
    return this.#clock.nowMs() - this.#seenAtMs < LATELY_MS;
  }

  look(): KubeletSighting {
    this.#sighting = this.#noted(lookForKubelet(this.#files, this.#sighting));
    return this.#sighting;
  }

  /** What shows a running kubelet, by its sockets alone. */
  checkSockets(): string | undefined {
    const running = listeningKubelet(this.#files);
    if (running !== undefined) this.#sighting = this.#noted({ ...this.#sighting, running, hasRun: true });
    return running;
  }

  #noted(sighting: KubeletSighting): KubeletSighting {
    if (sighting.running !== undefined) this.#seenAtMs = this.#clock.nowMs();
    return sighting;
  }
}
