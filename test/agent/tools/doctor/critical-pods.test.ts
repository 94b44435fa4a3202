import { expect, it } from 'vitest';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container } from '#test/fakes/cluster/pods.ts';
import { BuiltNode, runningPod } from '#test/fakes/node/built-node.ts';

const CRITICAL = { priority: 2_000_000_000 };
const BARE = container('main');
const SIZED = container('main', { memory: '90Mi' });

const pod = (name: string, spec: PlainRecord): PlainRecord => runningPod(name, '', { spec });

async function finding(pods: readonly PlainRecord[], memoryReservationPolicy = 'TieredReservation') {
  const node = await BuiltNode.of({ pods, kubelet: { memoryReservationPolicy } });
  const { checks } = JSON.parse((await node.run('doctor', '-o', 'json')).stdout);
  expect(checks.filter(({ id }) => id.startsWith('plan'))).not.toEqual([]);
  return checks.find(({ id }) => id === 'critical-pods');
}

it('doctor names each critical pod, or container of one, that has no memory request', async () => {
  const pods = [
    pod('proxy', { ...CRITICAL, containers: [BARE] }),
    pod('storage', { ...CRITICAL, containers: [SIZED, container('registrar')] }),
    pod('network', {
      ...CRITICAL,
      containers: [BARE],
      initContainers: [container('setup', { memory: '10Mi' })],
    }),
    pod('dns', { ...CRITICAL, containers: [SIZED], initContainers: [container('setup')] }),
    pod('shared', { ...CRITICAL, containers: [BARE], resources: { requests: { memory: '1Gi' } } }),
    pod('ordinary', { containers: [BARE] }),
  ];
  expect(await finding(pods)).toMatchObject({
    state: 'warning',
    found: 'default/network, default/proxy and default/storage (registrar) have no memory request',
    remedy: expect.stringContaining('set resources.requests.memory in the DaemonSet'),
  });
});

it('the warning goes away once the pod has a request, and does not appear while protection is off', async () => {
  expect(await finding([pod('proxy', { ...CRITICAL, containers: [SIZED] })])).toBeUndefined();
  expect(await finding([pod('proxy', { ...CRITICAL, containers: [BARE] })], 'None')).toBeUndefined();
});
