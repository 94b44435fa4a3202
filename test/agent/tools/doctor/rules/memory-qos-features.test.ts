import { describe, expect, it } from 'vitest';
import { type FactsChange, settings, toldOf } from '#test/fakes/program/doctor-facts.ts';

const V1 = { cgroup: { hierarchy: 'v1' } } as const;

describe('the report of which Memory QoS features will work', () => {
  it.each<[string, string, FactsChange, string]>([
    ['a healthy node', 'memory-qos-plan', {}, 'yes: cgroup tree, capacity and configuration are available'],
    [
      'no plan on a v1 host',
      'memory-qos-plan',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'no plan without a capacity',
      'memory-qos-plan',
      { kernel: { memoryCapacityBytes: undefined } },
      'no: Memory: the capacity is not known: proc/meminfo has no MemTotal that can be read',
    ],
    [
      'no plan on an old kernel',
      'memory-qos-plan',
      { kernel: { release: '4.4.0' } },
      'no: Kernel: 4.4.0 is too old',
    ],
    [
      'a plan on a kernel with the livelock',
      'memory-qos-plan',
      { kernel: { release: '5.4.0' } },
      'yes: cgroup tree, capacity and configuration are available',
    ],
    [
      'no plan without the controller',
      'memory-qos-plan',
      { cgroup: { levels: [{ cgroup: '', role: 'root', isThere: true, controllers: [] }] } },
      'no: Memory controller: not among those of the root: it has none',
    ],
    [
      'no plan where memory is not enabled',
      'memory-qos-plan',
      {
        cgroup: {
          levels: [
            { cgroup: '', role: 'root', isThere: true, controllers: ['memory'], subtreeControl: [] },
            { cgroup: 'kubepods', role: 'kubepods', isThere: true },
          ],
        },
      },
      'no: Enabled for pods: kubepods has no memory controller',
    ],
    [
      'no plan under a refused KubeletConfiguration',
      'memory-qos-plan',
      { kubelet: { configuration: { kind: 'refused', message: 'k:1:1: no', more: 0 } } },
      'no: KubeletConfiguration: k:1:1: no',
    ],
    [
      'no plan under a refused configuration',
      'memory-qos-plan',
      { own: { configuration: { kind: 'refused', message: 'n:1:1: no', more: 0 } } },
      'no: nodeqos.yaml: n:1:1: no',
    ],
    [
      'a plan without a state directory',
      'memory-qos-plan',
      { own: { stateDirectory: { path: '/s', state: 'no-folder' } } },
      'yes: cgroup tree, capacity and configuration are available',
    ],
    [
      'writes through systemd',
      'memory-qos-writes',
      {},
      'yes: through systemd 252.39, as properties of its units',
    ],
    [
      'writes without systemd',
      'memory-qos-writes',
      { systemd: { bus: { error: 'systemd does not answer' } } },
      'partly: values are written to files, which systemd resets at each daemon-reload: systemd does not answer',
    ],
    [
      'systemd was not queried',
      'memory-qos-writes',
      { systemd: { bus: undefined } },
      'yes: to files; the agent restores what a daemon-reload of systemd resets',
    ],
    [
      'no writes through a systemd that does not answer',
      'memory-qos-writes',
      {
        systemd: { bus: { error: 'systemd does not answer' } },
        own: { settings: settings('memoryQos: {writer: systemd}') },
      },
      'no: systemd does not answer, and memoryQos.writer is systemd',
    ],
    [
      'writer cgroupfs, where the cgroups are systemd units',
      'memory-qos-writes',
      { own: { settings: settings('memoryQos: {writer: cgroupfs}') } },
      'partly: values are written to files (memoryQos.writer: cgroupfs), and systemd resets them at each daemon-reload',
    ],
    [
      'writer cgroupfs, where the cgroups are not systemd units',
      'memory-qos-writes',
      { cgroup: { kubepods: 'kubepods' }, own: { settings: settings('memoryQos: {writer: cgroupfs}') } },
      'yes: to files',
    ],
    [
      'cgroups that are not systemd units',
      'memory-qos-writes',
      { cgroup: { kubepods: 'kubepods' } },
      'yes: to files',
    ],
    ['a directory as the root', 'memory-qos-writes', { root: { kind: 'folder' } }, 'yes: to files'],
    [
      'writer cgroupfs with a directory as the root',
      'memory-qos-writes',
      { root: { kind: 'folder' }, own: { settings: settings('memoryQos: {writer: cgroupfs}') } },
      'yes: to files',
    ],
    [
      'writes in a capture',
      'memory-qos-writes',
      { root: { kind: 'capture' } },
      'partly: a capture is read-only and does not record permissions',
    ],
    [
      'no writes on a v1 host',
      'memory-qos-writes',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'no writes on a read-only mount',
      'memory-qos-writes',
      { cgroup: { options: ['ro'] } },
      'no: /sys/fs/cgroup is mounted read-only',
    ],
    [
      'no writes where they are off',
      'memory-qos-writes',
      { own: { settings: settings('memoryQos: {enabled: false}') } },
      'no: memoryQos.enabled is false',
    ],
    [
      'no writes by this user',
      'memory-qos-writes',
      { cgroup: { limitWrite: { code: 'EACCES' } } },
      'no: this user may not write limits (EACCES); try another user, such as root',
    ],
    [
      'no writes without a state directory',
      'memory-qos-writes',
      { own: { stateDirectory: { path: '/s', state: { code: 'EROFS' } } } },
      'no: /s may not be written (EROFS), and nothing is written without its journal',
    ],
    [
      'no writes with a file for a state directory',
      'memory-qos-writes',
      { own: { stateDirectory: { path: '/s', state: 'no-folder' } } },
      'no: /s is not a directory, and nothing is written without its journal',
    ],
    [
      'writes with a state directory to be made',
      'memory-qos-writes',
      { own: { stateDirectory: { path: '/s', state: 'to-be-made' } } },
      'yes: through systemd 252.39, as properties of its units',
    ],
    [
      'writes before there are pods',
      'memory-qos-writes',
      { cgroup: { limitWrite: undefined } },
      'partly: there is no cgroup kubepods.slice to write to yet',
    ],
    [
      'throttling',
      'throttling',
      {},
      'yes: without swap, the kernel reclaims page cache at memory.high, and slows down a process that has none left; an enforcing agent relieves a container that stalls',
    ],
    [
      'throttling with swap',
      'throttling',
      { own: { podsMaySwap: true }, kernel: { swapTotalBytes: 4096n } },
      'yes: memory.high reclaims memory before memory.max is reached; an enforcing agent relieves a container that stalls',
    ],
    [
      'throttling that is not asked for',
      'throttling',
      { own: { policy: { throttles: false, protects: true } } },
      'no: it is optional, and off because memoryQos.throttlingFactor is not set',
    ],
    [
      'throttling on an older kernel',
      'throttling',
      { kernel: { release: '5.8.1' } },
      'partly: before kernel 5.9 a process over memory.high can be throttled forever',
    ],
    [
      'throttling on a kernel that is not known',
      'throttling',
      { kernel: { release: undefined } },
      'yes: without swap, the kernel reclaims page cache at memory.high, and slows down a process that has none left; an enforcing agent relieves a container that stalls',
    ],
    [
      'no throttling without writes',
      'throttling',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'protection',
      'protection',
      {},
      'yes: the node supports it; run the agent in enforce mode to see whether it holds',
    ],
    [
      'protection that is not asked for',
      'protection',
      { own: { policy: { throttles: true, protects: false } } },
      'no: it is off; to turn it on, set memoryQos: {reservationPolicy: Soft, protection: safe}',
    ],
    [
      'no protection without writes',
      'protection',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'an ancestor of kubepods without protection',
      'protection',
      {
        cgroup: {
          ancestors: [
            { cgroup: 'a', min: 4096n, low: 0n },
            { cgroup: 'a/b', min: 0n, low: 0n },
          ],
        },
      },
      'no: a/b above the pods has memory.min and memory.low 0, which disables protection below it',
    ],
    [
      'ancestors of kubepods with some protection',
      'protection',
      {
        cgroup: {
          ancestors: [
            { cgroup: 'a', min: 0n, low: 'max' },
            { cgroup: 'b', min: 1n, low: 0n },
            { cgroup: 'c' },
          ],
        },
      },
      'yes: the node supports it; run the agent in enforce mode to see whether it holds',
    ],
    [
      'protection without memory_recursiveprot',
      'protection',
      { cgroup: { options: ['rw'] } },
      'partly: without memory_recursiveprot, cgroups inside a container are not protected',
    ],
    [
      'protection of pods that come from the container runtime',
      'protection',
      {
        kubelet: { evidence: 'k3s is installed' },
        plan: { warnings: [], pods: [], histories: [], podSource: 'cri:/run/crio/crio.sock' },
      },
      'partly: Burstable pods are not protected, because the container runtime does not report their requests; set api.kubeconfig (install.js --kubeconfig does that), and leave pods.source at auto',
    ],
    [
      'protection with unknown mount options',
      'protection',
      { cgroup: { options: undefined } },
      'partly: it is not known whether the cgroup mount has memory_recursiveprot',
    ],
    [
      'drift repair',
      'drift-repair',
      {},
      'yes: the agent checks every value regularly, and restores any that another program has changed',
    ],
    [
      'no drift repair without writes',
      'drift-repair',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'drift repair beside a kubelet that may write',
      'drift-repair',
      { kubelet: { alive: 'process 1 is a kubelet', gate: true } },
      'partly: the kubelet may write the same files; if a value keeps changing, the agent repairs it less and less often',
    ],
    [
      'not knowing whether a kubelet runs',
      'drift-repair',
      { kubelet: { alive: undefined, gate: true } },
      'yes: the agent checks every value regularly, and restores any that another program has changed',
    ],
    [
      'drift repair beside other writers',
      'drift-repair',
      {
        writers: {
          units: [{ file: '/a', keys: ['MemoryLow'] }],
          agents: [
            { name: 'earlyoom', does: 'kills', where: 'x' },
            { name: 'koordlet', does: 'limits', where: 'x' },
          ],
        },
      },
      'partly: systemd and koordlet may write the same files; if a value keeps changing, the agent repairs it less and less often',
    ],
    [
      'other writers that were not inspected',
      'drift-repair',
      { writers: { units: undefined, agents: undefined } },
      'yes: the agent checks every value regularly, and restores any that another program has changed',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
