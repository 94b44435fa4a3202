import { describe, expect, it } from 'vitest';
import type { ProtectedNode } from '#agent/decide/memory-qos/lru-leak.ts';
import {
  likelyCause,
  listedReaders,
  nextConditions,
  type ReclaimConditions,
} from '#agent/decide/rereads/conditions.ts';
import { protectionObstacle } from '#agent/decide/rereads/obstacle.ts';
import type { FailureCause } from '#agent/model/rereads.ts';
import { MIB } from '#config/numbers/bytes.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';
import { watchedContainer } from '#test/fakes/node/watched-container.ts';

type Tick = Partial<ReclaimConditions>;

const HEALTHY: Tick = {
  doesLruLeak: true,
  keepFree: { keptBytes: 240n * MIB },
  cpuWaitMs: 0,
  podsLimitEvents: 4n,
};
const READER: Tick = { fastestReader: { name: 'ops/dump (pg)', bytesPerSecond: 900 << 20 } };
const STARVED: Tick = { cpuWaitMs: 2500 };
const NO_CACHE: Tick = { keepFree: { keptBytes: 3n * MIB, limitedBy: 'little-cache' } };
const OBSTACLE: Tick = { obstacle: { code: 'lru-leak', message: 'the writes fail' } };

/** An agent starts healthy at 0, and then ticks every 3 s. The loss has low events, and is booked at the last tick. */
function causeAfter(ticks: readonly Tick[], sampledAtMs = 0): FailureCause {
  const conditions = ticks.reduce(
    (before, tick, index) =>
      nextConditions(before, { atMs: 3000 * (index + 1), wallMs: 0, ...HEALTHY, ...tick }),
    nextConditions(undefined, { atMs: 0, wallMs: 0, ...HEALTHY }),
  );
  return likelyCause(conditions, sampledAtMs, true);
}

describe('the likely cause of a loss', () => {
  it.each<[string, Tick, number]>([
    ['not-in-force', { ...READER, ...STARVED, ...NO_CACHE, ...OBSTACLE }, -1],
    ['agent-not-running', { ...READER, ...STARVED, ...NO_CACHE }, -1],
    ['no-unprotected-cache', { ...READER, ...STARVED, ...NO_CACHE }, 0],
    ['waiting-for-cpu', { ...READER, ...STARVED }, 0],
    ['fast-reader', READER, 0],
    ['unknown', {}, 0],
  ])('is %s if no cause of higher precedence fits', (code, tick, sampledAtMs) => {
    expect(causeAfter([tick], sampledAtMs).code).toBe(code);
  });

  it.each<[string, Tick]>([
    ["the parents' values are capped", { isCapped: true }],
    ['the LRU honours memory.low by itself', { doesLruLeak: false, keepFree: undefined }],
    ['the pods have met the limit of kubepods', { podsLimitEvents: 5n }],
  ])('is the lack of unprotected cache if %s', (_, tick) => {
    expect(causeAfter([{ ...READER, ...tick }]).code).toBe('no-unprotected-cache');
  });

  it.each<[string, Tick]>([
    ['a slow reader', { fastestReader: { name: 'system.slice/cron.service', bytesPerSecond: 3 << 20 } }],
    ['a lack of cache, if the LRU leaks and no memory is kept free', { keepFree: undefined }],
    ['a short wait for CPU', { cpuWaitMs: 600 }],
    ['a goal that is only a little lower', { keepFree: { keptBytes: 90n * MIB, limitedBy: 'little-cache' } }],
  ])('is not %s', (_, tick) => {
    expect(causeAfter([tick]).code).toBe('unknown');
  });

  it("names a reader that has stopped a moment ago, but not one from before the container's last sample", () => {
    expect(causeAfter([READER, {}])).toMatchObject({
      workload: 'ops/dump (pg)',
      message: expect.stringContaining('ops/dump (pg) filled the page cache at 900Mi/s'),
    });
    expect(causeAfter([READER, {}], 3000).code).toBe('unknown');
  });

  it('comes with the free memory and the three fastest recent readers if it is unknown', () => {
    const reading = (name: string, mib: number, atMs = 60_000) => ({
      ...watchedContainer(name, [{ atMs }]),
      readBytesPerSecond: mib << 20,
    });
    const containers = [
      reading('etl', 9),
      reading('slow', 2),
      reading('dump', 5),
      reading('earlier', 800, 1000),
    ];
    const measured = [
      { cgroup: 'dump', bytesPerSecond: 40 << 20 },
      { cgroup: 'system.slice/sync.service', bytesPerSecond: 7 << 20 },
    ];
    const surroundings = () => ({
      freeBytes: 96 << 20,
      readers: listedReaders(measured, containers, 61_000),
    });
    expect(causeAfter([{ surroundings }])).toMatchObject({
      message:
        'the agent does not know (96Mi of memory was free, and the fastest readers were shop/dump (app) at 40Mi/s, shop/etl (app) at 9Mi/s and system.slice/sync.service at 7Mi/s)',
      ...surroundings(),
    });
  });

  it('is not an obstacle from long ago, even if the container has not been sampled since', () => {
    expect(causeAfter([OBSTACLE, ...Array<Tick>(9).fill({})]).code).toBe('unknown');
  });
});

it('protection is not in force while the first values are being written, on the classic LRU too', () => {
  const node = {
    machine: { lru: 'classic' },
    policy: policyWith({ memoryReservationPolicy: 'Soft' }),
  } as ProtectedNode;
  const obstacleWhile = (isWritingFirstPlan: boolean): string | undefined =>
    protectionObstacle({ isWritingFirstPlan }, node, 'kubepods', { isFailing: false })?.code;
  expect([obstacleWhile(true), obstacleWhile(false)]).toEqual(['unwritten', undefined]);
});
