import { describe, expect, it } from 'vitest';
import { keepFreeOn, lruWarnings } from '#agent/decide/memory-qos/lru-leak.ts';
import { MACHINE, policyWith } from '#test/fakes/memory-qos/planning.ts';

const [MIB, GIB] = [1n << 20n, 1n << 30n];
const WOULD_SWAP = 'the node has swap, and its kernel cannot reclaim page cache on request without swapping';

function nodeWith({ machine = {}, policy = {}, ...rest }) {
  return {
    machine: { ...MACHINE, lru: 'multi-generational', kernelRelease: '6.12.9', ...machine },
    policy: policyWith({
      memoryReservationPolicy: 'Soft',
      protection: 'safe',
      keepFree: 'default',
      ...policy,
    }),
    ...rest,
  } as const;
}

describe('the amount of memory that is kept free', () => {
  it.each([
    [GIB, 64n * MIB],
    [10_000n * MIB, 300n * MIB],
    [256n * GIB, GIB],
  ])('is by default 3%% of %i bytes, but from 64Mi to 1Gi', (memoryCapacityBytes, bytes) => {
    expect(keepFreeOn(nodeWith({ machine: { memoryCapacityBytes } }))).toEqual({ bytes });
  });

  it.each([
    ['default', 120n * MIB],
    [{ percentage: 0.125 }, 500n * MIB],
  ])('counts only the memory outside huge pages for keepFree %j', (keepFree, bytes) => {
    const machine = { memoryCapacityBytes: 64_000n * MIB, hugepagesBytes: 60_000n * MIB };
    expect(keepFreeOn(nodeWith({ machine, policy: { keepFree } }))).toEqual({ bytes });
  });

  it('is not bounded if it is configured explicitly', () => {
    expect(keepFreeOn(nodeWith({ policy: { keepFree: { quantity: 8n * MIB } } }))).toEqual({
      bytes: 8n * MIB,
    });
    expect(keepFreeOn(nodeWith({ policy: { keepFree: { percentage: 0.25 } } }))).toEqual({ bytes: 4n * GIB });
  });
});

describe('the warning lru-leaks', () => {
  it.each([
    [WOULD_SWAP, { machine: { swapTotalBytes: GIB, kernelRelease: '6.8.0-51-generic' } }],
    [WOULD_SWAP, { machine: { swapTotalBytes: GIB }, acceptsSwappiness: false }],
    ['the node is a container with a memory limit', { machine: { nesting: { limitBytes: GIB } } }],
    ['memoryQos.keepFree is 0', { policy: { keepFree: { quantity: 0n } } }],
    ['memoryQos.keepFree is 0', { policy: { keepFree: { percentage: 0 } } }],
    ['memoryQos.protection is not safe', { policy: { protection: 'kubelet', keepFree: undefined } }],
    ['no agent is running in enforce mode', { isUnattended: true }],
  ])('says that nothing keeps memory free because %s', (because, changes) => {
    expect(keepFreeOn(nodeWith(changes))).toMatchObject({ because });
    expect(lruWarnings(nodeWith(changes))).toMatchObject([
      { code: 'lru-leaks', message: expect.stringContaining(`because ${because}; `) },
    ]);
  });

  it('is absent where the agent keeps memory free, also in a container without a limit', () => {
    expect([{}, { machine: { nesting: {} } }].flatMap((changes) => lruWarnings(nodeWith(changes)))).toEqual(
      [],
    );
  });

  it.each([
    ['6.11.0-rc1', undefined],
    ['7.0.1', undefined],
    ['5.14.0-900.el9', true],
  ])('is absent on a node with swap if Linux %s takes swappiness=0', (kernelRelease, acceptsSwappiness) => {
    const machine = { swapTotalBytes: GIB, kernelRelease };
    expect(lruWarnings(nodeWith({ machine, acceptsSwappiness }))).toEqual([]);
  });

  it.each([
    ['the classic LRU', { machine: { lru: 'classic' } }],
    ['an unknown LRU', { machine: { lru: undefined } }],
    ['Linux 6.1', { machine: { kernelRelease: '6.1.0-28-amd64' } }],
    ['the reservation policy None', { policy: { memoryReservationPolicy: 'None' } }],
  ])('is absent under %s, where no memory needs to be kept free', (_, changes) => {
    expect(keepFreeOn(nodeWith(changes))).not.toHaveProperty('bytes');
    expect(lruWarnings(nodeWith(changes))).toEqual([]);
  });
});
