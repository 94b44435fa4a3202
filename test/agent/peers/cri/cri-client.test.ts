import { chmodSync, writeFileSync } from 'node:fs';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { type CriClient, criClient } from '#agent/peers/cri/cri-client.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { FakeCriServer, muteSocket, type Trouble } from '#test/fakes/peers/cri-server.ts';

const never = new AbortController().signal;

let server: FakeCriServer;
let client: CriClient;

function clientOf(socket: string, deadlineMs = 60_000): CriClient {
  return criClient({ socket, access: { deadlineMs }, clock: systemClock });
}

beforeEach(async () => {
  server = await FakeCriServer.started();
  client = clientOf(server.socket);
});

afterEach(() => {
  client.close();
  server.remove();
});

describe('a client of a container runtime', () => {
  it('returns the version, the sandboxes and the containers as the runtime sends them', async () => {
    const annotations = { 'kubernetes.io/config.source': 'api' };
    const id = server.pod({ name: 'cart', uid: 'u-1', attempt: 2, labels: { app: 'cart' }, annotations });
    const container = server.container(id, { name: 'app', attempt: 3, annotations: { a: 'b' } });
    expect(await client.version(never)).toEqual({ name: 'containerd', version: '1.6.20' });
    expect(await client.sandboxes(never)).toEqual([
      {
        id,
        namespace: 'shop',
        name: 'cart',
        uid: 'u-1',
        attempt: 2,
        isReady: true,
        createdAtNs: 1n,
        labels: new Map([['app', 'cart']]),
        annotations: new Map([['kubernetes.io/config.source', 'api']]),
      },
    ]);
    expect(await client.containers(never)).toEqual([
      {
        id: container,
        sandboxId: id,
        name: 'app',
        attempt: 3,
        state: 'running',
        createdAtNs: 2n,
        annotations: new Map([['a', 'b']]),
      },
    ]);
  });

  it('identifies a pod without labels by the metadata of its sandbox', async () => {
    server.pod({ name: 'bare', namespace: 'lab', uid: 'u-2', isUnlabelled: true });
    const [sandbox] = await client.sandboxes(never);
    expect(sandbox).toMatchObject({ namespace: 'lab', name: 'bare', uid: 'u-2', labels: new Map() });
  });

  it.each(['status', 'specification'] as const)("reads a container's limits from its %s", async (place) => {
    server.limitsIn = place;
    const pod = server.pod({ name: 'cart' });
    const limited = server.container(pod, { name: 'a', memoryLimitBytes: 64 << 20, cpuQuota: 25_001 });
    const free = server.container(pod, { name: 'b' });
    expect(await client.containerDetail(limited, never)).toEqual({
      memoryLimitBytes: 67_108_864n,
      cpuLimitMilli: 251n,
    });
    expect(await client.containerDetail(free, never)).toEqual({});
  });

  it.each([
    ['systemd', 'kubepods-burstable-podu_1.slice'],
    ['cgroupfs', '/kubepods/burstable/podu-1'],
  ] as const)('reads the cgroup of a pod under %s', async (driver, cgroupParent) => {
    server.driver = driver;
    const id = server.pod({ name: 'cart', uid: 'u-1', qosClass: 'Burstable', hostNetwork: true });
    expect(await client.sandboxDetail(id, never)).toEqual({ cgroupParent, isOnHostNetwork: true });
  });

  it('reports a missing sandbox as gone, and a failed container status as unknown', async () => {
    expect(await client.sandboxDetail('x', never)).toBe('gone');
    server.troubles.set('ContainerStatus', { code: status.UNKNOWN, details: 'secret' });
    expect(await client.containerDetail('x', never)).toBe('unknown');
  });

  it('stops containers, stops and removes sandboxes by ID, and treats an already removed one as success', async () => {
    const pod = server.pod({ name: 'cart' }, { name: 'app' });
    const container = (await client.containers(never))[0]?.id ?? '';
    await client.stopContainer(container, 7, never);
    await client.stopSandbox(pod, never);
    await client.removeSandbox(pod, never);
    expect(server.asked.slice(1)).toEqual([
      `StopContainer ${container} 7`,
      `StopPodSandbox ${pod}`,
      `RemovePodSandbox ${pod}`,
    ]);
    expect(server.sandboxIds).toEqual([]);
    await client.stopContainer(container, 0, never);
  });

  it('reads an answer about thousands of containers', async () => {
    const pod = server.pod({ name: 'cart' });
    const annotations = { padding: 'x'.repeat(2000) };
    for (let count = 0; count < 4000; count += 1) server.container(pod, { name: `c${count}`, annotations });
    expect(await client.containers(never)).toHaveLength(4000);
  });
});

