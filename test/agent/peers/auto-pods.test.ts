import { describe, expect, it } from 'vitest';
import { EXIT, Failure } from '#agent/exit.ts';
import type { PodSnapshot } from '#agent/model/pod.ts';
import { type AutoSource, autoPods } from '#agent/peers/auto-pods.ts';
import type { PodUpdate } from '#agent/ports.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';
import { podOf } from '#test/fakes/cluster/pods.ts';

const NONE = new AbortController().signal;

/** A source whose answer the test sets: a list, a sentence of a lack, or undefined for what is not there; a slow one never answers. */
class SaidSource implements AutoSource {
  readonly name: string;
  answer: PodSnapshot | string | undefined;
  isSlow = false;
  asked = 0;

  constructor(name: string, answer: PodSnapshot | string | undefined) {
    this.name = name;
    this.answer = answer;
  }

  async list(): Promise<PodSnapshot | undefined> {
    this.asked += 1;
    if (this.isSlow) return await new Promise(() => undefined);
    if (typeof this.answer === 'string') throw new Failure(EXIT.unavailable, this.answer);
    return this.answer;
  }
}

function read(...names: readonly string[]): PodSnapshot {
  return { pods: names.map((name) => podOf({ name })), warnings: [] };
}

function feedOf(...sources: readonly AutoSource[]) {
  const clock = new FakeClock();
  const feed = autoPods({ sources, everyMs: 1000, deadlineMs: 5000, failoverAfterMs: 60_000, clock });
  const told: string[] = [];
  const stop = new AbortController();
  const follow = () => feed.watch((update) => told.push(shown(update)), stop.signal);
  return { feed, clock, told, follow, stop };
}

function shown(update: PodUpdate): string {
  switch (update.kind) {
    case 'none':
      return 'none';
    case 'unavailable':
      return `lack: ${update.failure.message}`;
    case 'pods': {
      const warnings = update.snapshot.warnings.map(({ message }) => ` (${message})`).join('');
      return `${update.snapshot.source}: ${update.snapshot.pods.map(({ name }) => name).join(' ')}${warnings}`;
    }
  }
}

describe('the automatically chosen pod source', () => {
  it('is the first that answers, with a warning about better ones that failed', async () => {
    const kubelet = new SaidSource('kubelet:k', 'the kubelet says no');
    const runtime = new SaidSource('cri:r', read('web'));
    const { feed } = feedOf(kubelet, runtime, new SaidSource('auto', read('static')));
    const fed = await feed.list(NONE);
    expect(fed?.source).toBe('cri:r');
    expect(fed?.pods.map(({ name }) => name)).toEqual(['web']);
    expect(fed?.warnings.map(({ code, message }) => [code, message])).toEqual([
      ['pods-source', 'the kubelet says no; reading pods from cri:r'],
    ]);
  });

  it('is undefined if no source exists', async () => {
    const { feed } = feedOf(new SaidSource('kubelet:k', undefined), new SaidSource('auto', undefined));
    expect(await feed.list(NONE)).toBeUndefined();
  });

  it('fails with the error of the best existing source if none answers', async () => {
    const { feed } = feedOf(
      new SaidSource('kubelet:k', undefined),
      new SaidSource('cri:r', 'the runtime says no'),
      new SaidSource('auto', 'no folder may be read'),
    );
    await expect(feed.list(NONE)).rejects.toThrow('the runtime says no');
  });
});

