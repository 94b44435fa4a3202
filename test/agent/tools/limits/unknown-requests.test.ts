import { describe, expect, it, onTestFinished } from 'vitest';
import { ClusterNode, MIB } from '#test/fakes/node/cluster-node.ts';
import { FakeCriServer } from '#test/fakes/peers/cri-server.ts';

const OF_KUBELET = { 'kubernetes.io/config.source': 'api' };
const QOS = 'memoryQos: {throttlingFactor: 0.5, reservationPolicy: TieredReservation, swap: LimitedSwap}';
const TIER = 'kubepods.slice/kubepods-burstable.slice';
const WEB = `${TIER}/kubepods-burstable-podb1.slice`;
const REMEDY = /are left as they are; set api\.kubeconfig/;

/** A Burstable pod that requests 90Mi of its limit of 100Mi, and a Guaranteed one of 200Mi, in a runtime and in the node's pod list. */
async function startNode(annotations: Record<string, string> = OF_KUBELET) {
  const runtime = await FakeCriServer.started();
  onTestFinished(() => {
    runtime.remove();
  });
  const pod = (name: string, uid: string, requestMib: number, limitMib: number) => {
    const qosClass = requestMib === limitMib ? 'Guaranteed' : 'Burstable';
    const sandbox = runtime.pod({ name, namespace: 'default', uid, qosClass, annotations });
    const id = runtime.container(sandbox, {
      name: 'app',
      memoryLimitBytes: limitMib * MIB,
      cpuQuota: 100_000,
    });
    const resources = {
      requests: { cpu: '1', memory: `${requestMib}Mi` },
      limits: { cpu: '1', memory: `${limitMib}Mi` },
    };
    const status = { containerStatuses: [{ name: 'app', containerID: `containerd://${id}` }] };
    const spec = { containers: [{ name: 'app', resources }] };
    return { id, document: { apiVersion: 'v1', kind: 'Pod', metadata: { name, uid }, spec, status } };
  };
  const [web, db] = [pod('web', 'b1', 90, 100), pod('db', 'd1', 200, 200)];
  const node = await ClusterNode.start([web.document, db.document]);
  const container = `${WEB}/cri-containerd-${web.id}.scope`;
  node.write(`sys/fs/cgroup/${container}/memory.swap.max`, 'max\n');
  const valuesMib = () => {
    const files = [
      `${container}/memory.high`,
      `${container}/memory.low`,
      `${WEB}/memory.low`,
      `${TIER}/memory.low`,
    ];
    const [high, ...lows] = files.map((file) => Number(node.readCgroup(file)) / MIB);
    const swap = node.readCgroup(`${container}/memory.swap.max`);
    return { high, lows, swap, rootMin: Number(node.readCgroup('kubepods.slice/memory.min')) / MIB };
  };
  return { node, valuesMib, source: `pods: {source: "cri:${runtime.socket}"}` };
}

describe.each([
  ['apply', ['apply']],
  ['the agent', ['run', '--once', '--enforce']],
])('%s with pods from the runtime', (_name, command) => {
  it('writes no value that depends on an unknown request, protects the known ones, and names the remedy', async () => {
    const { node, valuesMib, source } = await startNode();
    node.configure(QOS, source);
    const { stdout, stderr } = await node.run(...command);
    expect(valuesMib()).toEqual({ high: Number.NaN, lows: [0, 0, 0], swap: 'max', rootMin: 200 });
    expect(stdout + stderr).toMatch(REMEDY);
  });

  it('keeps the values and sums that were written while the requests were known', async () => {
    const { node, valuesMib, source } = await startNode();
    node.configure(QOS);
    await node.run(...command);
    const right = { high: 95, lows: [90, 90, 90], swap: '0', rootMin: 290 };
    expect(valuesMib()).toEqual(right);
    node.configure(QOS, source);
    await node.run(...command);
    expect(valuesMib()).toEqual(right);
  });

  it('treats the request of a pod that no kubelet created as 0', async () => {
    const { node, valuesMib, source } = await startNode({});
    node.configure(QOS, source);
    const { stdout, stderr } = await node.run(...command);
    expect(valuesMib()).toMatchObject({ high: 50, lows: [0, 0, 0], rootMin: 200 });
    expect(stdout + stderr).not.toMatch(REMEDY);
  });
});

