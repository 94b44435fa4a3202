import { expect, it } from 'vitest';
import { BuiltNode, codesOf, GI, MI, runningPod } from '#test/fakes/node/built-node.ts';

const pods = [runningPod('web', '64Mi')];
const RESERVED = { kubeReserved: { memory: '1Gi' }, systemReserved: { memory: '1Gi' } };

it.each([
  [16 * GI, RESERVED, true],
  [15 * GI, RESERVED, true],
  ['max', RESERVED, true],
  [14 * GI + MI, RESERVED, false],
  ['', RESERVED, false],
  ['max', {}, false],
  [16 * GI, { ...RESERVED, enforceNodeAllocatable: ['none'] }, false],
])(
  'a memory.max of %j on kubepods with the kubelet settings %j is reported as not enforced: %s',
  async (limit, kubelet, isReported) => {
    const node = await BuiltNode.of({ pods, kubelet });
    node.writeCgroup('kubepods/memory.max', `${limit}\n`);
    expect(codesOf(await node.ask('status', '--listen', 'none')).includes('reservation-not-enforced')).toBe(
      isReported,
    );
    expect((await node.run('doctor', '-o', 'json')).stdout.includes('but reserving 2Gi leaves 14Gi')).toBe(
      isReported,
    );
  },
);

it("warns of a QoS tier's memory.max in plan, and in explain only for pods of that tier", async () => {
  const node = await BuiltNode.of({ pods, usage: { 'web/app': '490Mi' } });
  expect(codesOf(await node.ask('plan'))).not.toContain('tier-limited');
  node.writeCgroup('kubepods/besteffort/memory.max', `${256 * MI}\n`);
  expect(codesOf(await node.ask('plan'))).toContain('tier-limited');
  expect(codesOf(await node.ask('explain', 'web'))).not.toContain('tier-limited');
  node.writeCgroup('kubepods/burstable/memory.max', `${512 * MI}\n`);
  expect((await node.run('explain', 'web')).warnings).toContainEqual(
    expect.stringContaining('the Burstable pods share a memory.max of 512Mi and use 490'),
  );
});