describe('a misbehaving runtime', () => {
  const failures: readonly (readonly [string, Trouble, number, string])[] = [
    [
      'a runtime that is too old',
      { code: status.UNIMPLEMENTED, details: 'unknown service runtime.v1.RuntimeService' },
      69,
      'does not serve CRI runtime.v1; enable its CRI plugin, or upgrade it if it is older than containerd 1.6',
    ],
    [
      'a runtime that denies access',
      { code: status.PERMISSION_DENIED, details: 'secret' },
      77,
      'does not allow nodeqos to call ListPodSandbox; check its permissions',
    ],
    [
      'a response that is too large',
      { code: status.RESOURCE_EXHAUSTED, details: 'secret' },
      69,
      'answered ListPodSandbox with more than 16 MiB; remove its exited containers',
    ],
    [
      'a failing call',
      { code: status.INTERNAL, details: 'secret' },
      69,
      'answered ListPodSandbox with an internal error; see its log',
    ],
    [
      'NOT_FOUND for a call that must always succeed',
      { code: status.NOT_FOUND, details: 'secret' },
      69,
      'answered ListPodSandbox with an internal error; see its log',
    ],
  ];
  it.each(failures)('gives a one-sentence error: %s', async (_who, trouble, exit, why) => {
    server.troubles.set('ListPodSandbox', trouble);
    await expect(client.sandboxes(never)).rejects.toMatchObject({
      name: 'Failure',
      status: exit,
      message: `the container runtime at ${server.socket} ${why}`,
    });
  });

  it('a call that hangs times out at the deadline, and a later call works', async () => {
    const hasty = clientOf(server.socket, 50);
    server.troubles.set('ListPodSandbox', 'hang');
    await expect(hasty.sandboxes(never)).rejects.toMatchObject({
      status: 69,
      message: `the container runtime at ${server.socket} did not answer ListPodSandbox within 0.05 s; if it is only slow, raise runtime.deadline`,
    });
    hasty.close();
    server.troubles.clear();
    expect(await client.sandboxes(never)).toEqual([]);
  });

  it('a call that hangs does not cancel other calls', async () => {
    const clock = new FakeClock();
    const hasty = criClient({ socket: server.socket, access: { deadlineMs: 200 }, clock });
    const pod = server.pod({ name: 'cart' }, { name: 'app' });
    const id = (await hasty.containers(never))[0]?.id ?? '';
    server.troubles.set('StopContainer', 'wait').set('ListPodSandbox', 'hang');
    const stopped = hasty.stopContainer(id, 60, never);
    const givenUp = expect(hasty.sandboxes(never)).rejects.toMatchObject({ status: 69 });
    await expect.poll(() => server.asked).toHaveLength(3);
    await clock.advance(200);
    await givenUp;
    hasty.close();
    server.answer();
    await stopped;
    expect(server.running).toEqual([]);
    expect(server.sandboxIds).toEqual([pod]);
  });

  it('StopContainer times out after the grace period plus the deadline', async () => {
    const hasty = clientOf(server.socket, 50);
    server.troubles.set('StopContainer', 'hang');
    await expect(hasty.stopContainer('x', 0.1, never)).rejects.toMatchObject({
      message: expect.stringContaining('within 0.15 s') as string,
    });
    hasty.close();
  });

  it('StopPodSandbox may take the 10 s that CRI-O grants plus the deadline', async () => {
    const clock = new FakeClock();
    client = criClient({ socket: server.socket, access: { deadlineMs: 10_000 }, clock });
    server.troubles.set('StopPodSandbox', 'wait');
    const stopped = client.stopSandbox(server.pod({ name: 'cart' }, { name: 'app' }), never);
    await expect.poll(() => server.asked).toHaveLength(1);
    await clock.advance(19_999);
    server.answer();
    await expect(stopped).resolves.toBeUndefined();
  });

  it('a call to a socket that never responds times out too', async () => {
    const path = `${server.folder}/mute.sock`;
    const mute = await muteSocket(path);
    const hasty = clientOf(path, 50);
    await expect(hasty.version(never)).rejects.toMatchObject({ status: 69 });
    hasty.close();
    mute.close();
  });

  it('an aborted call fails with exit status 69', async () => {
    server.troubles.set('ListPodSandbox', 'hang');
    const over = new AbortController();
    const asked = client.sandboxes(over.signal);
    over.abort();
    await expect(asked).rejects.toMatchObject({ status: 69 });
    await expect(client.version(over.signal)).rejects.toMatchObject({ status: 69 });
  });
});

describe('an unusable runtime socket', () => {
  const named =
    'correct the path in the pod source cri:SOCKET if it comes from there, or else set runtime.endpoint';
  const cases: readonly (readonly [string, (path: string) => void, number, (path: string) => string])[] = [
    [
      'is not there',
      () => undefined,
      69,
      (path) => `there is no container runtime socket at ${path}; start the runtime, or ${named}`,
    ],
    [
      'is a file',
      (path) => {
        writeFileSync(path, '');
      },
      69,
      (path) => `${path} is not a socket; ${named}`,
    ],
  ];
  it.each(cases)('gives a clear error if it %s', async (_how, make, exit, sentence) => {
    const path = `${server.folder}/other.sock`;
    make(path);
    const other = clientOf(`unix://${path}`);
    await expect(other.version(never)).rejects.toMatchObject({ status: exit, message: sentence(path) });
  });

  it('gives exit status 69 if it has no listener', async () => {
    const { socket } = server;
    server.stop();
    writeFileSync(`${server.folder}/kept`, '');
    const mute = await muteSocket(socket);
    mute.close();
    await expect(client.version(never)).rejects.toMatchObject({ status: 69 });
  });

  it.skipIf(process.getuid?.() === 0)('gives exit status 77 if this user may not use it', async () => {
    chmodSync(server.socket, 0);
    await expect(client.version(never)).rejects.toMatchObject({
      status: 77,
      message: `the container runtime's socket ${server.socket} is not accessible to this user; run nodeqos as root, or add its user to the socket's group`,
    });
  });

  it('is found again as soon as the runtime is back', async () => {
    expect(await client.sandboxes(never)).toEqual([]);
    for (let round = 0; round < 3; round += 1) {
      server.stop();
      await expect(client.sandboxes(never)).rejects.toMatchObject({ status: 69 });
      await server.start();
      expect(await client.sandboxes(never)).toEqual([]);
    }
  });
});
