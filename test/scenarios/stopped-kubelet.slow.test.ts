// A node belongs to its kubelet, running or not, so the whole daemon evicts there only if somebody has turned that on.

import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { captures } from '../docs/markdown.ts';
import { LivingNode, type LivingPod, TOKEN_KUBECONFIG } from '../fakes/node/living-node.ts';
import { DrivenAgent } from '../fakes/program/driven-agent.ts';
import { run } from '../fakes/program/run-command.ts';

const PODS: readonly LivingPod[] = [
  { name: 'ledger', priority: 900, requestMib: 1500, anonMib: 700 },
  { name: 'checkout', requestMib: 512, anonMib: 310 },
  { name: 'mailer', requestMib: 256, anonMib: 90 },
  { name: 'crawler', anonMib: 60 },
];
const ENFORCE = 'mode: enforce\nmemoryQos: {reservationPolicy: TieredReservation, throttlingFactor: 0.8}';
const KUBECONFIG = `api: {kubeconfig: ${TOKEN_KUBECONFIG}}`;
const ACT = 'eviction: {alongsideKubelet: act, thresholds: {hard: {memory.available: 300Mi}}}';
const FROM_FILE = 'pods: {source: "file:/pods.json"}';
const HOUR_SECONDS = 3600;

/** A node whose Node is named in its kubelet's certificate, with a running API server. */
async function nodeWith(...settings: readonly string[]) {
  const node = new LivingNode('forge-3', PODS);
  const agents: DrivenAgent[] = [];
  onTestFinished(async () => {
    for (const agent of agents) await agent.stop();
    await node.end();
  });
  await node.startApi();
  node.issueCertificate(TOKEN_KUBECONFIG);
  node.configure(ENFORCE, ...settings);
  const start = async () => {
    await agents.pop()?.stop();
    const agent = await DrivenAgent.start(node);
    agents.push(agent);
    return agent;
  };
  return { node, start };
}

async function withRuntime(maker: 'kubelet' | 'other', ...settings: readonly string[]) {
  const { node, start } = await nodeWith();
  await node.runtime.start();
  node.fillRuntime(maker);
  node.configure(ENFORCE, `pods: {source: "cri:${node.runtime.socket}"}`, ...settings);
  return { node, start };
}

const SHORTAGES = [
  ["a database's page cache", { cacheOf: 'ledger' }],
  ['a process outside the pods', 'outside'],
  ['a leak', { anonOf: 'crawler' }],
] as const;

describe.each([
  ['with a kubeconfig', [KUBECONFIG]],
  ['without a kubeconfig', []],
])('the default profile %s', (_, settings) => {
  it.each(SHORTAGES)(
    'only logs the eviction for %s, an hour after the kubelet has stopped',
    async (__, cause) => {
      const { node, start } = await nodeWith(...settings);
      node.startKubelet();
      const agent = await start();
      node.stopKubelet();
      await agent.live(HOUR_SECONDS, 300);
      node.fill(cause, 50);
      await agent.live(30, 1);
      expect(agent.log).toContain('would evict');
      expect(node.lost).toEqual([]);
    },
  );
});

