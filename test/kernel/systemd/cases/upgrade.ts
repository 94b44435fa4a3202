import assert from 'node:assert/strict';
import { truncateSync, writeFileSync } from 'node:fs';
import { MIB, readCgroup, until, writeCgroup } from '#test/kernel/guest/machine.ts';
import { tiers } from '#test/kernel/guest/pod.ts';
import type { KernelCase, Notes } from '#test/kernel/guest/result.ts';
import { Workload } from '#test/kernel/guest/workload.ts';
import { succeed, systemctl } from '../commands.ts';
import { memoryMib, onService, type Service, UNIT } from '../service.ts';
import { install } from './package.ts';

const TABLE = '/var/tmp/table';
const TABLE_MIB = 64;
const FILES = ['memory.min', 'memory.low', 'memory.high'];

async function thereAndBack(service: Service, notes: Notes): Promise<void> {
  const kubelet = { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' };
  writeFileSync('/var/lib/kubelet/config.yaml', JSON.stringify({ ...kubelet, cgroupDriver: 'systemd' }));
  const db = service.add({ name: 'db', class: 'Guaranteed', request: '128Mi', limit: '128Mi' });
  const web = service.add({ name: 'web', class: 'Burstable', request: '20Mi', limit: '220Mi' });
  writeCgroup(db.container, 'memory.low', '8192');
  const cgroups = [...tiers('systemd'), db.cgroup, db.container, web.cgroup, web.container];
  const values = (files = FILES): readonly string[] =>
    cgroups.flatMap((cgroup) => files.map((file) => readCgroup(cgroup, file)));
  const before = values();
  const isPinned = (): boolean =>
    cgroups
      .slice(0, 1)
      .concat(db.cgroup, db.container)
      .every((cgroup) => Number(readCgroup(cgroup, 'memory.min')) >= TABLE_MIB * MIB);
  const isThrottled = (): boolean => readCgroup(web.container, 'memory.high') === String(200 * MIB);

  await install('0.2.0', notes);
  writeFileSync(TABLE, '');
  truncateSync(TABLE, TABLE_MIB * MIB);
  await new Workload(db.container, ['cat', TABLE, TABLE, TABLE], false).ended();
  await service.enforce({ profile: 'protect' });
  await until(() => isPinned() && isThrottled(), 'the values of 0.2.0');

  await install('present', notes);
  await until(() => values(['memory.min']).every((value) => value === '0'), 'the end of every memory.min');
  await service.settled();
  assert.ok(values(['memory.high']).every((value) => value === 'max'));
  assert.ok(Number(readCgroup(db.cgroup, 'memory.low')) >= TABLE_MIB * MIB, 'the cache is not protected');
  assert.ok(memoryMib(db.container, 'file') >= TABLE_MIB, 'the cache is gone');

  await install('0.2.0', notes);
  await until(() => isPinned() && isThrottled(), 'the values of 0.2.0 again');
  await service.settled();
  assert.equal(readCgroup(db.cgroup, 'memory.low'), '0');

  await install('present', notes);
  await service.settled();
  // Each installation reloads systemd, which resets the values of the services.
  assert.deepEqual(
    service.records('drift').filter((record) => cgroups.includes(String(record['cgroup']))),
    [],
  );
  await systemctl('stop', UNIT);
  await succeed('nodeqos', 'reset');
  assert.deepEqual(values(), before);
}

export const UPGRADE_CASES: readonly KernelCase[] = [
  {
    name: 'upgrade: the pinned cache and the throttles of 0.2.0 give way to memory.low, 0.2.0 takes over again, and reset restores every byte',
    isFullOnly: true,
    run: (notes) => onService((service) => thereAndBack(service, notes)),
  },
];
