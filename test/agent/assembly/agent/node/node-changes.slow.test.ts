import { expect, it, onTestFinished } from 'vitest';
import { KUBELET_CONF, LivingNode, TOKEN_KUBECONFIG } from '#test/fakes/node/living-node.ts';
import { DrivenAgent } from '#test/fakes/program/driven-agent.ts';
import { playLife, SETUPS, stopOf } from '#test/simulation/node-life/life.ts';

const FLAGS = ['--config=/var/lib/kubelet/config.yaml', `--kubeconfig=${KUBELET_CONF}`];
const NAME = 'anvil-2.example';

async function agentOn(prepare: (node: LivingNode) => void, ...settings: readonly string[]) {
  const node = new LivingNode(NAME, [{ name: 'shop', requestMib: 256, limitMib: 1024, anonMib: 300 }]);
  await node.startApi();
  node.publish(100);
  node.writeKubeletFile('var/lib/kubelet/config.yaml', { memoryThrottlingFactor: 0.7 });
  node.configure(
    'mode: enforce',
    `api: {kubeconfig: ${TOKEN_KUBECONFIG}}`,
    'pods: {source: api}',
    ...settings,
  );
  prepare(node);
  const agent = await DrivenAgent.start(node);
  onTestFinished(async () => {
    await agent.stop();
    await node.end();
  });
  return { node, agent };
}

function join(node: LivingNode): void {
  node.issueCertificate();
  node.startKubelet(...FLAGS);
}

const LIVES = SETUPS.map((setup, index) => {
  const seed = SETUPS.length + index;
  return { ...setup, seed, stop: stopOf(seed) };
});

it.each(LIVES.filter(({ isRecommended }) => !isRecommended))(
  'a running agent matches a newly started one after random changes to the Node $name, with the credentials $credentials',
  async ({ seed }) => {
    const { story, differences } = await playLife(seed);
    expect(differences, story.join('\n')).toEqual([]);
  },
);

it.each(LIVES.filter(({ isRecommended }) => isRecommended).map(({ stop, seed }) => [stop, seed] as const))(
  'an agent with the recommended setup reclaims only while protection is written in a random simulated run, and %s leaves no throttle',
  async (_, seed) => {
    const { story, differences, met } = await playLife(seed);
    expect(differences, story.join('\n')).toEqual([]);
    expect(met?.reclaims).toBeGreaterThan(0);
    expect(met?.throttlesAtStop).toBeGreaterThan(0);
  },
);

it('an agent does not reload while nothing changes, or when peers go down or return unchanged', async () => {
  const overrides = 'overrides: {rules: [{namespaces: [default], labels: {app: shop}, set: {evict: first}}]}';
  const { node, agent } = await agentOn(join, overrides);
  await agent.live(180, 30);
  node.stopKubelet();
  node.revokeCertificate();
  await node.api.stop();
  await agent.live(180, 30);
  await node.startApi();
  join(node);
  await agent.live(180, 30);
  expect(agent.log).toContain('pods: recovered');
  expect(agent.log).not.toContain('configuration re');
});

it('an agent rejects an invalid file once, and loads the corrected one without a signal', async () => {
  const { node, agent } = await agentOn(join);
  node.write('etc/nodeqos/nodeqos.yaml.d/50-mode.yaml', 'mode: dryrun');
  await agent.live(300, 30);
  expect(agent.log.match(/configuration rejected/g)).toHaveLength(1);
  expect(agent.daemon.agent.config.mode).toBe('enforce');
  node.write('etc/nodeqos/nodeqos.yaml.d/50-mode.yaml', 'mode: dry-run');
  await agent.live(120, 30);
  expect(agent.daemon.agent.config.mode).toBe('dry-run');
});

it.each([
  ['a kubelet', join],
  [
    'k3s',
    (node: LivingNode) => {
      node.issueCertificate('/var/lib/rancher/k3s/agent/kubelet.kubeconfig');
      node.startK3s();
    },
  ],
])(
  'an agent taints the Node and posts Events under the name in the late certificate of %s',
  async (_, start) => {
    const act = 'eviction: {alongsideKubelet: act, thresholds: {hard: {memory.available: 300Mi}}}';
    const { node, agent } = await agentOn(() => undefined, act);
    await agent.live(20);
    start(node);
    await agent.live(120, 10);
    node.fill({ anonOf: 'shop' }, 100);
    await agent.live(10, 1);
    expect(node.lost).toEqual(['shop']);
    expect(JSON.stringify(node.api.store.get('nodes', NAME))).toContain('nodeqos.dev/memory-pressure');
    expect(node.api.requests.findLast(({ path }) => path.endsWith('/events'))?.body).toMatchObject({
      reportingInstance: NAME,
    });
  },
);

