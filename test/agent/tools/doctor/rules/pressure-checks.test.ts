import { describe, expect, it } from 'vitest';
import { type FactsChange, toldOf } from '#test/fakes/program/doctor-facts.ts';

describe('the memory pressure checks', () => {
  it.each<[string, string, FactsChange, string]>([
    ['PSI', 'psi', {}, 'ok: /proc/pressure/memory is read'],
    [
      'no /proc/pressure/memory',
      'psi',
      { pressure: { memory: 'missing', built: undefined } },
      'missing: there is no proc/pressure/memory | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'a pressure file that fails with EOPNOTSUPP',
      'psi',
      { pressure: { memory: { code: 'EOPNOTSUPP' }, built: undefined } },
      'missing: off | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'switched off at boot',
      'psi',
      { pressure: { memory: { code: 'EOPNOTSUPP' }, bootOption: '0' } },
      'missing: switched off at boot (psi=0) | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'switched off at boot by psi=off',
      'psi',
      { pressure: { memory: 'missing', bootOption: 'off' } },
      'missing: switched off at boot (psi=off) | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'switched off at boot by psi=N',
      'psi',
      { pressure: { memory: 'missing', bootOption: 'N' } },
      'missing: switched off at boot (psi=N) | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'a boot option that does not switch PSI off',
      'psi',
      { pressure: { memory: 'missing', bootOption: '10' } },
      'missing: there is no proc/pressure/memory | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'off by default',
      'psi',
      { pressure: { memory: { code: 'EOPNOTSUPP' }, built: 'off-by-default' } },
      'missing: off, due to CONFIG_PSI_DEFAULT_DISABLED | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    [
      'a kernel built without PSI',
      'psi',
      { pressure: { memory: 'missing', built: 'no' } },
      'missing: this kernel is built without CONFIG_PSI | without PSI, pressure is not shown beside decisions, and does not wake the agent | use a kernel that is built with CONFIG_PSI',
    ],
    [
      'a file that may not be read',
      'psi',
      { pressure: { memory: { code: 'EACCES' } } },
      'not-known: /proc/pressure/memory cannot be read (EACCES) | without PSI, pressure is not shown beside decisions, and does not wake the agent | run nodeqos doctor as a user who can read it',
    ],
    [
      'switched off at boot by psi=false',
      'psi',
      { pressure: { memory: 'missing', bootOption: 'false' } },
      'missing: switched off at boot (psi=false) | without PSI, pressure is not shown beside decisions, and does not wake the agent | boot with psi=1',
    ],
    ['a trigger of a second', 'psi-trigger', {}, 'ok: 150 ms of stall within 1 s wake the agent'],
    [
      'a trigger of two seconds',
      'psi-trigger',
      { pressure: { trigger: { windowSeconds: 2 } } },
      'ok: 150 ms of stall within 2 s wake the agent (1 s with CAP_SYS_RESOURCE)',
    ],
    [
      'a trigger without PSI',
      'psi-trigger',
      { pressure: { memory: 'missing', trigger: undefined } },
      'missing: triggers need PSI, which is unavailable | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | boot with psi=1',
    ],
    [
      'a trigger on a kernel that is built without PSI',
      'psi-trigger',
      { pressure: { memory: 'missing', built: 'no', trigger: undefined } },
      'missing: triggers need PSI, which is unavailable | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | use a kernel that is built with CONFIG_PSI',
    ],
    [
      'a trigger on PSI that is off',
      'psi-trigger',
      { pressure: { memory: { code: 'EOPNOTSUPP' }, trigger: undefined } },
      'missing: triggers need PSI, which is unavailable | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | boot with psi=1',
    ],
    [
      'a trigger that an older kernel refuses',
      'psi-trigger',
      { pressure: { trigger: { code: 'EINVAL' } } },
      'missing: the kernel refused one on /proc/pressure/memory (EINVAL) | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos with CAP_SYS_RESOURCE, or use kernel 6.5 or newer',
    ],
    [
      'a trigger on a read-only file',
      'psi-trigger',
      { pressure: { trigger: { code: 'EROFS' } } },
      'missing: the kernel refused one on /proc/pressure/memory (EROFS) | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos with CAP_SYS_RESOURCE; in a container, mount /proc of the host writable',
    ],
    [
      'a trigger that this user may not set',
      'psi-trigger',
      { pressure: { trigger: { code: 'EACCES' } } },
      'missing: the kernel refused one on /proc/pressure/memory (EACCES) | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos with CAP_SYS_RESOURCE; in a container, mount /proc of the host writable',
    ],
    [
      'a trigger that is not permitted',
      'psi-trigger',
      { pressure: { trigger: { code: 'EPERM' } } },
      'missing: the kernel refused one on /proc/pressure/memory (EPERM) | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos with CAP_SYS_RESOURCE; in a container, mount /proc of the host writable',
    ],
    [
      'a trigger that fails in another way',
      'psi-trigger',
      { pressure: { trigger: { code: 'ENOMEM' } } },
      'missing: the kernel refused one on /proc/pressure/memory (ENOMEM) | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | check the kernel log; nodeqos works without it',
    ],
    [
      'a trigger without the native module',
      'psi-trigger',
      { pressure: { trigger: undefined }, own: { nativeError: 'koffi is not there' } },
      'missing: unavailable without the native module | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | install the nodeqos package, or install the koffi library next to nodeqos',
    ],
    [
      'a directory as the root',
      'psi-trigger',
      {
        root: { kind: 'folder' },
        pressure: { trigger: undefined },
        own: { nativeError: 'koffi is not there' },
      },
      'not-known: can only be checked on the node | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos doctor on the node',
    ],
    [
      'a trigger that was not tried',
      'psi-trigger',
      { pressure: { trigger: undefined } },
      'not-known: can only be checked on the node | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos doctor on the node',
    ],
    [
      'a trigger on a file that may not be read',
      'psi-trigger',
      { pressure: { memory: { code: 'EACCES' }, trigger: undefined } },
      'not-known: can only be checked on the node | without a trigger, a shortage between ticks does not wake the agent; ticks are at least loop.minInterval apart | run nodeqos doctor on the node',
    ],
  ])('%s: $1 reports $3', (_sentence, id, change, told) => {
    expect(toldOf(id, change)).toBe(told);
  });
});