describe('a feed of several sources', () => {
  it('reports a list once as long as it is the same, and again when it has changed', async () => {
    const kubelet = new SaidSource('kubelet:k', read('web'));
    const { clock, told, follow, stop } = feedOf(kubelet);
    const following = follow();
    await clock.advance(5500);
    kubelet.answer = read('web', 'db');
    await clock.advance(1000);
    expect(told).toEqual(['kubelet:k: web', 'kubelet:k: web db']);
    expect(kubelet.asked).toBe(7);
    stop.abort();
    await following;
  });

  it('fails over to the next source only after the current one has been down for the timeout', async () => {
    const kubelet = new SaidSource('kubelet:k', read('web'));
    const runtime = new SaidSource('cri:r', read('web-of-runtime'));
    const { clock, told, follow, stop } = feedOf(kubelet, runtime);
    const following = follow();
    await clock.advance(500);
    kubelet.answer = 'the kubelet is away';
    await clock.advance(59_000);
    expect(told).toEqual(['kubelet:k: web', 'lack: the kubelet is away']);
    expect(runtime.asked).toBe(0);
    await clock.advance(3000);
    expect(told.slice(2)).toEqual(['cri:r: web-of-runtime (the kubelet is away; reading pods from cri:r)']);
    stop.abort();
    await following;
  });

  it('goes back to a better source within half a minute', async () => {
    const kubelet = new SaidSource('kubelet:k', undefined);
    const runtime = new SaidSource('cri:r', read('web-of-runtime'));
    const { clock, told, follow, stop } = feedOf(kubelet, runtime);
    const following = follow();
    await clock.advance(10_000);
    kubelet.answer = read('web');
    await clock.advance(19_000);
    expect(told).toEqual(['cri:r: web-of-runtime']);
    await clock.advance(2000);
    expect(told).toEqual(['cri:r: web-of-runtime', 'kubelet:k: web']);
    stop.abort();
    await following;
  });

  it.each([
    ['down', false, 20],
    ['hanging', true, 2],
  ])(
    'after a failover, probes a lost source that is %s at the matching rate: often if down, rarely if hanging',
    async (_, isSlow, perMinute) => {
      const runtime = new SaidSource('cri:r', read('web'));
      const { clock, follow, stop } = feedOf(runtime, new SaidSource('auto', read('static')));
      const following = follow();
      await clock.advance(500);
      Object.assign(runtime, { answer: 'no response', isSlow });
      await clock.advance(120_000);
      runtime.asked = 0;
      await clock.advance(60_000);
      expect(runtime.asked).toBe(perMinute);
      stop.abort();
      await following;
    },
  );

  it('stays with the source that has pods while a better one lists none', async () => {
    const kubelet = new SaidSource('kubelet:k', undefined);
    const { clock, told, follow, stop } = feedOf(kubelet, new SaidSource('cri:r', read('web')));
    void follow();
    await clock.advance(1000);
    kubelet.answer = read();
    await clock.advance(90_000);
    expect(told).toEqual(['cri:r: web']);
    kubelet.answer = read('web');
    await clock.advance(30_000);
    expect(told).toEqual(['cri:r: web', 'kubelet:k: web']);
    stop.abort();
  });

  it('reports that the current source is gone, then that there is none, and recovers when it returns', async () => {
    const runtime = new SaidSource('cri:r', read('web'));
    const { clock, told, follow, stop } = feedOf(runtime);
    const following = follow();
    await clock.advance(500);
    runtime.answer = undefined;
    await clock.advance(62_000);
    expect(told).toEqual(['cri:r: web', 'lack: the pod source cri:r is no longer available', 'none']);
    runtime.answer = read('web');
    await clock.advance(1000);
    expect(told.slice(3)).toEqual(['cri:r: web']);
    stop.abort();
    await following;
  });

  it('waits at most 5 s for a source before trying the next', async () => {
    const kubelet = new SaidSource('kubelet:k', undefined);
    kubelet.isSlow = true;
    const { clock, told, follow, stop } = feedOf(kubelet, new SaidSource('auto', read('static')));
    const following = follow();
    await clock.advance(4999);
    expect(told).toEqual([]);
    await clock.advance(1);
    expect(told).toEqual([
      'auto: static (kubelet:k did not answer within 5 s; retrying; reading pods from auto)',
    ]);
    stop.abort();
    await following;
  });
});

describe('an empty list', () => {
  it('gives way to a later source that has pods', async () => {
    const { feed } = feedOf(new SaidSource('api', read()), new SaidSource('auto', read('static')));
    expect((await feed.list(NONE))?.source).toBe('auto');
  });

  it('is taken from the best source if no source has pods', async () => {
    const { feed } = feedOf(new SaidSource('api', read()), new SaidSource('auto', read()));
    expect((await feed.list(NONE))?.source).toBe('api');
  });

  it('is not used while a better source is down', async () => {
    const { feed } = feedOf(new SaidSource('kubelet:k', 'no answer'), new SaidSource('auto', read()));
    await expect(feed.list(NONE)).rejects.toThrow('no answer');
  });
});

describe('a source that can be watched', () => {
  function watched() {
    const source = new SaidSource('api', undefined);
    const listeners: ((update: PodUpdate) => void)[] = [];
    const send = (...names: readonly string[]) => {
      for (const listener of listeners)
        listener({ kind: 'pods', snapshot: { ...read(...names), source: 'api' } });
    };
    const watch = (listener: (update: PodUpdate) => void) => {
      listeners.push(listener);
      return Promise.resolve();
    };
    return { api: Object.assign(source, { watch }), listeners, send };
  }

  it('is never polled, and its updates take over and arrive without waiting for the interval', async () => {
    const { api, listeners, send } = watched();
    const { clock, told, follow, stop } = feedOf(api, new SaidSource('cri:r', read('old')));
    const following = follow();
    for (const names of [[], ['web'], ['web', 'db']]) {
      await clock.advance(1);
      send(...names);
    }
    await clock.advance(1);
    expect(told).toEqual(['cri:r: old', 'api: web', 'api: web db']);
    await clock.advance(90_000);
    expect([api.asked, listeners.length]).toEqual([0, 1]);
    stop.abort();
    await following;
  });

  it('is not watched while a better source answers', async () => {
    const { api, listeners } = watched();
    const { clock, follow, stop } = feedOf(new SaidSource('kubelet:k', read('web')), api);
    const following = follow();
    await clock.advance(90_000);
    expect(listeners).toEqual([]);
    stop.abort();
    await following;
  });
});

describe('a source that lists no pod', () => {
  it.each([
    ['gives way to a later source that gets the first pod', [], ['api: ', 'auto: static']],
    ['stays in use if it has listed a pod before', ['web'], ['api: web', 'api: ']],
  ])('%s', async (_, atStart, expected) => {
    const [api, manifests] = [new SaidSource('api', read(...atStart)), new SaidSource('auto', read())];
    const { clock, told, follow, stop } = feedOf(api, manifests);
    const following = follow();
    await clock.advance(2500);
    [api.answer, manifests.answer] = [read(), read('static')];
    await clock.advance(2000);
    expect(told).toEqual(expected);
    stop.abort();
    await following;
  });
});
