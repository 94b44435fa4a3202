import { describe, expect, it } from 'vitest';
import { type FactsChange, toldOf } from '#test/fakes/program/doctor-facts.ts';

describe('the kernel checks', () => {
  it.each<[string, string, FactsChange, string]>([
    [
      'a tested kernel',
      'kernel-release',
      { kernel: { release: '6.12.95+deb12-cloud-amd64' } },
      'ok: 6.12.95+deb12-cloud-amd64; memory.high, min and low were tested on this version',
    ],
    [
      'an untested kernel of a tested major version',
      'kernel-release',
      { kernel: { release: '6.2.1' } },
      'ok: 6.2.1; memory.high, min and low were tested on 6.1 and 6.12',
    ],
    [
      'a newer major version with a tested minor number',
      'kernel-release',
      { kernel: { release: '7.1.0' } },
      'ok: 7.1.0; memory.high, min and low were tested on 6.1 and 6.12',
    ],
    [
      'the oldest kernel without the memory.high livelock',
      'kernel-release',
      { kernel: { release: '5.9.0' } },
      'ok: 5.9.0; memory.high, min and low were tested on 6.1 and 6.12',
    ],
    [
      'a kernel with the memory.high livelock',
      'kernel-release',
      { kernel: { release: '5.8.18' } },
      'warning: 5.8.18 is older than 5.9 | a process over memory.high can be throttled forever without being killed | use kernel 5.9 or newer; until then, set no throttling factor for the kubelet or in nodeqos.yaml',
    ],
    [
      'the oldest supported kernel',
      'kernel-release',
      { kernel: { release: '5.2.0' } },
      'warning: 5.2.0 is older than 5.9 | a process over memory.high can be throttled forever without being killed | use kernel 5.9 or newer; until then, set no throttling factor for the kubelet or in nodeqos.yaml',
    ],
    [
      'a kernel that is too old',
      'kernel-release',
      { kernel: { release: '5.1.21' } },
      'missing: 5.1.21 is too old | cgroup v2 has no freezer and its memory controller is too old for nodeqos | use kernel 5.9 or newer; 6.1 or newer is better',
    ],
    [
      'a 4.x kernel',
      'kernel-release',
      { kernel: { release: '4.19.0-27' } },
      'missing: 4.19.0-27 is too old | cgroup v2 has no freezer and its memory controller is too old for nodeqos | use kernel 5.9 or newer; 6.1 or newer is better',
    ],
    [
      'a release that is not a version',
      'kernel-release',
      { kernel: { release: 'gvisor' } },
      'not-known: the release gvisor is not a version | the behaviour of memory.high, memory.min and memory.low depends on the kernel version | make /proc/sys/kernel/osrelease readable',
    ],
    [
      'no release',
      'kernel-release',
      { kernel: { release: undefined } },
      'not-known: its release cannot be read | the behaviour of memory.high, memory.min and memory.low depends on the kernel version | make /proc/sys/kernel/osrelease readable',
    ],
    ['memory of known size', 'memory-capacity', {}, 'ok: 16Gi'],
    [
      'memory of unknown size',
      'memory-capacity',
      { kernel: { memoryCapacityBytes: undefined } },
      'missing: the capacity is not known: proc/meminfo has no MemTotal that can be read | memory.high of containers without a limit, and every threshold in percent, are derived from it | give --memory-capacity Q or --node FILE, or make /proc/meminfo readable',
    ],
    ['large pages', 'page-size', { kernel: { pageSizeBytes: 65536 } }, 'ok: 65536 bytes'],
    [
      'pages of unknown size',
      'page-size',
      { kernel: { pageSizeBytes: undefined } },
      'not-known: 4096 bytes are assumed | the kernel rounds limits to whole pages, so with a wrong page size nodeqos would keep rewriting the same values | give --page-size N if the node has a different page size (getconf PAGESIZE)',
    ],
    [
      'no swap',
      'swap',
      {},
      'ok: none: at memory.high the kernel reclaims page cache, and slows down a process that has none left',
    ],
    [
      'swap',
      'swap',
      { kernel: { swapTotalBytes: 2147483648n }, own: { podsMaySwap: true } },
      'ok: 2Gi: memory.high moves anonymous memory there, in the containers that may swap',
    ],
    [
      'swap under NoSwap',
      'swap',
      { kernel: { swapTotalBytes: 2147483648n } },
      'ok: 2Gi, which pods cannot use under NoSwap: at memory.high the kernel reclaims page cache, and slows down a process that has none left',
    ],
    [
      'swap of unknown size',
      'swap',
      { kernel: { swapTotalBytes: undefined } },
      'not-known: proc/meminfo has no SwapTotal | without swap, the kernel can only reclaim page cache at memory.high, and slows the process down once that is gone | look at SwapTotal in /proc/meminfo on the node',
    ],
    ['pidfds', 'pidfd', {}, 'ok: pidfd_open works'],
    [
      'pidfds that are refused',
      'pidfd',
      { kernel: { pidfd: { code: 'ENOSYS' } } },
      'missing: pidfd_open is refused (ENOSYS) | without pidfds, processes are signalled by PID, as listed in their frozen cgroup | use kernel 5.3 or newer; in a container, let its seccomp profile pass pidfd_open',
    ],
    [
      'pidfds without the native module',
      'pidfd',
      { kernel: { pidfd: undefined }, own: { nativeError: 'koffi is not there' } },
      'missing: unavailable without the native module | without pidfds, processes are signalled by PID, as listed in their frozen cgroup | install the nodeqos package, or install the koffi library next to nodeqos',
    ],
    [
      'pidfds in a capture',
      'pidfd',
      { root: { kind: 'capture' }, kernel: { pidfd: undefined }, own: { nativeError: 'koffi is not there' } },
      'not-known: can only be checked on the node | without pidfds, processes are signalled by PID, as listed in their frozen cgroup | run nodeqos doctor on the node',
    ],
    [
      'pidfds that were not probed',
      'pidfd',
      { kernel: { pidfd: undefined } },
      'not-known: can only be checked on the node | without pidfds, processes are signalled by PID, as listed in their frozen cgroup | run nodeqos doctor on the node',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
