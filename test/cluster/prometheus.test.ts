/** `advise` and `trial` from a real Prometheus that scrapes real agents, while a Deployment rolls and a node is replaced. */
import { once } from 'node:events';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { commandIn } from '../docs/readme.ts';
import { beside } from '../e2e/support/agent-on-node.ts';
import { agentsJob, RealPrometheus } from '../fakes/peers/real-prometheus.ts';
import { lacking } from '../package/support/tools.ts';
import { Cluster } from './cluster.ts';
import { ClusterNode } from './cluster-node.ts';
import type { ApiPod } from './fake-kubelets.ts';
import { until } from './until.ts';

const MIB = 2 ** 20;
const PODS = '/api/v1/namespaces/shop/pods';
const API = '/apis/apps/v1/namespaces/shop/deployments/api';

type OwnedPod = ApiPod & { metadata: { ownerReferences: { kind: string; name: string }[] } };
interface Entry {
  code: string;
  sentence: string;
  workload?: { name: string };
  evidence: Record<string, number>;
  suggested: object | null;
}

let cluster: Cluster;
let prometheus: RealPrometheus;
const servers: Server[] = [];
/** Those that are in the cluster, with the address at which each is scraped. */
const nodes = new Map<ClusterNode, string>();
const inFolder = (...names: string[]) => join(cluster.plane.folder, ...names);

