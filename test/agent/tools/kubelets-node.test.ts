// The commands give the agent's answer to whether a node is a kubelet's.

import { rmSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { kubeletEvidence } from '#agent/decide/node/kubelet-evidence.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';
import { run } from '#test/fakes/program/run-command.ts';

const NO_SIGNS = { hasKubeconfig: false, hasNodeObject: false, podSource: 'auto', hasRun: false };

describe('kubeletEvidence', () => {
  it.each([
    [{ files: 'offline' }, 'offline'],
    [{ files: 'captured' }, 'the capture'],
    [{ hasKubeconfig: true, running: 'process 7 is a kubelet' }, 'api.kubeconfig'],
    [{ hasNodeObject: true }, 'Node object'],
    [{ podSource: 'api' }, 'the pod source api'],
    [{ podSource: 'kubelet:https://localhost:10250' }, 'the pod source kubelet:'],
    [{ podSource: 'pods-api:/run/pods.sock' }, 'the pod source pods-api:'],
    [{ running: 'process 7 is a kubelet', hasRun: true }, 'process 7'],
    [{ hasRun: true }, 'since the last boot'],
  ] as const)('names the evidence of a kubelet in %j', (signs, part) => {
    expect(kubeletEvidence({ ...NO_SIGNS, ...signs })).toContain(part);
  });

  it.each(['auto', './api', 'file:/pods.yaml', 'cri:/run/crio.sock'])(
    'does not count the pod source %s as evidence of a kubelet',
    (podSource) => {
      expect(kubeletEvidence({ ...NO_SIGNS, podSource })).toBeUndefined();
    },
  );
});

it('check, status, doctor, the agent and a capture all detect whether a fake node has a kubelet', async () => {
  const node = await BuiltNode.of({ pods: [runningPod('web', '64Mi')] });
  node.write('etc/nodeqos/nodeqos.yaml.d/profile.yaml', 'profile: protect\nlisten: none');
  // Under protect, the thresholds for disks are nodeqos' only where no kubelet acts on them.
  const leavesDisks = (answer: unknown) => !JSON.stringify(answer).includes('"nodefs.available"');
  const answers = async () => [
    leavesDisks((await node.ask('check')).effective),
    leavesDisks((await node.ask('status')).thresholds),
    leavesDisks((await node.askCapture('status')).thresholds),
    (await node.run('doctor', '--all')).stdout.includes('a kubelet listens'),
    !JSON.stringify(await node.tick()).includes('nodefs.available hard'),
  ];
  for (const [state, hasKubelet] of [
    ['stopped', false],
    ['running', true],
  ] as const) {
    await run('fake-tree', '--dir', node.root, '--kubelet-state', state);
    expect(await answers()).toEqual(Array.from({ length: 5 }, () => hasKubelet));
  }
});

describe.each(['kubelet', 'protect'])('without a kubeconfig, under the profile %s', (profile) => {
  const starting = (name: string, title: string): Record<string, string> => ({
    'proc/640/comm': `${name}\n`,
    'proc/640/cmdline': `${title}\0`,
    'proc/640/status': `Name:\t${name}\nState:\tS (sleeping)\nUid:\t0\t0\t0\t0\n`,
  });

  async function outcomeWith(files: Record<string, string>): Promise<readonly unknown[]> {
    const node = await BuiltNode.of({ pods: [runningPod('web', '64Mi')] });
    const thresholds = 'eviction: {thresholds: {hard: {memory.available: 99%}}}';
    node.write('etc/nodeqos/nodeqos.yaml.d/own.yaml', `profile: ${profile}\nlisten: none\n${thresholds}`);
    for (const [path, text] of Object.entries(files)) node.write(path, text);
    const start = (await node.tick('--enforce')).find(({ kind }) => kind === 'start');
    const { summary } = await node.ask('check');
    return [start?.['evictions'], summary];
  }

  it.each([
    ['a k3s server is starting', starting('k3s-server', '/usr/local/bin/k3s server')],
    ['a k3s agent is starting', starting('k3s-agent', '/usr/local/bin/k3s agent')],
    ['an RKE2 agent is starting', starting('rke2', '/usr/bin/rke2 agent')],
    ['k3s is stopped', { 'var/lib/rancher/k3s/agent/client-ca.crt': '' }],
    [
      'RKE2 is stopped, and has another data directory',
      { 'etc/rancher/rke2/config.yaml': 'data-dir: /srv/rke2', 'srv/rke2/agent/client-ca.crt': '' },
    ],
    ['a k3s agent has never started', { 'etc/systemd/system/k3s-agent.service': '' }],
    ['an RKE2 server has never started', { 'usr/local/lib/systemd/system/rke2-server.service': '' }],
  ])('the agent kills no pod if %s', async (_, files) => {
    expect(await outcomeWith(files)).toMatchObject(['dry', { evictions: { hasKubelet: true } }]);
  });

  it.each([
    ['k3s only runs as kubectl', starting('k3s', 'k3s kubectl get pods')],
    ['only a kubeconfig of k3s was copied here', { 'etc/rancher/k3s/k3s.yaml': '' }],
  ])('the host has no kubelet if %s', async (_, files) => {
    expect(await outcomeWith(files)).toMatchObject(['on', { evictions: { hasKubelet: false } }]);
  });
});

describe('a k3s node whose drop-in has only disk thresholds', () => {
  async function k3sNode() {
    const node = await BuiltNode.of({ pods: [runningPod('web', '64Mi')] });
    node.write(
      'var/lib/rancher/k3s/agent/etc/kubelet.conf.d/00-k3s-defaults.conf',
      `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\nevictionHard: {nodefs.available: 5%}`,
    );
    rmSync(node.path('var/lib/kubelet/config.yaml'));
    return node;
  }

  it('has no memory threshold according to doctor only if its Node is known', async () => {
    const node = await k3sNode();
    expect((await node.run('doctor')).stdout).toMatch(/not-known: Eviction headroom: .*kubelet-arg/s);
    node.write('node.json', JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'one' } }));
    expect((await node.run('doctor', '--node', node.path('node.json'))).stdout).toContain(
      'warning: Eviction headroom: memory.available has no hard threshold',
    );
  });

  it('is not said to evict no pod when its disk is full', async () => {
    const node = await k3sNode();
    const fs = { availableBytes: 1 << 20, capacityBytes: 1 << 30 };
    const pods = [{ podRef: { namespace: 'default', name: 'web', uid: 'web' } }];
    node.write('summary.json', JSON.stringify({ node: { nodeName: 'n1', fs }, pods }));
    const { stdout } = await node.run('status', '--stats', node.path('summary.json'));
    expect(stdout.replaceAll('\n  ', ' ')).toMatch(
      /nodefs.available meets its hard threshold, nodeqos lacks the usage figures.*\nThe kubelet decides by its own figures/,
    );
  });
});

it.each([
  ['memoryQos: {reservationPolicy: Soft, protection: safe}', true],
  ['profile: protect', true],
  ['memoryQos: {reservationPolicy: Soft, enabled: false}', false],
  ['mode: dry-run', false],
])("with %s, check warns that the kubelet's own Memory QoS is in the way: %s", async (settings, warns) => {
  const node = await BuiltNode.of({ pods: [runningPod('web', '64Mi')] });
  await run('fake-tree', '--dir', node.root, '--kubelet-state', 'running');
  const head = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration';
  node.write('var/lib/kubelet/config.yaml', `${head}\nmemoryReservationPolicy: TieredReservation`);
  node.write('etc/nodeqos/nodeqos.yaml.d/own.yaml', settings);
  const { status, stdout } = await node.run('check');
  expect([status, /warning: .*own Memory QoS is on.*"Other writers"/.test(stdout)]).toEqual([0, warns]);
});
