// The taint that keeps room free, with a real scheduler. The tests play the kubelet's part: they start agents and run Helm's hook.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import { IS_FULL, sized } from '../tools/sizes.ts';
import { Cluster } from './cluster.ts';
import { CHART, helm, lacksHelm, releasedChart } from './helm.ts';
import { makeReady, RoomNode } from './room-node.ts';
import { until } from './until.ts';

const NAMESPACE = '/api/v1/namespaces/nodeqos';
/** The commit of 0.9.0, the last release without this taint. */
const RELEASED = 'b5df860d6380957c6b3e19300716ccbf96f977ed';
/** The commit of 0.10.0, the last release in which only `protect` taints. */
const BEFORE_DEFAULT_TAINT = 'c005c7f80a784f2048bcccdcdc2afbf8e00376dc';
const SHORT = { eviction: { pressureTransitionPeriod: '8s' } };

let cluster: Cluster;

beforeAll(async () => {
  cluster = await Cluster.startWhole();
  const { api } = cluster.plane;
  await api.send('POST', '/apis/scheduling.k8s.io/v1/priorityclasses', {
    metadata: { name: 'important' },
    value: 1000,
  });
  for (const name of ['spare-1', 'spare-2']) {
    await api.send('POST', '/api/v1/nodes', { metadata: { name } });
    await makeReady(api, name);
  }
});
afterAll(() => cluster.stop());

async function tokenOf(account: string, spec: object = {}): Promise<string> {
  const path = `${NAMESPACE}/serviceaccounts/${account}/token`;
  return (await cluster.plane.api.send<{ status: { token: string } }>('POST', path, { spec })).status.token;
}

