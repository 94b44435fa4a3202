import { isDeepStrictEqual } from 'node:util';
import { Failure, Forbidden } from '#agent/exit.ts';
import { canFetchNode, fetchPublishedKubelet, nodeUncheckedMessage } from '#agent/inputs/own-node.ts';
import type { PublishedKubelet } from '#agent/model/node.ts';
import type { AgentEnvironment, AgentInputs } from './inputs.ts';

/**
 * The Node is polled rarely, since a kubelet changes the published amounts only when it restarts. A watch would send the whole Node on
 * every update of a condition.
 */
const INTERVAL_MS = 60_000;

type NodeFetchInputs = Pick<AgentInputs, 'node' | 'nodeName' | 'peers'>;

/** Caches the amounts that the kubelet publishes on its Node. The last response stays valid while the API server is unavailable. */
export class NodeWatch {
  published: PublishedKubelet | undefined;
  readonly #env: Pick<AgentEnvironment, 'io' | 'clock'>;
  /** The Node of the last request; undefined if there was no API server to ask. */
  #nodeName: string | undefined;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #isFetching = false;
  #hasWarned = false;

  constructor(env: Pick<AgentEnvironment, 'io' | 'clock'>) {
    this.#env = env;
  }

  /** Fetches the Node once, and resolves with whether `published` has changed. */
  async ask(inputs: NodeFetchInputs, signal: AbortSignal): Promise<boolean> {
    const before = this.published;
    const nodeName = nodeToFetch(inputs);
    const kept = nodeName === this.#nodeName ? before : undefined;
    this.#nodeName = nodeName;
    this.#dueAtMs = this.#env.clock.nowMs() + INTERVAL_MS;
    const answer = nodeName === undefined ? undefined : await fetchPublishedKubelet(inputs.peers, signal);
    if (answer instanceof Failure && kept === undefined) this.#warnIfDenied(answer);
    this.published = answer instanceof Failure ? kept : answer;
    return !isDeepStrictEqual(this.published, before);
  }

  /** Fetches the Node in the background, at intervals and as soon as the Node's name changes. */
  fetchIfDue(inputs: NodeFetchInputs, onChange: () => void, signal: AbortSignal): void {
    const isDue = this.#env.clock.nowMs() >= this.#dueAtMs || nodeToFetch(inputs) !== this.#nodeName;
    if (!isDue || this.#isFetching) return;
    this.#isFetching = true;
    void this.ask(inputs, signal).then((isNew) => {
      this.#isFetching = false;
      if (isNew) onChange();
    });
  }

  /**
   * Warns once if the agent may not get its Node. Other errors, such as an outage or bad credentials, are already reported for the pod
   * list. It is not called after a successful request: a denial is then more likely a restarted server that has not loaded its roles
   * yet.
   */
  #warnIfDenied(failure: Failure): void {
    if (this.#hasWarned || !(failure instanceof Forbidden)) return;
    this.#hasWarned = true;
    this.#env.io.warn(nodeUncheckedMessage(failure));
  }
}

function nodeToFetch({ node, nodeName }: NodeFetchInputs): string | undefined {
  return canFetchNode(node) ? nodeName : undefined;
}