describe('a node with a kubelet', () => {
  it('is still treated as such when the agent restarts while the kubelet is stopped, and the log gives the evidence', async () => {
    const { node, start } = await nodeWith(KUBECONFIG);
    node.startKubelet();
    await start();
    node.stopKubelet();
    node.fill({ cacheOf: 'ledger' }, 50);
    const agent = await start();
    await agent.live(30, 1);
    expect(agent.log).toContain('dry-run only (api.kubeconfig says that this node has a kubelet');
    expect(agent.log).toContain('would evict');
    expect(node.lost).toEqual([]);
  });

  it('is still treated as such if a crashing kubelet is never running when the agent checks', async () => {
    const { node, start } = await nodeWith();
    node.startKubelet();
    const agent = await start();
    for (let restarts = 0; restarts < 40; restarts += 1) {
      node.startKubelet();
      node.stopKubelet();
      await agent.live(30, 30);
    }
    node.fill({ anonOf: 'crawler' }, 50);
    await agent.live(10, 1);
    expect(agent.log).toContain('since the last boot, an agent has seen a kubelet');
    expect(node.lost).toEqual([]);
  });

  it('is still treated as such by the commands and a restarted agent, until kubelet-seen.json is removed', async () => {
    const { node, start } = await nodeWith('listen: none', 'profile: protect');
    // Under protect, the thresholds for disks are nodeqos' only where no kubelet acts on them.
    const answers = async () => [
      ...(
        await Promise.all(
          ['status', 'check'].map((command) => run(command, '--root', node.root, '-o', 'json')),
        )
      ).map(({ stdout }) => !stdout.includes('"nodefs.available"')),
      (await run('doctor', '--root', node.root, '-o', 'json')).stdout.includes('has seen a kubelet'),
    ];
    const agent = await start();
    node.startKubelet();
    await agent.live(30, 30);
    node.stopKubelet();
    expect(await answers()).toEqual([true, true, true]);
    await start();
    expect(await answers()).toEqual([true, true, true]);
    node.delete('var/lib/nodeqos/kubelet-seen.json');
    await start();
    expect(await answers()).toEqual([false, false, false]);
  });

  it.each([
    ['keeps its pods when the agent restarts', false, []],
    ['is forgotten at a reboot', true, ['crawler']],
  ])('%s, if only its process has shown the kubelet', async (_, reboots, lost) => {
    const { node, start } = await nodeWith();
    node.startKubelet();
    await start();
    node.stopKubelet();
    node.exhaust('crawler', 50);
    if (reboots) node.write('proc/sys/kernel/random/boot_id', '11111111-2222-4333-8444-555555555555\n');
    await (await start()).live(10, 1);
    expect(node.lost).toEqual(lost);
  });

  it('is recognised before the first eviction if its kubelet starts between two checks', async () => {
    const { node, start } = await nodeWith();
    const agent = await start();
    node.startKubelet();
    node.exhaust('crawler', 50);
    await agent.live(10, 1);
    expect(agent.log).toContain('would evict');
    expect(node.lost).toEqual([]);
  });

  it('has its leak evicted through the API server while the kubelet is stopped, if evictions are turned on', async () => {
    const { node, start } = await nodeWith(KUBECONFIG, ACT);
    const agent = await start();
    node.fill({ anonOf: 'crawler' }, 10);
    await agent.live(5, 1);
    expect(node.evictions.told.map(({ pod }) => pod)).toEqual(['default/crawler']);
  });

  it('never has a pod killed through its cgroup because the API server is unreachable', async () => {
    const { node, start } = await nodeWith(KUBECONFIG, 'pods: {source: api}', ACT);
    const agent = await start();
    await node.api.stop();
    node.fill({ anonOf: 'crawler' }, 10);
    await agent.live(45, 1);
    expect(agent.log).toContain('the request to evict default/crawler failed');
    expect(node.lost).toEqual([]);
  });

  it.each([
    ['taints.evict', [FROM_FILE, 'taints: {evict: true, extra: ["repairs=now:NoExecute"]}']],
    ['an explicit cgroup evictor', ['pods: {source: api}', 'eviction: {evictor: cgroup}']],
    ['protect with an explicit cgroup evictor', ['profile: protect', 'eviction: {evictor: cgroup}']],
  ])('only logs evictions with %s', async (_, settings) => {
    const { node, start } = await nodeWith(KUBECONFIG, ...settings);
    const agent = await start();
    await agent.live(5, 1);
    node.fill({ anonOf: 'crawler' }, 50);
    await agent.live(10, 1);
    expect(agent.log).toContain('dry-run only (api.kubeconfig says');
    expect(node.lost).toEqual([]);
  });

  it("has none of its runtime's pods evicted, even without evidence of the kubelet", async () => {
    const { node, start } = await withRuntime('kubelet');
    const agent = await start();
    node.exhaust('crawler', 50);
    await agent.live(20, 1);
    expect(agent.log).toContain('MemoryPressure');
    expect(node.lost).toEqual([]);
  });

  it("has its parent cgroups' values written by the agent once the kubelet that wrote them has been gone for 15 minutes", async () => {
    const { node, start } = await nodeWith();
    const writes = { featureGates: { MemoryQoS: true }, memoryReservationPolicy: 'TieredReservation' };
    node.writeKubeletFile('var/lib/kubelet/config.yaml', writes);
    node.startKubelet();
    const agent = await start();
    node.stopKubelet();
    await agent.live(14 * 60, 60);
    expect(node.limitOf('burstable', 'memory.low')).toBe(0);
    await agent.live(2 * 60, 30);
    expect(node.limitOf('burstable', 'memory.low')).toBe((1500 + 512 + 256) * 2 ** 20);
  });
});

