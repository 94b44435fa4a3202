import { describe, expect, it } from 'vitest';
import { assess, type MemoryShortage, untilDue } from '#agent/decide/eviction/protect/rule.ts';
import { rankCandidates } from '#agent/decide/eviction/ranking/rank.ts';
import { whereFirst } from '#agent/text/ordered-by.ts';
import { observationOf } from '#test/fakes/eviction/eviction.ts';
import { MI, memoryPod, rules, type UsedPod } from '#test/fakes/eviction/ranking.ts';

const mi = (count: number) => BigInt(count) * MI;
const UNKNOWN = { spec: { priorityClassName: 'missing' } };
const low = (name: string, holds: number, priority = -1) => memoryPod(name, holds, { priority });
const small = (count: number, holds: number) =>
  Array.from({ length: count }, (_, at) => low(`small-${at}`, holds));
const after = (count: number, isSmall: boolean) => ({
  evictedFor: () => new Array(count).fill({ key: 'gone', isSmall, priority: -1 }),
});
/** These pods were refused for `db`, or for another cause. */
const refusing = (names: readonly string[], cause = 'db') => ({
  stepBack: { cause: `uid-${cause}`, refusals: names.map((name) => ({ key: `uid-${name}` })) },
});
const BUDGETED = refusing(['budgeted']);
const peer = (name: string, holds: number) => memoryPod(name, holds, { priority: 100 });

interface Scene extends Partial<MemoryShortage> {
  readonly cause?: UsedPod;
  /** The others rank before the cause, as `evict: first` makes them. */
  readonly isCauseLast?: boolean;
  /** This pod ranks before all others. */
  readonly first?: string;
  readonly left?: number;
  readonly untilLimits?: number;
  readonly miPerSecond?: number;
}

/** `db`, of priority 100, has gained 300Mi. The kubelet's threshold of 100Mi is 20Mi away. */
function assessed(others: readonly UsedPod[], scene: Scene = {}) {
  const { cause = peer('db', 400), left = 120, untilLimits, miPerSecond = 10 } = scene;
  const { pods, usage = new Map() } = observationOf(0, {}, { pods: [cause, ...others] });
  const ranked = rankCandidates(pods, usage, rules('memory.available')).toSorted(
    whereFirst(({ pod }) => pod.name === scene.first),
  );
  const evictable = scene.isCauseLast ? ranked.toReversed() : ranked;
  const bytesPerMs = Number(mi(miPerSecond)) / 1000;
  const gain = {
    gainedBytes: mi(110),
    countedBytes: mi(110),
    largestBytes: mi(300),
    overMs: 5000,
    whole: { gainedBytes: mi(300), overMs: 30_000 },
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
    stepBack: undefined,
    evictedFor: () => [],
    evictable: evictable.filter(({ pod }) => pod.name !== 'budgeted'),
    evictableOrBlocked: evictable,
    heldBytes: (pod) => evictable.find((one) => one.pod === pod)?.usage ?? 0n,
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
    ['it takes six', [...small(6, 50), low('web', 900, 0)], {}, 'small-0: lower-priority'],
    ['all of them fall short', [...small(6, 49), low('web', 900, 0)], {}, 'web: lower-priority'],
    ['they have different priorities', [...small(2, 100), low('web', 200, 0)], {}, 'db: growth'],
    ['two of the three have gone', small(1, 50), after(2, true), 'small-0: lower-priority'],
    ['three have gone', small(3, 100), after(3, true), 'db: growth'],
    ['a large pod has gone', small(1, 50), after(1, false), 'db: growth'],
    ['the only lower pod cannot be evicted now', [low('budgeted', 900)], {}, 'nobody: blocked'],
    ['that pod is too small anyway', [low('budgeted', 299)], {}, 'db: growth'],
    ['the only lower pod was refused', [low('budgeted', 900)], BUDGETED, 'nobody: refused'],
    ['the cause has outgrown that pod', [low('budgeted', 10)], BUDGETED, 'nobody: refused'],
    ['that pod has gone', [], BUDGETED, 'nobody: refused'],
    [
      'the OOM killer is near too',
      [low('budgeted', 900)],
      { ...BUDGETED, miPerSecond: 600, isStalled: true },
      'nobody: refused',
    ],
    ['the others are too small', [low('budgeted', 2000), ...small(2, 149)], BUDGETED, 'nobody: refused'],
    [
      'they are enough by themselves',
      [low('budgeted', 2000), ...small(2, 150)],
      BUDGETED,
      'small-0: lower-priority',
    ],
    [
      'their group had begun before the refusal',
      [low('budgeted', 200), ...small(2, 149)],
      { ...BUDGETED, ...after(1, true) },
      'nobody: refused',
    ],
    ['a pod would be spared again after a refusal', [peer('old', 900)], BUDGETED, 'nobody: refused'],
    [
      'a refused pod may be asked again',
      [low('batch', 900), low('failed', 10)],
      refusing(['budgeted', 'failed']),
      'failed: lower-priority',
    ],
    ['the cause itself was refused', [], refusing(['db']), 'db: growth'],
    [
      'the cause is terminating after a refusal for it',
      [],
      { ...BUDGETED, cause: memoryPod('db', 400, { priority: 100, terminating: true }) },
      'db: growth',
    ],
    [
      'the refusal was for another cause',
      [low('batch', 900)],
      refusing(['a'], 'web'),
      'nobody: stepped-back',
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
      'a: lower-priority',
    ],
    [
      'a tiny pod has a still lower priority',
      [low('tiny', 12, -9), ...small(6, 50)],
      {},
      'small-0: lower-priority',
    ],
    [
      'one pod is enough alone as well',
      [low('tiny', 12, -9), ...small(6, 50), low('web', 300, 0)],
      {},
      'web: lower-priority',
    ],
    [
      'two higher priorities are enough, and the higher one ranks first',
      [low('tiny', 12, -9), ...small(2, 150), low('a', 150, 0), low('b', 150, 0)],
      { first: 'a' },
      'small-0: lower-priority',
    ],
    [
      'three of another priority have gone',
      [low('a', 150, 0), low('b', 150, 0)],
      after(3, true),
      'db: growth',
    ],
    [
      'the first victim is still in its grace period',
      [low('other', 900), low('gone', 50)],
      { evictedFor: () => [{ key: 'uid-gone' }] },
      'gone: lower-priority',
    ],
    [
      'a group is used up, and a large pod is left',
      [low('web', 900, 0)],
      { evictedFor: () => [{ isSmall: true, priority: -1 }] },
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
