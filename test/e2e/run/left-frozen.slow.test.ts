// A killed agent has left a pod frozen, and another start follows.

import { once } from 'node:events';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { FrozenRecords } from '#agent/act/eviction/frozen-records.ts';
import { acquireLock } from '#cgroup/disk/lock-file.ts';
import { argumentsFor, BURSTABLE_POD, nodeWithPods } from '#test/fakes/node/node-with-pods.ts';
import { RunningNodeqos } from '#test/fakes/program/running-nodeqos.ts';

const HEAD = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';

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
      ...{ mode: 'enforce', profile: 'protect', api: { kubeconfig: '/etc/nodeqos/kubeconfig' } },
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
  const start = (...args: string[]) => {
    const agent = new RunningNodeqos([...args, '--root', node.root]);
    onTestFinished(async () => {
      await agent.kill();
    });
    return agent;
  };
  const isFrozen = () => readFileSync(`${pod}/cgroup.freeze`, 'utf8') === '1\n';
  return { node, server, start, isFrozen };
}

/** To the program, this process is then an agent that runs. */
function holdLock(node) {
  const lock = acquireLock(node.state, 'run', 0);
  if (lock.kind !== 'taken') throw new Error(lock.message);
  return lock;
}

it.each(['run --listen none', '--listen none run', 'run --once'])(
  '%s thaws a pod that was left frozen before it contacts the API server',
  async (line) => {
    const { server, start, isFrozen } = await nodeWithFrozenPod();
    start(...line.split(' '));
    await once(server, 'connection');
    expect(isFrozen()).toBe(false);
  },
);

it('an agent on hold also thaws a pod that was left frozen', async () => {
  const { node, start, isFrozen } = await nodeWithFrozenPod();
  const config = node.write(
    'own.yaml',
    `${HEAD}mode: enforce\nkubeletConfiguration: {file: /missing.yaml}\n`,
  );
  await start('run', '--listen', 'none', '--config', config, '--pods', node.path('pods.json')).says(
    'Until it appears',
  );
  expect(isFrozen()).toBe(false);
});

it.each([
  'run --dryrun',
  'run --dry-run=true --bogus',
  '--pods run plan --bogus',
  'run --enforce --interval 1ms',
  'run --enforce --audit-log NODE/sys/fs/cgroup/audit.jsonl',
])('the invalid command line %s thaws no pod', async (line) => {
  const { node, start, isFrozen } = await nodeWithFrozenPod();
  const command = start(...line.replace('NODE', node.root).split(' '));
  expect([(await command.ended).code, isFrozen()]).toEqual([64, true]);
  expect(command.stderr).not.toContain('frozen');
});

it.each([
  ['an invalid configuration', 'bogus: 1\n', 78],
  ['a valid configuration', '', 75],
])('a start with %s thaws a frozen pod only once no other agent runs', async (_, more, code) => {
  const { node, start, isFrozen } = await nodeWithFrozenPod();
  const other = new RunningNodeqos(['run', '--dry-run', '--listen', 'none', ...argumentsFor(node)]);
  onTestFinished(async () => {
    await other.kill();
  });
  await other.says('starts (dry-run');
  const config = node.write('own.yaml', `${HEAD}mode: enforce\n${more}`);
  const args = ['run', '--once', '--config', config, '--pods', node.path('pods.json')];

  const second = start(...args);
  expect([(await second.ended).code, isFrozen()]).toEqual([code, true]);
  expect(second.stderr).not.toContain('frozen');

  await other.kill();
  await start(...args).ended;
  expect(isFrozen()).toBe(false);
});

it.each([
  ['an invalid configuration', 'bogus: 1\n'],
  ['a valid configuration', ''],
])('--dry-run thaws nothing, with %s that says to enforce', async (_, more) => {
  const { node, start, isFrozen } = await nodeWithFrozenPod();
  const config = node.write('own.yaml', `${HEAD}mode: enforce\n${more}`);
  const dry = start('run', '--once', '--dry-run', '--config', config, '--pods', node.path('pods.json'));
  await dry.ended;
  expect(isFrozen()).toBe(true);
  expect(dry.stderr).toContain('this is a dry run');
});

it('an agent that is waiting for the API server at its start thaws the pod once the agent that froze it has exited', async () => {
  const { node, server, start, isFrozen } = await nodeWithFrozenPod();
  const lock = holdLock(node);
  const agent = start('run', '--listen', 'none');
  const [socket] = await once(server, 'connection');
  expect(isFrozen()).toBe(true);
  lock.release();
  server.close();
  socket.destroy();
  await agent.says('it is thawed now');
  expect(isFrozen()).toBe(false);
});
