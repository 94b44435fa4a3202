import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type AgentOnNode, FLOUR, onCalmNode } from '../support/agent-on-node.ts';

const NODE_FILE = 'etc/nodeqos/node.yaml';
/** Everybody of the fixture but flour-report is protected, so that one pod goes and not all. */
const PROTECTED = 'eviction: {protected: {priorityAtLeast: 0}}';

function writeNode(on: AgentOnNode, taints: string, name = 'mill-1'): void {
  on.node.write(
    NODE_FILE,
    `apiVersion: v1\nkind: Node\nmetadata: {name: ${name}}\nspec: {taints: [${taints}]}\n`,
  );
}

const TAINT = '{key: maintenance, value: now, effect: NoExecute}';

describe.concurrent('run on a node with a NoExecute taint', () => {
  it(
    "evicts the pod that does not tolerate the taint once it appears in the Node's file, and records the taint",
    onCalmNode(async (on) => {
      writeNode(on, '');
      on.configure(PROTECTED, `taints: {evict: true, node: /${NODE_FILE}}`);
      const agent = await on.started(['--enforce']);
      expect(on.records('eviction')).toEqual([]);
      writeNode(on, TAINT);
      const [eviction] = await on.recorded(agent, 'eviction');
      expect(eviction).toMatchObject({
        mode: 'enforce',
        namespace: 'bakery',
        name: 'flour-report-28841760-kk8dp',
        signal: null,
        taint: { key: 'maintenance', value: 'now', effect: 'NoExecute' },
        threshold: null,
        available: null,
        gracePeriodSeconds: 30,
        rank: [],
        message: 'The node has the taint maintenance=now:NoExecute, which the pod does not tolerate.',
        evictor: 'cgroup',
        outcome: 'gone',
      });
      expect(on.records('evicting')).toHaveLength(1);
      expect(on.kernel.killedPods).toEqual([FLOUR.pod]);
      const refused = on.records('no-eviction');
      expect(refused.map(({ name, why }) => [name, why])).toEqual([
        ['orders-7c5b8d9f6-9wz7l', 'the configuration protects priorities of at least 0'],
        ['oven-controller-6d8f9c7b5d-x2k4q', 'the configuration protects priorities of at least 0'],
        ['recipes-0', 'the configuration protects priorities of at least 0'],
      ]);
      await agent.says(/would evict|evicted bakery\/flour-report-28841760-kk8dp: gone/);
      const metrics = (await on.ask('/metrics')).text;
      expect(metrics).toContain('nodeqos_evictions_total{signal="taint",outcome="gone"} 1');
      const state = await on.state(agent, (one) => JSON.stringify(one).includes('maintenance'), 'the taint');
      expect(state).toMatchObject({
        taintEvictions: {
          evictions: 'on',
          taints: [{ key: 'maintenance', value: 'now', effect: 'NoExecute' }],
        },
      });
      on.node.write(NODE_FILE, 'kind: Pod\n');
      await on.state(
        agent,
        ({ troubles }) => troubles.some((one) => one.startsWith('taints: ')),
        'a trouble',
      );
    }),
  );

  it(
    "reports every new problem with the Node's file, and its consequence",
    onCalmNode(async (on) => {
      const file = on.node.path(NODE_FILE);
      const unknown = 'no pod is evicted for taints until those of this node are known';
      writeNode(on, TAINT, 'other');
      on.configure(PROTECTED, `taints: {evict: true, node: /${NODE_FILE}}`);
      const agent = await on.started(['--enforce']);
      await agent.says(/taints: .*: it is the Node other, and the pods here are on mill-1/);
      on.node.write(NODE_FILE, 'kind: Pod\n');
      await agent.says(/taints: .*: expected a v1 Node, but this is a Pod; no pod is evicted/);
      rmSync(file);
      await agent.says(/taints: .*: there is no such file; check the path; no pod is evicted/);
      writeNode(on, '');
      await agent.says(/taints: recovered/);
      const gone = `${file}: there is no such file; check the path; ${unknown}`;
      expect(agent.stderr).toContain(`taints: recovered (was: ${gone}`);
      rmSync(file);
      await agent.says(/check the path; the last known taints stay in force for 5m0s \(pods\.maxAge\)/);
      expect(on.kernel.killedPods).toEqual([]);
    }),
  );

  it(
    'in dry-run logs once which pod it would evict and why it does not, and touches no pod',
    onCalmNode(async (on) => {
      on.configure(PROTECTED, 'taints: {evict: true, extra: ["maintenance=now:NoExecute"]}');
      const agent = await on.started([]);
      const [eviction] = await on.recorded(agent, 'eviction');
      expect(eviction).toMatchObject({
        mode: 'dry-run',
        name: 'flour-report-28841760-kk8dp',
        taint: { key: 'maintenance', value: 'now', effect: 'NoExecute' },
        evictor: 'dry',
        outcome: 'dry-run',
      });
      await new Promise((resolve) => setTimeout(resolve, 500));
      expect(on.records('eviction')).toHaveLength(1);
      expect([on.records('evicting'), on.kernel.killed]).toEqual([[], []]);
      expect(agent.stderr).toContain(
        'evictions for taints (taints.evict) are dry-run only: the mode is dry-run',
      );
      expect(agent.stdout).toContain(
        'would evict bakery/flour-report-28841760-kk8dp: The node has the taint maintenance=now:NoExecute, which the pod does not tolerate. The pod has 30 s to shut down',
      );
    }),
  );

  it(
    "evicts no pod unless taints.evict is set, and runs without the Node's file, except with --once",
    onCalmNode(async (on) => {
      writeNode(on, TAINT);
      on.configure(`taints: {node: /${NODE_FILE}, extra: ["a:NoExecute"]}`);
      const agent = await on.started(['--enforce']);
      await new Promise((resolve) => setTimeout(resolve, 500));
      expect(on.records('eviction')).toEqual([]);
      await agent.kill();
      on.configure('taints: {evict: true, node: /etc/nodeqos/none.yaml}');
      const refused = on.start(['--once']);
      expect((await refused.ended).code).toBe(66);
      const missing = 'etc/nodeqos/none.yaml: there is no such file; check the path';
      expect(refused.stderr).toContain(missing);
      const waiting = await on.started(['--enforce']);
      await waiting.says(missing);
      expect(on.records('eviction')).toEqual([]);
    }),
  );

  it(
    "keeps a toleration's timer running across a reload, and restarts it after a restart",
    onCalmNode(async (on) => {
      const pods = on.node.path('pods-of-mill-1.json');
      on.node.write('pods-of-mill-1.json', tolerant('maintenance', 600));
      on.configure('taints: {evict: true, extra: ["maintenance=now:NoExecute"]}');
      const first = await on.started(['--enforce', '--pods', pods]);
      const changedMs = Date.now();
      on.configure(
        'taints: {evict: true, extra: ["maintenance=now:NoExecute"]}',
        'loop: {minInterval: 90ms}',
      );
      await on.recorded(first, 'reload');
      const reloadedMs = Date.now();
      await on.state(
        first,
        ({ agent }) => Date.parse(String(agent['lastTickAt'])) > reloadedMs,
        'a tick after the reload',
      );
      // The agent's clocks are rounded.
      expect(await evictAtMs(on)).toBeLessThanOrEqual(changedMs + 600_000 + 2);
      await first.kill('SIGKILL');
      const killedMs = Date.now();
      await on.started(['--enforce', '--pods', pods]);
      expect(await evictAtMs(on)).toBeGreaterThan(killedMs + 600_000);
      expect(on.records('evicting')).toEqual([]);
    }),
  );
});

/** flour-report alone, which tolerates a taint of that key for so many seconds. */
function tolerant(key: string, tolerationSeconds: number): string {
  return JSON.stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      namespace: 'bakery',
      name: 'flour-report-28841760-kk8dp',
      uid: '5f0c1a10-0000-4000-8000-000000000004',
    },
    spec: {
      nodeName: 'mill-1',
      tolerations: [{ key, operator: 'Exists', effect: 'NoExecute', tolerationSeconds }],
      containers: [{ name: 'report' }],
    },
  });
}

/** When the time of the one that waits is over, as the agent tells it. */
async function evictAtMs(on: AgentOnNode): Promise<number> {
  const { taintEvictions } = JSON.parse((await on.ask('/state')).text) as {
    readonly taintEvictions: { readonly waiting: readonly { readonly evictAt: string }[] };
  };
  expect(taintEvictions.waiting).toHaveLength(1);
  return Date.parse(taintEvictions.waiting[0]?.evictAt ?? '');
}
