import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { podWarnings } from '#agent/decide/pods/pods-of-node.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Pod, PodSnapshot } from '#agent/model/pod.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { type CriClient, criClient } from '#agent/peers/cri/cri-client.ts';
import { criPods } from '#agent/peers/cri/cri-pods.ts';
import type { Clock, PodSource, PodUpdate, SourcedSnapshot } from '#agent/ports.ts';
import { formatQuantity } from '#config/numbers/quantity.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';
import { FakeCriServer } from '#test/fakes/peers/cri-server.ts';

const never = new AbortController().signal;
const MIB = 1 << 20;

let server: FakeCriServer;
let client: CriClient;
let nowMs = 0;
/** The time of the caches is moved by hand; deadlines are real. */
const clock: Clock = { ...systemClock, nowMs: () => nowMs };

beforeEach(async () => {
  nowMs = 0;
  server = await FakeCriServer.started();
  client = criClient({ socket: server.socket, access: { deadlineMs: 60_000 }, clock });
});

afterEach(() => {
  client.close();
  server.remove();
});

function source(...manifests: readonly Pod[]): PodSource<SourcedSnapshot> {
  const read = (): PodSnapshot => ({ pods: manifests, warnings: [] });
  return criPods({ client, ...(manifests.length > 0 && { manifests: read }), everyMs: 20, clock });
}

async function pods(...manifests: readonly Pod[]): Promise<readonly Pod[]> {
  return (await source(...manifests).list(never)).pods;
}

function staticPod(name: string, ...containers: readonly string[]): Pod {
  const metadata = { namespace: 'kube-system', annotations: { 'kubernetes.io/config.source': 'file' } };
  const spec = { priority: 5, containers: containers.map((container) => ({ name: container })) };
  return podOf({ name, metadata, spec });
}

const OF_KUBELET = { 'kubernetes.io/config.source': 'api' };
const OF_FILE = { 'kubernetes.io/config.source': 'file', 'kubernetes.io/config.hash': 'f00d' };

