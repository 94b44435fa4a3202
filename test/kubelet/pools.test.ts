import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import type { Api } from '../cluster/api.ts';
import { ControlPlane } from '../cluster/control-plane.ts';
import { CHART, helm, releasedChart, runScript } from '../cluster/helm.ts';
import { rolloutScripts } from '../docs/rollout.ts';
import { VERSION } from '../package/support/built.ts';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, MIB, type Pod } from './objects.ts';
import { readValues } from './read-values.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { useWholeCluster } from './whole-cluster.ts';

/** The commit of 0.2.0. */
const RELEASED = 'c45d147da07587c97e5c8789306b49e2f9312cc6';
const NAMESPACE = '/api/v1/namespaces/nodeqos';
const STAND_IN = 'worker-2';
const RELEASED_VALUES = [
  // The node has no other image.
  `image.tag=${VERSION}`,
  'profile=protect,conditions=false,networkPolicy=true,heapMib=160,resources.limits.memory=300Mi',
  'evict.memoryAvailable=400Mi,config.eviction.protected.namespaces={monitoring},nodeSelector.tier=work',
].join(',');

/** What the values file keeps of those. */
const OWN_VALUES = 'profile: protect\nnodeSelector: {tier: work}\nevict: {memoryAvailable: 400Mi}\n';

type Agent = Pod & { readonly spec: { readonly nodeName?: string; readonly serviceAccountName: string } };

/** A Node without a kubelet. Its pods are called ready, and end at once. It is cordoned, because it could not run the chart's Job. */
async function joinStandIn(api: Api): Promise<void> {
  const amounts = { cpu: '2', memory: '2Gi', pods: '10' };
  await api.send('POST', '/api/v1/nodes', {
    metadata: { name: STAND_IN, labels: { 'kubernetes.io/os': 'linux', tier: 'work' } },
    spec: { unschedulable: true },
    status: { capacity: amounts, allocatable: amounts },
  });
  const sync = async (): Promise<void> => {
    for (const pod of await api.list<Pod>(`${NAMESPACE}/pods?fieldSelector=spec.nodeName=${STAND_IN}`)) {
      const path = `${NAMESPACE}/pods/${pod.metadata.name}`;
      const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] };
      if (pod.metadata.deletionTimestamp !== undefined)
        await api.send('DELETE', `${path}?gracePeriodSeconds=0`);
      else if (!isReady(pod)) await api.send('PATCH', `${path}/status`, { status });
    }
  };
  const timer = setInterval(() => void sync().catch(() => undefined), 1000);
  onTestFinished(() => {
    clearInterval(timer);
  });
}

/** Waits for one ready agent on each node, of these accounts. */
async function agentsOf(node: KubeletNode, real: string, standIn: string): Promise<readonly Agent[]> {
  return await node.until(`the agents are ${real} and ${standIn}`, async () => {
    const pods = await node.api.list<Agent>(`${NAMESPACE}/pods`);
    const agents = pods.toSorted((a, b) => (a.spec.nodeName ?? '').localeCompare(b.spec.nodeName ?? ''));
    const areSettled = agents.every((pod) => isReady(pod) && pod.metadata.deletionTimestamp === undefined);
    return (
      areSettled &&
      agents.map(({ spec }) => spec.serviceAccountName).join() === `${real},${standIn}` &&
      agents
    );
  });
}

/** The API server's answer to an eviction with the token of an agent's pod, as a dry run. */
async function eviction(api: Api, agent: Agent | undefined, name: string): Promise<string> {
  const { status } = await api.send<{ status: { token: string } }>(
    'POST',
    `${NAMESPACE}/serviceaccounts/${agent?.spec.serviceAccountName}/token`,
    { spec: { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: agent?.metadata.name } } },
  );
  const metadata = { name, labels: { 'app.kubernetes.io/managed-by': 'nodeqos' } };
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata };
  const response = await api.open('POST', `${PODS}/${name}/eviction?dryRun=All`, body, status.token);
  const { message } = JSON.parse(await text(response)) as { message?: string };
  return response.statusCode === 201 ? 'allowed' : `${response.statusCode} ${message}`;
}

async function protectedMib(node: KubeletNode): Promise<number> {
  const { pods } = await readValues(node);
  return Number(pods.find(({ pod }) => pod.metadata.name === 'here')?.cgroup.files['memory.low']) / MIB;
}

