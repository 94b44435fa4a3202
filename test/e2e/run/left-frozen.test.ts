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

it('the pod is thawed before a read that no signal handler could interrupt', async () => {
  const { node, start, isFrozen } = await nodeWithFrozenPod();
  execFileSync('mkfifo', [node.path('pipe')]);
  const agent = start('--kubelet-config', node.path('pipe'));
  await agent.until(() => !isFrozen(), 'the pod is thawed');
  agent.child.kill('SIGTERM');
  expect(await agent.ended).toMatchObject({ signal: 'SIGTERM' });
});
