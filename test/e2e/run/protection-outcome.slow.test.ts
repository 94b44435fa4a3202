import { readdirSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { PODS_FILE } from '#agent/observe/node/root.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { answerOf } from '../support/http-answer.ts';
import { RereadingNode } from '../support/rereading-node.ts';

const ROOMY = { used: '300Mi', request: '1Gi', limit: '2Gi' };
const PODS = { wiki: ROOMY, mail: ROOMY };

function withGenerationalLru({ files }: RereadingNode): void {
  files.write({ 'sys/kernel/mm/lru_gen/enabled': '0x0007\n', 'proc/sys/kernel/osrelease': '6.12.9\n' });
}

it('status and doctor say that protection holds until a protected container rereads within its request', async () => {
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS });
  node.turnOver({ mail: { reclaimedMib: 90, rereadMib: 80, meets: 'max' } });
  await node.untilCounted(80);
  expect(await node.ask('status')).toMatch(
    /Protection: holds; no failures since the agent started watching at \S+ \S+ UTC .* Most rereads: default\/mail \(app\) 80Mi[^;]* \(reclaimed at its limit\)/,
  );
  expect(await node.ask('doctor')).toContain('Protection: holds; no failures');

  node.turnOver({ wiki: { reclaimedMib: 75, rereadMib: 45 } });
  await node.untilCounted(125);
  const verdict =
    'does not hold; page cache was reclaimed within a request: default/wiki (app) lost 75Mi and reread 45Mi';
  expect(await node.ask('status')).toContain(`Protection: ${verdict}; likely cause of the loss at `);
  expect(await node.ask('doctor')).toMatch(
    /^Memory QoS: can work on this node, but protection does not hold /,
  );
  expect(await node.ask('doctor', '--all')).toContain(`no Protection (memory.min, low) ${verdict};`);

  await node.agent.says(/protection does not hold; .*default\/wiki \(app\) lost 75Mi/);
  const failures = (): readonly string[] =>
    node.files.read('var/lib/nodeqos/audit.jsonl').match(/"kind":"protection-failed".*/g) ?? [];
  await node.agent.until(() => failures().length > 0, 'the audit record');
  expect(failures()).toEqual([expect.stringContaining('"pod":"default/wiki","container":"app"')]);

  await node.agent.kill();
  const { stdout } = await node.files.run('status');
  expect(stdout).toContain('Protection: unknown; only a running agent can tell whether it holds');
});

it('status, doctor, explain and the metrics show a loss before it is reread', async () => {
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS });
  const gauge = async (): Promise<string | undefined> => {
    const { text } = await answerOf({ socketPath: node.socket }, '/metrics');
    return /^nodeqos_container_memory_pending_loss_bytes(.*)/m.exec(text)?.[1];
  };
  node.turnOver({ wiki: { reclaimedMib: 200 }, mail: { reclaimedMib: 8, rereadMib: 8, meets: 'max' } });
  await node.untilCounted(8);
  expect(await gauge()).toBe(`{namespace="default",pod="wiki",container="app"} ${200 << 20}`);
  const loss = 'lost 200Mi of page cache within its request at .* UTC .*likely cause: the node had no';
  for (const command of ['status', 'doctor'])
    expect(await node.ask(command)).toMatch(new RegExp(`holds, but default/wiki .app. ${loss}`));
  expect(await node.ask('explain', 'wiki')).toMatch(new RegExp(`Container app ${loss}`));

  node.turnOver({ wiki: { rereadMib: 10 } });
  await node.untilCounted(18);
  expect(await gauge()).toBeUndefined();
});

it("protection is not in force while the kubelet's own sums are 0", async () => {
  const kubelet = { memoryReservationPolicy: 'TieredReservation' };
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, kubelet });
  expect(await node.ask('status')).toMatch(
    /Protection: not in force; the kubelet manages kubepods.memory.low .* hand.* Values cover: 0 bytes in pods/,
  );
  for (const parent of ['kubepods', 'kubepods/burstable'])
    node.files.write(`sys/fs/cgroup/${parent}/memory.low`, `${2 ** 31}\n`);
  expect(await node.ask('status')).toMatch(/Protection: holds.* Protected: 600\S+ in pods/);
});

