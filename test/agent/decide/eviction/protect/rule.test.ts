import { describe, expect, it } from 'vitest';
import { assess, type MemoryShortage, untilDue } from '#agent/decide/eviction/protect/rule.ts';
import { rankCandidates } from '#agent/decide/eviction/ranking/rank.ts';
import { observationOf } from '#test/fakes/eviction/eviction.ts';
import { MI, memoryPod, rules, type UsedPod } from '#test/fakes/eviction/ranking.ts';

const mi = (count: number) => BigInt(count) * MI;
const UNKNOWN = { spec: { priorityClassName: 'missing' } };
const low = (name: string, holds: number, priority = -1) => memoryPod(name, holds, { priority });
const small = (count: number, holds: number) =>
  Array.from({ length: count }, (_, at) => low(`small-${at}`, holds));
const after = (count: number, isSmall: boolean) => ({
  evictedFor: () =>
    new Array(count).fill({ key: 'gone', isSmall, priority: -1, heldBytes: mi(isSmall ? 100 : 300) }),
});
const peer = (name: string, holds: number) => memoryPod(name, holds, { priority: 100 });

interface Scene extends Partial<MemoryShortage> {
  readonly cause?: UsedPod;
  /** The others rank before the cause, as `evict: first` makes them. */
  readonly isCauseLast?: boolean;
  readonly left?: number;
  readonly untilLimits?: number;
  readonly miPerSecond?: number;
}

/** `db`, of priority 100, has gained 300Mi. The kubelet's threshold of 100Mi is 20Mi away. */
function assessed(others: readonly UsedPod[], scene: Scene = {}) {
  const { cause = peer('db', 400), left = 120, untilLimits, miPerSecond = 10 } = scene;
  const { pods, usage = new Map() } = observationOf(0, {}, { pods: [cause, ...others] });
  const ranked = rankCandidates(pods, usage, rules('memory.available'));
  const evictable = scene.isCauseLast ? ranked.toReversed() : ranked;
  const bytesPerMs = Number(mi(miPerSecond)) / 1000;
  const gain = {
    gainedBytes: mi(110),
    countedBytes: mi(110),
    largestBytes: mi(300),
    overMs: 5000,
    bytesPerMs,
  };
  return assess({
    growth: {
      causes: [{ pod: cause.pod, ...gain }],
      isOutside: false,
      untilLimitsBytes: untilLimits === undefined ? undefined : mi(untilLimits),
    },
    headroom: {
      cacheInUseBytes: 0n,
      toOomBytes: mi(left),
      toThresholdBytes: mi(left - 300),
      toKubeletBytes: mi(left - 100),
      toFloorBytes: mi(left - 100),
    },
    podsBytesPerMs: bytesPerMs,
    isStalled: false,
    mayStepBack: true,
    evictedFor: () => [],
    hasLostTurn: ({ name }) => name === 'budgeted' || name === 'failed',
    refused: evictable.filter(({ pod }) => pod.name === 'budgeted' || pod.name === 'failed'),
    evictable: evictable.filter(({ pod }) => pod.name !== 'budgeted'),
    evictableOrHeld: evictable,
    heldBytes: (pod) => evictable.find((one) => one.pod === pod)?.usage ?? 0n,
    whenAsked: () => undefined,
    wasSpared: ({ name }) => name === 'old',
    ...scene,
  });
}

