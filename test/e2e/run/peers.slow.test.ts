import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { SECRET_TOKEN } from '#test/fakes/api-server/agent-client.ts';
import { BURSTABLE, RECIPES_POD } from '#test/fakes/node/fixture-node.ts';
import { FakeCriServer } from '#test/fakes/peers/cri-server.ts';
import { KubeletHarness, TOKEN } from '#test/fakes/peers/kubelet-harness.ts';
import { KubeletServer } from '#test/fakes/peers/kubelet-server.ts';
import { type AgentOnNode, beside, FLOUR, onCalmNode, type State } from '../support/agent-on-node.ts';
import { besideApi, FROM_API, PODS, type PodDocument } from '../support/beside-api.ts';
import { Manager } from '../support/manager.ts';

/** What flour-report uses when the node has less than 200 MiB left. */
const SHORT_MIB = 290;
const MIB = 2 ** 20;
const HARD_ONLY = 'eviction: {pressureTransitionPeriod: 0s, thresholds: {hard: {memory.available: 200Mi}}}';
const QOS = 'memoryQos: {throttlingFactor: 0.9, reservationPolicy: TieredReservation}';

function without(name: string): readonly PodDocument[] {
  return PODS.filter(({ metadata }) => metadata.name !== name);
}

const list = (items: readonly PodDocument[]) => ({ kind: 'PodList', apiVersion: 'v1', metadata: {}, items });

/** What a cgroup file of the node reads. */
function reads(on: AgentOnNode, file: string): string {
  return readFileSync(join(on.node.mount, file), 'utf8').trim();
}

const lowOfBurstable = `${BURSTABLE}/memory.low`;
/** Requests of orders and recipes, and of orders alone. */
const BOTH = String(800 * MIB);
const ORDERS_ALONE = String(288 * MIB);

/** A test with a node, and a kubelet that knows the fixture's pods. */
function besideKubelet(
  test: (on: AgentOnNode, kubelet: KubeletServer, scene: KubeletHarness) => Promise<void>,
) {
  return onCalmNode(async (on) => {
    const scene = new KubeletHarness();
    const kubelet = await KubeletServer.start({ serving: scene.serving });
    try {
      kubelet.tokens.add(TOKEN);
      kubelet.pods = list(PODS);
      for (const file of ['token', 'ca.crt'])
        on.node.write(`etc/nodeqos/${file}`, readFileSync(scene.path(file)));
      await test(on, kubelet, scene);
    } finally {
      await kubelet.stop();
      scene.remove();
    }
  });
}

/** Settings for the kubelet of a test. */
const KUBELET_ACCESS = 'kubelet: {tokenFile: /etc/nodeqos/token, caFile: /etc/nodeqos/ca.crt, deadline: 20s}';

function askingKubelet(on: AgentOnNode, kubelet: KubeletServer, ...more: readonly string[]): void {
  on.configure(`pods: {source: "kubelet:https://127.0.0.1:${kubelet.port}"}`, KUBELET_ACCESS, QOS, ...more);
}

describe.concurrent('run with the pods of a kubelet', () => {
  it(
    'plans for a pod that appears, and removes the share of a pod that is gone',
    besideKubelet(async (on, kubelet) => {
      askingKubelet(on, kubelet);
      kubelet.pods = list(without('recipes-0'));
      const agent = await on.started(['--enforce']);
      await agent.until(() => reads(on, lowOfBurstable) === ORDERS_ALONE, 'the sum without recipes');
      kubelet.pods = list(PODS);
      await agent.until(() => reads(on, lowOfBurstable) === BOTH, 'the sum with recipes');
      await agent.until(() => reads(on, `${RECIPES_POD}/memory.low`) === String(512 * MIB), 'its own value');
      kubelet.pods = list(without('recipes-0'));
      rmSync(join(on.node.mount, RECIPES_POD), { recursive: true });
      await agent.until(() => reads(on, lowOfBurstable) === ORDERS_ALONE, 'the sum without recipes again');
    }),
  );

  it(
    'keeps Memory QoS running with the last good list while the kubelet rejects its token, and says so',
    besideKubelet(async (on, kubelet) => {
      askingKubelet(on, kubelet);
      const agent = await on.started(['--enforce']);
      await agent.until(() => reads(on, lowOfBurstable) === BOTH, 'the first values');
      kubelet.tokens.clear();
      await on.state(agent, ({ troubles }) => troubles.join().includes('etc/nodeqos/token'), 'a trouble');
      on.node.writeCgroup(lowOfBurstable, '0\n');
      await agent.until(() => reads(on, lowOfBurstable) === BOTH, 'what somebody changed, again');
      kubelet.tokens.add('another');
      on.node.write('etc/nodeqos/token', 'another\n');
      await on.state(agent, ({ troubles }) => troubles.length === 0, 'no trouble with the new token');
      expect(`${agent.stdout}${agent.stderr}${JSON.stringify(on.records())}`).not.toContain(TOKEN);
    }),
  );

  it(
    'starts while the kubelet does not respond, and continues once it does',
    besideKubelet(async (on, kubelet) => {
      askingKubelet(on, kubelet);
      kubelet.tokens.clear();
      const agent = on.start(['--enforce']);
      await agent.says('etc/nodeqos/token');
      expect(reads(on, lowOfBurstable)).toBe('0');
      kubelet.tokens.add(TOKEN);
      await agent.until(() => reads(on, lowOfBurstable) === BOTH, 'values');
    }),
  );

  it(
    'exits with 77 for a wrong token with --once, as do other commands',
    besideKubelet(async (on, kubelet) => {
      askingKubelet(on, kubelet);
      kubelet.tokens.clear();
      for (const command of [['run', '--once', '--enforce'], ['plan'], ['qos'], ['rank']]) {
        const run = await beside([...command, '--root', on.node.root]);
        expect([command[0], run.status, run.stdout]).toEqual([command[0], 77, '']);
        const sentences = run.stderr
          .split('\n')
          .filter((line) => line !== '' && !/^(\S+Z )?warning: /.test(line));
        expect(sentences).toHaveLength(1);
        expect(sentences[0]).toContain('etc/nodeqos/token');
        expect(run.stderr).not.toContain(TOKEN);
      }
    }),
  );

  it(
    'reads statistics from the kubelet, and evicts based on them',
    besideKubelet(async (on, kubelet) => {
      on.configure(KUBELET_ACCESS, `stats: {source: "kubelet:https://127.0.0.1:${kubelet.port}"}`, HARD_ONLY);
      on.node.evictAsKubelet();
      kubelet.summary = summaryOf(1500);
      const agent = await on.started(['--enforce']);
      await on.state(
        agent,
        ({ signals }) => signals.some(({ signal }) => signal === 'memory.available'),
        'a signal',
      );
      on.kernel.use(FLOUR.leaf, SHORT_MIB);
      kubelet.summary = summaryOf(100);
      const [eviction] = await on.recorded(agent, 'eviction');
      expect(eviction).toMatchObject({
        name: 'flour-report-28841760-kk8dp',
        available: 100 * MIB,
        evictor: 'cgroup',
      });
    }),
  );
});

