import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { MIB, readCgroup, until } from '#test/kernel/guest/machine.ts';
import type { KernelCase } from '#test/kernel/guest/result.ts';
import { hog } from '#test/kernel/guest/workload.ts';
import { run, succeed, systemctl } from '../commands.ts';
import { APPLY_UNIT, onService, UNIT } from '../service.ts';
import { startPod, startTiers, stopTiers } from '../unit-node.ts';

/** It asks for no Memory QoS, so the protection is the profile's. */
const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  cgroupDriver: 'systemd',
};

const servicesLow = (): number => Number(readCgroup('system.slice', 'memory.low'));

/** systemd does not know of the value, and so resets it at a reload. */
async function servicesStayProtected(): Promise<void> {
  await until(() => servicesLow() > 0, 'protected services');
  await systemctl('daemon-reload');
  assert.equal((await run('systemctl', 'show', '--value', '-pMemoryLow', 'system.slice')).stdout, '0\n');
  await until(() => servicesLow() > 0, 'protected services after a reload');
}

async function withTwoLines(): Promise<void> {
  await startTiers();
  await onService(async (service) => {
    try {
      writeFileSync('/var/lib/kubelet/config.yaml', JSON.stringify(KUBELET));
      const web = await startPod({ name: 'web', class: 'Burstable', request: '20Mi', limit: '220Mi' }, 1);
      const bytes = (file: string): number => Number(readCgroup(web.container, file));
      const left = (): readonly unknown[] => [bytes('memory.low'), readCgroup(web.container, 'memory.high')];
      service.list(web);
      await service.enforce({ profile: 'protect', eviction: {} });
      assert.deepEqual(left(), [20 * MIB, 'max']);
      await servicesStayProtected();
      await systemctl('stop', UNIT);
      writeFileSync(
        '/var/lib/kubelet/config.yaml',
        JSON.stringify({ ...KUBELET, memoryThrottlingFactor: 0.9 }),
      );
      await systemctl('start', UNIT);
      await until(() => bytes('memory.high') === 200 * MIB, 'the memory.high of the factor');

      (await hog(web.container, 0)).order(204, 100);
      await until(() => bytes('memory.high') > 200 * MIB, 'a raised memory.high');
      await until(() => bytes('memory.current') >= 204 * MIB, 'a program that has all it asked for');

      await systemctl('stop', UNIT);
      assert.deepEqual(left(), [20 * MIB, 'max']);
      writeFileSync('/var/lib/kubelet/config.yaml', JSON.stringify(KUBELET));
      await systemctl('start', APPLY_UNIT);
      assert.deepEqual(left(), [20 * MIB, 'max']);
      await succeed('nodeqos', 'reset');
      assert.equal(servicesLow(), 0);
    } finally {
      await stopTiers();
    }
  });
}

export const PROFILE_CASES: readonly KernelCase[] = [
  {
    name: 'profile: with protect and enforce the service protects, with a factor it throttles and relieves, and no throttle outlasts it',
    run: withTwoLines,
  },
];
