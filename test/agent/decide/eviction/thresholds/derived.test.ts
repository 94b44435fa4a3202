import { describe, expect, it } from 'vitest';
import { headroomBytes } from '#agent/decide/signals/margins.ts';
import type { SignalReading } from '#agent/model/node.ts';
import { derivedThresholds, type NodeFacts } from '#config/eviction/derived.ts';
import { amountIn } from '#config/numbers/percent.ts';
import type { Threshold } from '#config/signal.ts';
import { hard, readingsOf, Story, soft } from '#test/fakes/eviction/eviction.ts';
import { policyOf } from '#test/fakes/eviction/policy.ts';
import { MI, memoryPod } from '#test/fakes/eviction/ranking.ts';

const SIGNAL = 'memory.available';
const PODS = 'allocatableMemory.available';
const KUBELETS = [hard(SIGNAL, '100Mi')];
const mi = (count: number): bigint => BigInt(Math.round(count)) * MI;
const NODE: NodeFacts = { hasKubelet: true, capacityBytes: mi(8192), kernelBytes: mi(60) };

it("the headroom of a node in a container is capped by the container's limit, which the kubelet's number ignores", () => {
  const reading = { available: mi(14_000), capacity: mi(16_384), honestBytes: mi(300), source: 'a test' };
  const makeRoomRecordOf = (one: SignalReading) =>
    headroomBytes(new Map([[SIGNAL, one]]), { own: [], kubelet: KUBELETS });
  expect([makeRoomRecordOf({ ...reading, limitBytes: mi(2048) }), makeRoomRecordOf(reading)]).toEqual([
    mi(200),
    mi(13_900),
  ]);
});

describe('the derived memory thresholds', () => {
  const inMib = (ofKubelet: readonly Threshold[], node: Partial<NodeFacts>) =>
    derivedThresholds(ofKubelet, { ...NODE, ...node }, 'honest').map(
      ({ signal, type, value }) => `${signal} ${type} ${amountIn(value, 0n) / MI}`,
    );

  it.each<[string, readonly Threshold[], Partial<NodeFacts>, number]>([
    ['8Gi', KUBELETS, {}, 300],
    ['50Gi', KUBELETS, { capacityBytes: mi(51_200) }, 1124],
    ['1Ti', KUBELETS, { capacityBytes: mi(2 ** 20) }, 2148],
    ['1Gi', KUBELETS, { capacityBytes: mi(1024) }, 228],
    ['512Mi', KUBELETS, { capacityBytes: mi(512) }, 164],
    ['a large kernel', KUBELETS, { kernelBytes: mi(500) }, 712],
    ['a kubelet that evicts at 750Mi', [hard(SIGNAL, '750Mi')], { kernelBytes: mi(500) }, 950],
    ['a kubelet that evicts at 25%', [hard(SIGNAL, '25%')], {}, 2248],
    ['a kubelet without a memory threshold', [], {}, 264],
  ])('match the expected value on a node with %s', (_name, ofKubelet, node, expected) => {
    expect(inMib(ofKubelet, node)).toEqual([`${SIGNAL} hard ${expected}`]);
  });

  it('size the allocatable threshold by the limit of kubepods, without kernel memory', () => {
    const node = { capacityBytes: mi(51_200), podsLimitBytes: mi(25_600), kernelBytes: mi(500) };
    expect(inMib([...KUBELETS, hard(PODS, '100Mi')], node)).toEqual([
      `${PODS} hard 612`,
      `${SIGNAL} hard 1536`,
    ]);
    expect(inMib(KUBELETS, node)[0]).toBe(`${PODS} hard 512`);
  });

  it("include the kubelet's other thresholds only on a host without a kubelet", () => {
    const all = [...KUBELETS, soft(SIGNAL, '500Mi', 30), hard('nodefs.available', '1Gi')];
    expect(inMib(all, {})).toEqual([`${SIGNAL} hard 300`]);
    expect(inMib(all, { hasKubelet: false })).toEqual([
      `${SIGNAL} hard 300`,
      `${SIGNAL} soft 500`,
      'nodefs.available hard 1024',
    ]);
  });

  it('do not subtract their margin from the headroom for containers throttled at memory.high', () => {
    const own = derivedThresholds(KUBELETS, NODE, 'honest');
    expect(headroomBytes(readingsOf({ [SIGNAL]: '250Mi' }), { own, kubelet: KUBELETS })).toBe(mi(150));
  });
});

describe("with 100Mi to 300Mi available, between the kubelet's threshold and the derived one", () => {
  type Node = (second: number) => Partial<SignalReading>;

  function outcome(node: Node, availability: 'honest' | 'kubelet' = 'honest', facts = NODE): string {
    const accounting = { availability, swap: 'ignore', stall: { share: 0.1, durationMs: 5000 } } as const;
    const story = new Story(
      policyOf(derivedThresholds(KUBELETS, facts, availability), { accounting, evictsGrowingPod: true }),
    );
    for (let tick = 0; tick < 1200; tick += 1) {
      const reading = node(tick / 10);
      const available = reading.honestBytes ?? 0n;
      const pods = [memoryPod('leaker', Number((mi(1500) - available) / MI))];
      const { conditions } = story.look(tick / 10, { [SIGNAL]: { available, ...reading } }, { pods });
      if (story.orders.length > 0) return `evicted at ${available / MI}Mi`;
      if (conditions.length > 0) return 'a condition';
    }
    return 'calm';
  }

  const stalling = (second: number): bigint => BigInt(Math.round(second * 300_000));

  it.each<[string, string, Node]>([
    ['is idle', 'calm', () => ({ honestBytes: mi(110), stallUs: 0n })],
    ['is idle and has no PSI', 'calm', () => ({ honestBytes: mi(110) })],
    ['fluctuates by 40Mi from tick to tick', 'calm', (s) => ({ honestBytes: mi(s % 1 === 0 ? 200 : 240) })],
    [
      'slowly falls to 150Mi and stays there',
      'calm',
      (s) => ({ honestBytes: mi(Math.max(150, 320 - 3 * s)) }),
    ],
    [
      'has a container at its own limit',
      'calm',
      (s) => ({ honestBytes: mi(200), stallUs: stalling(s), reclaimCount: 0n }),
    ],
    [
      'thrashes although no pod grows',
      'a condition',
      (s) => ({ honestBytes: mi(200), stallUs: stalling(s), reclaimCount: stalling(s) }),
    ],
    ['gets a leak of 100 MiB/s', 'evicted at 130Mi', (s) => ({ honestBytes: mi(1000 - 100 * s) })],
    [
      'is idle and then gets a leak of 100 MiB/s',
      'evicted at 130Mi',
      (s) => ({ honestBytes: mi(Math.min(250, 1250 - 100 * s)) }),
    ],
    ['gets a leak of 10 MiB/s', 'evicted at 131Mi', (s) => ({ honestBytes: mi(400 - 10 * s), stallUs: 0n })],
    ['leaks 3 MiB/s and has no PSI', 'evicted at 131Mi', (s) => ({ honestBytes: mi(320 - 3 * s) })],
  ])('on a node that %s, the outcome is: %s', (_name, expected, node) => {
    expect(outcome(node)).toBe(expected);
    expect(outcome(node, 'kubelet')).toBe(expected);
  });

  it('large kernel memory causes no eviction, because corrected MemAvailable already excludes it', () => {
    expect(outcome(() => ({ honestBytes: mi(400) }), 'honest', { ...NODE, kernelBytes: mi(2000) })).toBe(
      'calm',
    );
  });
});
