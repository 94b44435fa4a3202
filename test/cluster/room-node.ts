import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from './api.ts';
import type { Cluster } from './cluster.ts';
import { ClusterNode } from './cluster-node.ts';
import { until } from './until.ts';

const ROOM = { cpu: '8', memory: '16Gi', pods: '110' };
const ALLOCATABLE = { ...ROOM, memory: '16284Mi' };
const READY = { conditions: [{ type: 'Ready', status: 'True' }], capacity: ROOM, allocatable: ALLOCATABLE };

/** Does for a Node what its kubelet and the node lifecycle controller would, so that the scheduler uses it. */
export async function makeReady(api: Api, name: string): Promise<void> {
  await api.send('PATCH', `/api/v1/nodes/${name}/status`, { status: READY });
  await api.send('PATCH', `/api/v1/nodes/${name}`, {
    metadata: { labels: { name } },
    spec: { taints: null },
  });
}

/** A node on which an important `db` peaks beside `batch`, whose pods go through the scheduler and prefer this node. */
export class RoomNode extends ClusterNode {
  readonly #api: Api;
  #victim = '';

  constructor(cluster: Cluster) {
    super(cluster);
    this.#api = cluster.plane.api;
    this.tree.write('proc/900/comm', 'kubelet\n');
    this.tree.write('proc/900/status', 'Uid:\t0\t0\t0\t0\n');
    this.tree.write('proc/900/cmdline', 'kubelet\0--config=/var/lib/kubelet/config.yaml');
  }

  async prepare(): Promise<void> {
    await this.join([]);
    await makeReady(this.#api, this.name);
    const preference = { matchExpressions: [{ key: 'name', operator: 'In', values: [this.name] }] };
    const nodeAffinity = { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 100, preference }] };
    const pod = { replicas: 1, endsInMs: 200 };
    const resources = { requests: { memory: '500Mi' } };
    await this.deploy([
      { ...pod, app: 'db', usageMib: 500, resources, spec: { priorityClassName: 'important' } },
    ]);
    await this.deploy([
      {
        ...pod,
        app: 'batch',
        usageMib: 700,
        resources: {},
        spec: { nodeName: '', affinity: { nodeAffinity } },
      },
    ]);
    [this.#victim = ''] = this.running('batch');
    this.tree.growSystem(this.tree.availableMib - 500);
  }

  /** Lets `db` grow until the agent has asked for `batch`. */
  async peak(): Promise<void> {
    const [db = ''] = this.running('db');
    while (this.tree.availableMib > 110 && this.records('evicting').length === 0) {
      await sleep(200);
      this.tree.grow(db, 30);
    }
    await until('the agent has asked for room', () => this.requests('create pods/eviction').length > 0);
  }

  /** The node to which the scheduler has bound the replacement. */
  async nodeOfReplacement(): Promise<string | undefined> {
    const path = `/api/v1/namespaces/${this.name}/pods?labelSelector=app=batch&fieldSelector=metadata.name!=${this.#victim}`;
    const bound = async () => (await this.#api.list<{ spec: { nodeName?: string } }>(path))[0]?.spec.nodeName;
    await until('the replacement is scheduled', async () => (await bound()) !== undefined);
    return await bound();
  }

  async isTainted(): Promise<boolean> {
    const { spec } = await this.#api.send<{ spec: object }>('GET', `/api/v1/nodes/${this.name}`);
    return JSON.stringify(spec).includes('{"key":"nodeqos.dev/memory-pressure","effect":"NoSchedule"}');
  }

  async untilTainted(isTainted = true): Promise<void> {
    await until(
      `the taint ${isTainted ? 'stands' : 'is gone'}`,
      async () => (await this.isTainted()) === isTainted,
    );
  }

  removeState(): void {
    rmSync(join(this.tree.root, 'var/lib/nodeqos'), { recursive: true });
  }

  async leave(): Promise<void> {
    await this.stop();
    await this.#api.send('DELETE', `/api/v1/nodes/${this.name}`);
  }
}