describe('a pod read from the container runtime', () => {
  it('has its names, labels, QoS class, grace period, IDs and limits, and no priority', async () => {
    const sandbox = server.pod({
      ...{ name: 'cart', uid: '7a-1', qosClass: 'Burstable', hostNetwork: true },
      labels: { app: 'cart' },
    });
    const annotations = { 'io.kubernetes.pod.terminationGracePeriod': '45' };
    const app = server.container(sandbox, { name: 'app', memoryLimitBytes: 64 * MIB, annotations });
    const [pod] = await pods();
    expect(pod).toMatchObject({
      ...{ namespace: 'shop', name: 'cart', uid: '7a-1', cgroupUid: '7a-1', phase: 'Running' },
      ...{ reportedQosClass: 'Burstable', hostNetwork: true, isStatic: false, isMirror: false },
      ...{ terminationGracePeriodSeconds: 45, labels: new Map([['app', 'cart']]) },
      containers: [{ name: 'app', type: 'regular', containerId: { runtime: 'containerd', id: app } }],
    });
    expect(amounts(pod)).toEqual({ limits: { memory: '67108864' }, requests: { memory: '0' } });
    expect(pod).not.toHaveProperty('priority');
    expect(pod).not.toHaveProperty('mayBeCritical');
  });

  it('keeps the nodeqos.dev/ annotations of its sandbox, and no others', async () => {
    const annotations = { 'nodeqos.dev/evict': 'first', 'example.com/note': 'private' };
    server.pod({ name: 'cart', uid: '7a-1', qosClass: 'Burstable', annotations });
    expect((await pods())[0]?.annotations).toEqual(new Map([['nodeqos.dev/evict', 'first']]));
  });

  it('has requests equal to its limits if it is Guaranteed', async () => {
    server.pod(
      { name: 'till', uid: '7a-2', qosClass: 'Guaranteed' },
      { name: 'app', memoryLimitBytes: 32 * MIB, cpuQuota: 10_000 },
    );
    const [pod] = await pods();
    const same = { cpu: '100m', memory: '33554432' };
    expect(pod?.reportedQosClass).toBe('Guaranteed');
    expect(amounts(pod)).toEqual({ limits: same, requests: same });
  });

  it('has no QoS class if its cgroup is not a pod cgroup under kubepods', async () => {
    server.pod({ name: 'lab', uid: '7a-3' }, { name: 'app', memoryLimitBytes: MIB });
    const [pod] = await pods();
    expect(pod).not.toHaveProperty('reportedQosClass');
    expect(amounts(pod)).toEqual({ limits: { memory: '1048576' }, requests: { memory: '0' } });
  });

  it('has container IDs with the name of its runtime', async () => {
    server.runtime = 'cri-o';
    const id = server.pod({ name: 'cart', uid: '7a-4' });
    const app = server.container(id, { name: 'app' });
    expect((await pods())[0]?.containers[0]?.containerId).toEqual({ runtime: 'cri-o', id: app });
  });

  it('uses its latest sandbox, and the latest running attempt of each container', async () => {
    const old = server.pod({ name: 'cart', uid: '7a-5', attempt: 0 }, { name: 'app' });
    server.breakSandbox(old);
    const now = server.pod({ name: 'cart', uid: '7a-5', attempt: 1 });
    server.container(now, { name: 'app', attempt: 0 }, 2);
    server.container(now, { name: 'setup' }, 2);
    server.container(now, { name: 'soon' }, 0);
    const app = server.container(now, { name: 'app', attempt: 1 });
    const lost = server.container(now, { name: 'lost' }, 3);
    const all = await pods();
    expect(all).toHaveLength(1);
    expect(all[0]?.containers.map(({ containerId }) => containerId?.id)).toEqual([app, lost]);
  });

  it('is listed if its sandbox is ready or a container still runs', async () => {
    const broken = server.pod({ name: 'broken', uid: 'u-1' }, { name: 'app' });
    server.breakSandbox(broken);
    server.pod({ name: 'empty', uid: 'u-2' });
    const dead = server.pod({ name: 'dead', uid: 'u-3' });
    server.container(dead, { name: 'app' }, 2);
    server.breakSandbox(dead);
    expect((await pods()).map(({ name }) => name)).toEqual(['broken', 'empty']);
  });

  it('has no limits if the runtime cannot report them', async () => {
    server.pod({ name: 'cart', uid: 'u-1', qosClass: 'BestEffort' }, { name: 'app' });
    server.troubles.set('ContainerStatus', { code: status.UNKNOWN });
    server.troubles.set('PodSandboxStatus', { code: status.UNKNOWN });
    const [pod] = await pods();
    expect(amounts(pod)).toEqual({ limits: {}, requests: {} });
    expect(pod?.hostNetwork).toBe(false);
  });

  it('is skipped with a warning, without affecting other pods, if its UID is invalid', async () => {
    const id = server.pod({ name: 'odd', uid: '../..' }, { name: 'app' });
    server.pod({ name: 'cart', uid: 'u-1' });
    const read = await source().list(never);
    expect(read.pods.map(({ name }) => name)).toEqual(['cart']);
    expect(read.warnings[0]).toMatchObject({
      code: 'pod-left-out',
      message: `the container runtime at ${server.socket}: sandbox ${id} is ignored, because a UID cannot contain a slash or a control character`,
    });
  });
});

