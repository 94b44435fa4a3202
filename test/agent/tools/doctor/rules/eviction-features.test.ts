import { describe, expect, it } from 'vitest';
import { type FactsChange, settings, toldOf } from '#test/fakes/program/doctor-facts.ts';

const V1 = { cgroup: { hierarchy: 'v1' } } as const;
const ALIVE = 'process 812 is a kubelet';
const ACT = 'eviction: {alongsideKubelet: act, thresholds: {hard: {memory.available: 200Mi}}, evictor: cri}';

describe('the report of which eviction features will work', () => {
  it.each<[string, string, FactsChange, string]>([
    ['all signals observed', 'eviction-signals', {}, 'yes: observed: memory.available, pid.available'],
    [
      'no signals on a v1 host',
      'eviction-signals',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'no signals at all',
      'eviction-signals',
      { own: { signals: { wanted: ['memory.available'], observed: [] } } },
      'no: none can be observed',
    ],
    [
      'only some signals observed',
      'eviction-signals',
      {
        own: {
          signals: {
            wanted: ['imagefs.available', 'memory.available', 'nodefs.available'],
            observed: ['memory.available'],
          },
        },
      },
      'partly: observed: memory.available; with a threshold and not observed: imagefs.available, nodefs.available',
    ],
    [
      'memory.available not observed',
      'eviction-signals',
      { own: { signals: { wanted: ['memory.available'], observed: ['pid.available'] } } },
      'no: memory.available has a threshold and cannot be observed; observed: pid.available',
    ],
    [
      'a trigger',
      'wake-up',
      { pressure: { trigger: { windowSeconds: 2 } } },
      'yes: a trigger with a window of 2 s can be set on /proc/pressure/memory',
    ],
    [
      'a refused trigger',
      'wake-up',
      { pressure: { trigger: { code: 'EINVAL' } } },
      'no: the kernel refused a trigger (EINVAL)',
    ],
    ['no PSI', 'wake-up', { pressure: { memory: 'missing', trigger: undefined } }, 'no: PSI cannot be read'],
    [
      'no native module',
      'wake-up',
      { pressure: { trigger: undefined }, own: { nativeError: 'koffi is not there' } },
      'no: there is no native module',
    ],
    [
      'a trigger that was not tried',
      'wake-up',
      { pressure: { trigger: undefined } },
      'partly: triggers can only be checked on the node',
    ],
    [
      'a directory as the root',
      'wake-up',
      {
        root: { kind: 'folder' },
        pressure: { trigger: undefined },
        own: { nativeError: 'koffi is not there' },
      },
      'partly: triggers can only be checked on the node',
    ],
    [
      'a healthy node',
      'evictor-cgroup',
      {},
      'yes: processes are signalled, and after the grace period cgroup.kill kills the rest',
    ],
    [
      'a cgroup v1 host',
      'evictor-cgroup',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'cgroups that may not be written',
      'evictor-cgroup',
      { cgroup: { limitWrite: { code: 'EACCES' } } },
      'no: this user may not write to cgroups (EACCES)',
    ],
    [
      'a user without CAP_KILL',
      'evictor-cgroup',
      { own: { user: { uid: 998, capabilities: ['CAP_DAC_OVERRIDE'] } } },
      'no: it needs CAP_KILL to send pods SIGTERM; the other evictors do not',
    ],
    [
      'a capture',
      'evictor-cgroup',
      { root: { kind: 'capture' }, own: { user: undefined } },
      'partly: permission to kill pods can only be checked on the node',
    ],
    [
      'no cgroup.kill',
      'evictor-cgroup',
      { cgroup: { files: { 'cgroup.kill': false } } },
      'partly: without cgroup.kill each process is signalled',
    ],
    [
      'neither cgroup.kill nor pidfds',
      'evictor-cgroup',
      { cgroup: { files: { 'cgroup.kill': false } }, kernel: { pidfd: { code: 'ENOSYS' } } },
      'partly: without cgroup.kill each process is signalled; without pidfd processes are signalled by PID',
    ],
    [
      'no pidfds',
      'evictor-cgroup',
      { kernel: { pidfd: undefined } },
      'partly: without pidfd processes are signalled by PID',
    ],
    [
      'a directory as the root',
      'evictor-cgroup',
      { root: { kind: 'folder' }, kernel: { pidfd: undefined }, own: { user: undefined } },
      'yes: processes are signalled, and after the grace period cgroup.kill kills the rest',
    ],
    [
      'an accessible runtime socket',
      'evictor-cri',
      {},
      'yes: containerd is asked at /run/containerd/containerd.sock',
    ],
    [
      'a runtime socket that may not be opened',
      'evictor-cri',
      { runtime: { sockets: [{ path: '/s', runtime: 'x', from: 'usual-place', state: 'denied' }] } },
      'no: this user may not open /s',
    ],
    [
      'a missing runtime socket',
      'evictor-cri',
      { runtime: { sockets: [{ path: '/s', runtime: 'x', from: 'nodeqos.yaml', state: 'missing' }] } },
      'no: /s is not a runtime socket',
    ],
    [
      'a path that is not a socket',
      'evictor-cri',
      { runtime: { sockets: [{ path: '/s', runtime: 'x', from: 'nodeqos.yaml', state: 'no-socket' }] } },
      'no: /s is not a runtime socket',
    ],
    ['no runtime socket', 'evictor-cri', { runtime: { sockets: [] } }, 'no: no runtime socket was found'],
    [
      'sockets that were not inspected',
      'evictor-cri',
      { runtime: { sockets: undefined } },
      'partly: the runtime can only be checked on the node',
    ],
    [
      'no API credentials',
      'evictor-api',
      {},
      'no: there are no credentials: no api.kubeconfig and no service account',
    ],
    [
      'readable API credentials',
      'evictor-api',
      {
        kubelet: {
          credentials: [
            { of: 'kubelet', path: '/t', state: 'missing' },
            { of: 'api', path: '/k', state: 'readable' },
          ],
        },
      },
      'partly: /k exists; it was not tested against the API server',
    ],
    [
      'a missing credential file',
      'evictor-api',
      { kubelet: { credentials: [{ of: 'api', path: '/k', state: 'missing' }] } },
      'no: there are no credentials: /k',
    ],
    [
      'an unreadable credential file',
      'evictor-api',
      { kubelet: { credentials: [{ of: 'api', path: '/k', state: { code: 'EACCES' } }] } },
      'no: /k cannot be read (EACCES)',
    ],
    ['a capture', 'evictor-api', { root: { kind: 'capture' } }, 'partly: a capture has no credentials'],
    ['no kubelet', 'beside-kubelet', {}, 'yes: no kubelet is running, so nodeqos evicts pods itself'],
    [
      'beside a kubelet',
      'beside-kubelet',
      { kubelet: { alive: ALIVE } },
      'partly: Memory QoS runs and evictions are dry-run only: process 812 is a kubelet, which evicts by itself (eviction.alongsideKubelet: observe)',
    ],
    [
      'beside a kubelet, and acting',
      'beside-kubelet',
      { kubelet: { alive: ALIVE }, own: { settings: settings(ACT) } },
      'yes: process 812 is a kubelet, and both evict',
    ],
    [
      'beside a kubelet, acting, with no evictor available',
      'beside-kubelet',
      { kubelet: { alive: ALIVE }, own: { settings: settings(ACT) }, runtime: { sockets: [] } },
      'partly: Memory QoS runs and evictions are dry-run only: the evictor cri is unavailable (no runtime socket was found), so evictions are dry-run only; a host without a kubelet can use eviction.evictor: cgroup',
    ],
    [
      'beside a kubelet, acting with an evictor that bypasses it',
      'beside-kubelet',
      {
        kubelet: { alive: ALIVE },
        own: { settings: settings(ACT.replace(', evictor: cri', '')), podsSource: 'dir:/manifests' },
      },
      'partly: Memory QoS runs and evictions are dry-run only: process 812 is a kubelet, so pods can only be evicted through the API server; they are read from files now, so start the API server, or set pods.source: api',
    ],
    [
      'a kubelet that is stopped',
      'beside-kubelet',
      { kubelet: { evidence: 'api.kubeconfig says that this node has a kubelet' } },
      'partly: Memory QoS runs and evictions are dry-run only: api.kubeconfig says that this node has a kubelet, which evicts by itself (eviction.alongsideKubelet: observe)',
    ],
    [
      'without evictions',
      'beside-kubelet',
      { own: { settings: settings('eviction: {enabled: false}') } },
      'partly: Memory QoS alone: eviction.enabled is false',
    ],
    [
      'a cgroup v1 host',
      'beside-kubelet',
      V1,
      'no: cgroup v2: a cgroup v1 host: the memory controller is on the v1 hierarchy, and no cgroup2 is mounted',
    ],
    [
      'not knowing whether a kubelet runs',
      'beside-kubelet',
      { kubelet: { alive: undefined } },
      'partly: whether a kubelet is running is not known; beside one, evictions are dry-run only by default',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});

describe('whether a pod can be frozen', () => {
  const kubelet = { credentials: [{ of: 'api', path: '/k', state: 'readable' }] } as const;
  const told = ({ own, ...change }: FactsChange) =>
    toldOf('freezing', { kubelet, ...change, own: { podsSource: 'api', ...own } });

  it.each<[FactsChange, RegExp]>([
    [{}, /^yes: /],
    [{ own: { user: { uid: 0, capabilities: [] } } }, /^yes: /],
    [{ own: { settings: settings('eviction: {evictor: api}') } }, /^no: it needs eviction.evictor: auto/],
    [{ cgroup: { files: { 'cgroup.freeze': false } } }, /^no: there is no cgroup.freeze/],
    [{ cgroup: { limitWrite: { code: 'EROFS' } } }, /^no: .*cgroups \(EROFS\)/],
    [{ own: { stateDirectory: { path: '/s', state: { code: 'EACCES' } } } }, /^no: .*\/s may not be written/],
    [{ own: { stateDirectory: undefined } }, /^partly: /],
    [{ kubelet: { credentials: [] } }, /^no: .*not evicted that way/],
    [{ own: { podsSource: 'cri:/s' } }, /^no: .*not evicted that way/],
    [
      {
        kubelet: { ...kubelet, alive: ALIVE },
        own: { podsSource: 'cri:/s', settings: settings('profile: protect') },
      },
      /^yes: /,
    ],
  ])('is reported from the settings and permissions, case %#', (change, expected) => {
    expect(told(change)).toMatch(expected);
  });
});
