import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it } from 'vitest';
import { FakeCriServer } from '#test/fakes/peers/cri-server.ts';
import { KubeletHarness, TOKEN } from '#test/fakes/peers/kubelet-harness.ts';
import { KubeletServer } from '#test/fakes/peers/kubelet-server.ts';
import { type AgentOnNode, beside, FLOUR, ORDERS, onCalmNode, type State } from '../support/agent-on-node.ts';

const HARD_ONLY = 'eviction: {thresholds: {hard: {memory.available: 200Mi}}}';
const FLOUR_UID = '5f0c1a10-0000-4000-8000-000000000004';
const MIB = 2 ** 20;

/** A summary of a node that is short of memory, sampled so long ago; gives the option that names it. */
function writeSummary(on: AgentOnNode, ageMs: number, availableBytes = 100 * MIB): readonly string[] {
  const time = new Date(Date.now() - ageMs).toISOString();
  const node = { memory: { time, availableBytes, workingSetBytes: 1900 * MIB } };
  const pods = [{ podRef: { uid: FLOUR_UID }, memory: { time, workingSetBytes: 500 * MIB } }];
  return ['--stats', `summary:${on.node.write('summary.json', JSON.stringify({ node, pods }))}`];
}

it(
  'stale and unreadable statistics are each logged once when they begin and end, and not for every sample',
  onCalmNode(async (on) => {
    on.configure(HARD_ONLY);
    on.node.evictAsKubelet();
    on.kernel.use(FLOUR.leaf, 290);
    // Samples are good for three intervals; ticks come sooner when pods change, and in a shortage.
    const agent = await on.started([...writeSummary(on, 3_600_000), '--interval', '20s']);
    let available = 100 * MIB;
    const rewrite = async (ageMs: number): Promise<void> => {
      available += 1;
      writeSummary(on, ageMs, available);
      on.node.writeCgroup('kubepods.slice/memory.events', 'oom_kill 0\n');
      await on.state(agent, ({ signals }) => signals[0]?.available === available, 'the new sample');
    };
    await rewrite(1_800_000);
    const stale = /statistics: the sample of memory.available from \S+Z is older than/;
    expect((await on.ask('/readyz')).text).toMatch(stale);
    expect((await on.ask('/state')).text).toMatch(stale);
    const gauges = async () => (await on.ask('/metrics')).text.match(/^nodeqos_trouble\{.*/gm);
    expect(await gauges()).toEqual([
      'nodeqos_trouble{part="statistics"} 1',
      'nodeqos_trouble{part="blindness"} 1',
    ]);
    // Without --listen: the lock names the address.
    const status = async () => (await beside(['status', '--root', on.node.root])).stdout;
    await expect.poll(status).toMatch(/problem with blindness: .*problem with statistics: the sample/s);
    expect(on.records('eviction')).toEqual([]);

    for (let sample = 0; sample < 3; sample += 1) {
      await rewrite(0);
      const tickOf = ({ agent: own }: State): unknown => own['lastTickAt'];
      const sampled = tickOf(await on.state(agent, () => true, 'its state'));
      on.node.writeCgroup('kubepods.slice/memory.events', 'oom_kill 0\n');
      const between = await on.state(agent, (state) => tickOf(state) !== sampled, 'a tick between samples');
      expect(between).toMatchObject({ withheld: [] });
    }
    expect(await gauges()).toEqual([
      'nodeqos_trouble{part="statistics"} 0',
      'nodeqos_trouble{part="blindness"} 0',
    ]);
    await agent.kill('SIGTERM');
    expect(
      agent.stderr.match(/(?<=Z )(?:crit|notice): [^:;]+?(?:: recovered)?(?=[:;]| \(was: |$)/gm),
    ).toEqual([
      'crit: statistics',
      'crit: blindness',
      'notice: statistics: recovered',
      'notice: no longer blind',
    ]);
    expect(agent.stdout.match(/would evict|no eviction for/g)).toEqual(['would evict']);
  }),
);

it(
  'a single tick says that its statistics are stale',
  onCalmNode(async (on) => {
    const agent = on.start([...writeSummary(on, 3_600_000), '--once']);
    await agent.ended;
    expect(agent.stderr).toContain('crit: statistics: the sample of memory.available from ');
  }),
);

it(
  'an OOM kill produces a log line, an audit record and a metric',
  onCalmNode(async (on) => {
    const agent = await on.started([]);
    for (let cgroup = FLOUR.leaf; cgroup !== '.'; cgroup = dirname(cgroup)) {
      on.node.writeCgroup(`${cgroup}/memory.events`, 'oom_kill 2\n');
    }
    expect(await on.recorded(agent, 'oom-kill')).toMatchObject([
      {
        namespace: 'bakery',
        uid: FLOUR_UID,
        container: 'report',
        cgroup: FLOUR.leaf,
        processes: 2,
        inferred: false,
      },
    ]);
    await agent.says("warning: the kernel's OOM killer killed 2 processes of bakery/flour-report");
    expect((await on.ask('/metrics')).text).toContain('nodeqos_oom_kills_total{qos_class="BestEffort"} 2\n');
  }),
);

it(
  'explain does not blame the node for an OOM kill if it had free memory',
  onCalmNode(async (on) => {
    on.node.write('sys/devices/system/node/online', '0-3\n');
    on.node.writeCgroup(`${ORDERS.leaf}/cpuset.mems`, '2\n');
    const agent = await on.started([]);
    for (let cgroup = FLOUR.leaf; cgroup !== '.'; cgroup = dirname(cgroup))
      on.node.writeCgroup(`${cgroup}/memory.events`, 'oom 0\noom_kill 1\n');
    await on.recorded(agent, 'oom-kill');
    const { stdout } = await beside(['explain', 'flour', '--root', on.node.root]);
    expect(stdout.replace(/\s+/g, ' ')).toMatch(
      /No limit of the pod.* It has 4 NUMA nodes.* probably a bystander/,
    );
  }),
);

it(
  'reloads leave no connection to the runtime behind',
  onCalmNode(async (on) => {
    const runtime = await FakeCriServer.started();
    try {
      runtime.pod(
        { namespace: 'bakery', name: 'flour', uid: FLOUR_UID, qosClass: 'BestEffort' },
        { name: 'report' },
      );
      on.configure(`pods: {source: "cri:${runtime.socket}"}`);
      const agent = await on.started([]);
      const sockets = (): number => readFileSync('/proc/net/unix', 'utf8').split(runtime.socket).length - 1;
      for (let reloads = 1; reloads <= 4; reloads += 1) {
        agent.child.kill('SIGHUP');
        await on.recorded(agent, 'reload', reloads);
        const calls = runtime.asked.length;
        await agent.until(() => runtime.asked.length > calls, 'a call under the new settings');
      }
      await agent.until(() => sockets() === 2, 'the listening socket and one connection');
    } finally {
      runtime.remove();
    }
  }),
);

it(
  'a reload during an outage neither ends nor repeats its troubles',
  onCalmNode(async (on) => {
    const scene = new KubeletHarness();
    // It knows no token, and so refuses everything.
    const kubelet = await KubeletServer.start({ serving: scene.serving });
    try {
      on.node.write('token', TOKEN);
      on.node.write('ca.crt', readFileSync(scene.path('ca.crt')));
      const source = `{source: "kubelet:https://127.0.0.1:${kubelet.port}"}`;
      on.configure(
        `pods: ${source}`,
        `stats: ${source}`,
        'kubelet: {tokenFile: /token, caFile: /ca.crt, deadline: 30s}',
      );
      const agent = await on.started([]);
      const before = await on.recorded(agent, 'trouble', 3);
      for (let reloads = 1; reloads <= 3; reloads += 1) {
        agent.child.kill('SIGHUP');
        await on.recorded(agent, 'reload', reloads);
      }
      expect(on.records('trouble')).toEqual(before);
    } finally {
      await kubelet.stop();
      scene.remove();
    }
  }),
);

it(
  'reports the LRU in a metric, and notices a switch at run time',
  onCalmNode(async (on) => {
    on.configure(HARD_ONLY);
    await on.started([]);
    const series = async (): Promise<readonly string[]> =>
      (await on.ask('/metrics')).text.match(/^nodeqos_node_lru_info.*/gm) ?? [];
    expect(await series()).toEqual([]);
    on.node.write('sys/kernel/mm/lru_gen/enabled', '0x0007\n');
    expect(await series()).toEqual(['nodeqos_node_lru_info{lru="multi-generational"} 1']);
    on.node.write('sys/kernel/mm/lru_gen/enabled', '0x0000\n');
    expect(await series()).toEqual(['nodeqos_node_lru_info{lru="classic"} 1']);
  }),
);
