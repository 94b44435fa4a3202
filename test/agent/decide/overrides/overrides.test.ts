import { describe, expect, it } from 'vitest';
import { qosPods } from '#agent/decide/memory-qos/qos-pods.ts';
import { annotationWarnings } from '#agent/decide/overrides/warnings.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readPod } from '#agent/observe/pods/podspec.ts';
import { podDocument } from '#agent/report/trace/pod-document.ts';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { OVERRIDES_SCHEMA, overrideSettings, PERMISSIONS } from '#config/nodeqos/overrides.ts';
import type { MemoryQosPolicy } from '#config/policy.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podOf } from '#test/fakes/cluster/pods.ts';
import { type RankingRules, rankPods, rules as rulesOf } from '#test/fakes/eviction/ranking.ts';
import { policyWith, requestedValues } from '#test/fakes/memory-qos/planning.ts';

const MIB = 1n << 20n;
const APP = container('app', { memory: '100Mi' }, { memory: '500Mi' });
const GUARANTEED = { containers: [container('app', {}, { memory: '100Mi', cpu: '1' })] };
const BEST_EFFORT = { containers: [container('app')] };

function pod(own: PlainRecord, spec: PlainRecord = {}, name = 'web'): Pod {
  const annotations = Object.fromEntries(
    Object.entries(own).map(([key, value]) => [`nodeqos.dev/${key}`, value]),
  );
  return podOf({
    name,
    metadata: { uid: name, labels: { app: 'web', tier: 'front' }, annotations },
    spec: { containers: [APP], ...spec },
  });
}

function policy(annotations: object = {}, rules: readonly object[] = []): MemoryQosPolicy {
  const overrides = overrideSettings(
    OVERRIDES_SCHEMA.parse({ annotations: { allow: PERMISSIONS, ...annotations }, rules }),
  );
  return policyWith({ memoryThrottlingFactor: 0.75, headroom: 0.1, overrides });
}

/** The values of a file in MiB, from kubepods down to the containers. */
function planned(file: string, one: Pod, inForce = policy()): readonly (number | 'max')[] {
  const layout = cgroupLayout('cgroupfs', '/');
  const node = {
    allocatableBytes: 1000n * MIB,
    capacityBytes: 16671842304n,
    swapTotalBytes: 2048n * MIB,
    pageSizeBytes: 4096,
    reserved: [],
  };
  return requestedValues(qosPods([one], layout, undefined, { overrides: inForce.overrides }).pods, {
    node,
    layout,
    policy: inForce,
  })
    .filter((value) => value.file === `memory.${file}`)
    .map(({ desired }) => (desired === 'max' ? desired : Number(desired) / Number(MIB)));
}

function warnings(one: Pod, inForce = policy()): string {
  return annotationWarnings([one], inForce)
    .map(({ message }) => message)
    .join('\n');
}

