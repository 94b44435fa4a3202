import { describe, expect, it } from 'vitest';
import { ForecastAnnouncer } from '#agent/decide/forecast/announcer.ts';
import { noticeText } from '#agent/decide/forecast/describe.ts';
import { Forecaster } from '#agent/decide/forecast/forecaster.ts';
import type { ForecastNotice } from '#agent/model/forecast.ts';
import { forecastEvents } from '#agent/report/cluster/event-content.ts';
import { container } from '../fakes/cluster/pods.ts';
import { hard } from '../fakes/eviction/eviction.ts';
import { GI, used } from '../fakes/eviction/ranking.ts';
import { IS_FULL } from '../tools/sizes.ts';

const threshold = hard('memory.available', '100Mi');
const RULES = { windowMs: 300_000, horizonMs: 900_000 };
const SEEDS = Array.from({ length: IS_FULL ? 5 : 1 }, (_, index) => index + 1);

/** MiB in use at a second. */
type Load = (second: number) => number;

const leak =
  (mibPerMinute: number, from = 600): Load =>
  (second) =>
    (Math.max(0, second - from) * mibPerMinute) / 60;
const sawtooth =
  (mib: number, seconds: number): Load =>
  (second) =>
    ((second % seconds) * mib) / seconds;
const step =
  (mib: number, at: number, seconds = 1): Load =>
  (second) =>
    mib * Math.min(1, Math.max(0, (second - at) / seconds));
const noise =
  (mib: number, seed: number): Load =>
  (second) =>
    mib * (Math.abs(Math.sin(second + seed / 7) * 1e6) % 1);
const bytes = (mib: number): bigint => BigInt(Math.round(mib * 2 ** 20));

const podNamed = (name: string, memory: string | undefined) =>
  used(name, memory === undefined ? {} : { spec: { containers: [container('c', {}, { memory })] } }).pod;

/** Runs a node that starts 1000Mi above its threshold. Every load but `system` is a pod. */
function run(
  loads: Readonly<Record<string, Load>>,
  minutes: number,
  tickSeconds = 2,
  limits: Readonly<Record<string, string>> = {},
) {
  const [forecaster, announcer] = [new Forecaster(RULES), new ForecastAnnouncer()];
  const pods = Object.keys(loads).flatMap((name) =>
    name === 'system' ? [] : [podNamed(name, limits[name])],
  );
  const result = {
    notices: [] as (ForecastNotice & { atMs: number })[],
    metAtMs: Infinity,
    podReads: 0,
    forecastAtMs: [] as number[],
    nearest: Infinity,
  };
  for (let second = 0; second < minutes * 60; second += tickSeconds) {
    const atMs = second * 1000;
    const left = Object.values(loads).reduce((rest, load) => rest - load(second), 1100);
    if (left < 100) result.metAtMs = Math.min(result.metAtMs, atMs);
    const readings = new Map([
      [threshold.signal, { available: bytes(left), capacity: 16n * GI, source: '' }],
    ]);
    const usage = () => {
      result.podReads += 1;
      return new Map(
        Object.entries(loads).map(([name, load]) => [
          `uid-${name}`,
          { memoryWorkingSetBytes: bytes(load(second)) },
        ]),
      );
    };
    const forecasts = forecaster.update({ atMs, readings, pods, layout: 'single', usage }, [threshold]);
    result.nearest = Math.min(result.nearest, ...forecasts.map(({ timeLeftMs }) => timeLeftMs));
    if (forecasts.length > 0) result.forecastAtMs.push(atMs);
    const status = { threshold, met: left < 100, metSinceMs: undefined, inGrace: false };
    for (const notice of announcer.update(atMs, forecasts, [status], RULES))
      result.notices.push({ ...notice, atMs });
  }
  return result;
}

describe.each(SEEDS)('forecasts, with noise of seed %i', (seed) => {
  const system = noise(30, seed);

  it.each<[string, Record<string, Load>, number, number?]>([
    ['of 80Mi a minute', { leaker: leak(80) }, 30],
    ['of 20Mi a minute', { leaker: leak(20) }, 70],
    ['of 1Mi a minute', { leaker: leak(1), large: () => 880 }, 110],
    ['beside a garbage collector', { leaker: leak(20), java: sawtooth(200, 40) }, 60],
    ['beside a periodic job', { leaker: leak(10), job: sawtooth(200, 180) }, 100],
    ['beside a pod that starts', { leaker: leak(20), late: step(300, 1500) }, 60],
    ['that grows every three minutes', { leaker: (second) => Math.floor(second / 180) * 40 }, 80],
    ['with a tick every 30 s', { leaker: leak(20) }, 70, 30],
  ])('announce a leak %s with its pod, at least five minutes ahead', (_name, loads, minutes, tickSeconds) => {
    const { notices, metAtMs } = run({ ...loads, system }, minutes, tickSeconds);
    const { atMs = NaN, forecast } = notices.at(-1) ?? {};
    expect(notices.map(({ over }) => over)).toEqual([false]);
    expect(forecast?.growing?.map(({ name }) => name)).toEqual(['leaker']);
    expect(metAtMs - atMs).toBeGreaterThan(300_000);
    expect(Math.abs(Math.log2((forecast?.timeLeftMs ?? NaN) / (metAtMs - atMs)))).toBeLessThan(1);
  });

  it.each<[string, Load]>([
    ['noise', noise(700, seed + 100)],
    ['a quick sawtooth', sawtooth(800, 17 + seed)],
    ['a sawtooth of about one segment', sawtooth(800, 45 + seed)],
    ['a slow sawtooth', sawtooth(800, 200 - seed)],
    ['one step', step(900, 900 + seed)],
    ['a pod that takes two minutes to start', step(900, 900 + seed, 120)],
    ['a leak that is hours from the threshold', leak(3)],
  ])('announce nothing for %s', (_name, app) => {
    expect(run({ app, system }, 60).notices).toEqual([]);
  });
});

