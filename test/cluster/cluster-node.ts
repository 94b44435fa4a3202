import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { AuditRecord, State } from '../e2e/support/agent-on-node.ts';
import { type Answer, answerOf } from '../e2e/support/http-answer.ts';
import { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import type { Api } from './api.ts';
import type { Cluster, Installation } from './cluster.ts';
import { NodeTree } from './node-tree.ts';
import type { AuditedRequest } from './server-audit.ts';
import { until } from './until.ts';

export const AUDIT_LOG = 'var/lib/nodeqos/audit.jsonl';

/** A Deployment whose pods are bound to one node, so that successors come back to it. */
export interface Workload {
  readonly app: string;
  readonly replicas: number;
  readonly resources: object;
  /** What a pod uses when it has started. */
  readonly usageMib: number;
  /** From its deletion to its end. */
  readonly endsInMs: number;
  /** Further fields of its pods. */
  readonly spec?: object;
}

export const CREDENTIALS = ['service account', 'kubelet'] as const;
export type Credentials = (typeof CREDENTIALS)[number];

/** A fake node of a real cluster with an agent on it. Its pods are in a namespace of the node's name. */
export class ClusterNode {
  readonly name = `node-${randomBytes(4).toString('hex')}`;
  readonly tree: NodeTree;
  readonly #cluster: Cluster;
  readonly credentials: Credentials;
  readonly #api: Api;
  readonly #deployments = `/apis/apps/v1/namespaces/${this.name}/deployments`;
  #agent: RunningNodeqos | undefined;

  constructor(cluster: Cluster, credentials: Credentials = 'service account') {
    this.credentials = credentials;
    this.#cluster = cluster;
    this.#api = cluster.plane.api;
    this.tree = new NodeTree(join(cluster.plane.folder, this.name));
  }

  /** Joins the cluster, and waits until the workloads run. */
  async join(workloads: readonly Workload[]): Promise<void> {
    const metadata = { name: this.name };
    this.#cluster.kubelets.trees.set(this.name, this.tree);
    await this.#api.send('POST', '/api/v1/nodes', { metadata });
    await this.#api.send('POST', '/api/v1/namespaces', { metadata });
    await this.deploy(workloads);
  }

  async deploy(workloads: readonly Workload[]): Promise<void> {
    for (const workload of workloads)
      await this.#api.send('POST', this.#deployments, deployment(workload, this.name));
    await until('the pods run', () =>
      workloads.every(({ app, replicas }) => this.running(app).length === replicas),
    );
  }

  async scale(app: string, replicas: number): Promise<void> {
    await this.#api.send('PATCH', `${this.#deployments}/${app}`, { spec: { replicas } });
  }

  /** The names of a workload's running pods. */
  running(app: string): readonly string[] {
    return this.#cluster.kubelets
      .podsOf(this.name)
      .filter(({ metadata, status }) => metadata.labels.app === app && status.phase === 'Running')
      .map(({ metadata }) => metadata.name);
  }

  /** How many pods the API server has for this node. */
  get podCount(): number {
    return this.#cluster.kubelets.podsOf(this.name).length;
  }

  /** The installed ConfigMap and the agent's credentials, with a test's own settings on top. */
  configure(
    settings: object = {},
    installation: Pick<Installation, 'dropIns' | 'token'> = this.#cluster.installation,
  ): void {
    const { plane } = this.#cluster;
    const main = {
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'NodeQosConfiguration',
      api: { kubeconfig: '/etc/nodeqos/kubeconfig' },
      memoryQos: { throttlingFactor: 0.9, reservationPolicy: 'TieredReservation' },
    };
    // The ConfigMap's ports are for a pod's own network, not for the machine that runs the tests.
    const dropIns = {
      ...installation.dropIns,
      '90-test.yaml': JSON.stringify({ listen: 'none', page: { listen: 'none' }, ...settings }),
    };
    for (const [name, text] of Object.entries(dropIns))
      this.tree.write(`etc/nodeqos/nodeqos.yaml.d/${name}`, text);
    this.tree.write('etc/nodeqos/nodeqos.yaml', JSON.stringify(main));
    this.tree.write(
      'etc/nodeqos/kubeconfig',
      this.credentials === 'kubelet'
        ? plane.kubeletKubeconfig(this.name)
        : plane.kubeconfig({ tokenFile: 'token' }),
    );
    this.setToken(installation.token);
  }

  setToken(token: string): void {
    this.tree.write('etc/nodeqos/token', token);
  }

  get socket(): string {
    return join(this.tree.root, 'agent.sock');
  }

  /** Starts the agent, and waits until it knows the pods and watches them. `command` runs it. */
  async startAgent(command: readonly string[] = []): Promise<void> {
    const agent = new RunningNodeqos(
      ['run', '--root', this.tree.root, '--node-name', this.name, '--listen', `unix:${this.socket}`],
      command,
    );
    this.#agent = agent;
    await until('the agent watches the pods', () => {
      if (!agent.isRunning) throw new Error(`the agent ended: ${agent.stderr}`);
      return this.requests('watch pods').some(({ status }) => status === 200);
    });
    await until('the agent knows the pods', async () => (await this.state())?.pods.count === this.podCount);
  }

  async stopAgent(signal: NodeJS.Signals): Promise<void> {
    await this.#agent?.kill(signal);
  }

  get pid(): number | undefined {
    return this.#agent?.child.pid;
  }

  /** All that the agent has printed. */
  get log(): string {
    return this.#agent === undefined ? '' : `${this.#agent.stderr}${this.#agent.stdout}`;
  }

  /** Undefined where the agent does not answer. */
  async ask(path: string): Promise<Answer | undefined> {
    return await answerOf({ socketPath: this.socket }, path).catch(() => undefined);
  }

  async state(): Promise<State | undefined> {
    const answer = await this.ask('/state');
    return answer?.status === 200 ? (JSON.parse(answer.text) as State) : undefined;
  }

  /** The records of one kind in the agent's own audit log. */
  records(kind: string): readonly AuditRecord[] {
    const text = existsSync(join(this.tree.root, AUDIT_LOG)) ? this.tree.read(AUDIT_LOG) : '';
    const lines = text
      .split('\n')
      .slice(0, -1)
      .filter((line) => line.includes(`"${kind}"`));
    return lines.map((line) => JSON.parse(line) as AuditRecord).filter((record) => record.kind === kind);
  }

  /** The requests about this node and its pods in the API server's audit log that need one of these permissions. */
  requests(...permissions: readonly string[]): readonly AuditedRequest[] {
    return this.#cluster.plane.audit
      .requests()
      .filter(({ permission, uri }) => permissions.includes(permission) && uri.includes(this.name));
  }

  /** Ends the agent and the kubelet. The node's objects and files stay until the cluster stops. */
  async stop(): Promise<void> {
    await this.#agent?.kill();
    this.tree.reapKilled();
    this.#cluster.kubelets.trees.delete(this.name);
  }
}

function deployment(
  { app, replicas, resources, usageMib, endsInMs, spec: more }: Workload,
  nodeName: string,
): object {
  const labels = { app, usageMib: String(usageMib), endsInMs: String(endsInMs) };
  const spec = {
    nodeName,
    containers: [{ name: 'main', image: `registry.example/${app}`, resources }],
    ...more,
  };
  return {
    metadata: { name: app },
    spec: { replicas, selector: { matchLabels: { app } }, template: { metadata: { labels }, spec } },
  };
}
