/** `--from-cluster` with the real kubectl, through the real node proxy. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { BINARY, type BinaryRun } from '../e2e/support/binary.ts';
import { RereadingNode } from '../e2e/support/rereading-node.ts';
import { binary } from './binaries.ts';
import { type ProxiedCluster, startProxiedCluster } from './proxied-node.ts';
import { until } from './until.ts';

const NODE = '/api/v1/nodes/worker-3';
const PODS = '/api/v1/pods?fieldSelector=spec.nodeName=worker-3';
const FROM = ['--from-cluster', 'worker-3'];
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
let cluster: ProxiedCluster;

function saved(name: string, text: string): string {
  const path = join(cluster.plane.folder, name);
  writeFileSync(path, text);
  return path;
}

/** A kubeconfig whose user may list pods and nodes and get `resources`, and logs in through a credential plugin. */
async function kubeconfigOf(name: string, resources: readonly string[]): Promise<string> {
  const { api } = cluster.plane;
  const metadata = { name };
  const accounts = '/api/v1/namespaces/shop/serviceaccounts';
  const rules = [
    { apiGroups: [''], resources, verbs: ['get'] },
    { apiGroups: [''], resources: ['pods', 'nodes'], verbs: ['list'] },
  ];
  await api.send('POST', accounts, { metadata });
  await api.send('POST', `${RBAC}/clusterroles`, { metadata, rules });
  await api.send('POST', `${RBAC}/clusterrolebindings`, {
    metadata,
    roleRef: { kind: 'ClusterRole', name },
    subjects: [{ kind: 'ServiceAccount', namespace: 'shop', name }],
  });
  const { status } = await api.send<{ status: { token: string } }>('POST', `${accounts}/${name}/token`, {});
  await until(
    'the role is in force',
    async () => (await api.status('/api/v1/pods?limit=1', status.token)) === 200,
  );
  const apiVersion = 'client.authentication.k8s.io/v1';
  const args = [JSON.stringify({ apiVersion, kind: 'ExecCredential', status })];
  return saved(
    name,
    cluster.plane.kubeconfig({ exec: { apiVersion, command: '/bin/echo', args, interactiveMode: 'Never' } }),
  );
}

/** Asynchronous, since the kubelet answers from this process. */
function nodeqos(...args: readonly string[]): Promise<BinaryRun> {
  const { folder } = cluster.plane;
  const env = { PATH: dirname(binary('kubectl')), HOME: folder, KUBECONFIG: join(folder, 'reader') };
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [BINARY, ...args], { env }, (_error, stdout, stderr) => {
      resolve({ status: child.exitCode, stdout, stderr });
    });
  });
}

beforeAll(async () => {
  cluster = await startProxiedCluster('worker-3');
  await kubeconfigOf('reader', ['nodes', 'nodes/proxy']);
});
afterAll(async () => {
  await cluster.stop();
});

