import { expect, it } from 'vitest';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { serviceCgroups } from '#cgroup/tree/service-cgroups.ts';
import { LiteralTree } from '#test/fakes/files/literal-tree.ts';

function protectedOf(cgroup: string, cgroupRoot = ''): readonly string[] {
  const [top] = cgroup.split('/');
  const tree = new LiteralTree({ [`${top}/memory.low`]: '0\n', [`${cgroup}/memory.low`]: '0\n' });
  return serviceCgroups(tree, cgroupLayout('systemd', cgroupRoot), {});
}

it.each([
  ['ovs.slice/ovs-vswitchd.service', 'ovs.slice'],
  ['storage.slice/storage-iscsi.slice/iscsid.service', 'storage.slice'],
])('the service %s gets its top-level slice protected', (service, slice) => {
  expect(protectedOf(service)).toEqual([slice]);
});

it.each([
  'user.slice/user-1000.slice/user@1000.service',
  'machine.slice/systemd-nspawn@build.service',
  'nodeqos.slice/nodeqos.service',
  'kubepods.slice/stray.service',
  'batch.slice/run-r1.scope',
  'batch.slice/docker-1f.scope/inner.service',
  'lxc.payload.ci/cron.service',
])('%s gets no top-level cgroup protected', (cgroup) => {
  expect(protectedOf(cgroup)).toEqual([]);
});

it('a slice that holds kubepods is not protected for a service beside the pods', () => {
  expect(protectedOf('edge.slice/vpn.service', '/edge')).toEqual([]);
});