describe('alongsideKubelet: act with pods from files', () => {
  const WARNING = /warning: evictions: dry-run only .*pods can only be evicted through the API server/;

  it('starts with a warning, and kills no pod', async () => {
    const { node, start } = await nodeWith(KUBECONFIG, FROM_FILE, ACT);
    const agent = await start();
    node.fill({ anonOf: 'crawler' }, 50);
    await agent.live(10, 1);
    expect(agent.log).toMatch(WARNING);
    expect(node.lost).toEqual([]);
  });

  it('starts before the API server, and evicts through it once it is up', async () => {
    const { node, start } = await nodeWith(KUBECONFIG, ACT);
    await node.api.stop();
    node.startKubelet();
    const agent = await start();
    expect(agent.log).toMatch(WARNING);
    await node.startApi();
    await agent.live(10, 1);
    node.fill({ anonOf: 'crawler' }, 10);
    await agent.live(5, 1);
    expect(node.evictions.told.map(({ pod }) => pod)).toEqual(['default/crawler']);
  });

  it('is still an error with an explicit cgroup evictor', async () => {
    const { start } = await nodeWith(KUBECONFIG, ACT.replace('act,', 'act, evictor: cgroup,'));
    await expect(start()).rejects.toMatchObject({ status: 78 });
  });
});

describe('a host without a kubelet', () => {
  const guide = readFileSync('docs/guide/install.md', 'utf8');
  const [recipe = ''] = captures(guide, /## A host without a kubelet.*?```yaml\n(.*?)```/gs);

  it.each([
    ["the kubelet's settings", { cacheOf: 'ledger' }, ['crawler', 'ledger']],
    ["the kubelet's settings", 'outside', ['crawler', 'mailer', 'checkout', 'ledger']],
    ["the guide's recipe", { cacheOf: 'ledger' }, []],
    ["the guide's recipe", 'outside', ['crawler']],
  ] as const)('with %s, when %j fills the node, evicts %j', async (settings, cause, lost) => {
    const { node, start } = await nodeWith();
    node.write('etc/nodeqos/pods.yaml', node.read('pods.json'));
    node.write('etc/nodeqos/nodeqos.yaml', recipe);
    if (settings === "the kubelet's settings") node.evictAsKubelet();
    const agent = await start();
    for (let seconds = 0; seconds < 80; seconds += 4) {
      node.fill(cause, 40);
      await agent.live(4, 1);
    }
    expect(node.lost.toSorted()).toEqual(lost.toSorted());
  });

  it('evicts a leak through its runtime, which removes the pod, although a former kubelet has left another there', async () => {
    const { node, start } = await withRuntime('other');
    const annotations = { 'kubernetes.io/config.source': 'api' };
    node.runtime.pod({ name: 'relic', uid: 'relic', annotations }, { name: 'app' });
    const agent = await start();
    node.exhaust('crawler', 50);
    await agent.live(15, 1);
    expect(node.lost).toEqual(['crawler']);
    expect(node.runtime.asked).toContainEqual(expect.stringContaining('RemovePodSandbox'));
  });

  it.each([
    ['an explicit api evictor', 'eviction: {evictor: api}'],
    ['its defaults', ''],
  ])('is never advised to set api.kubeconfig, with %s', async (_, setting) => {
    const { node, start } = await withRuntime('other', 'listen: none', setting);
    const { log } = await start();
    const answers = [await run('doctor', '--root', node.root), await run('rank', '--root', node.root)];
    const said = [
      log,
      ...answers.flatMap(({ stdout, stderr, warnings }) => [stdout, stderr, ...warnings]),
    ].join('\n');
    expect(said).toContain('does not report memory requests');
    expect(said).not.toMatch(/(?<!no\s+)api\.kubeconfig/);
  });
});