/** Gives the node the configuration and the token that a pod of this DaemonSet would get now. */
async function configure(node: RoomNode, settings: object = {}, daemonSet = 'nodeqos'): Promise<void> {
  const { api } = cluster.plane;
  const { spec } = await api.send<{ spec: object }>(
    'GET',
    `/apis/apps/v1/namespaces/nodeqos/daemonsets/${daemonSet}`,
  );
  const [, name = ''] = /"configMap":\{"name":"(.*?)"/.exec(JSON.stringify(spec)) ?? [];
  const { data } = await api.send<{ data: Record<string, string> }>('GET', `${NAMESPACE}/configmaps/${name}`);
  const token = await tokenOf(daemonSet, {
    boundObjectRef: { apiVersion: 'v1', kind: 'Node', name: node.name },
  });
  node.configure(settings, { dropIns: { '50-enforce.yaml': '{}', '80-own.yaml': '{}', ...data }, token });
}

async function started(settings: object = {}, daemonSet?: string): Promise<RoomNode> {
  const node = new RoomNode(cluster);
  onTestFailed(() => {
    console.error(node.log);
  });
  onTestFinished(() => node.leave());
  await node.prepare();
  await configure(node, settings, daemonSet);
  await node.startAgent();
  return node;
}

async function tainted(settings: object = {}, daemonSet?: string): Promise<RoomNode> {
  const node = await started(settings, daemonSet);
  await node.peak();
  await node.untilTainted();
  await until('the log has the taint', () => node.log.includes('the Node is tainted'));
  return node;
}

async function output(...args: readonly string[]): Promise<string> {
  const command = new RunningNodeqos(args);
  expect([await command.ended, command.stderr]).toMatchObject([{ code: 0 }, expect.anything()]);
  return command.stdout;
}

describe.skipIf(lacksHelm())('under the chart, the taint that is set when making room', () => {
  const run = (...args: readonly string[]) => helm(cluster.plane.folder, ...args, '-n', 'nodeqos');
  const upgrade = (values: string) => run('upgrade', 'nodeqos', CHART, '--reuse-values', '--set', values);

  /** Runs the hook's command with the hook's account. Fails if Helm starts no hook. */
  async function withHook(release: Promise<string>): Promise<void> {
    const { plane } = cluster;
    const path = `${NAMESPACE}/pods?labelSelector=job-name=nodeqos-unmark&fieldSelector=status.phase=Pending`;
    const pods = () => plane.api.list<{ metadata: { name: string } }>(path);
    const hook = async (): Promise<void> => {
      await until('the hook has a pod', async () => (await pods()).length > 0);
      const kubeconfig = join(plane.folder, 'unmark-kubeconfig');
      writeFileSync(kubeconfig, plane.kubeconfig({ token: await tokenOf('nodeqos-unmark') }));
      await output('unmark', '--api-kubeconfig', kubeconfig);
      for (const { metadata } of await pods())
        await plane.api.send('PATCH', `${NAMESPACE}/pods/${metadata.name}/status`, {
          status: { phase: 'Succeeded' },
        });
    };
    await Promise.all([release, hook()]);
  }

  beforeAll(async () => {
    await run('install', 'nodeqos', CHART, '--create-namespace', '--set', 'profile=protect');
    await upgrade('mode=enforce');
  });

  // A starved server can take longer than the eviction waits, so only the full size counts the replacements.
  it.each(Array.from({ length: sized(1, 20) }, (_, at) => at + 1))(
    'keeps a replacement pod off the node, run %i',
    async () => {
      const node = await tainted();
      if (IS_FULL) expect(await node.nodeOfReplacement()).toMatch(/^spare-/);
      await until('the patch is in the audit log', () => node.requests('patch nodes').length > 0);
      expect(node.requests('patch nodes')).toMatchObject([{ status: 200 }]);
    },
  );

  it('is necessary: if the agent may not taint, the replacement returns to the node, and the agent warns once and stays healthy', async () => {
    const { api } = cluster.plane;
    const role = '/apis/rbac.authorization.k8s.io/v1/clusterroles/nodeqos-node-tainter';
    const { rules } = await api.send<{ rules: object }>('GET', role);
    await api.send('PATCH', role, { rules: [] });
    onTestFinished(() => api.send('PATCH', role, { rules }));
    const node = await started();
    await node.peak();
    expect(await node.nodeOfReplacement()).toBe(node.name);
    await until('it has tried again', () => node.requests('patch nodes').length > 1);
    expect(node.log.match(/may not taint/g)).toHaveLength(1);
    for (const route of ['/healthz', '/readyz']) expect(await node.ask(route)).toMatchObject({ status: 200 });
    expect((await node.ask('/metrics'))?.text).not.toContain('nodeqos_trouble{part="node"} 1');
  });

  it("expires although a budget keeps refusing, and leaves others' taints alone", async () => {
    const { api } = cluster.plane;
    const node = await started({ eviction: { ...SHORT.eviction, backOff: '1s' } });
    const budgets = `/apis/policy/v1/namespaces/${node.name}/poddisruptionbudgets`;
    const spec = { minAvailable: 1, selector: { matchLabels: { app: 'batch' } } };
    await api.send('POST', budgets, { metadata: { name: 'batch' }, spec });
    const taints = [{ key: 'team', effect: 'PreferNoSchedule' }];
    await api.send('PATCH', `/api/v1/nodes/${node.name}`, { spec: { taints } });
    await node.peak();
    await node.untilTainted();
    await node.untilTainted(false);
    const asked = node.requests('create pods/eviction').length;
    await until('the pod is asked again', () => node.requests('create pods/eviction').length > asked);
    expect(await api.send('GET', `/api/v1/nodes/${node.name}`)).toMatchObject({ spec: { taints } });
    await api.send('DELETE', budgets);
    await node.untilTainted();
  });

  it('survives SIGKILL and a restart, and without its state directory is reported in dry-run and removed in enforce mode', async () => {
    const node = await tainted();
    await until('the eviction is over', () => node.records('eviction').length > 0);
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      await node.stopAgent(signal);
      const count = node.records('taint').length;
      await node.startAgent();
      await until('the new agent has the taint', () => node.records('taint').length > count);
      expect(node.records('taint').at(-1)).toMatchObject({ until: node.records('taint')[0]?.['until'] });
      expect(await node.isTainted()).toBe(true);
    }
    const status = [
      'status',
      '--root',
      node.tree.root,
      '--node-name',
      node.name,
      '--listen',
      `unix:${node.socket}`,
    ];
    await until('status has the taint', async () =>
      /tainted.*until\s+20.*batch.*db/s.test(await output(...status)),
    );

    await node.stopAgent('SIGKILL');
    node.removeState();
    await configure(node, { mode: 'dry-run' });
    await node.startAgent();
    const command = `kubectl taint node ${node.name} nodeqos.dev/memory-pressure-`;
    await until('the log names the command', () => node.log.includes(command));
    expect(await node.isTainted()).toBe(true);
    await configure(node);
    await node.untilTainted(false);
  });

  it.runIf(IS_FULL)('is removed after an outage of the API server that lasted past its expiry', async () => {
    const node = await tainted(SHORT);
    await cluster.plane.whileDown(() =>
      until('the removal has failed', () => node.log.includes('still has the taints')),
    );
    await node.untilTainted(false);
  });

  it.each(
    sized(
      [{ eviction: { evictor: 'dry' } }],
      [{ eviction: { evictor: 'dry' } }, { mode: 'dry-run' }, { api: { taints: false } }],
    ),
  )('is removed at a reload with %j', async (settings) => {
    const node = await tainted();
    await configure(node, settings);
    await node.untilTainted(false);
  });

  it.runIf(IS_FULL)('is removed when it is turned off, even if its agent was killed', async () => {
    const node = await tainted();
    await node.stopAgent('SIGKILL');
    await upgrade('config.api.taints=false');
    await configure(node);
    await node.startAgent();
    await node.untilTainted(false);
    await run('upgrade', 'nodeqos', CHART, '--set', 'profile=protect,mode=enforce');
  });

  it('is removed by every way of returning to dry-run, and by uninstalling, even if its agent was killed', async () => {
    const node = await tainted();
    const goesWith = async (change: () => Promise<string>): Promise<void> => {
      await node.stopAgent('SIGKILL');
      await withHook(change());
      expect(await node.isTainted()).toBe(false);
    };
    const enforce = async (values: string, daemonSet: string): Promise<void> => {
      await upgrade(values);
      await configure(node, {}, daemonSet);
      await node.startAgent();
      await node.untilTainted();
    };
    await until('the eviction is over', () => node.records('eviction').length > 0);
    await goesWith(() => upgrade('mode=dry-run'));
    await enforce('mode=enforce', 'nodeqos');
    await goesWith(() => upgrade('mode=dry-run,enforceOn.label=name,enforceOn.values={spare-1}'));
    await enforce(`enforceOn.values={spare-1,${node.name}}`, 'nodeqos-enforce');
    await goesWith(() => upgrade('enforceOn.values={spare-1}'));
    await enforce('mode=enforce', 'nodeqos');
    await goesWith(() => run('uninstall', 'nodeqos'));
  });

  it('is set in the default profile too, after an upgrade from 0.10.0 that reuses its values', async () => {
    const released = releasedChart(BEFORE_DEFAULT_TAINT, mkdtempSync(join(cluster.plane.folder, 'chart-')));
    await run('install', 'nodeqos', released, '--set', 'mode=enforce,evict.enabled=true');
    await run('upgrade', 'nodeqos', CHART, '--reuse-values');
    const node = await tainted();
    await until('the patch is in the audit log', () => node.requests('patch nodes').length > 0);
    const [[patch], [eviction]] = [node.requests('patch nodes'), node.requests('create pods/eviction')];
    expect([patch?.status, eviction?.status]).toEqual([200, 201]);
    if (IS_FULL) expect(await node.nodeOfReplacement()).toMatch(/^spare-/);
    await until('the audit log has the taint', () => node.records('taint').length > 0);
    const pod = `${node.name}/${eviction?.name}`;
    expect(node.records('taint')[0]).toMatchObject({ outcome: 'set', pod, cause: pod });
    await node.stopAgent('SIGKILL');
    await withHook(run('uninstall', 'nodeqos'));
    expect(await node.isTainted()).toBe(false);
  });

  it.runIf(IS_FULL)('is set after an upgrade from 0.9.0 that reuses its values', async () => {
    const released = releasedChart(RELEASED, cluster.plane.folder);
    await run('install', 'nodeqos', released, '--set', 'profile=protect,mode=enforce');
    await run('upgrade', 'nodeqos', CHART, '--reuse-values');
    const node = await tainted();
    expect(await node.nodeOfReplacement()).toMatch(/^spare-/);
    await node.stopAgent('SIGKILL');
    await withHook(run('uninstall', 'nodeqos'));
    expect(await node.isTainted()).toBe(false);
  });
});

it('under overlays/protect, the taint is removed when overlays/reset replaces the agent', async () => {
  await cluster.install('protect');
  const node = await tainted();
  await cluster.plane.kubectl('apply', '-k', 'systemd/kustomize/overlays/reset', '--openapi-patch=false');
  await node.stopAgent('SIGTERM');
  expect(await node.isTainted()).toBe(false);
});