describe('memory.high', () => {
  const capped = { maxThrottlingFactor: 0.875 };

  it.each<[PlainRecord, object, number | 'max']>([
    [{}, {}, 400],
    [{ 'throttling-factor': 0.5 }, {}, 300],
    [{ 'memory-high': '200Mi', 'throttling-factor': '0.5' }, {}, 200],
    [{ 'memory-high': '209715201' }, {}, 200],
    [{ 'memory-high': 'max' }, {}, 'max'],
    [{ 'memory-high': 'max' }, capped, 450],
    [{ 'memory-high': '499Mi' }, capped, 450],
    [{ 'throttling-factor': '1' }, capped, 450],
    [{ 'throttling-factor': '0.000000001' }, capped, 450],
    [{ 'memory-high': '101Mi' }, { minMemoryHigh: '128Mi' }, 128],
    [{ 'throttling-factor': '0.01' }, { minMemoryHigh: '128Mi' }, 128],
  ])('with the annotations %j and the bounds %j is %s', (annotations, bounds, mib) => {
    expect(planned('high', pod(annotations), policy(bounds))).toEqual(['max', mib]);
    expect(warnings(pod(annotations), policy(bounds))).toBe('');
  });

  it('falls back to the formula in a container whose request and limit do not fit the annotated size', () => {
    const containers = [APP, container('proxy', { memory: '10Mi' }, { memory: '50Mi' })];
    expect(planned('high', pod({ 'memory-high': '200Mi' }, { containers }))).toEqual(['max', 200, 40]);
  });

  it('of a pod with a pod-level limit honours throttling-factor and memory-high: max', () => {
    const spec = {
      ...BEST_EFFORT,
      resources: { requests: { memory: '100Mi' }, limits: { memory: '500Mi' } },
    };
    expect(planned('high', pod({ 'throttling-factor': '0.5' }, spec))).toEqual([300, 'max']);
    expect(planned('high', pod({ 'memory-high': 'max' }, spec))).toEqual(['max', 'max']);
  });

  it('is never set in a Guaranteed pod', () => {
    const one = pod(
      { 'memory-high': '50Mi' },
      { ...BEST_EFFORT, resources: { limits: { memory: '1Gi', cpu: 1 } } },
    );
    expect(planned('high', one)).toEqual(['max', 'max']);
    expect(warnings(one)).toContain('a Guaranteed pod is not throttled');
  });
});

describe('an annotation', () => {
  it.each<[PlainRecord, string, object?]>([
    [{ 'memory-high': '512m' }, 'write a size such as 512Mi'],
    [{ 'memory-high': '-1Gi' }, 'is not valid'],
    [{ 'memory-high': ['200Mi'] }, 'is not valid'],
    [{ 'memory-high': `209715200.${'0'.repeat(999)}x` }, '..." is not valid'],
    [{ 'memory-high': '100Mi' }, 'not between the request and the limit'],
    [{ 'memory-high': '501Mi' }, 'not between the request and the limit'],
    [{ 'throttling-factor': '0' }, 'above 0 and at most 1'],
    [{ 'throttling-factor': '1.1' }, 'above 0 and at most 1'],
    [{ 'throttling-factor': '0x1' }, 'above 0 and at most 1'],
    [{ 'oom-group': 'a\nb' }, '"a\\nb" is not valid; write true or false'],
    [{ 'evict-first': 'true' }, 'write nodeqos.dev/evict: first'],
    [{ 'evict-never': 'true' }, 'write nodeqos.dev/evict: never'],
    [{ memoryhigh: '200Mi' }, 'unknown annotation nodeqos.dev/memoryhigh'],
    [{ 'memory-high': '200Mi' }, 'does not list memory-high', { allow: ['swap-max'] }],
    [{ 'memory-high': '200Mi' }, 'does not list default', { namespaces: ['ci'] }],
    [{ evict: 'never' }, 'does not list evict-never', { allow: ['evict-first'] }],
  ])(
    'that is invalid or not allowed gives the default and a warning, and is preserved in a trace: case %#',
    (annotations, text, settings = {}) => {
      const one = pod(annotations);
      expect(planned('high', one, policy(settings))).toEqual(['max', 400]);
      expect(warnings(one, policy(settings))).toContain(text);
      expect(readPod(podDocument(one))).toEqual({ ok: true, value: one });
    },
  );
});

describe('an override rule', () => {
  it.each([
    [{}, 300],
    [{ namespaces: ['ci', 'default'], labels: { app: 'web', tier: 'front' } }, 300],
    [{ namespaces: ['ci'], labels: { app: 'web' } }, 400],
    [{ labels: { app: 'web', tier: 'back' } }, 400],
  ])('with the selector %j gives a memory.high of %dMi', (selector, mib) => {
    const rules = [{ ...selector, set: { 'throttling-factor': 0.5 } }];
    expect(planned('high', pod({}), policy({ allow: [] }, rules))).toEqual(['max', mib]);
  });

  it('wins over annotations and earlier rules, value by value, and has no bounds', () => {
    const inForce = policy({}, [
      { set: { 'throttling-factor': 0.25, 'swap-max': 'max' } },
      { set: { 'throttling-factor': 0.5 } },
    ]);
    const one = pod({ 'memory-high': 'max', 'swap-max': '0' });
    expect(planned('high', one, inForce)).toEqual(['max', 300]);
    expect(planned('swap.max', one, inForce)).toEqual(['max']);
    expect(warnings(one, inForce)).toMatch(/memory-high .* takes precedence\n.*swap-max .* takes precedence/);
  });
});

