import { existsSync, rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '../fakes/cluster/pods.ts';
import { BuiltNode, codesOf, runningPod } from '../fakes/node/built-node.ts';

const FACTOR = ['--throttling-factor', '0.7'];
const RUNNING = { containerID: 'containerd://worker', state: { running: {} } };
const CGROUP = 'sys/fs/cgroup/kubepods/burstable/podqueue/worker';

function nodeWith(status: PlainRecord, others: readonly string[]): Promise<BuiltNode> {
  const containers = ['worker', ...others].map((name) =>
    container(name, { memory: '50Mi' }, { memory: '700Mi' }),
  );
  const containerStatuses = [
    { name: 'worker', ...status },
    ...others.map((name) => ({ ...RUNNING, name, containerID: `containerd://${name}` })),
  ];
  return BuiltNode.of({
    pods: [runningPod('queue', '', { spec: { containers }, status: { containerStatuses } })],
  });
}

it.each<[string, PlainRecord]>([
  ['has failed', { ...RUNNING, state: { terminated: { exitCode: 3 } } }],
  ['is in a crash loop', { ...RUNNING, restartCount: 9, state: { waiting: { reason: 'CrashLoopBackOff' } } }],
  ['waits for its image after a restart', { ...RUNNING, state: { waiting: { reason: 'ImagePullBackOff' } } }],
  ['has never started', { state: { waiting: { reason: 'CreateContainerConfigError' } } }],
])('a container that %s has no cgroup, and gets no warning', async (_, status) => {
  for (const others of [[], ['proxy']]) {
    const node = await nodeWith(status, others);
    expect(existsSync(node.path(CGROUP))).toBe(false);
    for (const command of [
      ['plan'],
      ['run', '--once', '--listen', 'none'],
      ['apply'],
      ['explain', 'queue'],
    ]) {
      const { stdout, stderr, warnings } = await node.run(...command, ...FACTOR);
      expect(warnings).toEqual([]);
      expect(`${stdout}${stderr}`).not.toMatch(/warning|ruled out|\(missing\)/);
    }
  }
});

it('plan warns container-not-found for a running container without a cgroup', async () => {
  const node = await nodeWith(RUNNING, ['proxy']);
  rmSync(node.path(CGROUP), { recursive: true });
  expect(codesOf(await node.ask('plan', ...FACTOR))).toEqual(['container-not-found']);
});
