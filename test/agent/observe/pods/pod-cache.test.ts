import { describe, expect, it } from 'vitest';
import { EXIT, Failure } from '#agent/exit.ts';
import type { Pod } from '#agent/model/pod.ts';
import { WatchedPodCache } from '#agent/observe/pods/pod-cache.ts';
import { polledSource } from '#agent/peers/polling.ts';
import type { PodUpdate, SourcedSnapshot } from '#agent/ports.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const WEB = [podOf({ name: 'web' })];
const DB = [podOf({ name: 'db' })];
const AWAY = new Failure(EXIT.unavailable, 'the kubelet is away');

/** Followed pods whose feed is spoken for by the test. */
function followed(count: (pods: readonly Pod[]) => readonly Pod[] = (pods) => pods) {
  const clock = new FakeClock(1000);
  let say: ((news: PodUpdate) => void) | undefined;
  let isFollowing = false;
  let wakes = 0;
  const pods = new WatchedPodCache({
    source: {
      name: 'cri:/x.sock',
      list: () => Promise.resolve(undefined),
      watch: async (told, signal) => {
        say = told;
        isFollowing = true;
        await new Promise((resolve) => {
          signal.addEventListener('abort', resolve);
        });
        isFollowing = false;
      },
    },
    clock,
    count: (read) => count(read.pods),
    wake: () => {
      wakes += 1;
    },
  });
  const tell = (news: PodUpdate): void => say?.(news);
  const list = (named: readonly Pod[]): void => {
    tell({ kind: 'pods', snapshot: { pods: named, warnings: [], source: 'cri:/x.sock' } });
  };
  return { pods, clock, tell, list, wakes: () => wakes, isFollowing: () => isFollowing };
}

describe('the pods of a watched source', () => {
  it('are unknown until the source has answered', () => {
    const { pods } = followed();
    pods.start();
    expect(pods.read(1000)).toEqual({ pods: undefined, ageMs: 0, isAwaited: true });
  });

  it('are the last reported ones, with age 0 while the source is available', () => {
    const { pods, list, wakes } = followed();
    pods.start();
    list(WEB);
    expect(pods.read(5000)).toEqual({ pods: WEB, ageMs: 0, from: 'cri:/x.sock' });
    list(DB);
    expect(pods.read(6000)).toEqual({ pods: DB, ageMs: 0, from: 'cri:/x.sock' });
    expect(wakes()).toBe(2);
  });

  it('age from the moment the source becomes unavailable, and have age 0 again when it is back', async () => {
    const { pods, clock, tell, list } = followed();
    pods.start();
    list(WEB);
    await clock.advance(4000);
    tell({ kind: 'unavailable', failure: AWAY });
    await clock.advance(7000);
    const whyUnavailable = 'the kubelet is away';
    expect(pods.read(clock.nowMs())).toEqual({ pods: WEB, ageMs: 7000, whyUnavailable, from: 'cri:/x.sock' });
    expect(pods.failure).toBe(AWAY);
    list(WEB);
    expect(pods.read(clock.nowMs())).toEqual({ pods: WEB, ageMs: 0, from: 'cri:/x.sock' });
    expect(pods.failure).toBeUndefined();
  });

  it('stay unchanged if the new list is invalid', async () => {
    const { pods, clock, list } = followed((named) => {
      if (named === DB) throw new Failure(EXIT.badData, 'two pods have the UID u');
      return named;
    });
    pods.start();
    list(WEB);
    await clock.advance(2000);
    list(DB);
    await clock.advance(3000);
    const whyUnavailable = 'two pods have the UID u';
    expect(pods.read(clock.nowMs())).toEqual({ pods: WEB, ageMs: 3000, whyUnavailable, from: 'cri:/x.sock' });
  });

  it('become unknown if there is no pod source any more', () => {
    const { pods, tell, list } = followed();
    pods.start();
    list(WEB);
    tell({ kind: 'none' });
    expect(pods.read(9000)).toEqual({ pods: undefined, ageMs: 0 });
    expect(pods.lastGood).toBeUndefined();
  });

  it('are taken from the previous cache until the source has answered', async () => {
    const { pods, clock, list } = followed();
    pods.adopt({ pods: WEB, atMs: 400 });
    pods.start();
    expect(pods.read(1000)).toEqual({ pods: WEB, ageMs: 600, isAwaited: true });
    list(DB);
    pods.adopt({ pods: WEB, atMs: 400 });
    await clock.advance(100);
    expect(pods.read(clock.nowMs())).toEqual({ pods: DB, ageMs: 0, from: 'cri:/x.sock' });
    expect(pods.lastGood).toEqual({ pods: DB, atMs: 1100 });
  });

  it('are awaited until the source reports them or the timeout expires', async () => {
    const { pods, clock, list } = followed();
    pods.start();
    let heard = 0;
    const waiting = [pods.firstUpdate(500), pods.firstUpdate(90_000)].map((wait) =>
      wait.then(() => {
        heard += 1;
      }),
    );
    await clock.advance(499);
    expect(heard).toBe(0);
    await clock.advance(1);
    expect(heard).toBe(1);
    list(WEB);
    await Promise.all(waiting);
    await pods.firstUpdate(90_000);
  });

  it('are no longer updated after stop', async () => {
    const { pods, clock, list, wakes, isFollowing } = followed();
    pods.start();
    list(WEB);
    pods.stop();
    await clock.advance(1);
    list(DB);
    expect([isFollowing(), wakes(), pods.read(2000).pods]).toEqual([false, 1, WEB]);
  });

  it('reflect an added or removed pod within two ticks when the source is polled', async () => {
    const clock = new FakeClock();
    let answer: SourcedSnapshot = { pods: WEB, warnings: [], source: 'cri:/x.sock' };
    const polled = {
      name: 'the runtime',
      list: () => Promise.resolve(answer),
      everyMs: 1000,
      deadlineMs: 5000,
      clock,
    };
    const pods = new WatchedPodCache({
      source: {
        name: 'cri:/x.sock',
        list: () => Promise.resolve(undefined),
        watch: (told, signal) => polledSource('polled', polled).watch(told, signal),
      },
      clock,
      count: ({ pods: read }) => read,
      wake: () => undefined,
    });
    pods.start();
    await clock.advance(1500);
    answer = { pods: [...WEB, ...DB], warnings: [], source: 'cri:/x.sock' };
    await clock.advance(2000);
    expect(pods.read(clock.nowMs()).pods?.map(({ name }) => name)).toEqual(['web', 'db']);
    answer = { pods: DB, warnings: [], source: 'cri:/x.sock' };
    await clock.advance(2000);
    expect(pods.read(clock.nowMs()).pods?.map(({ name }) => name)).toEqual(['db']);
    pods.stop();
  });
});
