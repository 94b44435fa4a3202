import { describe, expect, it } from 'vitest';
import { deletionGraceSeconds } from '#agent/decide/eviction/grace.ts';
import { admitPriority, resolvePriority } from '#agent/decide/pods/priority.ts';
import { policyOf, priorityClassRefusal, SYSTEM_CLASSES } from '#agent/decide/pods/priority-class.ts';
import type { PriorityClass } from '#agent/model/cluster.ts';
import { readSnapshotTexts } from '#agent/tools/whatif/read/read-snapshot.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { nodeNamed, planFor, podNamed, snapshotOf } from '../fakes/cluster/cluster.ts';
import { podOf } from '../fakes/cluster/pods.ts';
import { memoryPod, namesOf, rankOf } from '../fakes/eviction/ranking.ts';

const classOf = (parts: Partial<PriorityClass> = {}): PriorityClass => ({
  name: 'a',
  value: 5,
  globalDefault: false,
  ...parts,
});
const admitted = (classes: readonly PriorityClass[], stated: Parameters<typeof admitPriority>[0] = {}) => {
  const answer = admitPriority(stated, classes);
  return answer.ok ? answer.value.priority : answer.message;
};

/** Common claims about priority classes. Back-off and events are left out, since nodeqos answers for one moment. */
describe('priority classes', () => {
  it('the two system classes exist even if the input does not list them', () => {
    expect(SYSTEM_CLASSES.map(({ name, value }) => [name, value])).toEqual([
      ['system-cluster-critical', 2_000_000_000],
      ['system-node-critical', 2_000_001_000],
    ]);
    const pending: PlainRecord = {
      kind: 'Pod',
      metadata: { name: 'p' },
      spec: { priorityClassName: 'system-node-critical', containers: [] },
    };
    const other = { kind: 'PriorityClass', metadata: { name: 'other' }, value: 1 };
    expect(snapshotOf(pending, other).pods[0]?.priority).toBe(2_000_001_000);
  });

  it('a class without a value has 0, as in the API', () => {
    const text = JSON.stringify({ kind: 'PriorityClass', metadata: { name: 'a' } });
    expect(readSnapshotTexts([{ file: 'a.json', text }]).snapshot.priorityClasses).toMatchObject([
      { value: 0 },
    ]);
  });

  it('a class name is a DNS subdomain that does not begin with system-', () => {
    const field = (name: string) => priorityClassRefusal(classOf({ name }))?.field;
    expect(['a.b-c', 'A', 'system-a'].map(field)).toEqual([undefined, 'metadata.name', 'metadata.name']);
  });

  it('a class value is a 32-bit integer of at most one billion', () => {
    const field = (value: number) => priorityClassRefusal(classOf({ value }))?.field;
    expect([-2_147_483_648, 1_000_000_000, 1_000_000_001].map(field)).toEqual([
      undefined,
      undefined,
      'value',
    ]);
  });

  it('if two global defaults exist, the lower value applies', () => {
    const usual = classOf({ name: 'usual', value: 10, globalDefault: true });
    const second = classOf({ name: 'second', value: 4, globalDefault: true });
    expect([admitted([classOf()]), admitted([classOf(), usual]), admitted([usual, second])]).toEqual([
      0, 10, 4,
    ]);
  });

  it('existing pods keep their priority when classes are added or deleted', () => {
    const usual = classOf({ name: 'usual', value: 10, globalDefault: true });
    const holder = { priority: 3, priorityClassName: 'gone' };
    const called = () => 'pod a';
    expect(resolvePriority(holder, { called, isNew: false }, [usual]).value.priority).toBe(3);
    const { value, warnings } = resolvePriority({}, { called, isNew: false }, [usual]);
    expect([value, warnings]).toEqual([{}, []]);
  });

  it('a new pod that names a missing class is refused', () => {
    expect(admitted([classOf()], { priorityClassName: 'gone' })).toBe('there is no PriorityClass gone');
  });

  it('preempting and non-preempting classes are valid, and give their value to their pods', () => {
    const high = classOf({ name: 'high-priority', value: 1_000_000 });
    const patient = classOf({
      name: 'high-priority-nonpreempting',
      value: 1_000_000,
      preemptionPolicy: 'Never',
    });
    expect([high, patient].map(priorityClassRefusal)).toEqual([undefined, undefined]);
    const priorities = [high, patient].map(({ name }) =>
      admitted([high, patient], { priorityClassName: name }),
    );
    expect(priorities).toEqual([1_000_000, 1_000_000]);
  });

  it('a pod whose class has preemptionPolicy Never does not preempt', () => {
    const pending: PlainRecord = {
      kind: 'Pod',
      metadata: { name: 'p' },
      spec: {
        priorityClassName: 'patient',
        containers: [{ name: 'c', resources: { requests: { cpu: '300m' } } }],
      },
    };
    const patient = {
      kind: 'PriorityClass',
      metadata: { name: 'patient' },
      value: 9,
      preemptionPolicy: 'Never',
    };
    const plan = planFor(
      snapshotOf(pending, patient, nodeNamed('n'), podNamed('a', { requests: 'L', node: 'n' })),
    );
    expect([plan.outcome, plan.reason]).toEqual(['not-eligible', 'its preemption policy is Never']);
  });

  it('a class without a policy preempts', () => {
    expect(policyOf(classOf())).toBe('PreemptLowerPriority');
  });
});

/** What is said of pods that go. */
describe('pod termination and eviction', () => {
  it('the grace period defaults to 30 s', () => {
    expect(deletionGraceSeconds(podOf())).toBe(30);
  });

  it('pods over their requests are evicted first, by priority and then by how far over they are', () => {
    const pods = [
      memoryPod('within', 90, { memory: '100Mi', priority: -1 }),
      memoryPod('high-over', 900, { memory: '100Mi', priority: 9 }),
      memoryPod('low-little-over', 110, { memory: '100Mi', priority: 0 }),
      memoryPod('low-far-over', 500, { memory: '100Mi', priority: 0 }),
    ];
    const order = ['low-far-over', 'low-little-over', 'high-over', 'within'];
    expect(namesOf(rankOf(pods, 'memory.available'))).toEqual(order);
  });

  it('a pod within its request can still be evicted', () => {
    const ranking = rankOf([memoryPod('within', 90, { memory: '100Mi' })], 'memory.available');
    expect(ranking.map(({ exceedsRequest, evictable }) => [exceedsRequest, evictable])).toEqual([
      [false, true],
    ]);
  });
});
