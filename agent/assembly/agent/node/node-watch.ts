import { isDeepStrictEqual } from 'node:util';
import { EXIT, Failure } from '#agent/exit.ts';
import { askPublishedKubelet, canFetchNode, uncheckedText } from '#agent/inputs/own-node.ts';
import type { PublishedKubelet } from '#agent/model/node.ts';
import type { AgentEnvironment, AgentInputs } from './inputs.ts';

/** A kubelet changes these amounts only when it restarts. A watch would send the whole Node for each of its conditions. */
const INTERVAL_MS = 60_000;

type Asking = Pick<AgentInputs, 'node' | 'nodeName' | 'peers'>;

/** Keeps what the kubelet publishes on its Node. The last answer for that Node holds while the API server gives none. */
export class NodeWatch {
  published: PublishedKubelet | undefined;
  readonly #env: Pick<AgentEnvironment, 'io' | 'clock'>;
  /** The Node of the last request; undefined if there was no API server to ask. */
  #nodeName: string | undefined;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #isAsking = false;
  #hasWarned = false;

  constructor(env: Pick<AgentEnvironment, 'io' | 'clock'>) {
    this.#env = env;
  }

  /** Asks once, and resolves with whether `published` has changed. */
  async ask(inputs: Asking, signal: AbortSignal): Promise<boolean> {
    const before = this.published;
    const nodeName = nodeToAsk(inputs);
    const kept = nodeName === this.#nodeName ? before : undefined;
    this.#nodeName = nodeName;
    this.#dueAtMs = this.#env.clock.nowMs() + INTERVAL_MS;
    const answer = nodeName === undefined ? undefined : await askPublishedKubelet(inputs.peers, signal);
    if (answer instanceof Failure && kept === undefined) this.#warnIfDenied(answer);
    this.published = answer instanceof Failure ? kept : answer;
    return !isDeepStrictEqual(this.published, before);
  }

  /** Asks in the background, at intervals and as soon as the Node is another one. */
  askIfDue(inputs: Asking, onChange: () => void, signal: AbortSignal): void {
    const isDue = this.#env.clock.nowMs() >= this.#dueAtMs || nodeToAsk(inputs) !== this.#nodeName;
    if (!isDue || this.#isAsking) return;
    this.#isAsking = true;
    void this.ask(inputs, signal).then((isNew) => {
      this.#isAsking = false;
      if (isNew) onChange();
    });
  }

  /**
   * An outage or bad credentials are reported for the pods; only this permission can be missing alone. After an answer, a denial
   * is more likely a restarted server that has not loaded its roles yet.
   */
  #warnIfDenied(failure: Failure): void {
    if (this.#hasWarned || failure.status !== EXIT.notPermitted || !failure.message.includes('nodes')) return;
    this.#hasWarned = true;
    this.#env.io.warn(uncheckedText(failure));
  }
}

function nodeToAsk({ node, nodeName }: Asking): string | undefined {
  return canFetchNode(node) ? nodeName : undefined;
}
