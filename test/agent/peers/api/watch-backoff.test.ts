import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { EXIT, Failure } from '#agent/exit.ts';
import type { ApiAnswer, WatchEnd, WatchListener } from '#agent/peers/api/api-client.ts';
import { apiPods } from '#agent/peers/api/pod-informer.ts';
import { ScriptedClient } from '#test/fakes/api-server/scripted-client.ts';
import { FakeClock } from '#test/fakes/clocks/fake-clock.ts';

let clock: FakeClock;
let client: ScriptedClient;
/** `MS NAMES`, or `MS lack SENTENCE`. */
let told: string[];
let end: AbortController;
let following: Promise<void>;

beforeEach(() => {
  clock = new FakeClock();
  client = new ScriptedClient(clock, endsAtOnce);
  told = [];
  end = new AbortController();
});

afterEach(async () => {
  end.abort();
  await following;
});

function follow(): void {
  const pods = apiPods({ client: () => Promise.resolve(client), nodeName: 'node-1', clock });
  following = pods.watch((update) => {
    const names = update.kind === 'pods' ? update.snapshot.pods.map(({ name }) => name).join(' ') : '';
    const shown = update.kind === 'unavailable' ? `lack ${update.failure.message}` : names;
    told.push(`${clock.nowMs()} ${shown}`);
  }, end.signal);
}

const CLOSED: WatchEnd = { kind: 'closed' };

/** Answered with 200, and over: what a proxy makes of a watch that does not know one. */
function endsAtOnce(listener: WatchListener): WatchEnd {
  listener.begun();
  return CLOSED;
}

/** Begun, silent, and closed after a time by the server, or sooner by who listens. */
function lasts(ms: number) {
  return async (listener: WatchListener, signal: AbortSignal): Promise<WatchEnd> => {
    listener.begun();
    await clock.sleep(ms, signal);
    return CLOSED;
  };
}

function isAway(): never {
  throw new Failure(EXIT.unavailable, 'it does not listen');
}

function status(code: number, details?: ApiAnswer['body']): ApiAnswer {
  return {
    status: code,
    body: { kind: 'Status', message: '', ...(details === undefined ? {} : { details }) },
  };
}

const FORBIDDEN =
  'lack the API server does not let nodeqos watch pods; grant it the verb "watch" on pods in a ClusterRole';

const STARTING =
  'lack the API server refuses requests for pods, which is normal while it starts; retrying every second';

it('in a burst of events, the first change is reported at once and the rest as one list', async () => {
  client.onWatch = async (listener, signal) => {
    listener.begun();
    for (const name of ['a', 'b', 'c', 'd']) client.add(listener, name);
    await clock.sleep(1000, signal);
    for (const name of ['e', 'f']) client.add(listener, name);
    client.onWatch = isAway;
    return CLOSED;
  };
  follow();
  await clock.advance(1500);
  expect(told).toEqual([
    '0 x',
    '0 a x',
    '100 a b c d x',
    '1000 a b c d e x',
    '1000 a b c d e f x',
    '1000 lack it does not listen',
  ]);
});

describe('watches that keep ending', () => {
  it('immediately cause a relist every two seconds, which shows new pods', async () => {
    follow();
    await clock.advance(8500);
    expect(client.asked).toEqual([
      '0 list 0',
      '0 watch 10',
      '0 watch 10',
      '1000 watch 10',
      '2000 list 10',
      '2000 watch 10',
      '4000 list 10',
      '4000 watch 10',
      '6000 list 10',
      '6000 watch 10',
      '8000 list 10',
      '8000 watch 10',
    ]);
    client.pods = ['x', 'y'];
    client.revision = 11;
    await clock.advance(3000);
    expect(client.asked.slice(12)).toEqual([
      '10000 list 10',
      '10000 watch 11',
      '11000 list 11',
      '11000 watch 11',
    ]);
    expect(told).toEqual(['0 x', '10000 x y']);
  });

  it('immediately are reopened without delay again once a watch has stayed open', async () => {
    follow();
    await clock.advance(60_000);
    client.onWatch = lasts(3000);
    client.asked.length = 0;
    await clock.advance(5500);
    expect(client.asked).toEqual(['62000 list 10', '62000 watch 10', '65000 list 10', '65000 watch 10']);
    client.onWatch = endsAtOnce;
    client.asked.length = 0;
    await clock.advance(6500);
    const watches = client.asked.filter((text) => text.includes('watch'));
    expect(watches).toEqual(['68000', '68000', '69000', '70000', '72000'].map((ms) => `${ms} watch 10`));
  });

  it('immediately but deliver new events are resumed once a second, without a list', async () => {
    client.onWatch = (listener) => {
      listener.begun();
      client.add(listener, `p${client.revision}`);
      return CLOSED;
    };
    follow();
    await clock.advance(3500);
    expect(client.asked).toEqual([
      '0 list 0',
      '0 watch 10',
      '0 watch 11',
      '1000 watch 12',
      '2000 watch 13',
      '3000 watch 14',
    ]);
  });

  it('with only replayed events count as no progress, and cause a relist', async () => {
    client.onWatch = (listener) => {
      listener.begun();
      listener.event({ type: 'BOOKMARK', object: { metadata: { resourceVersion: '10' } } });
      return CLOSED;
    };
    follow();
    await clock.advance(3000);
    expect(client.asked.filter((text) => text.includes('list'))).toEqual(['0 list 0', '2000 list 10']);
  });

  it('by the idle timeout lead to a fresh list after every third one', async () => {
    client.onWatch = lasts(1e9);
    follow();
    await clock.advance(1_000_000);
    expect(client.asked).toEqual([
      '0 list 0',
      '0 watch 10',
      '330000 watch 10',
      '660000 watch 10',
      '990000 list 10',
      '990000 watch 10',
    ]);
    expect(told).toEqual(['0 x']);
  });

  it('with 410 Gone lead to a fresh list, backing off to one every two seconds', async () => {
    client.onWatch = () => ({ kind: 'refused', answer: status(410) });
    follow();
    await clock.advance(6500);
    expect(client.asked).toEqual([
      '0 list 0',
      '0 watch 10',
      '0 list now',
      '0 watch 10',
      '1000 list now',
      '1000 watch 10',
      '2000 list now',
      '2000 watch 10',
      '4000 list now',
      '4000 watch 10',
      '6000 list now',
      '6000 watch 10',
    ]);
    expect(told).toEqual(['0 x']);
  });

  it('with ResourceVersionTooLarge, after the server was rolled back, lead to a fresh list', async () => {
    const refused = { causes: [{ reason: 'ResourceVersionTooLarge' }] };
    client.onWatch = () => ({ kind: 'refused', answer: status(504, refused) });
    follow();
    await clock.advance(0);
    client.pods = [];
    client.onWatch = lasts(1e9);
    await clock.advance(1000);
    expect(client.asked.slice(-2)).toEqual(['1000 list now', '1000 watch 10']);
    expect(told).toEqual(['0 x', '1000 ']);
  });

  it('with invalid data are reported once, and the pods come from relists instead', async () => {
    client.onWatch = (listener) => {
      listener.begun();
      throw new Failure(EXIT.unavailable, 'it sends something else');
    };
    follow();
    await clock.advance(4500);
    expect(client.asked).toEqual([
      '0 list 0',
      '0 watch 10',
      '0 list 10',
      '0 watch 10',
      '1000 list 10',
      '1000 watch 10',
      '2000 list 10',
      '2000 watch 10',
      '4000 list 10',
      '4000 watch 10',
    ]);
    expect(told).toEqual(['0 x', '0 lack it sends something else', '0 x']);
  });
});

