import { describe, expect, it } from 'vitest';
import { memoryQosPlan } from '#agent/decide/memory-qos/single-reading/memory-qos-plan.ts';
import { computeQosClass } from '#agent/decide/pods/qos-class.ts';
import { podMemoryRequestBytes } from '#agent/decide/pods/resources.ts';
import { podEntry } from '#agent/tools/limits/pod-entry.rules.ts';
import { memoryHighBytes } from '#cgroup/memory-qos/throttling.ts';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { memoryQosPolicy } from '#config/policy.ts';
import type { PlainRecord, PlainValue } from '#config/text/plain-value.ts';
import { policyWith } from '#test/fakes/memory-qos/planning.ts';
import { container, podOf } from '../fakes/cluster/pods.ts';
import { memoryPod, namesOf, rankOf } from '../fakes/eviction/ranking.ts';
import { kubeletSettings, NO_RESERVATIONS, planInputs } from '../fakes/memory-qos/planning.ts';

const MI = 1024n * 1024n;
const BOTH: PlainRecord = { cpu: '1', memory: '1Gi' };
const classOf = (...containers: readonly PlainValue[]) => computeQosClass(podOf({ spec: { containers } }));
const podWith = (name: string, requests: PlainRecord, limits: PlainRecord = {}) =>
  podOf({
    name,
    metadata: { namespace: 'a', name, uid: name },
    spec: { containers: [container('c', requests, limits)] },
  });

/** What a plan wants, as `LEVEL FILE` and bytes, of a pod or of the tiers above all pods. */
function wanted(pods: readonly ReturnType<typeof podOf>[], policy: 'None' | 'TieredReservation') {
  const { entries } = memoryQosPlan(
    planInputs(pods, {
      kubelet: kubeletSettings(NO_RESERVATIONS),
      policy: policyWith({ memoryReservationPolicy: policy, headroom: 0 }),
    }),
  );
  return new Map(entries.map(({ level, pod, file, desired }) => [`${level} ${pod ?? ''} ${file}`, desired]));
}

/** What is commonly said of QoS classes and of Memory QoS. */
describe('QoS classes', () => {
  it('Guaranteed has cpu and memory limits equal to the requests in each container, BestEffort has neither, and the rest is Burstable', () => {
    expect(classOf(container('c', BOTH, BOTH))).toBe('Guaranteed');
    expect(classOf(container('c', {}, BOTH))).toBe('Guaranteed');
    expect(classOf(container('c', BOTH, BOTH), container('d'))).toBe('Burstable');
    expect(classOf(container('c', { cpu: '1m' }))).toBe('Burstable');
    expect(classOf(container('c', { 'example.com/gpu': '1' }, { 'example.com/gpu': '1' }))).toBe(
      'BestEffort',
    );
  });

  it('eviction order depends on usage above the request, not on the QoS class', () => {
    const pods = [
      memoryPod('guaranteed', 900, { memory: '1Gi' }),
      memoryPod('burstable-over', 200, { memory: '100Mi' }),
      memoryPod('best-effort', 100),
    ];
    expect(namesOf(rankOf(pods, 'memory.available'))).toEqual([
      'best-effort',
      'burstable-over',
      'guaranteed',
    ]);
  });

  it('a pod with only a memory request has no memory limit', () => {
    expect(podEntry(podWith('p', { memory: '1Mi' }), 1n << 34n).memoryLimitBytes).toBeNull();
  });

  it('a pod requests the larger of its init and regular container requests, plus overhead', () => {
    const spec: PlainRecord = {
      containers: [container('c', { memory: '10Mi' }), container('d', { memory: '20Mi' })],
      initContainers: [container('i', { memory: '50Mi' })],
      overhead: { memory: '1Mi' },
    };
    expect(podMemoryRequestBytes(podOf({ spec }))).toBe(51n * MI);
  });
});

describe('Memory QoS', () => {
  const burstable = podWith('burstable', { memory: '256Mi' }, { memory: '1Gi' });
  const guaranteed = podWith('guaranteed', BOTH, BOTH);

  it('the default kubelet configuration neither throttles nor protects memory', () => {
    const kubelet = readKubeletConfiguration(undefined, []).settings;
    const nodeqos = readNodeQosConfiguration(undefined, []).settings;
    if (kubelet === undefined || nodeqos === undefined) throw new Error('the defaults are refused');
    expect(memoryQosPolicy(kubelet, nodeqos)).toMatchObject({
      memoryThrottlingFactor: null,
      memoryReservationPolicy: 'None',
    });
  });

  it('memory.high is requests + factor * (limits - requests), down to a page; a Guaranteed pod has none', () => {
    expect(memoryHighBytes(256n * MI, 1024n * MI, 0.9, 1)).toBe(993_211_187n);
    expect(memoryHighBytes(256n * MI, 1024n * MI, 0.9, 4096)).toBe(993_210_368n);
    const plan = wanted([burstable, guaranteed], 'None');
    expect(plan.get('container burstable memory.high')).toBe('993210368');
    expect(plan.get('container guaranteed memory.high')).toBe('max');
  });

  it('TieredReservation sets memory.min for Guaranteed pods and memory.low for Burstable pods', () => {
    const plan = wanted([burstable, guaranteed], 'TieredReservation');
    expect(['min', 'low'].map((file) => plan.get(`pod guaranteed memory.${file}`))).toEqual([
      '1073741824',
      '0',
    ]);
    expect(['min', 'low'].map((file) => plan.get(`pod burstable memory.${file}`))).toEqual([
      '0',
      '268435456',
    ]);
  });

  it('kubepods and the Burstable tier are protected by the sum of the requests below them', () => {
    const plan = wanted([burstable, guaranteed], 'TieredReservation');
    expect([plan.get('node  memory.min'), plan.get('node  memory.low'), plan.get('qos  memory.low')]).toEqual(
      [`${1280n * MI}`, `${256n * MI}`, `${256n * MI}`],
    );
  });

  it('memory.min and memory.low are 0 when memoryReservationPolicy is None', () => {
    const plan = wanted([burstable, guaranteed], 'None');
    for (const entry of [
      'node  memory.min',
      'node  memory.low',
      'qos  memory.low',
      'pod guaranteed memory.min',
    ]) {
      expect(plan.get(entry)).toBe('0');
    }
  });

  it('memoryThrottlingFactor and memoryReservationPolicy can be set independently', () => {
    const read = (fields: string) => {
      const text = `apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n${fields}`;
      const { settings } = readKubeletConfiguration({ file: 'f', text }, []);
      return [settings?.memoryThrottlingFactor, settings?.memoryReservationPolicy];
    };
    expect(read('memoryThrottlingFactor: 0.9\nmemoryReservationPolicy: TieredReservation\n')).toEqual([
      0.9,
      'TieredReservation',
    ]);
    expect(read('memoryThrottlingFactor: 0.9\n')).toEqual([0.9, 'None']);
    expect(read('memoryReservationPolicy: TieredReservation\n')).toEqual([null, 'TieredReservation']);
  });
});