describe('facts that a runtime does not report', () => {
  it.each([
    ['a pod that a kubelet made', { annotations: OF_KUBELET }, true],
    ['a pod of the system', { namespace: 'kube-system' }, true],
    ['a pod that somebody else made', {}, undefined],
    ['a static pod, which is critical anyway', { annotations: OF_FILE }, undefined],
  ] as const)(
    'mayBeCritical is set only for non-static pods of a kubelet or of kube-system: %s',
    async (_who, wish, mayBeCritical) => {
      server.pod({ name: 'cart', uid: 'u-1', ...wish });
      expect((await pods())[0]?.mayBeCritical).toBe(mayBeCritical);
    },
  );

  it.each([
    ['a Burstable pod of a kubelet', { annotations: OF_KUBELET, qosClass: 'Burstable' }, MIB, true],
    [
      'a Burstable static pod without its manifest',
      { annotations: OF_FILE, qosClass: 'Burstable' },
      MIB,
      true,
    ],
    [
      'a Guaranteed pod whose container has no limit',
      { annotations: OF_KUBELET, qosClass: 'Guaranteed' },
      0,
      true,
    ],
    ['a Guaranteed pod with limits', { annotations: OF_KUBELET, qosClass: 'Guaranteed' }, MIB, undefined],
    ['a BestEffort pod', { annotations: OF_KUBELET, qosClass: 'BestEffort' }, 0, undefined],
    ['a Burstable pod that no kubelet created', { qosClass: 'Burstable' }, MIB, undefined],
  ] as const)(
    'the requests of %s are marked as unknown only if they cannot be inferred',
    async (_who, wish, limit, expected) => {
      server.pod({ name: 'cart', uid: 'u-1', ...wish }, { name: 'app', memoryLimitBytes: limit });
      expect((await pods())[0]?.hasUnknownRequests).toBe(expected);
    },
  );

  it.each([
    ['a kubelet', { 'kubernetes.io/config.source': 'api' }, true],
    ['another program', {}, undefined],
  ])(
    'swap limits are marked as unknown only for a kubelet: a pod created by %s',
    async (_who, annotations, expected) => {
      server.pod({ name: 'cart', uid: 'u-1', annotations }, { name: 'app' });
      expect((await pods())[0]?.hasUnknownSwapLimits).toBe(expected);
    },
  );

  it('are warned of once, in the same words for any number of pods', async () => {
    const feed = source();
    expect((await feed.list(never)).warnings).toEqual([]);
    server.pod({ name: 'till', uid: 'u-1', qosClass: 'Guaranteed' }, { name: 'app' });
    const name = `the container runtime at ${server.socket}`;
    const priority = `${name} does not report priorities or owners, so pods without a manifest are ranked with priority 0; those that a kubelet created or that are in kube-system are not evicted, since they may be critical`;
    const requests = `${name} does not report memory requests, so they count as 0 unless a pod is Guaranteed or has a manifest; to state them, set --pods or pods.source to a file`;
    expect((await feed.list(never)).warnings.map(({ message }) => message)).toEqual([priority]);
    for (const uid of ['u-2', 'u-3']) {
      server.pod({ name: 'cart', uid, qosClass: 'Burstable' }, { name: 'app' });
      expect((await feed.list(never)).warnings.map(({ message }) => message)).toEqual([priority, requests]);
    }
  });
});