describe('an unavailable API server', () => {
  it('is reported at once, is retried at least every four seconds, and stays reported as unavailable', async () => {
    client.onList = isAway;
    follow();
    await clock.advance(16_000);
    expect(client.asked).toEqual(['0', '1000', '3000', '7000', '11000', '15000'].map((ms) => `${ms} list 0`));
    expect(told).toEqual(['0 lack it does not listen']);
  });

  it('is reported the moment its watch breaks, even after several short restarts', async () => {
    follow();
    client.onWatch = lasts(3500);
    for (let restart = 0; restart < 4; restart += 1) {
      await clock.advance(3400);
      client.onWatch = isAway;
      await clock.advance(700);
      client.onWatch = lasts(3500);
      await clock.advance(400);
    }
    const lacks = ['3500', '8000', '12500', '17000'];
    expect(told.filter((text) => text.includes('lack'))).toEqual(
      lacks.map((ms) => `${ms} lack it does not listen`),
    );
    expect(told.filter((text) => !text.includes('lack'))).toEqual([
      '0 x',
      '4500 x',
      '9000 x',
      '13500 x',
      '18000 x',
    ]);
  });

  it.each([401, 403])(
    'that restarts and answers %d at first is used again within a second, without blaming RBAC',
    async (code) => {
      client.onWatch = isAway;
      follow();
      await clock.advance(60_000);
      client.onWatch = () => ({ kind: 'refused', answer: status(code) });
      await clock.advance(5500);
      client.onWatch = lasts(1e9);
      await clock.advance(1000);
      expect(told).toEqual(['0 x', '0 lack it does not listen', `63000 ${STARTING}`, '66000 x']);
    },
  );

  it('behind a load balancer that answers 503 is used again within four seconds of its return', async () => {
    client.onWatch = () => ({ kind: 'refused', answer: status(503) });
    follow();
    await clock.advance(64_000);
    client.onWatch = lasts(1e9);
    await clock.advance(4000);
    expect(told.at(-1)).toBe('67000 x');
  });

  it('that keeps answering 403 is reported as an RBAC problem after 15 s, and retried every 30 s', async () => {
    client.onWatch = () => ({ kind: 'refused', answer: status(403) });
    follow();
    await clock.advance(110_000);
    expect(client.asked.slice(15)).toEqual(
      [14, 15, 16, 18, 22, 30, 46, 76, 106].map((s) => `${s * 1000} watch 10`),
    );
    expect(told).toEqual(['0 x', `0 ${STARTING}`, `15000 ${FORBIDDEN}`]);
  });

  it('that refuses, accepts and refuses again starts with a reset backoff', async () => {
    const no = (): WatchEnd => ({ kind: 'refused', answer: status(403) });
    client.onWatch = no;
    follow();
    await clock.advance(29_000);
    client.onWatch = lasts(3000);
    await clock.advance(3000);
    client.onWatch = no;
    client.asked.length = 0;
    await clock.advance(3000);
    expect(client.asked).toEqual(['33000 watch 10', '34000 watch 10', '35000 watch 10']);
    expect(told).toEqual(['0 x', `0 ${STARTING}`, `15000 ${FORBIDDEN}`, '30000 x', `33000 ${STARTING}`]);
  });

  it('that alternates between refusing connections and ending watches is called less than twice a second', async () => {
    let asked = 0;
    client.onWatch = (listener) => {
      asked += 1;
      return asked % 2 === 0 ? isAway() : endsAtOnce(listener);
    };
    follow();
    await clock.advance(30_000);
    expect(client.asked.length).toBeLessThan(60);
  });
});
