// The reference's three pools, with the real DaemonSet controller and scheduler.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { poolsExample } from '../docs/rollout.ts';
import { isReady } from '../kubelet/objects.ts';
import { type Agent, answerTo, evictionOf, joinStandIns } from './agent-pods.ts';
import { ControlPlane } from './control-plane.ts';
import { CHART, helm, lacksHelm } from './helm.ts';
import { until } from './until.ts';

const PODS = '/api/v1/namespaces/nodeqos/pods';
const LABEL = 'karpenter.sh/nodepool';
const NODES = {
  'ci-1': { [LABEL]: 'ci' },
  'ci-2': { [LABEL]: 'ci' },
  gpu: { [LABEL]: 'gpu' },
  'pg-1': { [LABEL]: 'pg' },
  'pg-2': { [LABEL]: 'pg-large' },
  'small-1': { [LABEL]: 'small' },
  'small-2': { [LABEL]: 'small' },
  'small-3': { [LABEL]: 'small' },
  unlabelled: {},
};

describe.skipIf(lacksHelm())('pools in the chart', () => {
  let plane: ControlPlane;
  beforeAll(async () => {
    plane = await ControlPlane.startWhole();
  });
  afterAll(() => plane.stop());

  /** No Node can run the hook's Job. */
  function deploy(values: object, option = '--no-hooks'): Promise<string> {
    const file = join(plane.folder, 'values.yaml');
    writeFileSync(file, JSON.stringify(values));
    const options = ['-n', 'nodeqos', '--create-namespace', '-f', file, option];
    return helm(plane.folder, 'upgrade', '--install', 'nodeqos', CHART, ...options);
  }

  /** Waits until every DaemonSet has rolled out, and each node has exactly one agent. Returns the agents by node. */
  async function settledAgents(
    hasMoved: (agents: Record<string, Agent>) => boolean = () => true,
  ): Promise<Record<string, Agent>> {
    let agents: Record<string, Agent> = {};
    await plane.kubectl('-n', 'nodeqos', 'rollout', 'status', 'daemonset');
    await until('each node has one agent', async () => {
      const pods = await plane.api.list<Agent>(PODS);
      const running = pods.filter((pod) => isReady(pod) && pod.metadata.deletionTimestamp === undefined);
      agents = Object.fromEntries(running.map((pod) => [pod.spec.nodeName, pod]));
      const count = Object.keys(NODES).length;
      return pods.length === count && Object.keys(agents).length === count && hasMoved(agents);
    });
    return agents;
  }

  /** The most nodes that were without a ready agent at once during a change. */
  async function mostUnavailableDuring(change: () => Promise<unknown>): Promise<number> {
    const { metadata } = await plane.api.send<{ metadata: { resourceVersion: string } }>('GET', PODS);
    const input = await plane.api.open('GET', `${PODS}?watch=1&resourceVersion=${metadata.resourceVersion}`);
    let [unavailable, most] = [0, 0];
    createInterface({ input })
      .on('error', () => undefined)
      .on('line', (line) => {
        const { type, object } = JSON.parse(line);
        if (type === 'DELETED') most = Math.max(most, ++unavailable);
        else if (isReady(object) && object.metadata.deletionTimestamp === undefined) unavailable--;
      });
    await change();
    input.destroy();
    return most;
  }

  async function expectPermissions(agents: Record<string, Agent>): Promise<void> {
    const { api } = plane;
    for (const nodeName of ['ci-1', 'ci-2', 'pg-1', 'small-1'])
      await api.send('POST', '/api/v1/namespaces/default/pods', {
        metadata: { name: nodeName },
        spec: { nodeName, containers: [{ name: 'main', image: 'none' }] },
      });
    const answers = async (from: string, to: string) => {
      const { spec } = await api.send<{ spec: { taints: object[] } }>('GET', `/api/v1/nodes/${to}`);
      const taints = [...spec.taints, { key: 'nodeqos.dev/memory-pressure', effect: 'NoSchedule' }];
      const event = {
        metadata: { name: 'new' },
        involvedObject: { kind: 'Node', name: to },
        source: { component: 'nodeqos', host: to },
      };
      return {
        eviction: await answerTo(api, agents[from], evictionOf(to)),
        taint: await answerTo(api, agents[from], ['PATCH', `/api/v1/nodes/${to}`, { spec: { taints } }]),
        event: await answerTo(api, agents[from], ['POST', '/api/v1/namespaces/default/events', event]),
      };
    };
    const denied = (reason: string) => expect.stringMatching(new RegExp(`^403 .*${reason}`));
    const noRole = denied('cannot (create|patch) resource');
    const elsewhere = {
      eviction: denied('only the pods of its own node'),
      taint: denied('only its own Node'),
      event: denied('only its own Events'),
    };
    // The server loads policies in the background.
    await expect.poll(() => answers('ci-1', 'small-1'), { timeout: 60_000 }).toEqual(elsewhere);
    expect(await answers('ci-1', 'ci-2')).toEqual(elsewhere);
    expect(await answers('ci-1', 'ci-1')).toEqual({
      eviction: 'allowed',
      taint: 'allowed',
      event: 'allowed',
    });
    expect(await answers('pg-1', 'pg-1')).toEqual({ eviction: noRole, taint: noRole, event: 'allowed' });
    expect(await answers('pg-1', 'ci-1')).toMatchObject({ event: elsewhere.event });
    expect(await answers('small-1', 'small-1')).toEqual({ eviction: noRole, taint: noRole, event: noRole });
    expect(await answers('gpu', 'small-1')).toEqual({ eviction: noRole, taint: noRole, event: noRole });
  }

  it('get only their own permissions, and a change replaces only the agents that it concerns', async () => {
    await joinStandIns(plane.api, NODES);
    const values = parse(poolsExample());
    const { pools } = values;
    await deploy(values);
    let agents = await settledAgents();
    /** The nodes that have a new agent after the change, with its DaemonSet. */
    const replacedBy = async (change: () => Promise<unknown>, moved?: string) => {
      const before = agents;
      const isNew = (name: string, now = agents) => now[name].metadata.uid !== before[name].metadata.uid;
      await change();
      agents = await settledAgents((now) => moved === undefined || isNew(moved, now));
      const names = Object.keys(NODES).filter((name) => isNew(name));
      return names.map((name) => `${name} ${agents[name].spec.serviceAccountName}`);
    };
    const upgrade = () => deploy(values);
    const SMALL = ['small-1', 'small-2', 'small-3'].map((name) => `${name} nodeqos-small`);

    expect(Object.keys(NODES).map((name) => agents[name].spec.serviceAccountName)).toEqual(
      ['-ci', '-ci', '', '-postgres', '-postgres', '-small', '-small', '-small', ''].map(
        (end) => `nodeqos${end}`,
      ),
    );
    await expectPermissions(agents);

    pools.ci.config.memoryQos.keepFree = '1Gi';
    expect(await replacedBy(upgrade)).toEqual(['ci-1 nodeqos-ci', 'ci-2 nodeqos-ci']);

    pools.small.mode = 'enforce';
    expect(await mostUnavailableDuring(async () => expect(await replacedBy(upgrade)).toEqual(SMALL))).toBe(1);

    pools.small.reset = true;
    expect(await replacedBy(upgrade)).toEqual(SMALL);
    const resetting = Object.keys(NODES).filter((name) => agents[name].spec.initContainers !== undefined);
    expect(resetting).toEqual(['small-1', 'small-2', 'small-3']);

    const relabel = () => plane.kubectl('label', '--overwrite', 'node', 'ci-2', `${LABEL}=pg`);
    expect(await replacedBy(relabel, 'ci-2')).toEqual(['ci-2 nodeqos-postgres']);

    pools.gpu = { mode: 'enforce' };
    expect(await replacedBy(upgrade, 'gpu')).toEqual(['gpu nodeqos-gpu', 'unlabelled nodeqos']);

    delete pools.ci;
    expect(await replacedBy(upgrade, 'ci-1')).toEqual(['ci-1 nodeqos', 'unlabelled nodeqos']);

    // No pool inherits the mode by now.
    values.mode = 'enforce';
    expect(await replacedBy(upgrade)).toEqual(['ci-1 nodeqos', 'unlabelled nodeqos']);
    await helm(plane.folder, 'uninstall', 'nodeqos', '-n', 'nodeqos', '--no-hooks');
    const kinds = 'daemonsets,clusterroles,clusterrolebindings,validatingadmissionpolicies';
    expect((await plane.kubectl('get', kinds, '-A', '-o', 'name')).stdout).not.toContain('nodeqos');
  });

  it('have their own paragraphs in the notes, where each piece of advice appears once', async () => {
    const pools = {
      a: { mode: 'enforce' },
      b: { mode: 'enforce', evict: { enabled: true } },
      c: { reset: true },
    };
    const notes = await deploy({ poolLabel: 'pool', pools }, '--dry-run=client');

    expect(notes).toMatch(
      /Outside the pools, .* in dry-run.*pool a, .* acts:.*Evictions +left to.*pool b, .*Evictions +before.*pool c, each node restores.*daemonset\/nodeqos-c\n.*get daemonsets/s,
    );
    expect(notes.match(/The recommended values|To restore the originals/g)).toHaveLength(2);
  });

  it("run the hook in just the upgrades after which a node's agent may be unable to remove a taint", async () => {
    const evicting = { mode: 'enforce', evict: { enabled: true } };
    const pools = { a: { ...evicting, values: ['a', 'b'] }, c: { ...evicting, conditions: true }, d: {} };
    const runsHook = async (change: object, top: object = {}) =>
      (
        await deploy({ poolLabel: 'pool', pools: { ...pools, ...change }, ...top }, '--dry-run=server')
      ).includes('post-upgrade');
    await deploy({ poolLabel: 'pool', pools });

    expect({
      'nothing changes': await runsHook({}),
      'another pool is reset': await runsHook({ d: { reset: true } }),
      'a pool gains nodes': await runsHook({ a: { ...evicting, values: ['a', 'b', 'e'] } }),
      'nodes go to another pool that may taint': await runsHook({ a: evicting, b: evicting }),
      'the other nodes take over, and may taint': await runsHook(
        { a: undefined, d: { mode: 'dry-run' } },
        evicting,
      ),
    }).toSatisfy((results) => Object.values(results).every((runs) => runs === false));
    expect({
      'a pool is reset': await runsHook({ a: { ...pools.a, reset: true } }),
      'a pool stops evicting': await runsHook({ a: { ...pools.a, evict: { enabled: false } } }),
      'a pool loses its conditions': await runsHook({ c: evicting }),
      'a pool loses nodes': await runsHook({ a: evicting }),
      'nodes go to a pool in dry-run': await runsHook({ a: evicting, d: { values: ['b'] } }),
      'a pool is removed': await runsHook({ c: undefined }),
      'all pools are removed': await runsHook({}, { pools: {} }),
      'the label changes': await runsHook({}, { poolLabel: 'other' }),
      'every node is reset': await runsHook({}, { reset: true }),
    }).toSatisfy((results) => Object.values(results).every((runs) => runs === true));
  });
});
