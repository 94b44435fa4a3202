// A host without a kubelet has the cautious defaults, in the agent and in every command.

import { describe, expect, it, onTestFinished } from 'vitest';
import { LivingNode, type LivingPod } from '../fakes/node/living-node.ts';
import { DrivenAgent } from '../fakes/program/driven-agent.ts';
import { run } from '../fakes/program/run-command.ts';

const PODS: readonly LivingPod[] = [
  { name: 'ledger', priority: 900, requestMib: 1500, anonMib: 700 },
  { name: 'archive', requestMib: 256, anonMib: 90 },
];
const OLD_DEFAULTS = 'eviction: {availability: kubelet, withinRequests: last}';

function host(...settings: readonly string[]) {
  const node = new LivingNode('shed-1', PODS);
  let agent: DrivenAgent | undefined;
  onTestFinished(async () => {
    await agent?.stop();
    await node.end();
  });
  node.configure('mode: enforce', 'listen: none', ...settings);
  return {
    node,
    start: async () => (agent = await DrivenAgent.start(node)),
    ask: async (...args: readonly string[]) => {
      const { stdout, warnings } = await run(...args, '--root', node.root);
      return stdout + warnings.join();
    },
  };
}

describe('the agent', () => {
  it.each([
    ['nobody for page cache', [], { cacheOf: 'archive' }, []],
    ['nobody for a process outside the pods', [], 'outside', []],
    ['for page cache with availability: kubelet', [OLD_DEFAULTS], { cacheOf: 'archive' }, ['archive']],
    [
      'within requests with withinRequests: last',
      ['eviction: {withinRequests: last}'],
      'outside',
      ['archive'],
    ],
  ] as const)('kills %s', async (_, settings, cause, lost) => {
    const { node, start } = host(...settings);
    const agent = await start();
    node.fill(cause, 40);
    await agent.live(5, 1);
    expect(node.lost).toEqual(lost);
  });

  it('kills a pod that leaks', async () => {
    const { node, start } = host();
    const agent = await start();
    node.exhaust('archive', 90);
    await agent.live(5, 1);
    expect(node.lost).toEqual(['archive']);
  });

  it("returns to the kubelet's way of counting once a kubelet appears", async () => {
    const { node, start } = host();
    const agent = await start();
    node.fill({ cacheOf: 'archive' }, 40);
    await agent.live(30, 5);
    expect(agent.log).not.toContain('would evict');
    node.startKubelet();
    await agent.live(40, 5);
    expect(agent.log).toContain('would evict default/archive');
    expect(node.lost).toEqual([]);
  });
});

describe('the commands', () => {
  const victim = (json: string) => {
    const { order } = JSON.parse(json) as { order: readonly { name: string; evictable: boolean }[] };
    return order.find(({ evictable }) => evictable)?.name ?? null;
  };

  it('name no victim among pods within their requests, unless a kubelet or a setting says otherwise', async () => {
    const { node, ask } = host();
    const rank = async (...args: readonly string[]) =>
      victim((await run('rank', '--root', node.root, '-o', 'json', ...args)).stdout);
    expect(await rank()).toBeNull();
    expect(await ask('explain', 'archive')).toContain('eviction.withinRequests: never');
    expect(await rank('--compat', 'kubelet')).toBe('archive');
    node.startKubelet();
    expect(await rank()).toBe('archive');
    node.stopKubelet();
    node.configure(OLD_DEFAULTS);
    expect(await rank()).toBe('archive');
  });

  it("answer for a kubelet's node on a workstation, which is no node itself", async () => {
    const { node } = host();
    const usage = (uid: string) => ({ podRef: { uid }, memory: { workingSetBytes: 1000 } });
    const summary = {
      node: { memory: { availableBytes: 5, workingSetBytes: 2000 } },
      pods: PODS.map(({ name }) => usage(name)),
    };
    const { stdout } = await run(
      ...['rank', '-o', 'json', '--cgroup-root', node.path('proc'), '--node-name', node.name],
      ...['--config', node.path('etc/nodeqos/nodeqos.yaml'), '--pods', node.path('pods.json')],
      ...['--stats', `summary:${node.scratch.write('summary.json', JSON.stringify(summary))}`],
    );
    expect(victim(stdout)).toBe('archive');
  });

  it.each([
    [false, []],
    [true, ['default/archive']],
  ])('replay a trace with the defaults of its node (it has a kubelet: %s)', async (hasKubelet, victims) => {
    const { node } = host();
    if (hasKubelet) node.startKubelet();
    node.fill({ cacheOf: 'archive' }, 40);
    const trace = node.scratch.path('trace.jsonl');
    await run('record', '--root', node.root, '--out', trace, '--duration', '50ms', '--interval', '20ms');
    const { status, stdout } = await run('replay', trace);
    expect([status, [...new Set(stdout.match(/default\/archive/g))]]).toEqual([0, victims]);
  });

  it.each(['check', 'status'])(
    '%s warns that a step which reclaims page cache has no effect',
    async (command) => {
      const { node, ask } = host('reclaim: {burstable: enforce}');
      const warning = /reclaim\.burstable:\s+has\s+no\s+effect/;
      expect(await ask(command)).toMatch(warning);
      node.configure('reclaim: {burstable: enforce}', 'eviction: {availability: kubelet}');
      expect(await ask(command)).not.toMatch(warning);
    },
  );
});
