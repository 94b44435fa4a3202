import { describe, expect, it } from 'vitest';
import { planPodPreemption } from '#agent/tools/whatif/rules/preempt/plan-pod.ts';
import type { PreemptionPlan } from '#agent/tools/whatif/rules/preempt/preemption-plan.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import {
  type ClusterPodParts,
  nodeNamed,
  planFor,
  podNamed,
  snapshotOf,
  timeText,
} from '#test/fakes/cluster/cluster.ts';

const created = (seconds: number): ClusterPodParts => ({
  metadata: { creationTimestamp: timeText(seconds) },
});
const waiting = (name: string, parts: ClusterPodParts): PlainRecord =>
  podNamed(name, { priority: 'mid', requests: 'L', ...parts });
const planWith = (...objects: readonly PlainRecord[]): PreemptionPlan =>
  planFor(snapshotOf(nodeNamed('n'), waiting('p', created(5)), ...objects));
const NOMINATED = { priority: 'high', status: { nominatedNodeName: 'n' } } as const;
const UNKNOWN_VOLUME = { volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'missing' } }] };

describe('the scheduling queue', () => {
  it.each<readonly [string, ClusterPodParts, string]>([
    ['has a higher priority', { priority: 'high', ...created(9) }, 'no-candidate'],
    ['is older', created(4), 'no-candidate'],
    ['is younger', created(6), 'not-needed'],
    ['has not been created', {}, 'not-needed'],
    ['is older but less important', { priority: 'low', ...created(1) }, 'not-needed'],
    ['is younger but nominated', { ...NOMINATED, priority: 'mid', ...created(6) }, 'no-candidate'],
    ['is nominated by another scheduler', { ...NOMINATED, spec: { schedulerName: 'other' } }, 'not-needed'],
    ['is nominated but gated', { ...NOMINATED, spec: { schedulingGates: [{ name: 'g' }] } }, 'no-candidate'],
    ['loses its nomination', { ...NOMINATED, spec: { nodeSelector: { a: 'b' } } }, 'not-needed'],
    ['has an unknown volume', { priority: 'high', spec: UNKNOWN_VOLUME }, 'not-known'],
    [
      'has an unknown volume but leaves room',
      { priority: 'high', requests: 'S', spec: UNKNOWN_VOLUME },
      'not-needed',
    ],
    [
      'depends on its group',
      { priority: 'high', spec: { schedulingGroup: { podGroupName: 'g' } } },
      'not-known',
    ],
  ])('with capacity for one pod, beside a pod that %s, gives $2', (_, parts, outcome) => {
    expect(planWith(waiting('other', parts)).outcome).toBe(outcome);
  });

  it('names the pod ahead that takes the free capacity, and lists backoff as an assumption', () => {
    const plan = planWith(waiting('c', created(3)), waiting('b', created(2)), waiting('a', NOMINATED));
    expect(plan.queue?.map(({ name, node }) => [name, node])).toEqual([
      ['a', 'n'],
      ['b', null],
      ['c', null],
    ]);
    expect(plan.candidates[0]?.reason).toContain('capacity is reserved for the nominated default/a');
    expect(plan.assumptions?.join()).toContain('backoff');
    expect(planWith(waiting('a', created(1))).reason).toContain(
      'default/a is ahead in the queue and takes the free capacity',
    );
  });

  it('notes that a pod ahead might get another node', () => {
    expect(planWith(nodeNamed('m'), waiting('a', created(1))).assumptions?.join()).toContain(
      'may pick another for default/a',
    );
  });

  it('gives an outcome for another scheduler only if --scheduler-name names it', () => {
    const snapshot = snapshotOf(
      nodeNamed('n'),
      waiting('p', { spec: { schedulerName: 'mine' } }),
      waiting('a', NOMINATED),
    );
    expect(planFor(snapshot)).toMatchObject({
      outcome: 'not-known',
      nominatedNode: null,
      notModelled: ['another scheduler'],
    });
    expect(planPodPreemption(snapshot, { namespace: 'default', name: 'p' }, '1.37', 'mine')).toMatchObject({
      value: { outcome: 'not-needed' },
    });
  });
});