it.each([
  ['holds', PODS],
  ['none', { wiki: ROOMY }],
])(
  'the verdict "%s" says that Burstable pods with unknown requests are not protected',
  async (state, pods) => {
    const prepare = ({ files }: RereadingNode): void => {
      files.edit(PODS_FILE, (text) => {
        const list = JSON.parse(text) as { items: PlainRecord[] };
        const [first, ...others] = list.items;
        const unknown = { nodeqos: { hasUnknownRequests: true }, spec: { containers: [{ name: 'app' }] } };
        const status = { ...(first?.status as object), qosClass: 'Burstable' };
        return JSON.stringify({ ...list, items: [{ ...first, ...unknown, status }, ...others] });
      });
    };
    const node = await RereadingNode.start({ mode: 'enforce', pods, prepare });
    const verdict = `${state};.* Burstable pods are not protected, .* set api.kubeconfig`;
    expect(await node.ask('status')).toMatch(new RegExp(`Protection: ${verdict}`));
    expect(await node.ask('doctor')).toMatch(
      new RegExp(`but Burstable pods are not protected.* Protection: ${verdict}`),
    );
  },
);

it("a loss under the kubelet's tiers and the multi-generational LRU is not blamed on a lack of unprotected cache", async () => {
  const settings = { memoryQos: { reservationPolicy: 'TieredReservation' } };
  const node = await RereadingNode.start({
    mode: 'enforce',
    pods: PODS,
    settings,
    prepare: withGenerationalLru,
  });
  node.turnOver({ mail: { reclaimedMib: 110, rereadMib: 35 } });
  await node.untilCounted(35);
  const cause =
    / UTC: the agent does not know \([\d.]+[MG]i of memory was free, and [^;]+\); remedy: if the node was full/;
  const [described] = cause.exec(await node.ask('status')) ?? [];
  expect(described).toBeDefined();
  await node.restart('SIGTERM');
  expect(await node.ask('explain', 'mail')).toContain(described);
});

it('a dry run without a factor passes doctor, which names the containers that enforcing would help', async () => {
  const settings = { memoryQos: { reservationPolicy: 'Soft', protection: 'safe' } };
  const node = await RereadingNode.start({ mode: 'dry-run', pods: PODS, settings });
  node.turnOver({ wiki: { reclaimedMib: 75, rereadMib: 45 } });
  await node.untilCounted(45);
  expect(await node.ask('doctor')).toMatch(
    /can work on this node Kernel.* Protection: not enforced in dry-run; these containers would benefit: default\/wiki \(app\) lost 75Mi and reread 45Mi /,
  );
  await node.setMode('enforce');
  expect(await node.ask('status')).toContain('Protection: holds');
});

it('status and doctor say that free memory does not help a pod that is bound to a NUMA node', async () => {
  const prepare = (node: RereadingNode): void => {
    withGenerationalLru(node);
    node.files.write({
      'sys/devices/system/node/online': '0-3\n',
      [`${node.cgroupOf('wiki')}/cpuset.mems`]: '2\n',
      [`${node.cgroupOf('mail')}/cpuset.mems`]: '0-3\n',
    });
  };
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, prepare });
  const bound = 'pinned to one NUMA node, which can fill up while others have room: default/wiki ';
  expect(await node.ask('status')).toContain(bound);
  expect(await node.ask('doctor')).toMatch(new RegExp(`warning: Kept free: up to .*${bound}`));
});

