import { describe, expect, it } from 'vitest';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import {
  configuredThresholds,
  makeRoomTaintMs,
  maxPodGracePeriodSeconds,
  memoryQosPolicy,
  pressureTransitionPeriodMs,
} from '#config/policy.ts';
import { resolveScheme } from '#config/scheme.ts';

function kubelet(text: string): KubeletSettings {
  const head = 'apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n';
  const { settings } = readKubeletConfiguration({ file: 'k', text: head + text }, []);
  if (settings === undefined) {
    throw new Error('refused');
  }
  return settings;
}

function nodeqos(text: string): NodeQosSettings {
  const head = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
  const { settings } = readNodeQosConfiguration({ file: 'n', text: head + text }, []);
  if (settings === undefined) {
    throw new Error('refused');
  }
  return settings;
}

const ofKubelet = kubelet(
  'memoryThrottlingFactor: 0.7\nmemoryReservationPolicy: TieredReservation\nevictionMaxPodGracePeriod: 7\nevictionPressureTransitionPeriod: 7s',
);

describe('the Memory QoS policy', () => {
  it("is the kubelet's if nothing else is configured", () => {
    expect(memoryQosPolicy(ofKubelet, nodeqos(''))).toMatchObject({
      memoryThrottlingFactor: 0.7,
      memoryReservationPolicy: 'TieredReservation',
      protection: 'kubelet',
      headroom: 0.1,
    });
    expect(memoryQosPolicy(kubelet(''), nodeqos('')).memoryThrottlingFactor).toBeNull();
  });

  it('is overridden by nodeqos.yaml, which the command line overrides in turn', () => {
    const own = nodeqos(
      'memoryQos: {throttlingFactor: 0.8, reservationPolicy: None, protection: safe, headroom: 20%}',
    );
    expect(memoryQosPolicy(ofKubelet, own)).toMatchObject({
      memoryThrottlingFactor: 0.8,
      memoryReservationPolicy: 'None',
      protection: 'safe',
      headroom: 0.2,
    });
    expect(
      memoryQosPolicy(ofKubelet, own, {
        throttlingFactor: 0.9,
        reservationPolicy: 'TieredReservation',
        protection: 'kubelet',
      }),
    ).toMatchObject({
      memoryThrottlingFactor: 0.9,
      memoryReservationPolicy: 'TieredReservation',
      protection: 'kubelet',
      headroom: 0.2,
    });
  });
});

describe('the effective eviction settings', () => {
  const own = nodeqos(
    'eviction: {thresholds: {hard: {memory.available: 1Gi}}, pressureTransitionPeriod: 0s, maxPodGracePeriodSeconds: 0}',
  );

  it("are the kubelet's if nodeqos.yaml sets none", () => {
    expect(configuredThresholds(ofKubelet, nodeqos(''))).toBe(ofKubelet.evictionThresholds);
    expect(pressureTransitionPeriodMs(ofKubelet, nodeqos(''))).toBe(7000);
    expect(maxPodGracePeriodSeconds(ofKubelet, nodeqos(''))).toBe(7);
  });

  it('are those of nodeqos.yaml, including zeros, with allocatable copies if allocatable is enforced on pods', () => {
    const ids = (settings: KubeletSettings): readonly string[] =>
      configuredThresholds(settings, own).map(({ id }) => id);
    expect(ids(ofKubelet)).toEqual(['allocatableMemory.available hard 1Gi', 'memory.available hard 1Gi']);
    expect(ids(kubelet('enforceNodeAllocatable: []'))).toEqual(['memory.available hard 1Gi']);
    expect(pressureTransitionPeriodMs(ofKubelet, own)).toBe(0);
    expect(maxPodGracePeriodSeconds(ofKubelet, own)).toBe(0);
  });
});

it.each([
  ['profile: kubelet', 7000],
  ['profile: kubelet\napi: {taints: true}', 0],
  ['profile: kubelet\napi: {taints: false}', 0],
  ['profile: protect', 7000],
  ['profile: protect\napi: {taints: true}', 7000],
  ['profile: protect\napi: {taints: false}', 0],
])('with %j and a transition period of 7 s, an eviction taints the Node for %i ms', (text, expectedMs) => {
  expect(makeRoomTaintMs(ofKubelet, nodeqos(text))).toBe(expectedMs);
});

describe('the Memory QoS scheme', () => {
  const schemeOf = (memoryQos, ofKubelet = '', top = '') =>
    memoryQosPolicy(kubelet(ofKubelet), nodeqos(`memoryQos: {${memoryQos}}\n${top}`)).scheme;

  it.each([
    ['None', 'kubelet', 'none', 'none'],
    ['None', 'safe', 'none', 'none'],
    ['Soft', 'kubelet', 'none', 'both'],
    ['Soft', 'safe', 'none', 'both'],
    ['TieredReservation', 'kubelet', 'Guaranteed', 'Burstable'],
    ['TieredReservation', 'safe', 'Guaranteed', 'both'],
    ['Hard', 'kubelet', 'both', 'none'],
    ['Hard', 'safe', 'both', 'both'],
  ])(
    'under %s with protection %s gives memory.min to %s and memory.low to %s',
    (policy, protection, min, low) => {
      expect(resolveScheme({ memoryReservationPolicy: policy, protection })).toMatchObject({ min, low });
    },
  );

  it('of the recommended setup has a usage-based, capped memory.low, protects services, keeps memory free and lifts throttles at a stop', () => {
    expect(schemeOf('reservationPolicy: Soft, protection: safe')).toMatchObject({
      hasUsageBasedMin: false,
      hasUsageBasedLow: true,
      capsLow: true,
      protectsServices: true,
      keepFree: 'default',
      throttleEnd: 'stop',
    });
  });

  it.each([
    ['rewrites the memory.low of kubepods', 'memoryReservationPolicy: TieredReservation', 'Burstable'],
    ['only throttles', 'memoryThrottlingFactor: 0.9', 'both'],
    ['has its gate off', 'featureGates: {MemoryQoS: false}', 'both'],
  ])(
    'under TieredReservation with safe, beside a kubelet that %s (%s), gives memory.low to %s',
    (_, ofKubelet, low) => {
      expect(schemeOf('reservationPolicy: TieredReservation, protection: safe', ofKubelet).low).toBe(low);
    },
  );

  it.each([
    ['', 'reset'],
    ['profile: protect', 'any-exit'],
  ])('with protection: kubelet and %j lifts memory.high at: %s', (top, throttleEnd) => {
    expect(schemeOf('protection: kubelet', '', top).throttleEnd).toBe(throttleEnd);
  });
});