describe('manifests together with a runtime', () => {
  it('a manifest keeps its spec, and gets its UID, QoS class and container IDs from the running pod of its name', async () => {
    const sandbox = server.pod({
      ...{ name: 'etcd-n1', namespace: 'kube-system', uid: 'f00d', annotations: OF_FILE },
      qosClass: 'Burstable',
    });
    const id = server.container(sandbox, { name: 'etcd', memoryLimitBytes: MIB });
    const manifest = { ...staticPod('etcd-n1', 'etcd', 'side'), nodeName: 'n1' };
    const all = await source(manifest).list(never);
    expect(all.pods).toEqual([
      {
        ...manifest,
        ...{ uid: 'f00d', cgroupUid: 'f00d', phase: 'Running', reportedQosClass: 'Burstable' },
        containers: [
          { ...manifest.containers[0], containerId: { runtime: 'containerd', id }, terminated: false },
          manifest.containers[1],
        ],
      },
    ]);
    expect(all.warnings).toEqual([]);
  });

  it("a manifest with a UID is matched by that UID, whatever the pod's name", async () => {
    server.pod({ name: 'api-n1', uid: 'stated' }, { name: 'api' });
    const manifest = { ...staticPod('api', 'api'), uid: 'stated', cgroupUid: 'stated' };
    expect(await pods(manifest)).toMatchObject([{ name: 'api-n1', uid: 'stated', priority: 5 }]);
    const another = { ...manifest, uid: 'other', cgroupUid: 'other' };
    expect(await pods(another)).toMatchObject([another, { name: 'api-n1', uid: 'stated' }]);
  });

  it('without a node name, manifests are matched by name prefix and container names', async () => {
    for (const [name, container] of [
      ['etcd-n1', 'etcd'],
      ['etcd-events-n1', 'etcd'],
      ['etcd-other-n1', 'stranger'],
    ] as const)
      server.pod(
        { name, namespace: 'kube-system', uid: `u-${name}`, annotations: OF_FILE },
        { name: container },
      );
    const all = await pods(staticPod('etcd', 'etcd'), staticPod('etcd-events', 'etcd'));
    expect(all.map(({ name, priority, uid }) => [name, priority, uid])).toEqual([
      ['etcd-events-n1', 5, 'u-etcd-events-n1'],
      ['etcd-n1', 5, 'u-etcd-n1'],
      ['etcd-other-n1', undefined, 'u-etcd-other-n1'],
    ]);
  });

  it('an init container that is not running counts as terminated', async () => {
    const spec = { initContainers: [{ name: 'setup' }], containers: [{ name: 'app' }] };
    const manifest = podOf({ name: 'web', metadata: { namespace: 'shop' }, spec });
    server.pod({ name: 'web', uid: 'u-1' }, { name: 'app' });
    expect((await pods(manifest))[0]?.containers.map(({ terminated }) => terminated)).toEqual([true, false]);
  });

  it('a manifest that is not running is kept, and a second running pod of the same name comes from the runtime', async () => {
    server.pod({ name: 'web', uid: 'u-1' });
    server.pod({ name: 'web', uid: 'u-2' });
    const all = await pods(podOf({ name: 'web', metadata: { namespace: 'shop' } }), staticPod('idle', 'a'));
    expect(all.map(({ name, uid }) => `${name} ${String(uid)}`)).toEqual([
      'idle undefined',
      'web u-1',
      'web u-2',
    ]);
  });

  it('unreadable manifests give a warning, and the running pods are still listed', async () => {
    server.pod({ name: 'etcd-n1', uid: 'f00d', annotations: OF_FILE }, { name: 'etcd' });
    const manifests = (): PodSnapshot => {
      throw new Failure(EXIT.noInput, 'there is no such directory');
    };
    const read = await criPods({ client, manifests, everyMs: 20, clock }).list(never);
    expect(read.pods).toMatchObject([{ name: 'etcd-n1', isStatic: true }]);
    expect(read.warnings[0]).toMatchObject({
      code: 'manifests-not-read',
      message: 'there is no such directory',
    });
  });
});

