import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { profileReport } from '#agent/tools/check/profile-report.rules.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { profileOption } from '#config/nodeqos/profile.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { memoryQosPolicy, type WhatIf } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';

const HEAD = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
const RELEASED = readFileSync('test/fixtures/config/nodeqos-before-profiles.yaml', 'utf8');

function read(text: string, ...dropIns: readonly string[]) {
  const reading = readNodeQosConfiguration(
    { file: 'main', text },
    dropIns.map((dropIn) => ({ file: 'drop-in', text: dropIn })),
  );
  if (reading.settings === undefined) throw new Error(JSON.stringify(reading.errors));
  return { ...reading, settings: reading.settings };
}

function protect(text = '', ...dropIns: readonly string[]) {
  return read(`${HEAD}profile: protect\n${text}`, ...dropIns);
}

function kubelet(fields: object = {}, { minor = 0, isConfigz = false } = {}) {
  const document = isConfigz
    ? { kubeletconfig: fields }
    : { apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration', ...fields };
  const { settings, errors } = readKubeletConfiguration({ file: 'k', text: JSON.stringify(document) }, [], {
    version: minor === 0 ? undefined : { minor, source: 'node' },
  });
  if (settings === undefined) throw new Error(JSON.stringify(errors));
  return settings;
}

describe('profile protect', () => {
  it('changes the defaults of nodeqos.yaml, but not the mode', () => {
    const { settings: plain } = read(HEAD);
    expect(protect()).toMatchObject({ warnings: [] });
    expect(protect().settings).toEqual({
      ...plain,
      profile: 'protect',
      memoryQos: { ...plain.memoryQos, protection: 'safe' },
      eviction: {
        ...plain.eviction,
        availability: 'honest',
        withinRequests: 'never',
        alongsideKubelet: 'act',
        actsByProfile: true,
      },
      forecast: { ...plain.forecast, announce: true },
    });
  });

  it("is overridden by every explicit key, even one set to the other profile's default", () => {
    expect(read(`${RELEASED}profile: protect\n`).settings).toEqual({
      ...read(RELEASED).settings,
      profile: 'protect',
    });
  });

  it('supplies the default for a key that a drop-in deletes', () => {
    const { settings, configuredAt: configuredAt } = protect(
      'eviction: {withinRequests: last}',
      'eviction: {withinRequests: null}',
    );
    expect([settings.eviction.withinRequests, configuredAt?.size]).toEqual(['never', 0]);
  });

  it.each([
    ['alongsideKubelet: observe', 1],
    ['enabled: false', 1],
    ['evictor: dry', 0],
    ['enabled: false, evictor: dry', 0],
    ['thresholds: {hard: {nodefs.available: "10%"}}', 1],
    ['thresholds: {hard: {memory.available: 1Gi}}', 0],
  ])('with eviction: {%s} warns %d times that evictions are off', (keys, count) => {
    const { warnings } = protect(`eviction: {${keys}}`);
    expect(warnings.filter(({ message }) => message.includes("disables the protect profile's"))).toHaveLength(
      count,
    );
  });

  it.each([
    ['TieredReservation', 'can get a pod OOM-killed'],
    ['Soft', 'unused requests protect'],
  ])('with %s and protection: kubelet warns of the risk', (policy, risk) => {
    const { warnings } = protect(`memoryQos: {reservationPolicy: ${policy}, protection: kubelet}`);
    expect(warnings.map(({ message }) => message)).toEqual([expect.stringContaining(risk)]);
  });

  it('in a file is overridden by --profile', () => {
    expect(protect('', profileOption('kubelet').text).settings).toEqual(read(HEAD).settings);
  });

  it.each([
    ['stats: {source: "summary:/s.json"}', { pollMemory: false }, { announce: true }],
    ['loop: {interval: 100ms}', { pollMemory: false }, { announce: true }],
    ['loop: {interval: 1m}', { pollMemory: true }, { announce: false }],
  ])('adds no error or warning to %s', (text, loop, forecast) => {
    expect(protect(text)).toMatchObject({ warnings: [], settings: { loop, forecast } });
  });

  it('allows eviction.lookahead, which needs availability: honest', () => {
    expect(protect('eviction: {lookahead: 5s}').settings.eviction.lookaheadMs).toBe(5000);
  });
});

describe('the Memory QoS of profile protect', () => {
  const gateOn = { featureGates: { MemoryQoS: true } };
  const once = { withoutAgent: true } as const;
  const oldConfigz = kubelet({ memoryThrottlingFactor: 0.9 }, { minor: 34, isConfigz: true });

  it.each<[string, ReturnType<typeof kubelet>, string, WhatIf, number | null, string]>([
    ['is Soft without throttling by default', kubelet(), '', {}, null, 'Soft'],
    ["uses the kubelet's throttling factor", kubelet({ memoryThrottlingFactor: 0.7 }), '', {}, 0.7, 'Soft'],
    [
      "is Soft even if the kubelet's policy is None",
      kubelet({ memoryReservationPolicy: 'None' }),
      '',
      {},
      null,
      'Soft',
    ],
    [
      'uses the configured factor and policy',
      kubelet(),
      'memoryQos: {throttlingFactor: 0.8, reservationPolicy: None}',
      {},
      0.8,
      'None',
    ],
    [
      'uses the factor and policy of command-line options',
      kubelet(),
      '',
      { throttlingFactor: 1, reservationPolicy: 'None' },
      1,
      'None',
    ],
    [
      'has the policy None with protection: kubelet',
      kubelet(),
      'memoryQos: {protection: kubelet}',
      {},
      null,
      'None',
    ],
    ['has the policy None with --protection kubelet', kubelet(), '', { protection: 'kubelet' }, null, 'None'],
    [
      'is Soft if --protection safe overrides the file',
      kubelet(),
      'memoryQos: {protection: kubelet}',
      { protection: 'safe' },
      null,
      'Soft',
    ],
    [
      'is Soft without throttling if relief is in dry-run',
      kubelet(),
      'stuckContainers: {mode: dry-run}',
      {},
      null,
      'Soft',
    ],
    [
      "uses the kubelet's TieredReservation",
      kubelet({ memoryReservationPolicy: 'TieredReservation' }),
      '',
      {},
      null,
      'TieredReservation',
    ],
    [
      'is Soft without throttling if relief is explicitly enforced',
      kubelet(),
      'stuckContainers: {mode: enforce}',
      {},
      null,
      'Soft',
    ],
    ['ignores the default factor in an old /configz', oldConfigz, '', {}, null, 'Soft'],
    [
      'uses the factor 0.9 and TieredReservation of a 1.34 kubelet with the gate on',
      kubelet(gateOn, { minor: 34 }),
      '',
      {},
      0.9,
      'TieredReservation',
    ],
    ['is Soft without throttling if there is no agent', kubelet(), '', once, null, 'Soft'],
    [
      'uses a configured factor without an agent',
      kubelet(),
      'memoryQos: {throttlingFactor: 0.8}',
      once,
      0.8,
      'Soft',
    ],
    [
      "uses the kubelet's explicit factor without an agent",
      kubelet({ memoryThrottlingFactor: 0.9 }),
      '',
      once,
      0.9,
      'Soft',
    ],
    ['ignores the default factor in an old /configz without an agent', oldConfigz, '', once, null, 'Soft'],
    [
      'ignores the default factor of a 1.34 kubelet without an agent',
      kubelet(gateOn, { minor: 34 }),
      '',
      once,
      null,
      'TieredReservation',
    ],
  ])('%s', (_case, ofKubelet, text, whatIf, memoryThrottlingFactor, memoryReservationPolicy) => {
    expect(memoryQosPolicy(ofKubelet, protect(text).settings, whatIf)).toMatchObject({
      memoryThrottlingFactor,
      memoryReservationPolicy,
    });
  });

  it("follows an older kubelet's rules only where that kubelet writes the files too", () => {
    const { settings } = protect();
    expect(memoryQosPolicy(oldConfigz, settings)).toEqual(memoryQosPolicy(kubelet(), settings));
    expect(memoryQosPolicy(kubelet(gateOn, { minor: 34 }), settings)).toMatchObject({
      kubeletMinor: 34,
      protection: 'safe',
      memoryThrottlingFactor: 0.9,
    });
  });

  it('says where each value comes from', () => {
    const { settings, configuredAt: configuredAt } = protect(
      'memoryQos:\n  protection: kubelet\nloop: {pollMemory: true}',
    );
    const report = profileReport(kubelet({ memoryThrottlingFactor: 0.7 }), settings, configuredAt);
    expect(report.settings.map(({ key, value, source, line }) => [key, value, source, line])).toEqual([
      ['memoryQos.reservationPolicy', 'None', 'withheld', undefined],
      ['memoryQos.protection', 'kubelet', 'stated', 5],
      ['stuckContainers.mode', 'enforce', 'profile', undefined],
      ['eviction.availability', 'honest', 'profile', undefined],
      ['eviction.withinRequests', 'never', 'profile', undefined],
      ['eviction.alongsideKubelet', 'act', 'profile', undefined],
      ['loop.pollMemory', true, 'stated', 6],
      ['forecast.announce', true, 'profile', undefined],
    ]);
  });
});

describe('the nodeqos.yaml that was shipped before profiles, with protect added', () => {
  const text = `${RELEASED}profile: protect\n`;

  it('neither throttles nor protects', () => {
    const policy = memoryQosPolicy(kubelet(), read(text).settings);
    expect([policy.memoryThrottlingFactor, protectsRequests(policy.scheme)]).toEqual([null, false]);
  });

  it("has the profile's Memory QoS once the lines that the warnings name are deleted", () => {
    const named = read(text).warnings.map(({ line = 0 }) => line - 1);
    const lines = text.split('\n');
    expect(named.map((index) => lines[index]?.trim())).toEqual([
      'protection: kubelet',
      'alongsideKubelet: observe',
      'mode: disabled',
      'after: 10s',
      'step: 25%',
    ]);
    const { settings, warnings } = read(lines.filter((_line, index) => !named.includes(index)).join('\n'));
    expect(warnings).toEqual([]);
    expect(memoryQosPolicy(kubelet(), settings)).toEqual(memoryQosPolicy(kubelet(), protect().settings));
    expect(settings.stuckContainers).toEqual(protect().settings.stuckContainers);
  });

  it('has no warning once the profile line is removed', () => {
    expect(read(RELEASED).warnings).toEqual([]);
  });
});
