import type { Pod } from '#agent/model/pod.ts';
import type { ApiClient } from '#agent/peers/api/api-client.ts';

interface Parts {
  readonly pods: () => readonly Pod[];
  readonly broken: (sentence: string) => void;
}

interface Sent {
  /** Undefined if the pod was terminating or gone already. */
  readonly pod: Pod | undefined;
}

/** Holds one process of the agent to one request at a time. A request is open until it ends, or its pod is terminating or gone. */
export class OpenRequests {
  readonly #parts: Parts;
  readonly #unanswered = new Set<Sent>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  watched(client: ApiClient): ApiClient {
    const request: ApiClient['request'] = async (method, path, ...rest) => {
      if (method !== 'POST' && method !== 'DELETE') return await client.request(method, path, ...rest);
      const sent = this.#send(path);
      try {
        return await client.request(method, path, ...rest);
      } finally {
        this.#unanswered.delete(sent);
      }
    };
    return { ...client, request };
  }

  #send(path: string): Sent {
    const [, , , , namespace, , name] = path.split('/');
    const standing = this.#parts.pods().filter(({ terminating }) => !terminating);
    const open = standing.find(({ uid }) =>
      [...this.#unanswered].some(({ pod }) => pod !== undefined && pod.uid === uid),
    );
    if (open !== undefined) this.#parts.broken(`${path} is sent while the request for ${open.name} is open`);
    const sent = { pod: standing.find((pod) => pod.namespace === namespace && pod.name === name) };
    this.#unanswered.add(sent);
    return sent;
  }
}
