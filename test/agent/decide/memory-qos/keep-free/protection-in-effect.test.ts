import { describe, expect, it } from 'vitest';
import { protectionInEffect } from '#agent/decide/memory-qos/keep-free/protection-in-effect.ts';

const low = (cgroup, current, desired, isService = undefined) => ({
  cgroup,
  file: 'memory.low',
  current,
  desired,
  isService,
});
const never = () => false;
const WAITING = { isStuck: never, isAboutToBeRepaired: never };

describe('the protection in effect', () => {
  it.each([
    ['a memory.low waits for its first write', low('kubepods/db', '0', '4096'), false],
    ['a memory.low is only being raised', low('kubepods', '4096', '8192'), true],
    [
      'a memory.high waits to be written',
      { ...low('kubepods/db/app', 'max', '4096'), file: 'memory.high' },
      true,
    ],
  ])('says whether the plan counts as written if %s', (_, entry, isPlanWritten) => {
    expect(protectionInEffect([], [entry], WAITING).isPlanWritten).toBe(isPlanWritten);
  });

  it.each([
    [1, true],
    [3, false],
  ])('with %i of three values unwritable, counts the plan as written: %s', (count, isPlanWritten) => {
    const pods = ['a', 'b', 'c'].map((name) => `kubepods/${name}`);
    const desired = pods.map((cgroup) => low(cgroup, null, 4096n));
    const stuck = pods.slice(0, count).map((cgroup) => low(cgroup, '0', '4096'));
    expect(protectionInEffect(desired, stuck, { ...WAITING, isStuck: () => true }).isPlanWritten).toBe(
      isPlanWritten,
    );
  });

  it('leaves out the top-level cgroups of services whose memory.low is lifted or not written yet', () => {
    const desired = [
      low('system.slice', null, 0n, true),
      low('init.scope', null, 4096n, true),
      low('kubepods', null, 0n),
    ];
    const differing = [low('ovs.slice', '0', '4096', true), low('dns.slice/dns.service', '0', '4096', true)];
    expect([...protectionInEffect(desired, differing, WAITING).exposedServices]).toEqual([
      'system.slice',
      'ovs.slice',
    ]);
  });

  it('does not leave out services whose memory.low has only been reset', () => {
    const differing = [low('ovs.slice', '0', '4096', true), low('dns.slice', '0', '4096', true)];
    const prospects = { ...WAITING, isAboutToBeRepaired: ({ cgroup }) => cgroup === 'ovs.slice' };
    expect([...protectionInEffect([], differing, prospects).exposedServices]).toEqual(['dns.slice']);
  });
});
