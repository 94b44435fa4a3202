import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type Agent, answerTo, evictionOf, joinStandIns } from '../cluster/agent-pods.ts';
import { ControlPlane } from '../cluster/control-plane.ts';
import { CHART, helm, releasedChart, runScript } from '../cluster/helm.ts';
import { rolloutScripts } from '../docs/rollout.ts';
import { VERSION } from '../package/support/built.ts';
import { type KubeletNode, PODS } from './kubelet-node.ts';
import { isReady, MIB } from './objects.ts';
import { readValues } from './read-values.ts';
import { IS_LONG, NODE_TIMEOUT_MS } from './scope.ts';
import { expectedValues, NODE, PODS as STOCK_PODS, untilValues, valuesOf, workloadOf } from './stock-node.ts';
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

/** Waits for one ready agent on each node, of these accounts. */
async function agentsOf(node: KubeletNode, ...accounts: string[]): Promise<readonly Agent[]> {
  return await node.until(`the agents are ${accounts.join(' and ')}`, async () => {
    const pods = await node.api.list<Agent>(`${NAMESPACE}/pods`);
    const agents = pods.toSorted((a, b) => (a.spec.nodeName ?? '').localeCompare(b.spec.nodeName ?? ''));
    const areSettled = agents.every((pod) => isReady(pod) && pod.metadata.deletionTimestamp === undefined);
    return (
      areSettled && agents.map(({ spec }) => spec.serviceAccountName).join() === accounts.join() && agents
    );
  });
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
      await joinStandIns(api, { [STAND_IN]: { tier: 'work' } });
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
      const eviction = (agent: Agent, name: string) => answerTo(api, agent, evictionOf(name));
      const denied: unknown = expect.stringMatching(/^403 .*cannot create resource "pods\/eviction"/);

      await runScript(plane.folder, scripts['enforce on a few']);
      const [enforcing, onTrial] = await agentsOf(node, 'nodeqos-first', 'nodeqos');
      await node.until('the pod is protected', async () => (await protectedMib(node)) === 16);
      expect(await eviction(enforcing, 'here')).toBe('allowed');
      expect(await eviction(enforcing, 'there')).toMatch(/^403 .*only the pods of its own node/);
      expect([await eviction(onTrial, 'there'), await eviction(onTrial, 'here')]).toEqual([denied, denied]);
      const usage = await node.machine.succeed(
        "cd /sys/fs/cgroup$(cut -d: -f3 /proc/$(pgrep -of 'nodeqos run')/cgroup); grep -E '^(anon|file|kernel|inactive_file) ' memory.stat",
      );
      console.log(
        `The agent was restarted ${enforcing?.status.containerStatuses?.[0]?.restartCount} times, and holds\n${usage}`,
      );

      await runScript(plane.folder, scripts.restore);
      const [again] = await agentsOf(node, 'nodeqos-first', 'nodeqos');
      expect([await protectedMib(node), await eviction(again, 'here')]).toEqual([0, denied]);
      const left = await plane.kubectl('get', '-n', 'nodeqos', 'clusterrolebindings', '-o', 'name');
      expect(left.stdout).not.toMatch(/nodeqos\S*-evictor/);
    });
  },
  NODE_TIMEOUT_MS,
);

const POOLS = `poolLabel: pool
pools:
  db: {mode: enforce}
  restore: {reset: true}
`;

it.runIf(IS_LONG)(
  'a node keeps its values outside an enforcing pool, says so, and gets the originals back in a pool with reset',
  async () => {
    const plane = await ControlPlane.startWhole();
    onTestFinished(() => plane.stop());
    await plane.kubectl('create', 'priorityclass', 'important', '--value=1000');
    const moveThroughPools = async (node: KubeletNode) => {
      const moveTo = async (pool: string, account: string) => {
        await plane.kubectl('label', '--overwrite', 'node', node.name, `pool=${pool}`);
        return await agentsOf(node, account);
      };
      const allValues = async () => ({
        ...(await valuesOf(node)),
        services: await node.machine.succeed('cat /sys/fs/cgroup/system.slice/memory.low'),
      });
      const ask = async (account: string, command: string) =>
        (await plane.kubectl('exec', '-n', 'nodeqos', `daemonset/${account}`, '--', 'nodeqos', command))
          .stdout;
      await node.startPods(STOCK_PODS.map(workloadOf));
      const original = await allValues();
      const recommended = expectedValues(0).all;
      const file = join(plane.folder, 'pools.yaml');
      writeFileSync(file, POOLS);
      const files = ['-f', 'examples/helm-values.yaml', '-f', file];
      await helm(plane.folder, 'install', 'nodeqos', CHART, '-n', 'nodeqos', '--create-namespace', ...files);

      await moveTo('db', 'nodeqos-db');
      await untilValues(node, recommended);
      await moveTo('restore', 'nodeqos-restore');
      expect(await allValues()).toEqual(original);
      const log = await plane.kubectl('logs', '-n', 'nodeqos', 'daemonset/nodeqos-restore', '-c', 'reset');
      expect(log.stdout).toMatch(/^[1-9]\d* values restored/m);
      expect(await ask('nodeqos-restore', 'status')).not.toContain('Left over');

      await moveTo('db', 'nodeqos-db');
      await untilValues(node, recommended);
      await moveTo('none', 'nodeqos');
      // The kubelet resets the values of the tiers whenever a pod starts.
      expect(await valuesOf(node)).toMatchObject({ db: recommended.db, 'web/main': recommended['web/main'] });
      for (const command of ['status', 'doctor'])
        expect(await ask('nodeqos', command)).toMatch(/Left over: \d+ values.*reset/s);
      await moveTo('restore', 'nodeqos-restore');
      expect(await allValues()).toEqual(original);
    };
    await useWholeCluster(plane, NODE.memoryMib, moveThroughPools, NODE);
  },
  NODE_TIMEOUT_MS,
);