/** Upgrades a release of 0.2.0 in both ways of keeping its values. */
async function expectUpgradeToKeepAll(plane: ControlPlane, node: KubeletNode): Promise<void> {
  const run = (...args: readonly string[]) => helm(plane.folder, ...args, '-n', 'nodeqos');
  const installed = async () => {
    const [{ metadata, spec }] = (await node.api.list('/apis/apps/v1/daemonsets')) as [
      { metadata: { uid: string }; spec: { selector: object; template: object } },
    ];
    // Leave out the intended changes: Fargate is excluded, the kubelet's file need not exist, the default request is smaller,
    // and the agent also listens on IPv6, which changes the hash in its ConfigMap's name.
    const template = JSON.stringify(spec.template)
      .replace(/"affinity":.*?"fargate"[\]}]+,/, '')
      .replace(/"type":"(?:File)?"/, '')
      .replace(/("cpu":"50m","memory":)"\w+"/, '$1')
      .replace(/"nodeqos-[\da-f]{10}"/, '');
    const { stdout } = await plane.kubectl(
      'get',
      '-n',
      'nodeqos',
      'configmaps,networkpolicies',
      '-o',
      'jsonpath={..data}{..spec}',
    );
    const settings = stdout.replace(/listen: \S*?:9477(?:\\")?/, '');
    return { uid: metadata.uid, selector: spec.selector, template, settings };
  };
  const released = releasedChart(RELEASED, plane.folder);
  await run('install', 'nodeqos', released, '--create-namespace', '--set', RELEASED_VALUES);
  await agentsOf(node, 'nodeqos', 'nodeqos');
  const before = await installed();
  for (const way of ['--reuse-values', '--reset-then-reuse-values']) {
    await run('upgrade', 'nodeqos', CHART, way);
    await plane.kubectl('rollout', 'status', '-n', 'nodeqos', 'daemonset/nodeqos');
    expect(await installed(), way).toEqual(before);
  }
}

it.runIf(IS_LONG)(
  "a release of 0.2.0 is upgraded, enforces on one of two nodes and goes back, by the guide's commands",
  async () => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    await useWholeCluster(plane, 2048, async (node) => {
      const { api } = node;
      await api.send('PATCH', `/api/v1/nodes/${node.name}`, {
        metadata: { labels: { tier: 'work' } },
      });
      await joinStandIn(api);
      await node.machine.succeed(`ctr -n k8s.io images tag {localhost,registry.example}/nodeqos:${VERSION}`);
      const main = { name: 'main', resources: { requests: { memory: '16Mi' } } };
      await node.startPods([{ name: 'here', spec: { containers: [main] } }]);
      const elsewhere = {
        nodeName: STAND_IN,
        tolerations: [{ operator: 'Exists' }],
        containers: [{ ...main, image: 'none' }],
      };
      await api.send('POST', PODS, { metadata: { name: 'there' }, spec: elsewhere });
      await expectUpgradeToKeepAll(plane, node);
      const scripts = rolloutScripts('Helm', OWN_VALUES);
      const denied: unknown = expect.stringMatching(/^403 .*cannot create resource "pods\/eviction"/);

      await runScript(plane.folder, scripts['enforce on a few']);
      const [enforcing, onTrial] = await agentsOf(node, 'nodeqos-enforce', 'nodeqos');
      await node.until('the pod is protected', async () => (await protectedMib(node)) === 16);
      expect(await eviction(api, enforcing, 'here')).toBe('allowed');
      expect(await eviction(api, enforcing, 'there')).toMatch(/^403 .*only the pods of its own node/);
      expect([await eviction(api, onTrial, 'there'), await eviction(api, onTrial, 'here')]).toEqual([
        denied,
        denied,
      ]);
      const usage = await node.machine.succeed(
        "cd /sys/fs/cgroup$(cut -d: -f3 /proc/$(pgrep -of 'nodeqos run')/cgroup); grep -E '^(anon|file|kernel|inactive_file) ' memory.stat",
      );
      console.log(
        `The agent was restarted ${enforcing?.status.containerStatuses?.[0]?.restartCount} times, and holds\n${usage}`,
      );

      await runScript(plane.folder, scripts.restore);
      const [again] = await agentsOf(node, 'nodeqos', 'nodeqos');
      expect([await protectedMib(node), await eviction(api, again, 'here')]).toEqual([0, denied]);
      const left = await plane.kubectl(
        'get',
        '-n',
        'nodeqos',
        'daemonsets,serviceaccounts,clusterrolebindings',
        '-o',
        'name',
      );
      expect(left.stdout).not.toMatch(/nodeqos-(?:enforce|evictor)/);
    });
  },
  NODE_TIMEOUT_MS,
);
