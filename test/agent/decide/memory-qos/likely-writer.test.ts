import { expect, it } from 'vitest';
import { likelyResetter, likelyWriter } from '#agent/decide/memory-qos/likely-writer.ts';

it.each([
  {
    name: 'a kubelet that may write comes first',
    cgroup: 'kubepods.slice',
    kubeletWrites: true,
    driver: 'systemd',
    writer: 'the kubelet (its MemoryQoS gate is not false)',
  },
  {
    name: 'a slice under systemd',
    cgroup: 'kubepods.slice',
    kubeletWrites: false,
    driver: 'systemd',
    writer: 'systemd (daemon-reload and set-property write what the unit says)',
  },
  {
    name: 'a scope under systemd',
    cgroup: 'kubepods.slice/cri-containerd-1.scope',
    kubeletWrites: false,
    driver: 'systemd',
    writer: 'systemd (daemon-reload and set-property write what the unit says)',
  },
  {
    name: 'a cgroup that is no unit',
    cgroup: 'kubepods.slice/inner',
    kubeletWrites: false,
    driver: 'systemd',
    writer: 'the container runtime or another agent',
  },
  {
    name: 'a name that only looks like a unit under cgroupfs',
    cgroup: 'kubepods.slice',
    kubeletWrites: false,
    driver: 'cgroupfs',
    writer: 'the container runtime or another agent',
  },
] as const)('$name', ({ cgroup, kubeletWrites, driver, writer }) => {
  expect(likelyWriter(cgroup, { kubeletWrites, driver })).toBe(writer);
});

it.each([
  ['kubepods.slice', 'the kubelet'],
  ['kubepods.slice/kubepods-burstable.slice', 'the kubelet'],
  ['own.slice/own-kubepods.slice', 'the kubelet'],
  ['kubepods.slice/kubepods-pod1.slice', 'systemd'],
  ['kubepods.slice/kubepods-pod1.slice/cri-containerd-1.scope', 'systemd'],
  ['system.slice', 'systemd'],
  ['system.slice/kubelet.service', 'systemd'],
  ['kubepods/burstable', undefined],
])('a reset of %s is put down to %s', (cgroup, writer) => {
  expect(likelyResetter(cgroup)?.split(',')[0]).toBe(writer);
});