describe('the rule of protect', () => {
  it.each<[string, UsedPod[], Scene, string]>([
    [
      'limits end the growth within what is left',
      [low('batch', 900)],
      { untilLimits: 20 },
      'nobody: bounded-growth',
    ],
    ['they end it just beyond that', [], { untilLimits: 21 }, 'db: growth'],
    ['a lower priority holds as much as the gain', [low('batch', 300)], {}, 'batch: lower-priority'],
    ['it holds less', [low('batch', 299)], {}, 'db: growth'],
    ['most of its usage can be reclaimed', [low('batch', 900)], { heldBytes: () => mi(50) }, 'db: growth'],
    [
      'several do',
      [low('small', 50, -9), low('batch', 300, -5), low('web', 900)],
      {},
      'batch: lower-priority',
    ],
    ['the large pod has the same priority', [peer('web', 900)], {}, 'db: growth'],
    ['its priority is unknown', [memoryPod('web', 900, UNKNOWN)], { isCauseLast: true }, 'db: growth'],
    [
      "the cause's priority is unknown",
      [low('batch', 900)],
      { cause: memoryPod('db', 400, UNKNOWN) },
      'db: growth',
    ],
    [
      'small pods together cover what the limits lack',
      [low('a', 50), low('b', 40)],
      { untilLimits: 110 },
      'a: lower-priority',
    ],
    ['they fall short of it', [low('a', 50), low('b', 40)], { untilLimits: 111 }, 'db: growth'],
    ['a pod would be spared again', [peer('web', 900), peer('old', 401)], {}, 'old: spared-before'],
    ['it is no longer further over its request', [low('old', 200)], {}, 'db: growth'],
    ['it has a higher priority', [low('old', 900, 101)], {}, 'db: growth'],
    [
      'a lower priority can make room as well',
      [peer('old', 900), low('batch', 300)],
      {},
      'batch: lower-priority',
    ],
    [
      'three small pods hold the gain together',
      [...small(6, 100), low('web', 900, 0)],
      {},
      'small-0: lower-priority',
    ],
    ['it takes four', [...small(6, 99), low('web', 900, 0)], {}, 'web: lower-priority'],
    ['they have different priorities', [...small(2, 100), low('web', 200, 0)], {}, 'db: growth'],
    ['two of the three have gone', small(1, 50), after(2, true), 'small-0: lower-priority'],
    ['three have gone', small(3, 100), after(3, true), 'db: growth'],
    ['a large pod has gone', small(1, 50), after(1, false), 'db: growth'],
    ['a budget holds the only lower pod', [low('budgeted', 900)], {}, 'nobody: held'],
    [
      'the OOM killer is near too',
      [low('budgeted', 900)],
      { miPerSecond: 600, isStalled: true },
      'nobody: held',
    ],
    ['the others are too small', [low('budgeted', 2000), ...small(2, 30)], {}, 'nobody: held'],
    ['another is large enough', [low('budgeted', 2000), low('batch', 300)], {}, 'batch: lower-priority'],
    ['the cause has outgrown the held pod', [low('budgeted', 299)], {}, 'db: growth'],
    ['the first has failed before', [low('failed', 2000), low('batch', 300)], {}, 'batch: lower-priority'],
    ['no other can make room', [low('failed', 2000), low('batch', 299, 0)], {}, 'failed: lower-priority'],
    [
      'two held pods of different priorities are enough together',
      [low('budgeted', 150), low('failed', 150, 0)],
      {},
      'nobody: held',
    ],
    ['they are not', [low('budgeted', 150), low('failed', 149, 0)], {}, 'db: growth'],
    [
      'there is no kubelet to leave them to',
      [low('budgeted', 150), low('failed', 150, 0)],
      { mayStepBack: false },
      'db: growth',
    ],
    ['a budget holds the rest of a group', [low('budgeted', 50)], after(1, true), 'nobody: held'],
    ['the rest of a group has failed before', [low('failed', 50)], after(1, true), 'failed: lower-priority'],
    [
      'the next of a group is nearly as large as its held pod',
      [low('budgeted', 200), ...small(1, 150)],
      after(1, true),
      'small-0: lower-priority',
    ],
    ['it is not', [low('budgeted', 200), ...small(1, 149)], after(1, true), 'nobody: held'],
    [
      'small pods cover what the limits lack only with one that has failed',
      [low('a', 50), low('failed', 40, 0)],
      { untilLimits: 110 },
      'failed: lower-priority',
    ],
    [
      'a still lower pod appears after a group has begun',
      [low('new', 10, -9), ...small(1, 50)],
      after(1, true),
      'small-0: lower-priority',
    ],
    ['only a higher priority is left of a group', [low('middle', 20, 0)], after(1, true), 'db: growth'],
    [
      'a large pod has gone, and a group of a higher priority is left',
      [low('a', 150, 0), low('b', 150, 0)],
      after(1, false),
      'db: growth',
    ],
    [
      'the first victim is still in its grace period',
      [low('other', 900), low('gone', 50)],
      { evictedFor: () => [{ key: 'uid-gone', heldBytes: 0n }] },
      'gone: lower-priority',
    ],
    [
      'a group is used up, and a large pod is left',
      [low('web', 900, 0)],
      { evictedFor: () => [{ isSmall: true, priority: -1, heldBytes: mi(300) }] },
      'web: lower-priority',
    ],
    [
      'the cause is terminating',
      [low('batch', 900)],
      { cause: memoryPod('db', 400, { priority: 100, terminating: true }) },
      'db: growth',
    ],
    [
      'a pod that was spared is as far over its request',
      [low('old', 400, 99)],
      { heldBytes: () => 0n },
      'db: growth',
    ],
    ['it ranks after the cause', [low('old', 900, 101), low('vip', 900, 102)], {}, 'db: growth'],
    ['the cause may not be evicted', [low('batch', 900)], { evictable: [] }, 'nobody: no-cause'],
  ])('names the victim if %s', (_, others, scene, expected) => {
    const { victim, reason } = assessed(others, scene);
    expect(`${victim?.pod.name ?? 'nobody'}: ${reason}`).toBe(expected);
  });

  it('names the refused pod of a group, although another would go first', () => {
    expect(assessed([...small(2, 110), low('budgeted', 100)])).toMatchObject({
      held: { pod: { name: 'budgeted' } },
    });
  });

  it('says whether the cause has outgrown pods of lower priority', () => {
    expect(
      [[low('batch', 50)], [peer('web', 50)]].map((others) => assessed(others).hasOutgrownOthers),
    ).toEqual([true, false]);
  });

  it.each([
    [82, 'kubelet'],
    [50, 'oom-killer'],
  ])(
    'says who would act first, with the kubelet at 0 and the OOM killer %iMi further down',
    (gap, before) => {
      const headroom = { toOomBytes: mi(gap - 32), toKubeletBytes: 0n, toThresholdBytes: 0n };
      expect(untilDue(headroom, 0).before).toBe(before);
    },
  );

  it('counts as spared only the pods that rank before the cause and are further over their requests', () => {
    expect(assessed([low('small', 50), peer('web', 900), low('vip', 900, 101)])).toMatchObject({
      spared: [{ name: 'web' }],
    });
  });

  it.each<[Scene, boolean]>([
    [{ left: 132 }, false],
    [{ left: 131 }, true],
    [{ left: 251, miPerSecond: 1000 }, false],
    [{ left: 249, miPerSecond: 1000 }, true],
    [{ left: 301, miPerSecond: 9000 }, false],
    [{ left: 290, isStalled: true }, true],
  ])('at %j, an eviction is due: %s', (scene, isDue) => {
    expect(assessed([], scene).isDue).toBe(isDue);
  });
});

