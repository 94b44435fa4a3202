import { describe, expect, it } from 'vitest';
import { type FactsChange, settings, toldOf } from '#test/fakes/program/doctor-facts.ts';

const ROOT = { cgroup: '', role: 'root', isThere: true } as const;
const PODS = { cgroup: 'kubepods', role: 'kubepods', isThere: true } as const;
const TIER = { cgroup: 'kubepods/burstable', role: 'tier', isThere: true } as const;

describe('the cgroup v2 checks', () => {
  it.each<[string, string, FactsChange, string]>([
    ['a unified host', 'cgroup-mount', {}, 'ok: /sys/fs/cgroup is a cgroup2 mount'],
    [
      'a hybrid host',
      'cgroup-mount',
      { cgroup: { hierarchy: 'hybrid', problem: 'on the old one' } },
      'missing: a hybrid host: the memory controller is on the v1 hierarchy, beside a cgroup2 mount without it | memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    [
      'a cgroup v1 host',
      'cgroup-mount',
      { cgroup: { hierarchy: 'v1', problem: 'on the old one' } },
      'missing: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted | memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    [
      'a directory that is not a mount',
      'cgroup-mount',
      { cgroup: { hierarchy: 'none', problem: '/x is not a cgroup2 mount', rootRead: 'missing' } },
      'missing: /x is not a cgroup2 mount | memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written | mount cgroup2 at /sys/fs/cgroup (boot with systemd.unified_cgroup_hierarchy=1), or name the mount with --cgroup-root',
    ],
    [
      'a mount without the memory controller',
      'cgroup-mount',
      { cgroup: { problem: 'does not name memory', levels: [{ ...ROOT, controllers: ['cpu'] }] } },
      'ok: /sys/fs/cgroup is a cgroup2 mount',
    ],
    [
      'a directory without the controller that is not a mount',
      'cgroup-mount',
      {
        cgroup: {
          hierarchy: 'none',
          problem: 'does not name memory',
          levels: [{ ...ROOT, controllers: ['cpu'] }],
        },
      },
      'missing: does not name memory | memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written | mount cgroup2 at /sys/fs/cgroup (boot with systemd.unified_cgroup_hierarchy=1), or name the mount with --cgroup-root',
    ],
    [
      'a fault of a mount that has the controller',
      'cgroup-mount',
      { cgroup: { problem: '/x is not a cgroup2 mount' } },
      'missing: /x is not a cgroup2 mount | memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written | mount cgroup2 at /sys/fs/cgroup (boot with systemd.unified_cgroup_hierarchy=1), or name the mount with --cgroup-root',
    ],
    [
      'a mount that cannot be read',
      'cgroup-mount',
      {
        cgroup: {
          problem: '/x/cgroup.controllers cannot be read (EACCES)',
          rootRead: { code: 'EACCES' },
          levels: [ROOT],
        },
      },
      'not-known: /x/cgroup.controllers cannot be read (EACCES) | memory.high, memory.min and memory.low exist only in cgroup v2: nothing can be planned or written | run nodeqos doctor as a user who can read it',
    ],
    [
      'a read-only mount',
      'cgroup-mount',
      { cgroup: { options: ['ro', 'nsdelegate'] } },
      'warning: /sys/fs/cgroup is mounted read-only | no limit can be written and no pod can be evicted through it from here | in a container, mount /sys/fs/cgroup of the host writable; on a host, mount -o remount,rw /sys/fs/cgroup',
    ],
    [
      'the read-only mount of a pod in dry-run',
      'cgroup-mount',
      { cgroup: { options: ['ro'], mountPoint: '/host/sys/fs/cgroup' } },
      'ok: /host/sys/fs/cgroup is a read-only cgroup2 mount, which is enough for dry-run; the features below are those of enforce mode, which mounts it writable',
    ],
    [
      'a mount of unknown options',
      'cgroup-mount',
      { cgroup: { options: undefined } },
      'ok: /sys/fs/cgroup is a cgroup2 mount',
    ],
    [
      'an available memory controller',
      'memory-controller',
      {},
      'ok: available; the root has cpu memory pids',
    ],
    [
      'the controller of a hybrid host',
      'memory-controller',
      { cgroup: { hierarchy: 'hybrid' } },
      'missing: on the v1 hierarchy | without it no cgroup has a memory file | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    [
      'the controller of a v1 host',
      'memory-controller',
      { cgroup: { hierarchy: 'v1' } },
      'missing: on the v1 hierarchy | without it no cgroup has a memory file | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    [
      'other controllers but no memory controller',
      'memory-controller',
      { cgroup: { levels: [{ ...ROOT, controllers: ['cpu', 'io'] }] } },
      'missing: not among those of the root: cpu io | without it no cgroup has a memory file | boot without cgroup_disable=memory, or with cgroup_enable=memory',
    ],
    [
      'no controller at all',
      'memory-controller',
      { cgroup: { levels: [{ ...ROOT, controllers: [] }] } },
      'missing: not among those of the root: it has none | without it no cgroup has a memory file | boot without cgroup_disable=memory, or with cgroup_enable=memory',
    ],
    [
      'controllers that may not be read',
      'memory-controller',
      { cgroup: { levels: [ROOT] } },
      'not-known: there is no cgroup.controllers that can be read | without it no cgroup has a memory file | provide a cgroup2 mount that this user may read',
    ],
    [
      'a directory that is not a mount',
      'memory-controller',
      { cgroup: { hierarchy: 'none', levels: [ROOT] } },
      'missing: there is no cgroup.controllers that can be read | without it no cgroup has a memory file | provide a cgroup2 mount that this user may read',
    ],
    [
      'an unknown hierarchy',
      'memory-controller',
      { cgroup: { hierarchy: undefined, levels: [ROOT] } },
      'missing: there is no cgroup.controllers that can be read | without it no cgroup has a memory file | provide a cgroup2 mount that this user may read',
    ],
    [
      'memory enabled at every level',
      'memory-handed-down',
      {},
      'ok: kubepods.slice, kubepods-burstable.slice, kubepods-besteffort.slice',
    ],
    [
      'memory enabled for kubepods and one QoS tier',
      'memory-handed-down',
      {
        cgroup: {
          levels: [
            ROOT,
            { ...PODS, controllers: ['memory'] },
            { ...TIER, controllers: ['memory'] },
            { ...TIER, cgroup: 'kubepods/besteffort', isThere: false },
          ],
        },
      },
      'ok: kubepods, burstable',
    ],
    [
      'not enabled for kubepods',
      'memory-handed-down',
      { cgroup: { levels: [ROOT, { ...PODS, controllers: ['cpu'] }] } },
      'missing: kubepods has no memory controller | the pod cgroups below it have no memory file: nothing can be written there | write +memory to cgroup.subtree_control of the root cgroup, which the kubelet and systemd do by themselves',
    ],
    [
      'memory missing from the root’s cgroup.subtree_control',
      'memory-handed-down',
      { cgroup: { levels: [{ ...ROOT, subtreeControl: ['cpu'] }, PODS] } },
      'missing: kubepods has no memory controller | the pod cgroups below it have no memory file: nothing can be written there | write +memory to cgroup.subtree_control of the root cgroup, which the kubelet and systemd do by themselves',
    ],
    [
      'not enabled for a tier',
      'memory-handed-down',
      { cgroup: { levels: [ROOT, { ...PODS, controllers: ['memory'], subtreeControl: [] }, TIER] } },
      'missing: kubepods/burstable has no memory controller | the pod cgroups below it have no memory file: nothing can be written there | write +memory to cgroup.subtree_control of kubepods, which the kubelet and systemd do by themselves',
    ],
    [
      'not enabled for a nested kubepods',
      'memory-handed-down',
      {
        cgroup: {
          levels: [
            ROOT,
            {
              cgroup: 'kubelet',
              role: 'above',
              isThere: true,
              controllers: ['memory'],
              subtreeControl: ['pids'],
            },
            { ...PODS, cgroup: 'kubelet/kubepods' },
          ],
        },
      },
      'missing: kubelet/kubepods has no memory controller | the pod cgroups below it have no memory file: nothing can be written there | write +memory to cgroup.subtree_control of kubelet, which the kubelet and systemd do by themselves',
    ],
    [
      'a root that lists no controllers but enables memory',
      'memory-handed-down',
      {
        cgroup: {
          levels: [
            { ...ROOT, controllers: [], subtreeControl: ['memory'] },
            { ...PODS, controllers: ['memory'] },
          ],
        },
      },
      'ok: kubepods',
    ],
    [
      'a QoS tier that does not exist',
      'memory-handed-down',
      {
        cgroup: {
          levels: [
            ROOT,
            { ...PODS, controllers: ['memory'], subtreeControl: [] },
            { ...TIER, isThere: false },
          ],
        },
      },
      'ok: kubepods',
    ],
    [
      'no kubepods',
      'memory-handed-down',
      { cgroup: { kubepods: 'kubepods', levels: [ROOT, { ...PODS, isThere: false }] } },
      'warning: there is no cgroup kubepods | no pod runs under the cgroup driver and cgroupRoot in use, so there is nothing to write yet | start the kubelet, or give --cgroup-driver and the KubeletConfiguration that it runs with',
    ],
    [
      'a tier whose controllers cannot be read',
      'memory-handed-down',
      { cgroup: { kubepods: 'kubepods', levels: [ROOT, { ...PODS, controllers: ['memory'] }, TIER] } },
      'not-known: cgroup.controllers below kubepods cannot be read | where memory is not enabled, cgroups of pods have no memory file | run nodeqos doctor as a user who can read the cgroup tree',
    ],
    [
      'a hybrid host',
      'memory-handed-down',
      { cgroup: { hierarchy: 'hybrid' } },
      'missing: on the v1 hierarchy | the pod cgroups have no memory file of cgroup v2 | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    [
      'recursive protection',
      'memory-recursiveprot',
      {},
      'ok: on: unclaimed protection is shared among child cgroups',
    ],
    [
      'no recursive protection',
      'memory-recursiveprot',
      { cgroup: { options: ['rw'] } },
      'warning: off | without it, memory.min and memory.low protect only the cgroup that they are set on, not the cgroups inside it | mount -o remount,memory_recursiveprot /sys/fs/cgroup (kernel 5.7 or newer; systemd does it at boot)',
    ],
    [
      'unknown mount options',
      'memory-recursiveprot',
      { cgroup: { options: undefined } },
      'not-known: the options of the mount are not known | without it, memory.min and memory.low protect only the cgroup that they are set on, not the cgroups inside it | look at the line of cgroup2 in /proc/mounts on the node',
    ],
    [
      'recursive protection of a v1 host',
      'memory-recursiveprot',
      { cgroup: { options: undefined, hierarchy: 'v1' } },
      'missing: no cgroup2 mount is in use | without it, memory.min and memory.low protect only the cgroup that they are set on, not the cgroups inside it | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    ['delegation', 'nsdelegate', {}, 'ok: on: a cgroup namespace cannot change the limits of its own root'],
    [
      'no delegation',
      'nsdelegate',
      { cgroup: { options: ['rw'] } },
      'warning: off | without it a container with a writable cgroup mount can change its own limits | mount -o remount,nsdelegate /sys/fs/cgroup (systemd does it at boot)',
    ],
    [
      'delegation of a hybrid host',
      'nsdelegate',
      { cgroup: { options: undefined, hierarchy: 'hybrid' } },
      'missing: no cgroup2 mount is in use | without it a container with a writable cgroup mount can change its own limits | boot with systemd.unified_cgroup_hierarchy=1',
    ],
    ['cgroup.kill', 'cgroup-kill', {}, 'ok: there'],
    [
      'no cgroup.kill',
      'cgroup-kill',
      { kernel: { release: '5.1.0' }, cgroup: { files: { 'cgroup.kill': false } } },
      'missing: not there | without it a pod is killed by signalling each of its processes, which a fork can escape | use kernel 5.14 or newer',
    ],
    [
      'cgroup.kill inferred from the kernel version',
      'cgroup-kill',
      { kernel: { release: '5.14.0' }, cgroup: { files: {} } },
      'ok: this kernel has it (from 5.14)',
    ],
    [
      'a kernel that has cgroup.kill only as a backport',
      'cgroup-kill',
      { kernel: { release: '5.13.9' }, cgroup: { files: {} } },
      'not-known: no cgroup to inspect | without it a pod is killed by signalling each of its processes, which a fork can escape | look at cgroup.kill of any cgroup on the node; kernel 5.14 or newer has it',
    ],
    [
      'no cgroup to inspect and an unknown kernel',
      'cgroup-kill',
      { kernel: { release: undefined }, cgroup: { files: {} } },
      'not-known: no cgroup to inspect | without it a pod is killed by signalling each of its processes, which a fork can escape | look at cgroup.kill of any cgroup on the node; kernel 5.14 or newer has it',
    ],
    [
      'no cgroup.freeze',
      'cgroup-freeze',
      { kernel: { release: '5.1.0' }, cgroup: { files: { 'cgroup.freeze': false } } },
      'missing: not there | without it a pod that leaks fast keeps growing while its eviction is requested | use kernel 5.2 or newer',
    ],
    [
      'cgroup.freeze inferred from the kernel version',
      'cgroup-freeze',
      { kernel: { release: '5.2.0' }, cgroup: { files: {} } },
      'ok: this kernel has it (from 5.2)',
    ],
    [
      'no memory.reclaim',
      'memory-reclaim',
      { kernel: { release: '5.1.0' }, cgroup: { files: { 'memory.reclaim': false } } },
      'missing: not there | without it no memory can be kept free, and page cache can be reclaimed from a pod only by lowering its limits | use kernel 5.19 or newer',
    ],
    [
      'a kernel that has memory.reclaim only as a backport',
      'memory-reclaim',
      { kernel: { release: '5.18.0' }, cgroup: { files: {} } },
      'not-known: no cgroup to inspect | without it no memory can be kept free, and page cache can be reclaimed from a pod only by lowering its limits | look at memory.reclaim of any cgroup on the node; kernel 5.19 or newer has it',
    ],
    [
      'no memory.reclaim on a kernel that is new enough',
      'memory-reclaim',
      { cgroup: { files: { 'memory.reclaim': false } } },
      'missing: not there | without it no memory can be kept free, and page cache can be reclaimed from a pod only by lowering its limits | this kernel should have it, so check that the cgroup mount is the real one, and that the memory controller is enabled',
    ],
    [
      'no memory.peak',
      'memory-peak',
      { kernel: { release: '5.1.0' }, cgroup: { files: { 'memory.peak': false } } },
      'missing: not there | without it the peak usage of a pod is not known | use kernel 5.19 or newer',
    ],
    [
      'memory.peak inferred from the kernel version',
      'memory-peak',
      { kernel: { release: '5.19.0' }, cgroup: { files: {} } },
      'ok: this kernel has it (from 5.19)',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});

describe('in a dry-run pod whose cgroups are mounted read-only', () => {
  const cgroup = { options: ['ro'], mountPoint: '/host/sys/fs/cgroup', limitWrite: { code: 'EROFS' } };
  const features = (change: FactsChange) => ['memory-qos-writes', 'freezing'].map((id) => toldOf(id, change));

  it('the features are reported as they would be in enforce mode', () => {
    expect(features({ cgroup })).toEqual(features({}));
    expect(features({ cgroup, own: { settings: settings('mode: enforce') } })[0]).toMatch(
      /^no: .* is mounted read-only/,
    );
  });

  it('a state directory of another user makes those features unavailable', () => {
    const own = {
      stateDirectory: { path: '/var/lib/nodeqos', state: { code: 'EACCES' }, ownerRemedy: 'run chown' },
    };
    expect(features({ cgroup, own })).toEqual(
      [0, 1].map(() => expect.stringMatching(/^no: .*may not be written/)),
    );
    expect(toldOf('state-folder', { cgroup, own })).toMatch(/^missing: .* run chown$/);
  });
});