/** A kubelet's statistics with so much available, of which flour-report uses most. */
function summaryOf(availableMib: number): object {
  const time = new Date().toISOString();
  const memory = { time, availableBytes: availableMib * MIB, workingSetBytes: (2048 - availableMib) * MIB };
  return {
    node: { nodeName: 'mill-1', memory },
    pods: PODS.map(({ metadata }) => ({
      podRef: metadata,
      memory: { time, workingSetBytes: (metadata.name.startsWith('flour') ? 300 : 10) * MIB },
    })),
  };
}

describe.concurrent('run with the pods of an API server', () => {
  it(
    "needs only a kubeconfig under protect, and evicts through the API server at a threshold derived from the node's memory",
    besideApi(async (on, _server, evictions) => {
      on.configure('profile: protect', 'mode: enforce', 'api: {kubeconfig: /etc/nodeqos/kubeconfig}');
      const meminfo = (totalMib: number, availableMib: number): void => {
        const text = readFileSync(on.node.path('proc/meminfo'), 'utf8')
          .replace(/MemTotal:.*/, `MemTotal: ${totalMib * 1024} kB`)
          .replace(/MemAvailable:.*/, `MemAvailable: ${availableMib * 1024} kB`);
        // In place and no shorter, so that the agent never reads half of it.
        writeFileSync(on.node.path('proc/meminfo'), text.padEnd(4096, '\n'), { flag: 'r+' });
      };
      const agent = await on.started(['--node-name', 'mill-1']);
      meminfo(51_200, 40_000);
      const hasMargin = ({ thresholds }: State) =>
        JSON.stringify(thresholds).includes(`"quantity":${1224 * MIB}`);
      const { thresholds } = await on.state(agent, hasMargin, 'the margin of a larger node');
      expect(thresholds.map(({ signal }) => signal)).toEqual([
        'allocatableMemory.available',
        'memory.available',
      ]);
      writeFileSync(join(on.node.mount, FLOUR.pod, 'memory.current'), `${40_000 * MIB}\n`, { flag: 'r+' });
      meminfo(51_200, 40);
      await agent.until(() => evictions.told.length > 0, 'an eviction');
      const [evicting] = await on.recorded(agent, 'evicting');
      expect(evicting).toMatchObject({
        evictor: 'api',
        signal: 'memory.available',
        name: 'flour-report-28841760-kk8dp',
      });
    }),
  );

  it(
    'keeps track of the pods although the server drops the watch and expires its history',
    besideApi(async (on, server) => {
      on.configure(...FROM_API, QOS);
      server.store.remove('pods', 'recipes-0', 'bakery');
      const agent = await on.started(['--enforce', '--node-name', 'mill-1']);
      await agent.until(() => reads(on, lowOfBurstable) === ORDERS_ALONE, 'the sum without recipes');
      const recipes = PODS.find(({ metadata }) => metadata.name === 'recipes-0');
      if (recipes !== undefined) server.store.put('pods', recipes);
      await agent.until(() => reads(on, lowOfBurstable) === BOTH, 'the sum with recipes');
      await server.stop();
      server.store.remove('pods', 'recipes-0', 'bakery');
      server.compact();
      rmSync(join(on.node.mount, RECIPES_POD), { recursive: true });
      await server.start();
      await agent.until(() => reads(on, lowOfBurstable) === ORDERS_ALONE, 'the sum after it came back');
    }),
  );

  it(
    'keeps running if the server is down from the start: not ready, but healthy, and pinging the watchdog',
    besideApi(async (on, server) => {
      on.configure(...FROM_API, QOS);
      await server.stop();
      const manager = new Manager(on.node.path('notify.sock'));
      const agent = on.start(['--enforce', '--node-name', 'mill-1'], {
        NOTIFY_SOCKET: manager.socket,
        WATCHDOG_USEC: '60000000',
      });
      await on.state(agent, ({ agent: { blindTicks } }) => Number(blindTicks) >= 8, 'eight blind ticks');
      const [health, ready] = [await on.ask('/healthz'), await on.ask('/readyz')];
      expect([health.status, ready.status]).toEqual([200, 503]);
      expect(ready.text).toContain('the API server');
      await manager.hears(agent, /^WATCHDOG=1$/, manager.listen().length);
      await server.start();
      await agent.until(() => reads(on, lowOfBurstable) === BOTH, 'values');
    }),
  );

  it.each([
    ['has no other source', 'pods.json'],
    ['reads pod files meanwhile', 'none'],
  ])('logs at its start that it will evict, if the server is still down and it %s', (_, removed) =>
    besideApi(async (on, server) => {
      const eviction = 'eviction: {alongsideKubelet: act, thresholds: {hard: {memory.available: 150Mi}}}';
      on.configure('api: {kubeconfig: /etc/nodeqos/kubeconfig}', eviction);
      on.node.write('pods.json', JSON.stringify(list(PODS)));
      rmSync(on.node.path(removed), { force: true });
      await server.stop();
      const agent = on.start(['--enforce', '--node-name', 'mill-1']);
      await agent.says(/Evictions: .*\n/);
      expect(agent.stdout + agent.stderr).toContain('Evictions: nodeqos evicts pods');
    })(),
  );

  it(
    'evicts through the API server and posts an Event, but evicts no pod whose budget refuses',
    besideApi(async (on, server, evictions) => {
      const act = 'alongsideKubelet: act, availability: kubelet';
      on.configure(...FROM_API, QOS, HARD_ONLY.replace('{', `{${act}, `));
      const name = 'bakery/flour-report-28841760-kk8dp';
      evictions.budgets.push({ name: 'reports', needed: 1, healthy: 1, pods: [name] });
      const agent = await on.started(['--enforce', '--node-name', 'mill-1']);
      on.kernel.use(FLOUR.leaf, SHORT_MIB);
      const [refused] = await on.recorded(agent, 'eviction');
      expect(refused).toMatchObject({ evictor: 'api', outcome: 'refused', controller: null });
      expect(refused).toMatchObject({ namespace: 'bakery', name: 'flour-report-28841760-kk8dp' });
      await agent.until(() => on.records('evicting').length > 1, 'the next one');
      await agent.until(() => evictions.told.length > 0, 'the next one told');
      // The next pod may be evicted at any moment after the refusal, so check which pods were, and not when.
      expect(evictions.told.map(({ pod }) => pod)).not.toContain(name);
      const reasons = () => server.store.all('events').map((event) => event['reason']);
      await agent.until(() => reasons().includes('EvictionRefused'), 'an Event of the refusal');
      expect(server.requests.every(({ user }) => user === 'system:serviceaccount:nodeqos:nodeqos')).toBe(
        true,
      );
      expect(`${agent.stdout}${agent.stderr}`).not.toContain(SECRET_TOKEN);
    }),
  );
});