it("explain names each cause with its remedy, and its override ends the pod's throttling", async () => {
  const pods = { ...PODS, feed: ROOMY, tiles: { ...ROOMY, request: '290Mi' } };
  const node = await RereadingNode.start({ mode: 'enforce', pods });
  const churn = { reclaimedMib: 60, rereadMib: 20 };
  node.turnOver({
    wiki: churn,
    tiles: churn,
    mail: { ...churn, meets: 'max' },
    feed: { ...churn, meets: 'high' },
  });
  await node.untilCounted(80);
  expect(await node.ask('explain', 'mail')).toMatch(
    /It has had its current memory.low.* since \d{4}-\S+ \S+ UTC\..* Container app has reread 20Mi .* reclaimed at its limit. Raise its memory limit/,
  );
  expect(await node.ask('explain', 'tiles')).toMatch(
    /reclaimed beyond its request.* Raise its memory request/,
  );
  expect(await node.ask('explain', 'wiki')).toContain(
    'reclaimed within its request. So its protection does not hold.',
  );

  const pasted = /reclaimed by throttling.* add this to nodeqos.yaml.*?: (overrides: .*?\]\})/.exec(
    await node.ask('explain', 'feed'),
  );
  const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration';
  node.files.write('etc/nodeqos/nodeqos.yaml.d/feed.yaml', `${head}\n${pasted?.[1] ?? ''}\n`);
  node.agent.child.kill('SIGHUP');
  const highOf = (pod: string): string => node.files.read(`${node.cgroupOf(pod)}/memory.high`).trim();
  await node.agent.says(/wrote memory.high of default\/feed.* -> max/);
  expect([highOf('feed'), highOf('mail')]).toEqual(['max', expect.stringMatching(/^\d+$/)]);
  const after = await node.ask('explain', 'feed');
  expect(after).toContain('reclaimed by throttling. It has no memory.high any more');
  expect(after).not.toContain('overrides: {');

  await node.agent.kill();
  expect((await node.files.run('explain', 'wiki')).stdout.replaceAll(/\s+/g, ' ')).toContain(
    'only a running agent can tell',
  );
});

it("status and the metrics say why nothing is kept free on a full node whose page cache is out of the agent's reach", async () => {
  const prepare = (node: RereadingNode): void => {
    withGenerationalLru(node);
    node.files.edit('proc/meminfo', (text) =>
      text.replace(/(?<=^MemFree: +)\d+/m, '1024').replace(/(?<=^Inactive\(file\): +)\d+/m, `${13 << 20}`),
    );
  };
  const node = await RereadingNode.start({ mode: 'enforce', pods: PODS, prepare });
  const metrics = async (): Promise<string> => (await answerOf({ socketPath: node.socket }, '/metrics')).text;
  await node.agent.until(
    async () => (await metrics()).includes('{reason="unreachable-cache"} 1'),
    'the reason',
  );
  expect(await metrics()).toMatch(/^nodeqos_keep_free_goal_bytes 0$.*^nodeqos_keep_free_actual_bytes 0$/ms);
  expect(await node.ask('status')).toMatch(
    /Kept free: nothing, because most page cache is in cgroups that the agent cannot reclaim from.*; 0 bytes is free now .* warning: most page cache is out of the reach/,
  );
  expect(await node.ask('status')).toMatch(
    /Protection: not in force; .* no memory is kept free because most page cache is in cgroups/,
  );
});

it('protection is not in force while the agent cannot write memory.reclaim', async () => {
  const prepare = (node: RereadingNode): void => {
    withGenerationalLru(node);
    node.files.edit('proc/meminfo', (text) => text.replace(/(?<=^MemFree: +)\d+/m, '1024'));
    for (const file of readdirSync(node.files.path('sys/fs/cgroup'), { recursive: true, encoding: 'utf8' }))
      if (file.endsWith('memory.reclaim')) rmSync(node.files.path(`sys/fs/cgroup/${file}`));
  };
  const node = await RereadingNode.start({
    mode: 'enforce',
    pods: { ...PODS, idle: { used: '6Gi' } },
    prepare,
  });
  await node.agent.says(/let the agent write that file/);
  expect(await node.ask('status')).toMatch(
    /Protection: not in force; .* because the agent's writes to memory.reclaim fail or hang/,
  );
});
