// Mistakes that a new user makes, and the one remedy that each needs.
import { expect, it } from 'vitest';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const KUBELET = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
const limited = runningPod('web', '1Gi', {
  spec: { containers: [container('app', { memory: '256Mi' }, { memory: '1Gi' })] },
});

async function said(document: object, ...argv: string[]) {
  const node = await BuiltNode.of({ pods: [limited] });
  const { stdout, stderr, warnings } = await node.run(
    ...argv,
    '--kubelet-config',
    node.json('other.json', document),
  );
  return [stdout, stderr, ...warnings].join('\n');
}

it('a misspelt policy or signal gets a "did you mean", and no other remedy', async () => {
  const policy = await said({ ...KUBELET, memoryReservationPolicy: 'Tiered' }, 'check');
  expect(policy).toContain('did you mean TieredReservation?');
  expect(policy).not.toContain('upgrade');
  expect(await said({ ...KUBELET, evictionHard: { 'memory.availible': '1Gi' } }, 'check')).toContain(
    'did you mean memory.available?',
  );
});

it('with a 1.37 kubelet, plan advises deleting the throttling factor, not turning off the gate that the reservation policy needs', async () => {
  const kubelet = { ...KUBELET, memoryReservationPolicy: 'TieredReservation', memoryThrottlingFactor: 0.8 };
  expect(await said(kubelet, 'plan', '--profile', 'protect')).toMatch(
    /to stop that, delete the kubelet's memoryThrottlingFactor$/m,
  );
});

it('in either profile, plan warns under protection: kubelet that the throttling factor in /configz may be only a default', async () => {
  const configz = {
    kubeletconfig: { syncFrequency: '1m0s', memoryThrottlingFactor: 0.9, featureGates: { MemoryQoS: false } },
  };
  expect(await said(configz, 'plan')).toContain('this kubelet throttles nothing');
  expect(await said(configz, 'plan', '--profile', 'protect', '--protection', 'kubelet')).toContain(
    'no memory.high is planned',
  );
});

it('check warns about a threshold such as 90% that looks like a usage level', async () => {
  const warned = async (share: string) =>
    await said({ ...KUBELET, evictionHard: { 'nodefs.available': share } }, 'check');
  expect(await warned('90%')).toContain('write 10%');
  expect(await warned('15%')).not.toContain('has to stay available');
});

it.each([
  [{ extraArgs: { 'eviction-hard': 'memory.available<1Gi' } }, 'flags override'],
  [{ config: { cgroupRoot: '/pods' } }, 'the platform refuses this field'],
  [{}, 'a Talos KubeletConfig'],
])('check gives the expected message for a Talos KubeletConfig with %j', async (fields, message) => {
  expect(await said({ apiVersion: 'v1alpha1', kind: 'KubeletConfig', ...fields }, 'check')).toContain(
    message,
  );
});

it('--dir and --root each get a "did you mean" for the other', async () => {
  expect((await run('rank', '--dir', 'x')).stderr).toContain('did you mean --root?');
  expect((await run('fake-tree', '--root', 'x')).stderr).toContain('did you mean --dir?');
});

it('fake-tree reports made-up usage, and warns about usage above a limit', async () => {
  const node = await BuiltNode.of({ pods: [] });
  const build = (...more: string[]) =>
    run('fake-tree', '--dir', node.root, '--pods', node.list([limited]), ...more);
  expect((await build()).stderr).toContain('with made-up usage for 1 container');
  const { stderr, warnings } = await build(
    '--usage',
    node.json('usage.json', { 'default/web/app': { current: '3Gi' } }),
  );
  expect(warnings.join()).toContain('would have been OOM-killed at its limit of 1Gi');
  expect(stderr).not.toContain('made-up');
});

it('admit merges a repeated --pods', async () => {
  const node = await BuiltNode.of({ pods: [] });
  const file = (name: string, memory: string) => node.json(`${name}.json`, runningPod(name, memory));
  const n1 = {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name: 'n1' },
    status: { allocatable: { memory: '4Gi', pods: '9' } },
  };
  const admit = async (...pods: string[]) =>
    (
      await run(
        'admit',
        '--node',
        node.json('n1.json', n1),
        '--pod',
        file('new', '1Gi'),
        ...pods.flatMap((name) => ['--pods', file(name, '2Gi')]),
      )
    ).status;
  expect([await admit('a'), await admit('a', 'b')]).toEqual([0, 1]);
});