/** A Guaranteed pod with containers of 300Mi and 40Mi, and 24Mi of overhead. The larger container is between two restarts. */
async function restartingPod() {
  const runtime = await FakeCriServer.started();
  onTestFinished(() => {
    runtime.remove();
  });
  const metadata = { name: 'queue', namespace: 'default', uid: 'c1' };
  const sandbox = runtime.pod({ ...metadata, qosClass: 'Guaranteed', annotations: OF_KUBELET });
  const parts = Object.entries({ broker: 300, exporter: 40 }).map(([name, mib]) => ({
    name,
    id: runtime.container(sandbox, { name, memoryLimitBytes: mib * MIB, cpuQuota: 100_000 }),
    resources: { limits: { cpu: '1', memory: `${mib}Mi` } },
  }));
  const spec = {
    containers: parts.map(({ name, resources }) => ({ name, resources })),
    overhead: { memory: '24Mi' },
  };
  const status = {
    containerStatuses: parts.map(({ name, id }) => ({ name, containerID: `containerd://${id}` })),
  };
  const node = await ClusterNode.start([{ apiVersion: 'v1', kind: 'Pod', metadata, spec, status }]);
  runtime.exit(parts[0].id);
  const cgroup = 'kubepods.slice/kubepods-podc1.slice';
  const mib = (file: string) =>
    [cgroup, 'kubepods.slice'].map((one) => Number(node.readCgroup(`${one}/${file}`)) / MIB);
  return { node, cgroup, mib, source: `pods: {source: "cri:${runtime.socket}"}` };
}

describe.each([
  ['apply', ['apply']],
  ['the agent', ['run', '--once', '--enforce']],
])('%s with a Guaranteed pod of which the runtime shows only a part', (_name, command) => {
  const TIERED = 'memoryQos: {reservationPolicy: TieredReservation}';

  it('protects its whole request, and a capture plans the same', async () => {
    const { node, mib, source } = await restartingPod();
    node.configure(TIERED, source);
    const { stdout, stderr } = await node.run(...command);
    expect(mib('memory.min')).toEqual([364, 364]);
    expect(stdout + stderr).not.toMatch(/left as|well above/);
    await node.run('capture', `${node.root}.tar.gz`);
    expect((await node.inputs.document(['plan', '--root', `${node.root}.tar.gz`])).summary.write).toBe(0);
  });

  it('protects its whole request under the profile protect too', async () => {
    const { node, mib, source } = await restartingPod();
    node.configure('profile: protect', source);
    await node.run(...command);
    expect(mib('memory.low')[0]).toBe(364);
  });

  it("lowers nothing if the request cannot be inferred from the pod's memory.max", async () => {
    const { node, cgroup, mib, source } = await restartingPod();
    node.configure(TIERED);
    await node.run(...command);
    node.write(`sys/fs/cgroup/${cgroup}/memory.max`, 'max\n');
    node.configure(TIERED, source);
    await node.run(...command);
    expect(mib('memory.min')).toEqual([364, 364]);
  });
});

it('plan lists the values that it leaves unchanged for unknown requests, also from a capture, and doctor reports them', async () => {
  const { node, source } = await startNode();
  node.configure(QOS, source);
  const archive = `${node.root}.tar.gz`;
  await node.run('capture', archive);
  for (const root of [node.root, archive]) {
    const { entries } = await node.inputs.document(['plan', '--root', root]);
    const left = entries.filter(({ needsRequest }) => needsRequest);
    expect(
      left.map(({ pod, container, file, action }) => [pod, container, file, action].join(' ')).sort(),
    ).toEqual([
      'web  memory.high keep',
      'web  memory.low keep',
      'web app memory.high keep',
      'web app memory.low keep',
      'web app memory.swap.max keep',
    ]);
  }
  expect((await node.run('plan')).stdout).toMatch(
    /app +high +max +left as it is, since the request is not known/,
  );
  const { checks } = JSON.parse((await node.run('doctor', '-o', 'json')).stdout);
  expect(checks.find(({ id }) => id === 'plan-values-left')).toMatchObject({
    state: 'warning',
    remedy: expect.stringContaining('api.kubeconfig'),
  });
});

it('plan skips no value, and does not warn, if none depends on a request', async () => {
  const { node, source } = await startNode();
  node.configure(source);
  const { stdout, stderr } = await node.run('plan');
  expect(stdout + stderr).not.toMatch(/left as/);
});

it('doctor gives the same warnings about a plan as apply', async () => {
  const { node } = await startNode();
  node.configure(QOS);
  const { checks } = JSON.parse((await node.run('doctor', '-o', 'json')).stdout);
  const ofDoctor = checks
    .filter(({ id }) => id.startsWith('plan'))
    .map(({ found, remedy }) => `${found}; ${remedy}`);
  const { warnings } = JSON.parse((await node.run('apply', '-o', 'json')).stdout);
  expect(warnings.map(({ code }) => code)).toContain('min-equals-limit');
  expect(ofDoctor).toEqual(warnings.map(({ message }) => message));
});
