// A killed agent has left a pod frozen, and its successor is ended before it is ready.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { FrozenRecords } from '#agent/act/eviction/frozen-records.ts';
import { BURSTABLE_POD, nodeWithPods } from '#test/fakes/node/node-with-pods.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';

/** The API server of this node accepts connections and never answers. */
async function nodeWithFrozenPod() {
  const node = nodeWithPods();
  const server = createServer((socket) => socket.on('error', () => undefined).unref());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    node.remove();
  });
  const pod = node.path(`sys/fs/cgroup/${BURSTABLE_POD}`);
  mkdirSync(node.state, { recursive: true });
  writeFileSync(`${pod}/cgroup.freeze`, '1\n');
  await new FrozenRecords(node.state, null).add({
    cgroup: BURSTABLE_POD,
    inode: statSync(pod, { bigint: true }).ino,
  });
  node.write({
    'etc/nodeqos/nodeqos.yaml': JSON.stringify({
      ...{ apiVersion: 'nodeqos.dev/v1alpha1', kind: 'NodeQosConfiguration' },
      ...{ profile: 'protect', api: { kubeconfig: '/etc/nodeqos/kubeconfig' } },
    }),
    'etc/nodeqos/kubeconfig': JSON.stringify({
      ...{ apiVersion: 'v1', kind: 'Config', 'current-context': 'c' },
      clusters: [
        { name: 'c', cluster: { server: `https://127.0.0.1:${(server.address() as AddressInfo).port}` } },
      ],
      users: [{ name: 'u', user: { token: 'made-up' } }],
      contexts: [{ name: 'c', context: { cluster: 'c', user: 'u' } }],
    }),
  });
  const start = (...args: string[]) =>
    new RunningNodeqos(['run', '--enforce', '--root', node.root, '--listen', 'none', ...args]);
  return { node, server, start, isFrozen: () => readFileSync(`${pod}/cgroup.freeze`, 'utf8') === '1\n' };
}

it.each(['SIGTERM', 'SIGINT'] as const)(
  '%s thaws the pod while the API server is awaited',
  async (signal) => {
    const { server, start, isFrozen } = await nodeWithFrozenPod();
    const agent = start();
    await once(server, 'connection');
    agent.child.kill(signal);
    await agent.ended;
    expect(isFrozen()).toBe(false);
  },
);

it('so does a signal that comes at the very beginning of the start', async () => {
  const { start, isFrozen } = await nodeWithFrozenPod();
  const agent = start();
  // Node.js itself catches SIGTERM from early on, so the agent's first step shows only by SIGHUP.
  const caught = () =>
    BigInt(`0x${/SigCgt:\s*(\S+)/.exec(readFileSync(`/proc/${agent.child.pid}/status`, 'utf8'))?.[1]}`);
  await agent.until(() => (caught() & 1n) === 1n, 'it catches SIGHUP');
  agent.child.kill('SIGTERM');
  await agent.ended;
  expect(isFrozen()).toBe(false);
});

it.each(['--kubelet-config', '--config'])(
  'the pod is thawed before a read of %s that no signal handler could interrupt',
  async (option) => {
    const { node, start, isFrozen } = await nodeWithFrozenPod();
    execFileSync('mkfifo', [node.path('pipe')]);
    const agent = start(option, node.path('pipe'));
    await agent.until(() => !isFrozen(), 'the pod is thawed');
    agent.child.kill('SIGTERM');
    expect(await agent.ended).toMatchObject({ signal: 'SIGTERM' });
  },
);

/** The node's configuration with more settings, in a file that is too large to be parsed quickly. */
function largeConfig(node, more) {
  const settings = { ...JSON.parse(node.read('etc/nodeqos/nodeqos.yaml')), ...more };
  return [
    '--config',
    node.write('large.yaml', `${'# a comment\n'.repeat(25_000)}${JSON.stringify(settings)}`),
  ];
}

it.each([
  ['an option stands before the command', ['SIGTERM'], () => ['--listen', 'none', 'run', '--enforce']],
  [
    'only a large configuration says to enforce',
    ['SIGTERM'],
    (node) => ['run', '--listen', 'none', ...largeConfig(node, { mode: 'enforce' })],
  ],
  ['the terminal of a single tick hangs up', ['SIGHUP', 'SIGTERM'], () => ['run', '--once', '--enforce']],
])('the pod is thawed at a signal if %s', async (_, signals, argsFor) => {
  const { node, server, isFrozen } = await nodeWithFrozenPod();
  const agent = new RunningNodeqos([...argsFor(node), '--root', node.root]);
  await once(server, 'connection');
  for (const signal of signals) agent.child.kill(signal);
  await agent.ended;
  expect(isFrozen()).toBe(false);
});

it.each([
  ['options that begin before the command', 64, () => ['--listen', 'none', 'run', '--enforce', '--bogus']],
  ['a large configuration', 78, (node) => ['run', ...largeConfig(node, { mode: 'enforce', bogus: 1 })]],
])('the pod is thawed despite a mistake in %s', async (_, code, argsFor) => {
  const { node, isFrozen } = await nodeWithFrozenPod();
  const ended = await new RunningNodeqos([...argsFor(node), '--root', node.root]).ended;
  expect([ended.code, isFrozen()]).toEqual([code, false]);
});

it('a large configuration that says dry-run thaws nothing', async () => {
  const { node, server, isFrozen } = await nodeWithFrozenPod();
  const agent = new RunningNodeqos([
    'run',
    '--once',
    '--root',
    node.root,
    ...largeConfig(node, { mode: 'dry-run' }),
  ]);
  await once(server, 'connection');
  await agent.kill('SIGTERM');
  expect(isFrozen()).toBe(true);
});
