import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { EvictionOutcome, PendingEviction } from '#agent/model/eviction.ts';
import type { Pod } from '#agent/model/pod.ts';
import type { Evictor } from '#agent/ports.ts';
import { podOf } from '../fakes/cluster/pods.ts';
import { hard, Story } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, memoryPod } from '../fakes/eviction/ranking.ts';
import { ShortNode } from '../fakes/eviction/short-node.ts';

const WEB = pod('web');
const DB = pod('db');

function pod(name: string): Pod {
  return podOf({ metadata: { namespace: 'shop', name, uid: `uid-${name}` } });
}

/** A node whose first eviction comes to its end when a test says so; the others go on for ever. */
function waitingNode(): { readonly node: ShortNode; readonly end: (outcome: EvictionOutcome) => void } {
  let end: (outcome: EvictionOutcome) => void = () => undefined;
  const first = new Promise<EvictionOutcome>((resolve) => {
    end = resolve;
  });
  let calls = 0;
  const evictor: Evictor = {
    name: 'api',
    evict: ({ onAnswer }) => {
      onAnswer?.();
      calls += 1;
      return calls === 1 ? first : new Promise<never>(() => undefined);
    },
  };
  const node = new ShortNode(() => evictor);
  node.pods = [WEB, DB];
  node.used = new Map([
    ['uid-web', 300n * MI],
    ['uid-db', 200n * MI],
  ]);
  return { node, end };
}

describe('an evicted pod that leaves the list before its evictor says that it is gone', () => {
  it('causes no second eviction in that gap, nor while its memory is still being freed', async () => {
    const { node, end } = waitingNode();
    await node.look(0);
    node.pods = [DB];
    await node.look(1);
    await node.look(2);
    end({ kind: 'gone' });
    await node.look(3);
    await node.look(5);
    node.available = '350Mi';
    await node.look(6);
    expect(node.told).toEqual(['evicting web', 'gone web']);
    expect(node.turn.pending).toEqual([]);
  });

  it.each<EvictionOutcome>([
    { kind: 'gone' },
    { kind: 'still-there', why: 'nobody answers' },
    { kind: 'refused', why: 'nobody answers' },
  ])(
    'is awaited for ten seconds after it left the list, although its evictor later reports $kind',
    async (outcome) => {
      const { node, end } = waitingNode();
      await node.look(0);
      node.pods = [DB];
      await node.look(1);
      end(outcome);
      await node.look(8);
      await node.look(10.9);
      expect(node.told.filter((line) => line.startsWith('evicting'))).toEqual(['evicting web']);
      await node.look(11);
      expect(node.told.at(-1)).toBe('evicting db');
    },
  );

  it('is not counted as pending again if its evictor returns after all its memory was freed', async () => {
    const { node, end } = waitingNode();
    await node.look(0);
    node.pods = [DB];
    node.available = '350Mi';
    await node.look(1);
    expect(node.turn.pending).toEqual([]);
    end({ kind: 'gone' });
    node.available = '50Mi';
    await node.look(2);
    expect(node.told).toEqual(['evicting web', 'gone web', 'evicting db']);
  });
});

describe('a pod list that omits an evicted pod for a while', () => {
  it.each([
    ['a moment', [1]],
    ['longer than the wait for its memory to be freed', [1, 5, 12]],
  ])(
    'for %s: the running eviction stays pending until its timeout once its pod is listed again',
    async (_, blanks) => {
      const { node, end } = waitingNode();
      await node.look(0);
      node.pods = [];
      for (const atSeconds of blanks) await node.look(atSeconds);
      node.pods = [WEB, DB];
      for (const atSeconds of [13, 20, 30.9]) await node.look(atSeconds);
      expect(node.told).toEqual(['evicting web']);
      expect(node.turn.pending).toMatchObject([{ name: 'web', evictedAtMs: 1000 }]);
      end({ kind: 'still-there', why: 'it hangs' });
      await node.look(31);
      expect(node.told).toEqual(['evicting web', 'still-there web: it hangs', 'evicting db']);
    },
  );
});

describe('an eviction from a previous run whose pod is no longer listed', () => {
  const left: PendingEviction = {
    ...{ namespace: 'shop', name: 'web', uid: 'uid-web', evictedAtMs: 1000, gracePeriodSeconds: 1 },
    usage: { memoryWorkingSetBytes: 300n * MI },
    shortage: { signal: 'memory.available', available: 50n * MI, back: 0n },
  };

  it('counts as pending for ten seconds, since the pod may only just have exited', async () => {
    const { node } = waitingNode();
    node.pods = [DB];
    node.turn.adopt({ pending: [left] });
    await node.look(5);
    expect(node.told).toEqual([]);
    await node.look(15);
    expect(node.told).toEqual(['evicting db']);
  });
  it('stops counting ten seconds after its deadline', async () => {
    const { node } = waitingNode();
    node.pods = [DB];
    node.turn.adopt({ pending: [left] });
    await node.look(42);
    expect(node.told).toEqual(['evicting db']);
  });
  it('counts as pending for ten seconds from when the previous run saw the pod exit', async () => {
    const { node } = waitingNode();
    node.pods = [DB];
    node.turn.adopt({ pending: [{ ...left, goneAtMs: 2000 }] });
    await node.look(10.9);
    expect(node.told).toEqual([]);
    await node.look(11);
    expect(node.told).toEqual(['evicting db']);
  });
});

it('in any order of reports from the pod list and the evictor, no other pod is evicted until the memory is freed or ten seconds have passed', () => {
  const step = fc.record({
    afterMs: fc.integer({ min: 1, max: 4000 }),
    isListed: fc.boolean(),
    comesBackMi: fc.integer({ min: 0, max: 40 }),
    outcome: fc.constantFrom<(EvictionOutcome | undefined)[]>(
      { kind: 'gone' },
      { kind: 'still-there', why: 'x' },
      undefined,
    ),
  });
  fc.assert(
    fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
      const [a, b] = [memoryPod('a', 500), memoryPod('b', 400)];
      const story = new Story(policyOf([hard('memory.available', '1000Mi')]));
      story.look(0, { 'memory.available': '600Mi' }, { pods: [a, b] });
      const { orders } = story;
      let [atMs, endedAtMs, availableMi] = [0, Number.POSITIVE_INFINITY, 600];
      let hasLeft = false;
      for (const { afterMs, isListed, comesBackMi, outcome } of steps) {
        atMs += afterMs;
        availableMi += comesBackMi;
        hasLeft ||= !isListed;
        if (hasLeft) endedAtMs = Math.min(endedAtMs, atMs);
        const pods = hasLeft ? [b] : [a, b];
        const told = story.look(atMs / 1000, { 'memory.available': `${availableMi}Mi` }, { pods });
        if (atMs - endedAtMs >= 10_000 || atMs >= 31_000) break;
        expect(told.evict).toEqual([]);
        if (outcome === undefined || (outcome.kind !== 'gone' && !hasLeft)) continue;
        story.orders = orders;
        story.end(atMs / 1000, outcome);
        endedAtMs = Math.min(endedAtMs, atMs);
      }
    }),
  );
});
