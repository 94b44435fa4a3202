import { describe, expect, it } from 'vitest';
import { type FactsChange, toldOf } from '#test/fakes/program/doctor-facts.ts';

const ALIVE = 'process 812 is a kubelet';

describe('the checks for other writers', () => {
  it.each([
    ['ok', { version: 'v1.37.0', reservesMemory: false }],
    ['ok', { version: 'v1.37.0', gate: true, reservesMemory: false }],
    ['ok', { version: undefined, reservesMemory: false }],
    ['warning', { version: 'v1.37.0', reservesMemory: true }],
    ['warning', { version: 'v1.35.0', gate: true, reservesMemory: false }],
    ['warning', { version: undefined, gate: true, reservesMemory: false }],
  ])('warn of a kubelet only if it rewrites the values periodically: %s for %o', (verdict, kubelet) => {
    expect(toldOf('kubelet-memory-qos', { kubelet: { alive: ALIVE, ...kubelet } })).toMatch(
      new RegExp(`^${verdict}:`),
    );
  });

  it.each([
    ['/run/systemd/transient/kubepods.slice.d/50-MemoryLow.conf', ['MemoryLow'], 'ok'],
    ['/run/systemd/transient/kubepods.slice.d/50-MemoryMin.conf', ['MemoryMin'], 'warning'],
    ['/etc/systemd/system/kubepods.slice.d/own.conf', ['MemoryLow'], 'warning'],
  ])('beside a kubelet with Soft, judge the drop-in %s with %j as %s', (file, keys, verdict) => {
    const facts = { own: { softPairing: 'both have Soft' }, writers: { units: [{ file, keys }] } };
    expect(toldOf('unit-drop-ins', facts)).toMatch(new RegExp(`^${verdict}:`));
  });

  it.each<[string, string, FactsChange, string]>([
    ['no kubelet', 'kubelet-memory-qos', {}, 'ok: no kubelet is running'],
    [
      'a kubelet whose gate is false',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, gate: false } },
      'ok: its MemoryQoS feature gate is off, so it does not write memory.min, memory.low or memory.high',
    ],
    [
      'a kubelet before 1.37',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, version: 'v1.36.9' } },
      'ok: its MemoryQoS feature gate is off by default in v1.36.9',
    ],
    [
      'a kubelet before 1.37 whose gate is on',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, version: 'v1.36.9', gate: true } },
      'warning: its MemoryQoS feature gate is enabled in the KubeletConfiguration | the kubelet may rewrite the protection of kubepods every minute, so the agent does not manage those values | turn off Memory QoS in the KubeletConfiguration, or leave Memory QoS to the kubelet (memoryQos.enabled: false in nodeqos.yaml)',
    ],
    [
      'a kubelet of 1.37',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, version: 'v1.37.0' } },
      'warning: its MemoryQoS feature gate is not turned off, and has been on by default since 1.37 | the kubelet may rewrite the protection of kubepods every minute, so the agent does not manage those values | turn off Memory QoS in the KubeletConfiguration, or leave Memory QoS to the kubelet (memoryQos.enabled: false in nodeqos.yaml)',
    ],
    [
      'a kubelet of unknown version',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, version: undefined } },
      'warning: its MemoryQoS feature gate is not turned off, and has been on by default since 1.37 | the kubelet may rewrite the protection of kubepods every minute, so the agent does not manage those values | turn off Memory QoS in the KubeletConfiguration, or leave Memory QoS to the kubelet (memoryQos.enabled: false in nodeqos.yaml)',
    ],
    [
      'a kubelet with an unparsable version',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, version: 'devel' } },
      'warning: its MemoryQoS feature gate is not turned off, and has been on by default since 1.37 | the kubelet may rewrite the protection of kubepods every minute, so the agent does not manage those values | turn off Memory QoS in the KubeletConfiguration, or leave Memory QoS to the kubelet (memoryQos.enabled: false in nodeqos.yaml)',
    ],
    [
      'a version without a v',
      'kubelet-memory-qos',
      { kubelet: { alive: ALIVE, version: '1.22' } },
      'ok: its MemoryQoS feature gate is off by default in 1.22',
    ],
    [
      'a kubelet that cannot be seen',
      'kubelet-memory-qos',
      { kubelet: { alive: undefined, version: undefined } },
      'not-known: its MemoryQoS feature gate is not turned off, and has been on by default since 1.37 | the kubelet may rewrite the protection of kubepods every minute, so the agent does not manage those values | turn off Memory QoS in the KubeletConfiguration, or leave Memory QoS to the kubelet (memoryQos.enabled: false in nodeqos.yaml)',
    ],
    ['no drop-ins', 'unit-drop-ins', {}, 'ok: none sets a memory limit'],
    [
      'drop-ins',
      'unit-drop-ins',
      {
        writers: {
          units: [
            { file: '/etc/a.conf', keys: ['MemoryHigh', 'MemoryMin'] },
            { file: '/run/b.conf', keys: ['MemoryLow'] },
          ],
          hiddenUnits: ['/etc/x'],
        },
      },
      'warning: /etc/a.conf (MemoryHigh, MemoryMin), /run/b.conf (MemoryLow) | a limit in a drop-in overwrites the value from nodeqos at every daemon-reload | remove them (systemctl revert UNIT), or leave those limits to systemd',
    ],
    [
      'more drop-ins than are shown',
      'unit-drop-ins',
      { writers: { units: ['/a', '/b', '/c', '/d', '/e'].map((file) => ({ file, keys: ['MemoryLow'] })) } },
      'warning: /a (MemoryLow), /b (MemoryLow), /c (MemoryLow), and 2 more | a limit in a drop-in overwrites the value from nodeqos at every daemon-reload | remove them (systemctl revert UNIT), or leave those limits to systemd',
    ],
    [
      'drop-ins that are hidden',
      'unit-drop-ins',
      { writers: { hiddenUnits: ['/etc/x', '/run/y'] } },
      "not-known: /etc/x, /run/y cannot be read | a limit in a drop-in overwrites the value from nodeqos at every daemon-reload | run nodeqos doctor as root on the node, or there: systemctl show -p Id,MemoryMin,MemoryLow '*kubepods*.slice'",
    ],
    [
      'drop-ins that were not inspected',
      'unit-drop-ins',
      { writers: { units: undefined } },
      'not-known: can only be checked on the node | a limit in a drop-in overwrites the value from nodeqos at every daemon-reload | run nodeqos doctor on the node',
    ],
    ['no systemd-oomd', 'systemd-oomd', {}, 'ok: does not run'],
    [
      'systemd-oomd',
      'systemd-oomd',
      { writers: { oomd: 'process 7' } },
      'warning: runs (process 7) | where it runs, it may kill a whole cgroup before nodeqos evicts a pod | keep ManagedOOMSwap and ManagedOOMMemoryPressure off for kubepods.slice, or stop systemd-oomd',
    ],
    [
      'processes that are not visible',
      'systemd-oomd',
      { writers: { oomd: undefined } },
      'not-known: the processes of the node are not visible from here | where it runs, it may kill a whole cgroup before nodeqos evicts a pod | run nodeqos doctor as root, in a container with the PIDs of the host (hostPID)',
    ],
    [
      'a directory as the root',
      'systemd-oomd',
      { root: { kind: 'folder' }, writers: { oomd: undefined } },
      'not-known: can only be checked on the node | where it runs, it may kill a whole cgroup before nodeqos evicts a pod | run nodeqos doctor on the node',
    ],
    ['no agents', 'other-agents', {}, 'ok: no known agent was found'],
    [
      'an agent that kills',
      'other-agents',
      { writers: { agents: [{ name: 'earlyoom', does: 'kills', where: 'process 7' }] } },
      'warning: earlyoom (process 7) | it kills processes under memory pressure, so one shortage can kill two pods | use only one of them: stop the other agent, or keep nodeqos in dry-run',
    ],
    [
      'an agent that limits',
      'other-agents',
      { writers: { agents: [{ name: 'koordlet', does: 'limits', where: 'process 8' }] } },
      'warning: koordlet (process 8) | it also writes the memory limits of pods, so the two would keep overwriting each other | use only one of them: stop the other agent, or keep nodeqos in dry-run',
    ],
    [
      'an agent that kills and one that limits',
      'other-agents',
      {
        writers: {
          agents: [
            { name: 'earlyoom', does: 'kills', where: 'process 7' },
            { name: 'koordlet', does: 'limits', where: 'process 8' },
          ],
        },
      },
      'warning: earlyoom (process 7), koordlet (process 8) | it kills processes under memory pressure, so one shortage can kill two pods; it also writes the memory limits of pods, so the two would keep overwriting each other | use only one of them: stop the other agent, or keep nodeqos in dry-run',
    ],
    [
      'processes that are not visible',
      'other-agents',
      { writers: { agents: undefined } },
      'not-known: the processes of the node are not visible from here | another agent would evict a second pod for one shortage, or overwrite limits | run nodeqos doctor as root, in a container with the PIDs of the host (hostPID)',
    ],
    [
      'a directory as the root',
      'other-agents',
      { root: { kind: 'folder' }, writers: { agents: undefined } },
      'not-known: can only be checked on the node | another agent would evict a second pod for one shortage, or overwrite limits | run nodeqos doctor on the node',
    ],
    ['no other nodeqos', 'other-nodeqos', {}, 'ok: none besides the one that holds the lock'],
    [
      'other nodeqos processes',
      'other-nodeqos',
      { writers: { otherNodeqos: [3, 4] } },
      'warning: runs without the lock of this state directory (PID 3, 4) | with its own state directory it writes and evicts independently | stop it, or give both the same stateDir',
    ],
    [
      'processes that are not visible',
      'other-nodeqos',
      { writers: { otherNodeqos: undefined } },
      'not-known: the processes of the node are not visible from here | a second agent would evict a second pod for one shortage | run nodeqos doctor as root, in a container with the PIDs of the host (hostPID)',
    ],
    [
      'a directory as the root',
      'other-nodeqos',
      { root: { kind: 'folder' }, writers: { otherNodeqos: undefined } },
      'not-known: can only be checked on the node | a second agent would evict a second pod for one shortage | run nodeqos doctor on the node',
    ],
    ['no values', 'values-of-others', {}, 'ok: every limit is the default'],
    [
      "nodeqos' own values",
      'values-of-others',
      { writers: { values: { found: [], own: 2 } } },
      "ok: none; 2 are nodeqos' own",
    ],
    [
      'values written by other programs',
      'values-of-others',
      { writers: { values: { found: ['a/memory.high 4096'], own: 2 } } },
      'warning: a/memory.high 4096 | another program set them; nodeqos apply and nodeqos run overwrite them, and nodeqos reset restores them | find the writer: most likely systemd (daemon-reload and set-property write what the unit says)',
    ],
    [
      'three values',
      'values-of-others',
      {
        cgroup: { kubepods: 'kubepods' },
        systemd: {
          driver: { found: 'cgroupfs', configured: 'cgroupfs', isExplicit: true, used: 'cgroupfs' },
        },
        writers: { values: { found: ['a', 'b', 'c'], own: 0 } },
      },
      'warning: a, b, c | another program set them; nodeqos apply and nodeqos run overwrite them, and nodeqos reset restores them | find the writer: most likely the container runtime or another agent',
    ],
    [
      'four values beside a kubelet that may write',
      'values-of-others',
      { kubelet: { alive: ALIVE, gate: true }, writers: { values: { found: ['a', 'b', 'c', 'd'], own: 0 } } },
      'warning: a, b, c, and 1 more | another program set them; nodeqos apply and nodeqos run overwrite them, and nodeqos reset restores them | find the writer: most likely the kubelet (its MemoryQoS gate is not false)',
    ],
    [
      'values and no journal',
      'values-of-others',
      { writers: { values: { found: ['a'], own: 0, journalError: 'the journal stayed on the node' } } },
      'not-known: a; the journal stayed on the node | whether nodeqos or another writer set them is not known | run nodeqos doctor as root on the node',
    ],
    [
      'no values and no journal',
      'values-of-others',
      { writers: { values: { found: [], own: 0, journalError: 'the journal stayed on the node' } } },
      'ok: every limit is the default',
    ],
    [
      'values that were not read',
      'values-of-others',
      { writers: { values: { own: 0 } } },
      'not-known: the pod cgroups were not read | another program set them; nodeqos apply and nodeqos run overwrite them, and nodeqos reset restores them | enable cgroup v2 first',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