async function served(text: () => Promise<string | undefined>): Promise<string> {
  const server = createServer((_, response) => {
    void text()
      .catch(() => undefined)
      .then((body) => response.writeHead(body === undefined ? 503 : 200).end(body));
  });
  servers.push(server.listen(0, '127.0.0.1'));
  await once(server, 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Stands in for kube-state-metrics. */
async function stateMetrics(): Promise<string> {
  const pods = await cluster.plane.api.list<OwnedPod>(PODS);
  const lines = pods.flatMap(({ metadata: { name, ownerReferences }, spec, status }) => [
    `kube_pod_info{namespace="shop",pod="${name}",node="${spec.nodeName || ''}",created_by_kind="ReplicaSet",created_by_name="${ownerReferences[0]?.name}"} 1\n`,
    `kube_pod_status_phase{namespace="shop",pod="${name}",phase="${status.phase}"} 1\n`,
  ]);
  return [...lines, ...[...nodes.keys()].map(({ name }) => `kube_node_info{node="${name}"} 1\n`)].join('');
}

function publishTargets(): void {
  const targets = [...nodes].map(([{ name }, address]) => ({
    targets: [address],
    labels: {
      namespace: 'nodeqos',
      pod: `nodeqos-${name}`,
      container: 'nodeqos',
      __meta_kubernetes_pod_node_name: name,
    },
  }));
  writeFileSync(inFolder('targets.new'), JSON.stringify(targets));
  renameSync(inFolder('targets.new'), inFolder('targets.json'));
}

async function addNode(): Promise<ClusterNode> {
  const node = new ClusterNode(cluster);
  node.tree.showsSizes = true;
  await node.join([]);
  // A stated threshold, unlike the profile's own, does not depend on how fast memory falls.
  node.configure({ eviction: { thresholds: { hard: { 'memory.available': '300Mi' } } } });
  await node.startAgent();
  nodes.set(node, await served(async () => (await node.ask('/metrics'))?.text));
  publishTargets();
  return node;
}

/** Plays the scheduler until each of these nodes runs one replica, and no other is left. */
async function spread(app: string, over: readonly ClusterNode[], usageMib: number): Promise<void> {
  const { api } = cluster.plane;
  await until(`${app} is spread`, async () => {
    const pods = (await api.list<OwnedPod>(PODS)).filter(({ metadata }) => metadata.labels.app === app);
    const fresh = pods.filter(({ metadata }) => metadata.labels.usageMib === String(usageMib));
    const free = over.find(({ name }) => !fresh.some(({ spec }) => spec.nodeName === name));
    const name = fresh.find(({ spec }) => !spec.nodeName)?.metadata.name;
    if (free !== undefined && name !== undefined)
      await api.send('POST', `${PODS}/${name}/binding`, { metadata: { name }, target: { name: free.name } });
    return (
      free === undefined &&
      pods.length === over.length &&
      fresh.every(({ status }) => status.phase === 'Running')
    );
  });
}

function deployment(app: string, replicas: number, usageMib: number, resources: object): object {
  const labels = { app, usageMib: String(usageMib), endsInMs: '0' };
  return {
    ...{ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: app, namespace: 'shop' } },
    spec: {
      replicas,
      selector: { matchLabels: { app } },
      template: { metadata: { labels }, spec: { containers: [{ name: 'main', image: app, resources }] } },
    },
  };
}

/** The owners' repository, with the API at a revision that starts with so much memory. */
async function apply(apiMib: number, patch?: string): Promise<void> {
  const whole = { cpu: '1', memory: '2Gi' };
  const files = {
    'api.yaml': JSON.stringify(deployment('api', 3, apiMib, { requests: whole, limits: whole })),
    'worker.yaml': JSON.stringify(deployment('worker', 1, 300, { requests: { memory: '64Mi' } })),
    'sizes.yaml': patch ?? '',
    'kustomization.yaml': JSON.stringify({
      resources: ['api.yaml', 'worker.yaml'],
      patches: patch === undefined ? [] : [{ path: 'sizes.yaml' }],
    }),
  };
  mkdirSync(inFolder('shop'), { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(inFolder('shop', name), text);
  await cluster.plane.kubectl('apply', '-k', inFolder('shop'), '--openapi-patch=false');
}

async function nodeqos(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await beside(args);
  expect(status, stderr).toBe(0);
  return stdout;
}

async function entries(...args: string[]): Promise<Record<string, Entry | undefined>> {
  const output = await nodeqos('advise', '--min-watched', '1ms', '-o', 'json', ...args);
  return Object.fromEntries(
    (JSON.parse(output) as { advice: Entry[] }).advice.map((one) => [one.workload?.name ?? '', one]),
  );
}

const scraped = (query: string) => until(query, async () => (await prometheus.values(query)).length > 0);

const isLacking = lacking('advice from Prometheus', { prometheus: 'prometheus' });

beforeAll(async () => {
  cluster = await Cluster.start();
  await cluster.install('dry-run', ['protect']);
  await cluster.plane.api.send('POST', '/api/v1/namespaces', { metadata: { name: 'shop' } });
  publishTargets();
  prometheus = await RealPrometheus.start(inFolder('prometheus'), {
    global: { scrape_interval: '1s' },
    scrape_configs: [
      agentsJob(inFolder('targets.json')),
      { job_name: 'state', honor_labels: true, static_configs: [{ targets: [await served(stateMetrics)] }] },
    ],
  });
});

afterAll(async () => {
  for (const node of nodes.keys()) await node.stop();
  for (const server of servers) server.close().closeAllConnections();
  await prometheus.stop();
  await cluster.stop();
});

it.skipIf(isLacking)(
  'with Prometheus, advise sizes for the largest replica although its node is gone, and trial reports the dry-run evictions',
  async () => {
    const { api } = cluster.plane;
    const [a, b, c] = await Promise.all([addNode(), addNode(), addNode()]);
    await apply(100);
    await spread('api', [a, b, c], 100);
    await spread('worker', [a], 300);
    await scraped('sum(nodeqos_workload_replicas) == 4');
    const [largest = ''] = c.running('api');
    c.tree.grow(largest, 500);
    a.tree.growSystem(a.tree.availableMib - 250);
    await scraped(`nodeqos_workload_memory_peak_bytes{of="held"} == ${600 * MIB}`);
    await scraped('nodeqos_workload_last_dry_run_eviction_timestamp_seconds');
    await scraped('count(nodeqos_workload_watched_seconds > 0) == 4');
    const ownEntries = ({ tree, name }: ClusterNode) => entries('--root', tree.root, '--node-name', name);
    let ofC: Entry | undefined;
    await until('its history is stored', async () => (ofC = (await ownEntries(c))['api']) !== undefined);
    const seriesOfB = `count({__name__=~"nodeqos_workload_.+", node="${b.name}"})`;
    const before = await prometheus.values(seriesOfB);

    await c.stop();
    nodes.delete(c);
    await api.send('DELETE', `${PODS}/${largest}?gracePeriodSeconds=0`);
    await api.send('DELETE', `/api/v1/nodes/${c.name}`);
    const d = await addNode();
    await spread('api', [a, b, d], 100);
    await apply(120);
    await spread('api', [a, b, d], 120);
    await scraped(`count(nodeqos_workload_memory_peak_bytes{of="held"} == ${120 * MIB}) == 3`);
    await scraped('sum(nodeqos_workload_replicas) == 4 and count(up) == 4 and count(kube_pod_info) == 4');
    await scraped(`absent(nodeqos_agent_info{node="${c.name}"})`);
    expect(await prometheus.values(seriesOfB)).toEqual(before);

    const from = ['--prometheus', prometheus.url];
    const advice = await entries(...from);
    expect(advice['api']).toMatchObject({
      code: 'request-too-high',
      sentence: expect.stringMatching(/never needed more than 600Mi.* on 4 nodes; 3 replicas now/) as string,
      suggested: { requestBytes: 960 * MIB, limitBytes: 960 * MIB },
    });
    // This comes from the managedFields that the API server has recorded.
    expect(advice['api']?.evidence['template']).toBe('/main');
    expect(ofC).toMatchObject({ code: 'request-unproven', suggested: null });
    for (const peak of ['heldBytes', 'neededBytes', 'mostBytes', 'peakBytes'])
      expect(advice['api']?.evidence[peak]).toBe(ofC?.evidence[peak]);
    expect(advice['worker']?.suggested).toMatchObject({ requestBytes: 352 * MIB });
    expect(advice['worker']?.suggested).toEqual((await ownEntries(a))['worker']?.suggested);

    const [, ...trial] = commandIn('docs/guide/install.md', 'trial --prometheus')
      .replace('http://localhost:9090', prometheus.url)
      .split(' ');
    expect((await nodeqos(...trial)).replace(/\s+/g, ' ')).toMatch(
      new RegExp(
        `^Deployment shop/worker Once for memory.available: .*exceeded.* On ${a.name}; .* on 4 nodes, pods of 1 workload`,
      ),
    );

    await apply(120, await nodeqos('advise', ...from, '-n', 'shop', '--min-watched', '1ms', '-o', 'patch'));
    const whole = { cpu: '1', memory: '960Mi' };
    expect(await api.send('GET', API)).toMatchObject({
      spec: {
        template: { spec: { containers: [{ image: 'api', resources: { requests: whole, limits: whole } }] } },
      },
    });
    expect(await api.send('GET', API.replace(/api$/, 'worker'))).toMatchObject({
      spec: { template: { spec: { containers: [{ resources: { requests: { memory: '352Mi' } } }] } } },
    });
  },
);
