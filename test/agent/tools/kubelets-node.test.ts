// The commands give the agent's answer to whether a node is a kubelet's.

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
    [{ hasRun: true }, 'since it started'],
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
    (await node.run('doctor')).stdout.includes('a kubelet listens'),
    !JSON.stringify(await node.tick()).includes('nodefs.available hard'),
  ];
  for (const [state, hasKubelet] of [
    ['running', true],
    ['stopped', false],
  ] as const) {
    await run('fake-tree', '--dir', node.root, '--kubelet-state', state);
    expect(await answers()).toEqual(Array.from({ length: 5 }, () => hasKubelet));
  }
});
