import { describe, expect, it } from 'vitest';
import { type FactsChange, settings, toldOf } from '#test/fakes/program/doctor-facts.ts';

describe('the checks of the cgroup driver and systemd', () => {
  it.each<[string, string, FactsChange, string]>([
    [
      'the same driver everywhere',
      'cgroup-driver',
      {},
      'ok: systemd, according to the cgroup tree and KubeletConfiguration',
    ],
    [
      'a driver that only the tree shows',
      'cgroup-driver',
      {
        systemd: { driver: { found: 'systemd', configured: 'cgroupfs', isExplicit: false, used: 'systemd' } },
      },
      'ok: systemd, according to the cgroup tree',
    ],
    [
      'two drivers',
      'cgroup-driver',
      {
        systemd: { driver: { found: 'cgroupfs', configured: 'systemd', isExplicit: true, used: 'cgroupfs' } },
      },
      'warning: the tree is laid out by cgroupfs, KubeletConfiguration says systemd | nodeqos uses cgroupfs; pods of the other one are not seen | choose the driver in the container runtime, and remove cgroupDriver; only a runtime that does not report its driver, such as containerd 1.7, needs the same value there',
    ],
    [
      'no pods, and a configuration',
      'cgroup-driver',
      { systemd: { driver: { configured: 'systemd', isExplicit: true, used: 'systemd' } } },
      'not-known: systemd by KubeletConfiguration; the tree has no pods to confirm it | under another driver the pod cgroups have other names, and none would be found | start the kubelet, and run nodeqos doctor again',
    ],
    [
      'no pods, and no configured driver',
      'cgroup-driver',
      { systemd: { driver: { configured: 'cgroupfs', isExplicit: false, used: 'cgroupfs' } } },
      'not-known: cgroupfs by default; the tree has no pods to confirm it | under another driver the pod cgroups have other names, and none would be found | start the kubelet, and run nodeqos doctor again',
    ],
    ['systemd answers', 'systemd-bus', {}, 'ok: systemd 252.39 answers'],
    [
      'systemd does not answer',
      'systemd-bus',
      { systemd: { bus: { error: 'systemd does not answer' } } },
      'warning: systemd does not answer | limits are written to files, and systemd resets them at each daemon-reload | let nodeqos reach /run/dbus/system_bus_socket, or set memoryQos.writer: cgroupfs',
    ],
    [
      'systemd does not answer, and is the writer',
      'systemd-bus',
      {
        systemd: { bus: { error: 'systemd does not answer' } },
        own: { settings: settings('memoryQos: {writer: systemd}') },
      },
      'missing: systemd does not answer | memoryQos.writer is systemd, so no limit of a unit can be written | let nodeqos reach /run/dbus/system_bus_socket, or set memoryQos.writer: cgroupfs',
    ],
    [
      'in a pod, where systemd is never asked',
      'systemd-bus',
      { systemd: { bus: undefined }, cgroup: { mountPoint: '/host/sys/fs/cgroup' } },
      'ok: not needed: limits are written to the files in /host/sys/fs/cgroup',
    ],
    [
      'systemd does not answer, and is not the writer',
      'systemd-bus',
      { systemd: { bus: { error: 'no' } }, own: { settings: settings('memoryQos: {writer: cgroupfs}') } },
      'ok: not needed: memoryQos.writer is cgroupfs',
    ],
    [
      'kubepods is not a systemd unit',
      'systemd-bus',
      { systemd: { bus: { error: 'systemd does not answer' } }, cgroup: { kubepods: 'kubepods' } },
      'ok: not needed: kubepods is not a systemd unit',
    ],
    [
      'kubepods is not a systemd unit, and systemd is the writer',
      'systemd-bus',
      {
        systemd: { bus: undefined },
        cgroup: { kubepods: 'kubepods' },
        own: { settings: settings('memoryQos: {writer: systemd}') },
      },
      'ok: not needed: kubepods is not a systemd unit',
    ],
    [
      'a capture',
      'systemd-bus',
      { root: { kind: 'capture' }, systemd: { bus: undefined }, cgroup: { kubepods: 'kubepods' } },
      'not-known: can only be checked on the node | whether limits can be set through systemd is not known | run nodeqos doctor on the node',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
