import { describe, expect, it } from 'vitest';
import { type ReservationSettings, reservedCgroups } from '#cgroup/memory-qos/allocatable.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { quantity } from '#test/fakes/memory-qos/planning.ts';

const SETTINGS: ReservationSettings = {
  enforceNodeAllocatable: ['pods', 'kube-reserved', 'system-reserved'],
  kubeReserved: new Map([['memory', quantity('512Mi')]]),
  systemReserved: new Map([['memory', quantity('100m')]]),
  kubeReservedCgroup: '/kube.slice',
  systemReservedCgroup: '/a/system.slice',
};
const KUBE = { name: 'kube-reserved', cgroup: 'kube.slice', bytes: 536870912n };
const SYSTEM = { name: 'system-reserved', cgroup: 'system.slice', bytes: 1n };

describe('reservedCgroups', () => {
  it.each([
    [
      'returns both reserved cgroups by base name, with amounts rounded up to bytes',
      SETTINGS,
      [KUBE, SYSTEM],
    ],
    [
      'returns only kube-reserved if system-reserved is not enforced',
      { ...SETTINGS, enforceNodeAllocatable: ['pods', 'kube-reserved'] },
      [KUBE],
    ],
    [
      'returns only system-reserved if kube-reserved is not enforced',
      { ...SETTINGS, enforceNodeAllocatable: ['system-reserved'] },
      [SYSTEM],
    ],
    [
      'enforcing only the compressible reservations protects no memory',
      { ...SETTINGS, enforceNodeAllocatable: ['kube-reserved-compressible', 'system-reserved-compressible'] },
      [],
    ],
    ['returns nothing if no reservation is enforced', { ...SETTINGS, enforceNodeAllocatable: ['pods'] }, []],
    [
      'leaves out a reservation without memory',
      { ...SETTINGS, kubeReserved: new Map([['cpu', quantity('1')]]) },
      [SYSTEM],
    ],
    ['leaves out a reservation whose cgroup is the root', { ...SETTINGS, kubeReservedCgroup: '/' }, [SYSTEM]],
  ])('%s', (_name, settings, cgroups) => {
    expect(reservedCgroups(settings, cgroupLayout('systemd', '/'))).toEqual(cgroups);
  });

  it('a reservation without a named cgroup is left out', () => {
    const unnamed: ReservationSettings = {
      enforceNodeAllocatable: SETTINGS.enforceNodeAllocatable,
      kubeReserved: SETTINGS.kubeReserved,
      systemReserved: SETTINGS.systemReserved,
      systemReservedCgroup: '/a/system.slice',
    };
    expect(reservedCgroups(unnamed, cgroupLayout('systemd', '/'))).toEqual([SYSTEM]);
  });

  it("under the cgroupfs driver, the reserved cgroup's whole path counts", () => {
    expect(reservedCgroups(SETTINGS, cgroupLayout('cgroupfs', '/'))).toEqual([
      KUBE,
      { ...SYSTEM, cgroup: 'a/system.slice' },
    ]);
  });
});