it("protection can be overridden per pod, and none also removes the pod from its parents' sums", () => {
  expect(planned('min', pod({ protection: 'safe' }, GUARANTEED))).toEqual([100, 90, 90]);
  expect(
    planned('min', pod({ protection: 'kubelet' }, GUARANTEED), { ...policy(), protection: 'safe' }),
  ).toEqual([100, 100, 100]);
  expect(planned('min', pod({ protection: 'none' }, GUARANTEED))).toEqual([0, 0, 0]);
  expect(planned('low', pod({ protection: 'none' }))).toEqual([0, 0, 0, 0]);
});

describe('memory.swap.max', () => {
  it.each<[string, PlainRecord, number]>([
    ['Burstable', {}, 13504512 / 2 ** 20],
    ['Guaranteed', GUARANTEED, 0],
    ['BestEffort', BEST_EFFORT, 0],
    ['critical', { priority: 2_000_000_000 }, 0],
    ['given only a limit', { containers: [container('app', {}, { memory: '1Gi' })] }, 0],
    ['larger than the node', { containers: [container('app', { memory: '1Ti' })] }, 0],
  ])('under LimitedSwap has the expected value for a pod that is %s', (_, spec, mib) => {
    expect(planned('swap.max', pod({}, spec), { ...policy(), swap: 'LimitedSwap' })).toEqual([mib]);
  });

  it('is not planned by default, is 0 under NoSwap, and is capped for an annotation', () => {
    expect(planned('swap.max', pod({}))).toEqual([]);
    expect(planned('swap.max', pod({}), { ...policy(), swap: 'NoSwap' })).toEqual([0]);
    expect(planned('swap.max', pod({ 'swap-max': 'max' }), { ...policy(), swap: 'NoSwap' })).toEqual([1024]);
  });
});

describe('the evict override', () => {
  const used = new Map([
    [pod({}, {}, 'hog'), 400n],
    [pod({ evict: 'never' }, {}, 'kept'), 450n],
    [pod({ evict: 'first' }, { priority: 9 }, 'over'), 101n],
    [pod({ evict: 'first' }, {}, 'within'), 10n],
    [pod({}, {}, 'modest'), 90n],
  ]);
  const usage = new Map(
    [...used].map(([{ name }, mib]) => [name, { memoryWorkingSetBytes: mib * MIB, processCount: mib }]),
  );

  it.each<[string, Partial<RankingRules>, string]>([
    ['evict: first applies only to a pod over its request', {}, 'over hog modest within'],
    [
      'evict: first does not need a pod to be over its request in the PID ranking',
      { signal: 'pid.available' },
      'hog modest within over',
    ],
    [
      'kubelet mode ignores evict: first and evict: never',
      { compat: 'kubelet' },
      'kept hog over modest within',
    ],
    [
      'a rule with evict: default cancels evict: first and evict: never',
      { overrides: policy({}, [{ set: { evict: 'default' } }]).overrides },
      'kept hog over modest within',
    ],
  ])('%s', (_, rules, order) => {
    const ranked = rankPods([...used.keys()], usage, {
      ...rulesOf('memory.available'),
      overrides: policy().overrides,
      ...rules,
    });
    expect(ranked.flatMap(({ name, evictable }) => (evictable ? [name] : [])).join(' ')).toBe(order);
  });
});
