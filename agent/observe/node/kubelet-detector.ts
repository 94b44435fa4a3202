import type { Clock } from '../../ports.ts';
import { listeningKubelet, liveKubelet } from './kubelet-process.ts';
import type { NodeRoot } from './root.ts';

/** Outlasts a kubelet that crashes in a loop, and its upgrade. */
const REMEMBERED_MINUTES = 15;

/** Whether the node has a kubelet. One that is away for a while still counts: a shortage is when kubelets crash. */
export class KubeletDetector {
  readonly #root: Pick<NodeRoot, 'kind' | 'files'>;
  readonly #clock: Clock;
  #seenAtMs = Number.NEGATIVE_INFINITY;

  constructor(root: Pick<NodeRoot, 'kind' | 'files'>, clock: Clock) {
    this.#root = root;
    this.#clock = clock;
  }

  /** Whether an earlier look found one that still counts. */
  get isRemembered(): boolean {
    return this.#clock.nowMs() - this.#seenAtMs < REMEMBERED_MINUTES * 60_000;
  }

  /** The evidence of a kubelet, as a sentence; undefined if there is none. It goes through every process. */
  scanProcesses(): string | undefined {
    const evidence = this.#note(liveKubelet(this.#root));
    const lately = `a kubelet ran here within the last ${REMEMBERED_MINUTES} minutes`;
    return evidence ?? (this.isRemembered ? lately : undefined);
  }

  /** The same by its sockets alone, which is quick enough to precede an eviction. A kubelet opens them before it runs pods. */
  checkSockets(): string | undefined {
    return this.#note(listeningKubelet(this.#root));
  }

  #note(evidence: string | undefined): string | undefined {
    if (evidence !== undefined) this.#seenAtMs = this.#clock.nowMs();
    return evidence;
  }
}