it("an agent keeps using the files from a kubelet's mount namespace while that kubelet is stopped", async () => {
  const { node, agent } = await agentOn((own) => {
    own.issueCertificate();
    const pid = own.startKubelet(...FLAGS, '--config-dir=/etc/private.d');
    own.writeKubeletFile(`proc/${pid}/root/etc/private.d/10.conf`, { memoryThrottlingFactor: 0.55 });
  });
  node.stopKubelet();
  await agent.live(120, 30);
  expect(agent.daemon.inputs.node.kubelet.memoryThrottlingFactor).toBe(0.55);
  expect(agent.log).not.toContain('configuration re');
  join(node);
  await agent.live(120, 30);
  expect(agent.daemon.inputs.node.kubelet.memoryThrottlingFactor).toBe(0.7);
});

it('an agent picks up changes to its machine while a configuration file is invalid', async () => {
  const { node, agent } = await agentOn(join);
  node.write('etc/nodeqos/nodeqos.yaml.d/50-mode.yaml', 'mode: dryrun');
  node.resize(12_288);
  await agent.live(120, 30);
  expect(agent.log.match(/it has 12Gi of memory, and had 8Gi/g)).toHaveLength(1);
});

it('an agent accepts a rejected threshold once the machine has grown enough for it', async () => {
  const { node, agent } = await agentOn(join);
  node.write(
    'etc/nodeqos/nodeqos.yaml.d/50.yaml',
    'mode: dry-run\neviction: {thresholds: {hard: {memory.available: 9Gi}}}',
  );
  await agent.live(60, 30);
  expect(agent.daemon.agent.config.mode).toBe('enforce');
  node.resize(65_536);
  await agent.live(120, 30);
  expect(agent.daemon.agent.config.mode).toBe('dry-run');
});

const KUBELET_FILE = 'var/lib/kubelet/config.yaml';
const DROP_INS = 'etc/kubelet.d';
const NAMED = [`kubeletConfiguration: {file: /${KUBELET_FILE}, dropInDir: /${DROP_INS}}`];

it.each<[string, (node: LivingNode) => unknown]>([
  [
    'its file is gone',
    (node) => {
      node.delete(KUBELET_FILE);
    },
  ],
  ['its file is empty', (node) => node.write(KUBELET_FILE, '')],
  ['its file is half written', (node) => node.write(KUBELET_FILE, '{"kind": "KubeletConf')],
  [
    'its file is of another kind',
    (node) => {
      node.writeKubeletFile(KUBELET_FILE, { kind: 'Pod' });
    },
  ],
  [
    'its file cannot be read',
    (node) => {
      node.delete(KUBELET_FILE);
      node.write(`${KUBELET_FILE}/inner`, '');
    },
  ],
  [
    'its file reserves more than the node has',
    (node) => {
      node.writeKubeletFile(KUBELET_FILE, { kubeReserved: { memory: '3Ti' } });
    },
  ],
  ['a drop-in is invalid', (node) => node.write(`${DROP_INS}/20.conf`, 'evictionHard: [')],
  [
    'its drop-in directory is gone',
    (node) => {
      node.delete(DROP_INS);
    },
  ],
  [
    'its files and credentials are all gone',
    (node) => {
      node.stopKubelet();
      for (const path of ['var/lib/kubelet', 'etc/kubernetes', DROP_INS, TOKEN_KUBECONFIG.slice(1)])
        node.delete(path);
    },
  ],
])(
  "an agent keeps the kubelet's last settings and applies a change to nodeqos.yaml while %s",
  async (_, damage) => {
    const writeFiles = (own: LivingNode, maxPods: number): void => {
      own.delete(KUBELET_FILE);
      own.delete(DROP_INS);
      own.writeKubeletFile(KUBELET_FILE, { memoryThrottlingFactor: maxPods / 100 });
      own.writeKubeletFile(`${DROP_INS}/10.conf`, { maxPods });
    };
    const prepare = (own: LivingNode): void => {
      writeFiles(own, 65);
      join(own);
    };
    const { node, agent } = await agentOn(prepare, ...NAMED);
    const { daemon } = agent;
    const inForce = () => [daemon.agent.config.mode, daemon.inputs.node.kubelet.memoryThrottlingFactor];
    damage(node);
    await agent.live(60, 30);
    expect(inForce()).toEqual(['enforce', 0.65]);
    node.write('etc/nodeqos/nodeqos.yaml.d/50-mode.yaml', 'mode: dry-run');
    await agent.live(60, 30);
    expect(inForce()).toEqual(['dry-run', 0.65]);
    expect(agent.log.match(/configuration rejected.*nodeqos.yaml still take effect/g)).toHaveLength(1);
    expect(agent.log).not.toContain('defaults are used');
    writeFiles(node, 85);
    await agent.live(60, 30);
    expect([...inForce(), daemon.reload.status.configurationValid]).toEqual(['dry-run', 0.85, true]);
  },
);