describe('--from-cluster', () => {
  it('ranks using only the four requests that it prints', async () => {
    const { status, stdout, stderr } = await nodeqos('rank', ...FROM);
    const paths = [NODE, PODS, `${NODE}/proxy/stats/summary`, `${NODE}/proxy/configz`];
    expect(stderr.replaceAll("'", '')).toBe(paths.map((path) => `+ kubectl get --raw ${path}\n`).join(''));
    expect(status).toBe(0);
    expect(stdout.replaceAll(/\s+/g, ' ')).toContain(
      'data/nightly-report-q7d2x is evicted first: it uses 890Mi more than',
    );
    const audited = (): readonly string[] =>
      cluster.plane.audit
        .requests()
        .filter(({ uri }) => !uri.endsWith('limit=1'))
        .map(({ permission }) => permission)
        .sort();
    await expect.poll(audited).toEqual(['get nodes', 'get nodes/proxy', 'get nodes/proxy', 'list pods']);
  });

  it('gives the same answers as the four files that kubectl saves', async () => {
    const get = async (name: string, ...args: readonly string[]): Promise<string> =>
      saved(name, (await cluster.plane.kubectl('get', ...args)).stdout);
    const files = [
      '--offline',
      ...['--pods', await get('pods.json', 'pods', '-A', '-o', 'json')],
      ...['--node', await get('node.json', 'node', 'worker-3', '-o', 'json')],
      ...['--kubelet-config', await get('configz.json', '--raw', `${NODE}/proxy/configz`)],
    ];
    const stats = ['--stats', `summary:${await get('summary.json', '--raw', `${NODE}/proxy/stats/summary`)}`];
    for (const [command, more, expected] of [
      [['plan', '--reservation-policy', 'TieredReservation'], stats, 'allocatable 9.5Gi before thresholds,'],
      [['plan', '--throttling-factor', '0.9'], stats, 'would stay below memory.high'],
      [['rank'], stats, 'team-lab/notebook-alice'],
      [['status', '--all'], stats, 'hard 500Mi'],
      [['advise'], stats, 'should be resized'],
      [['explain', 'shop/postgres-0'], stats, 'uses 930Mi'],
    ] as const) {
      const { stdout, stderr } = await nodeqos(...command, ...FROM);
      expect(stdout, stderr).toContain(expected);
      expect(stdout).toBe((await nodeqos(...command, ...files, ...more)).stdout);
    }
  });

  it('plans without the node proxy, and names the permission that a ranking needs', async () => {
    const as = [...FROM, '--kubeconfig', await kubeconfigOf('viewer', ['nodes'])];
    const plan = await nodeqos('plan', ...as, '-o', 'json');
    expect([plan.status, plan.stdout]).toEqual([0, expect.stringContaining('"configz-unavailable"')]);
    const rank = await nodeqos('rank', ...as);
    expect([rank.status, rank.stderr]).toEqual([
      77,
      expect.stringContaining('can-i get nodes --subresource=proxy'),
    ]);
  });

  it('checks the configuration of a node, and fails rather than check the defaults', async () => {
    const { status, stdout, stderr } = await nodeqos('check', '--all', ...FROM, '--profile', 'protect');
    expect([status, stdout], stderr).toEqual([0, expect.stringContaining('checked as kubelet 1.34')]);
    expect(stdout).toMatch(/^memory\.available +hard +705Mi .*from the profile$/m);
    const as = ['--kubeconfig', join(cluster.plane.folder, 'viewer')];
    expect(await nodeqos('check', ...FROM, ...as)).toMatchObject({ status: 77, stdout: '' });
  });

  it('gives the same answer on whether a manifest fits as a snapshot that kubectl saves', async () => {
    const manifest = saved(
      'api.yaml',
      `{apiVersion: v1, kind: Namespace, metadata: {name: shop}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: api, namespace: shop}
spec:
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      priorityClassName: system-cluster-critical
      containers: [{name: api, image: api, resources: {requests: {memory: 6Gi}}}]
`,
    );
    const asAdmin = ['--kubeconfig', join(cluster.plane.folder, 'kubeconfig')];
    const live = await nodeqos('preempt', ...asAdmin, '--pod', manifest);
    expect([live.status, live.stdout], live.stderr).toEqual([0, expect.stringContaining('shop/postgres-0')]);
    const kinds = 'nodes,pods,pdb,priorityclasses';
    const snapshot = saved(
      'cluster.json',
      (await cluster.plane.kubectl('get', kinds, '-A', '-o', 'json')).stdout,
    );
    expect((await nodeqos('preempt', '--snapshot', snapshot, '--pod', manifest)).stdout).toBe(live.stdout);
    expect((await nodeqos('preempt', '--cluster', '--pod', manifest)).status).toBe(77);
  });

  it("fetches a pod's volumes if it has any, and says that a running pod cannot be given one", async () => {
    await cluster.plane.api.send('POST', '/api/v1/namespaces/shop/persistentvolumeclaims', {
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    });
    const spec = {
      containers: [{ name: 'db', image: 'db' }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
    };
    const asAdmin = ['--kubeconfig', join(cluster.plane.folder, 'kubeconfig')];
    const preempt = async (name: string) => {
      const metadata = { name, namespace: 'shop' };
      const manifest = saved('db.json', JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec }));
      return await nodeqos('preempt', ...asAdmin, '--pod', manifest, '-o', 'json');
    };
    const { status, stdout, stderr } = await preempt('postgres-9');
    expect([status, JSON.parse(stdout)], stderr).toMatchObject([1, { outcome: 'no-candidate' }]);
    expect(stdout).toContain('the volume claim shop/data is not bound yet');
    const running = await preempt('postgres-0');
    expect([running.status, JSON.parse(running.stdout)]).toMatchObject([1, { outcome: 'not-eligible' }]);
    expect(running.stdout).toContain('"immutable-field"');
  });

  it('fleet lists every node, and shows a node without a kubelet as not read', async () => {
    await cluster.plane.api.send('POST', '/api/v1/nodes', {
      metadata: { name: 'worker-4' },
      status: { capacity: { memory: '8Gi' } },
    });
    const { status, stdout, stderr } = await nodeqos('fleet', '--cluster');
    expect(status, stderr).toBe(0);
    expect(stdout).toMatch(/^worker-3 .*emory.available .* data\/nightly-report-q7d2x$/m);
    expect(stdout).toMatch(/^worker-4 +not read/m);
    expect(stdout).toMatch(/^worker-4: kubectl could not read the statistics .*\(Error from server/m);
  });

  it("fleet asks a pool's agent for its mode and verdict, and names the permission for that", async () => {
    const { api } = cluster.plane;
    const agent = await RereadingNode.start({
      mode: 'enforce',
      pods: { db: { used: '100Mi', request: '200Mi' } },
    });
    const owner = {
      apiVersion: 'apps/v1',
      kind: 'DaemonSet',
      name: 'nodeqos-db',
      uid: 'a',
      controller: true,
    };
    const pods = '/api/v1/namespaces/shop/pods';
    await api.send('POST', pods, {
      metadata: { name: 'agent', labels: { 'app.kubernetes.io/name': owner.name }, ownerReferences: [owner] },
      spec: { nodeName: 'worker-3', containers: [{ name: 'nodeqos', image: 'nodeqos' }] },
    });
    await api.send('PATCH', `${pods}/agent/status`, { status: { phase: 'Running', podIP: '203.0.113.4' } });
    cluster.podSockets.set('203.0.113.4:9477', agent.socket);

    const denied = (await nodeqos('fleet', '--cluster')).stdout;
    expect(denied).toMatch(/^worker-3 +\? +\? /m);
    expect(denied.replaceAll(/\s+/g, ' ')).toMatch(
      /No verdict for worker-3: .*get pods --subresource=proxy -n shop/,
    );
    const kubeconfig = await kubeconfigOf('operator', ['nodes', 'nodes/proxy', 'pods/proxy']);
    expect((await nodeqos('fleet', '--cluster', '--kubeconfig', kubeconfig)).stdout).toMatch(
      /^worker-3 +enforce +holds /m,
    );
  });

  it('gives different errors for an unknown node, an unknown context, a rejected token and a kubelet that is down', async () => {
    const expired = saved('expired', cluster.plane.kubeconfig({ token: 'expired' }));
    await cluster.kubelet.stop();
    for (const [args, status, message] of [
      [['--from-cluster', 'node/worker-9'], 66, 'the cluster has no node worker-9'],
      [[...FROM, '--context', 'other'], 69, 'choose a cluster with --context'],
      [[...FROM, '--kubeconfig', expired], 77, 'log in to the cluster again'],
      [FROM, 69, 'the API server can reach its kubelet'],
    ] as const) {
      const run = await nodeqos('rank', ...args);
      expect([run.status, run.stdout, run.stderr]).toEqual([status, '', expect.stringContaining(message)]);
    }
  });
});
