// No hold is for ever, and none about one pod covers the leak of another.
import { describe, expect, it } from 'vitest';
import { hard, Story } from '../fakes/eviction/eviction.ts';
import { policyOf } from '../fakes/eviction/policy.ts';
import { MI, type UsedPod, used } from '../fakes/eviction/ranking.ts';

const SIGNAL = 'memory.available';
const DELETED = { terminating: true };
const STILL_THERE = { kind: 'still-there', why: 'its kubelet has not confirmed that' } as const;

function pod(name: string, mib: number, parts = {}): UsedPod {
  const usage = { memoryWorkingSetBytes: BigInt(mib * Number(MI)), taskCount: 1n };
  return used(name, { usage, ...parts });
}

/** A node that evicts through the API server below 500Mi, and has just asked for `first`. */
function afterEviction(neverKills?: true) {
  const story = new Story(policyOf([hard(SIGNAL, '500Mi')], { neverKills }));
  const tick = (atSeconds: number, leftMib: number, ...pods: readonly UsedPod[]): readonly string[] => {
    story.look(atSeconds, { [SIGNAL]: `${leftMib}Mi` }, { pods, evictsThroughApi: true });
    return story.orders.map((order) => order.pod.name);
  };
  expect(tick(0, 499, pod('first', 3000), pod('second', 100))).toEqual(['first']);
  return { story, tick };
}

describe('an eviction request that failed', () => {
  it.each([8, 600])('blocks no other eviction when its pod is deleted %d s later', (seconds) => {
    const { story, tick } = afterEviction();
    story.end(0.1, { kind: 'unreachable', why: '503' });
    tick(seconds, 2000, pod('first', 1500), pod('second', 100));
    expect(tick(seconds + 10, 499, pod('first', 500, DELETED), pod('second', 2601))).toEqual(['second']);
  });
});

describe('an evicted pod with a task that cannot exit', () => {
  it('blocks no other eviction once its memory is freed', () => {
    const { story, tick } = afterEviction();
    story.end(30, STILL_THERE);
    expect(tick(40, 499, pod('first', 50, DELETED), pod('second', 3050))).toEqual(['second']);
  });

  it("is not evicted again for its sandbox's memory", () => {
    const { story, tick } = afterEviction();
    story.end(30, STILL_THERE);
    expect(tick(200, 499, pod('first', 1, DELETED))).toEqual([]);
  });

  it('blocks the eviction of an idle pod for ten minutes while it keeps its memory', () => {
    const { story, tick } = afterEviction(true);
    story.end(30, STILL_THERE);
    const at = (seconds: number) => tick(seconds, 499, pod('first', 3000, DELETED), pod('second', 1000));
    expect([at(40), at(629)]).toEqual([[], []]);
    expect(story.withheld[SIGNAL]).toContain('check the kubelet');
    expect(at(630)).toEqual(['second']);
  });

  it('does not block the eviction of a leaking pod', () => {
    const { story, tick } = afterEviction(true);
    story.end(30, STILL_THERE);
    const at = (seconds: number) =>
      tick(40 + seconds, 499 - 50 * seconds, pod('first', 3000, DELETED), pod('second', 1000 + 50 * seconds));
    expect([0, 1, 2, 3].flatMap(at)).toEqual(['second']);
  });
});

describe('a killed pod of which only the sandbox is left', () => {
  it.each([
    ['lags', {}],
    ['shows it terminating', DELETED],
  ])('is not evicted again, if the pod list %s', (_case, parts) => {
    const { story, tick } = afterEviction();
    story.state = { ...story.state, recent: [{ key: 'uid-first', atMs: 0, isSuccessor: false }] };
    story.end(1, { kind: 'gone' });
    const at = (seconds: number) => tick(seconds, 499, pod('first', 0.125, parts));
    expect([2, 20, 100].flatMap(at)).toEqual([]);
  });
});