describe.concurrent('run with the pods of a container runtime', () => {
  it(
    'evicts, through the runtime, a pod that no kubelet started',
    onCalmNode(async (on) => {
      const runtime = await FakeCriServer.started();
      try {
        const uid = '5f0c1a10-0000-4000-8000-000000000004';
        const name = 'flour-report-28841760-kk8dp';
        runtime.pod({ namespace: 'bakery', name, uid, qosClass: 'BestEffort' }, { name: 'report' });
        on.configure(`pods: {source: "cri:${runtime.socket}"}`, QOS, HARD_ONLY);
        const agent = await on.started(['--enforce']);
        on.kernel.use(FLOUR.leaf, SHORT_MIB);
        await agent.until(() => runtime.asked.some((call) => call.startsWith('StopPodSandbox')), 'the end');
        const [evicting] = await on.recorded(agent, 'evicting');
        expect(evicting).toMatchObject({ evictor: 'cri', name });
        expect(runtime.asked.filter((call) => call.startsWith('StopContainer'))).toHaveLength(1);
        on.node.writeCgroup(`${FLOUR.pod}/cgroup.kill`, '1');
        await agent.until(
          () => runtime.asked.some((call) => call.startsWith('RemovePodSandbox')),
          'the removal',
        );
      } finally {
        runtime.remove();
      }
    }),
  );
});