describe("listing the runtime's pods again", () => {
  it('returns the same object if nothing has changed, using only the two list calls', async () => {
    server.pod({ name: 'cart', uid: 'u-1', qosClass: 'Burstable' }, { name: 'app' });
    const feed = source();
    const first = await feed.list(never);
    server.asked.splice(0);
    expect(await feed.list(never)).toBe(first);
    expect(server.asked.toSorted()).toEqual(['ListContainers', 'ListPodSandbox']);
  });

  it('fetches the status of new containers only', async () => {
    const pod = server.pod({ name: 'cart', uid: 'u-1' }, { name: 'app' });
    const feed = source();
    await feed.list(never);
    server.asked.splice(0);
    const side = server.container(pod, { name: 'side' });
    await feed.list(never);
    expect(server.asked.filter((call) => !call.startsWith('List'))).toEqual([`ContainerStatus ${side}`]);
  });

  it('picks up a changed limit after a minute, refreshing a few containers at a time', async () => {
    const pod = server.pod({ name: 'cart', uid: 'u-1' });
    const ids = Array.from({ length: 6 }, (_, at) =>
      server.container(pod, { name: `c${at}`, memoryLimitBytes: MIB }),
    );
    const feed = source();
    await feed.list(never);
    for (const id of ids) server.resize(id, 2 * MIB);
    const doubled = async (): Promise<number> => {
      const [read] = (await feed.list(never)).pods;
      return (read?.containers ?? []).filter(({ limits }) => limits.get('memory')?.unscaled === 2_097_152n)
        .length;
    };
    nowMs = 59_999;
    expect(await doubled()).toBe(0);
    nowMs = 60_000;
    expect(await doubled()).toBe(4);
    expect(await doubled()).toBe(6);
  });

  it('omits a container or sandbox that disappears between two calls', async () => {
    const pod = server.pod({ name: 'cart', uid: 'u-1' }, { name: 'app' });
    server.troubles.set('ContainerStatus', { code: status.NOT_FOUND });
    expect((await pods())[0]?.containers).toEqual([]);
    server.troubles.set('PodSandboxStatus', { code: status.NOT_FOUND });
    expect(await pods()).toEqual([]);
    expect(pod).not.toBe('');
  });

  it('keeps the details that it fetched before a failure, and fetches only the rest', async () => {
    server.pod({ name: 'cart', uid: 'u-1' }, { name: 'app' });
    const feed = source();
    server.troubles.set('ContainerStatus', { code: status.UNAVAILABLE });
    await expect(feed.list(never)).rejects.toMatchObject({ status: 69 });
    server.troubles.clear();
    server.asked.splice(0);
    expect((await feed.list(never)).pods).toHaveLength(1);
    expect(server.asked.filter((call) => call.startsWith('PodSandboxStatus'))).toEqual([]);
  });
});

describe("watching the runtime's pods", () => {
  it('reports what appears and disappears, a failure while the runtime is unavailable, and the list when it is back', async () => {
    const updates: PodUpdate[] = [];
    const end = new AbortController();
    const feed = source();
    expect(feed.name).toBe(`cri:${server.socket}`);
    const following = feed.watch((one) => updates.push(one), end.signal);
    const last = (): string => {
      const one = updates.at(-1);
      if (one === undefined) return 'nothing';
      return one.kind === 'pods' ? one.snapshot.pods.map(({ name }) => name).join() : one.kind;
    };
    const told = async (what: string): Promise<void> => {
      await expect.poll(last, { timeout: 20_000 }).toBe(what);
    };
    await told('');
    const cart = server.pod({ name: 'cart', uid: 'u-1' });
    await told('cart');
    server.pod({ name: 'web', uid: 'u-2' });
    await told('cart,web');
    server.stop();
    await told('unavailable');
    server.forget(cart);
    await server.start();
    await told('web');
    server.stop();
    await told('unavailable');
    await server.start();
    await told('web');
    end.abort();
    await following;
    // A runtime that goes may be told twice: as one that breaks off, and as one whose socket is gone.
    const turns = updates.map(({ kind }) => kind).filter((kind, index, all) => kind !== all[index - 1]);
    expect(turns).toEqual(['pods', 'unavailable', 'pods', 'unavailable', 'pods']);
  });
});

function amounts(pod: Pod | undefined): object {
  const [container] = pod?.containers ?? [];
  const texts = (all: Pod['overhead'] | undefined): object =>
    Object.fromEntries([...(all ?? [])].map(([name, amount]) => [name, formatQuantity(amount)]));
  return { limits: texts(container?.limits), requests: texts(container?.requests) };
}

it('many Burstable pods without limits cause neither a QoS class warning nor a Node.js warning', async () => {
  for (let index = 0; index < 12; index += 1) {
    const sandbox = server.pod({
      name: `p${index}`,
      uid: `u${index}`,
      qosClass: 'Burstable',
      annotations: OF_KUBELET,
    });
    server.container(sandbox, { name: 'app' });
  }
  const warned = vi.spyOn(process, 'emitWarning');
  onTestFinished(() => {
    warned.mockRestore();
  });
  const listed = await source().list(new AbortController().signal);
  expect([listed.pods.length, listed.pods.flatMap(podWarnings), warned.mock.calls]).toEqual([12, [], []]);
});