describe('forecasts', () => {
  it('read no pod while no threshold is approaching', () => {
    expect(run({ app: leak(3) }, 30).podReads).toBe(0);
  });

  it('are withdrawn when the growth stops', () => {
    expect(run({ app: step(600, 0, 1200) }, 45).notices.map(noticeText)).toEqual([
      'memory.available will reach its hard threshold of 100Mi in about 15 min, falling by 30Mi/min; default/app grows by 30Mi/min',
      'memory.available is no longer expected to reach its hard threshold of 100Mi soon',
    ]);
  });

  it.each([
    ['a smooth leak', 0],
    ['a leak in noise', 4],
  ])('end within seconds when %s stops just short of the threshold', (_, noiseMib) => {
    const { forecastAtMs } = run({ app: step(960, 0, 403), system: noise(noiseMib, 3) }, 30);
    expect(forecastAtMs).toContain(400_000);
    expect(forecastAtMs.filter((atMs) => atMs > 423_000)).toEqual([]);
  });

  it('are not repeated for every cycle of a load that is slower than the window', () => {
    expect(run({ app: sawtooth(650, 1200) }, 65).notices.map(({ over }) => over)).toEqual([false, true]);
  });

  it('blame no pod for a leak outside the pods', () => {
    expect(run({ app: noise(20, 1), system: leak(50) }, 25).notices.map(noticeText)).toEqual([
      expect.stringContaining('no single pod accounts for it'),
    ]);
  });

  it('do not rule out a pod that grows in steps', () => {
    const app: Load = (second) => Math.floor(second / 200) * 300;
    const [first] = run({ app, system: (second) => 1.5 * second - app(second) }, 10).notices.map(noticeText);
    expect(first).toContain('which pods cause it is not known yet');
  });

  it('become Events about the Node and the fastest pod, in enforce mode', () => {
    const { notices } = run({ slow: leak(20), fast: leak(40) }, 20);
    const events = (mode: 'enforce' | 'dry-run') =>
      notices.flatMap((notice) =>
        forecastEvents({ event: { kind: 'forecast', ...notice }, mode, wallMs: 0 }, 'node-1'),
      );
    expect(events('enforce').map(({ involved, message }) => [involved.uid, message.split('; ')[1]])).toEqual([
      ['node-1', 'default/fast grows by 40Mi/min, default/slow grows by 20Mi/min'],
      ['uid-fast', 'default/fast grows by 40Mi/min'],
    ]);
    expect(events('dry-run')).toEqual([]);
  });
});

describe('growth that a limit stops', () => {
  const filling =
    (mibPerMinute: number, fullMib: number): Load =>
    (second) =>
      Math.min(fullMib, leak(mibPerMinute)(second));

  it.each<[string, Record<string, Load>]>([
    ['one cache', { a: filling(80, 690) }],
    ['a slow one, in noise', { a: filling(40, 690), system: noise(30, 1) }],
    ['two of them', { a: filling(40, 690), b: filling(40, 190) }],
  ])('gives no forecast within the horizon: %s', (_, loads) => {
    expect(run(loads, 45).nearest).toBeLessThan(RULES.horizonMs);
    const { notices, nearest } = run(loads, 45, 2, { a: '700Mi', b: '200Mi' });
    expect(notices).toEqual([]);
    expect(nearest).toBeGreaterThan(RULES.horizonMs);
  });

  it.each<[string, Record<string, Load>, Record<string, string>]>([
    ['the limit lies beyond the threshold', { a: leak(50) }, { a: '2Gi' }],
    ['a service goes on leaking', { a: filling(50, 400), system: leak(40) }, { a: '400Mi' }],
    ['another pod goes on leaking', { a: filling(50, 400), b: leak(40) }, { a: '400Mi' }],
  ])('is announced with the right time if %s', (_, loads, limits) => {
    const { notices, metAtMs, forecastAtMs } = run(loads, 40, 2, limits);
    const [{ atMs, forecast }] = notices as [(typeof notices)[number]];
    expect(Math.abs(atMs + forecast.timeLeftMs - metAtMs)).toBeLessThan(30_000);
    const gapsMs = forecastAtMs.slice(1).map((ms, index) => ms - (forecastAtMs[index] ?? ms));
    expect(Math.max(...gapsMs)).toBeLessThanOrEqual(60_000);
  });
});
