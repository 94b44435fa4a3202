import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from './api.ts';
import { containerId, type NodeTree, type QosClass } from './node-tree.ts';

const SYNC_MS = 200;
const PODS = '/api/v1/pods?fieldSelector=status.phase!=Failed';

/** A pod of a test's workload. Its labels say what it uses when it starts, and how long it takes to end. */
export interface ApiPod {
  readonly metadata: {
    readonly namespace: string;
    readonly name: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
    readonly labels: { readonly app: string; readonly usageMib: string; readonly endsInMs: string };
  };
  readonly spec: { readonly nodeName: string };
  readonly status: { readonly phase: string; readonly qosClass: QosClass };
}

interface PodList {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly ApiPod[];
}

/** Plays the kubelets of all fake nodes: starts the pods that are bound to them, and ends those that are deleted. */
export class FakeKubelets {
  /** By node name. */
  readonly trees = new Map<string, NodeTree>();
  readonly #api: Api;
  readonly #timer: NodeJS.Timeout;
  /** UIDs of the pods that have a request in flight. */
  readonly #busy = new Set<string>();
  #pods = new Map<string, ApiPod>();
  #isStopped = false;

  constructor(api: Api) {
    this.#api = api;
    this.#timer = setInterval(() => {
      this.#syncAll();
    }, SYNC_MS);
    void this.#follow();
  }

  /** The pods that the API server has for a node, except those that have failed. */
  podsOf(node: string): readonly ApiPod[] {
    return [...this.#pods.values()].filter(({ spec }) => spec.nodeName === node);
  }

  stop(): void {
    this.#isStopped = true;
    clearInterval(this.#timer);
  }

  async #follow(): Promise<void> {
    while (!this.#isStopped) {
      // Tests take the server away on purpose.
      await this.#listAndWatch().catch(() => undefined);
      await sleep(SYNC_MS);
    }
  }

  async #listAndWatch(): Promise<void> {
    const { metadata, items } = await this.#api.send<PodList>('GET', PODS);
    this.#pods = new Map(items.map((pod) => [pod.metadata.uid, pod]));
    const input = await this.#api.open('GET', `${PODS}&watch=1&resourceVersion=${metadata.resourceVersion}`);
    for await (const line of createInterface({ input })) {
      const { type, object } = JSON.parse(line) as { readonly type?: string; readonly object: ApiPod };
      if (type === 'DELETED') this.#pods.delete(object.metadata.uid);
      if (type === 'ADDED' || type === 'MODIFIED') this.#pods.set(object.metadata.uid, object);
    }
  }

  #syncAll(): void {
    for (const tree of this.trees.values()) tree.reapKilled();
    for (const [uid, pod] of this.#pods) {
      const tree = this.trees.get(pod.spec.nodeName);
      if (tree === undefined || this.#busy.has(uid)) continue;
      this.#busy.add(uid);
      void this.#sync(pod, tree).finally(() => this.#busy.delete(uid));
    }
  }

  /** A request that fails is repeated by the next round. */
  async #sync({ metadata, status }: ApiPod, tree: NodeTree): Promise<void> {
    const { namespace, name, uid, labels } = metadata;
    const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
    if (metadata.deletionTimestamp !== undefined) {
      await sleep(Number(labels.endsInMs));
      if (this.#isStopped) return;
      tree.endPod(name);
      await this.#api.send('DELETE', `${path}?gracePeriodSeconds=0`).catch(() => undefined);
    } else if (status.phase === 'Pending') {
      tree.startPod(name, uid, status.qosClass, Number(labels.usageMib));
      await this.#api.send('PATCH', `${path}/status`, { status: runningStatus(uid) }).catch(() => undefined);
    }
  }
}

function runningStatus(uid: string): object {
  const container = { name: 'main', ready: true, containerID: `containerd://${containerId(uid)}` };
  return {
    phase: 'Running',
    conditions: [{ type: 'Ready', status: 'True' }],
    containerStatuses: [{ ...container, state: { running: {} } }],
  };
}