describe('beside a held pod', () => {
  const went = (key, mib, isSmall) => ({
    evictedFor: () => [{ key, isSmall, priority: -1, heldBytes: mi(mib) }],
  });

  it.each([
    ['refused', 110, {}, 'batch'],
    ['refused', 111, {}, undefined],
    ['held for another reason', 111, { refused: [] }, undefined],
  ])('that is %s and has gained %iMi, another pod goes only for a gain as large', (_, mib, scene, victim) => {
    const [cause, leak] = [peer('db', 400), low('budgeted', 200)];
    const causes = [
      { pod: cause.pod, countedBytes: mi(110), largestBytes: mi(300) },
      { pod: leak.pod, countedBytes: mi(mib) },
    ];
    expect(
      assessed([leak, low('batch', 900)], { ...scene, cause, growth: { causes } }).victim?.pod.name,
    ).toBe(victim);
  });

  it('the room that was made is taken off the gain only if it is less than that pod holds', () => {
    const reason = (mib) => assessed([low('budgeted', 200)], went('gone', mib, false)).reason;
    expect([reason(199), reason(200)]).toEqual(['held', 'growth']);
  });

  it('much smaller pods do not take its place together either', () => {
    expect(assessed([low('budgeted', 200), ...small(2, 100)], after(1, true)).reason).toBe('held');
  });

  it('one that has lost its turn does not count as making room', () => {
    const { victim } = assessed([low('failed', 900), low('batch', 800)], went('uid-failed', 900, false));
    expect(victim?.pod.name).toBe('batch');
  });
});
