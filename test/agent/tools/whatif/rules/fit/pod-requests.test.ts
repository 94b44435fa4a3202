import { describe, expect, it } from 'vitest';
import {
  allocatedRequest,
  reservedAtKubelet,
  reservedRequest,
  scoredRequest,
} from '#agent/tools/whatif/rules/fit/load.ts';
import { SCHEDULER_RULES } from '#agent/tools/whatif/rules/releases.ts';
import { formatQuantity } from '#config/numbers/quantity.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { container, podOf, sidecar } from '#test/fakes/cluster/pods.ts';

const requests = (amounts: PlainRecord): PlainRecord => ({ resources: { requests: amounts } });
const status = (name: string, allocated?: PlainRecord, actual?: PlainRecord): PlainRecord => ({
  name,
  ...(allocated === undefined ? {} : { allocatedResources: allocated }),
  ...(actual === undefined ? {} : requests(actual)),
});
const cpu = (amount: string): PlainRecord => ({ cpu: amount });
const INFEASIBLE = { conditions: [{ type: 'PodResizePending', status: 'True', reason: 'Infeasible' }] };
const DEFERRED = { conditions: [{ type: 'PodResizePending', status: 'True', reason: 'Deferred' }] };
const ONE = { nodeName: 'n', containers: [container('c', cpu('300m'))] };

/** What counts of cpu for the scheduler of 1.36, at the kubelet, and when a pod is let in or ended there. */
function counted(spec: PlainRecord, state: PlainRecord): readonly string[] {
  const pod = podOf({ spec, status: state });
  const scheduled = reservedRequest(pod, 'cpu', SCHEDULER_RULES['1.36'].requests);
  return [scheduled, reservedAtKubelet(pod, 'cpu'), allocatedRequest(pod, 'cpu')].map((one) =>
    formatQuantity(one),
  );
}

describe('a pod that is resized in place reserves', () => {
  it.each<[string, PlainRecord, PlainRecord, readonly string[]]>([
    ['its spec if its status has no resources', ONE, {}, ['300m', '300m', '300m']],
    [
      'its spec if its status agrees',
      ONE,
      { containerStatuses: [status('c', cpu('300m'), cpu('300m'))] },
      ['300m', '300m', '300m'],
    ],
    [
      'the largest of spec, allocated and actuated requests while it shrinks',
      ONE,
      { containerStatuses: [status('c', cpu('500m'), cpu('600m'))] },
      ['600m', '600m', '500m'],
    ],
    [
      'its spec at the scheduler and its allocation at the kubelet while growth is deferred',
      ONE,
      { ...DEFERRED, containerStatuses: [status('c', cpu('100m'), cpu('100m'))] },
      ['300m', '100m', '100m'],
    ],
    [
      'its new request once that is allocated, even before it is actuated',
      ONE,
      { containerStatuses: [status('c', cpu('300m'), cpu('100m'))] },
      ['300m', '300m', '300m'],
    ],
    [
      'its status amounts, not its spec, if the resize is infeasible',
      ONE,
      { ...INFEASIBLE, containerStatuses: [status('c', cpu('100m'), cpu('200m'))] },
      ['200m', '200m', '100m'],
    ],
    [
      'by the first PodResizePending condition if there are several',
      ONE,
      {
        conditions: [...DEFERRED.conditions, ...INFEASIBLE.conditions],
        containerStatuses: [status('c', cpu('100m'))],
      },
      ['300m', '100m', '100m'],
    ],
    [
      'an allocation without actuated resources only at the kubelet',
      ONE,
      { containerStatuses: [status('c', cpu('400m'))] },
      ['300m', '400m', '400m'],
    ],
    [
      'its actuated requests, with the spec standing in for a missing allocation',
      ONE,
      { containerStatuses: [status('c', undefined, cpu('400m'))] },
      ['400m', '400m', '300m'],
    ],
    [
      "a resized sidecar's requests too, beside a container that keeps its size",
      { ...ONE, initContainers: [sidecar('s', cpu('100m'))] },
      {
        containerStatuses: [status('c', cpu('300m'), cpu('300m'))],
        initContainerStatuses: [status('s', cpu('200m'), cpu('250m'))],
      },
      ['550m', '550m', '500m'],
    ],
    [
      'the maximum per container at the scheduler, and the maximum of the sums at the kubelet',
      { nodeName: 'n', containers: [container('c', cpu('300m')), container('d', cpu('100m'))] },
      { containerStatuses: [status('c', cpu('100m'), cpu('100m')), status('d', cpu('200m'), cpu('200m'))] },
      ['500m', '300m', '300m'],
    ],
    [
      'the spec of a container that has no status',
      { nodeName: 'n', containers: [container('c', cpu('300m')), container('d', cpu('100m'))] },
      { containerStatuses: [status('c', cpu('500m'), cpu('500m'))] },
      ['600m', '600m', '600m'],
    ],
    [
      'the spec of a container that has no status, even if the resize is infeasible',
      { nodeName: 'n', containers: [container('c', cpu('300m')), container('d', cpu('100m'))] },
      { ...INFEASIBLE, containerStatuses: [status('c', cpu('200m'), cpu('200m'))] },
      ['300m', '300m', '300m'],
    ],
    [
      'the amounts in its pod-level status, which include the overhead',
      { ...ONE, overhead: cpu('50m') },
      { allocatedResources: cpu('450m'), ...requests(cpu('650m')) },
      ['650m', '650m', '450m'],
    ],
    [
      'the larger of its pod-level request and its pod-level status',
      { ...ONE, ...requests(cpu('1')), overhead: cpu('50m') },
      { allocatedResources: cpu('1250m'), ...requests(cpu('1150m')) },
      ['1250m', '1250m', '1250m'],
    ],
    [
      'its pod-level request if only its containers have a status',
      { ...ONE, ...requests(cpu('1')) },
      { containerStatuses: [status('c', cpu('2'), cpu('2'))] },
      ['1', '1', '1'],
    ],
    [
      'its spec if the status has empty resource lists',
      ONE,
      { containerStatuses: [status('c', {}, {})] },
      ['300m', '300m', '300m'],
    ],
    [
      'only its spec at the scheduler while it has no node',
      { containers: [container('c', cpu('300m'))] },
      { containerStatuses: [status('c', cpu('500m'))] },
      ['300m', '500m', '500m'],
    ],
  ])('%s', (_, spec, state, amounts) => {
    expect(counted(spec, state)).toEqual(amounts);
  });
});

describe('the schedulers of 1.36, 1.37 and 1.38 count', () => {
  const TWO = { nodeName: 'n', containers: [container('c', cpu('300m')), container('d', cpu('100m'))] };
  const byRelease = (of: typeof scoredRequest, spec: PlainRecord, state: PlainRecord): readonly string[] =>
    (['1.36', '1.37', '1.38'] as const).map((release) =>
      formatQuantity(of(podOf({ spec, status: state }), 'cpu', SCHEDULER_RULES[release].requests)),
    );

  it.each<[string, PlainRecord, PlainRecord, readonly string[]]>([
    [
      'cpu that moves between containers',
      TWO,
      { containerStatuses: [status('c', cpu('100m'), cpu('100m')), status('d', cpu('200m'), cpu('200m'))] },
      ['500m', '400m', '400m'],
    ],
    [
      'an allocation that is not actuated',
      ONE,
      { containerStatuses: [status('c', cpu('400m'))] },
      ['300m', '400m', '400m'],
    ],
    [
      'a container without a status in an infeasible resize',
      TWO,
      { ...INFEASIBLE, containerStatuses: [status('c', cpu('200m'), cpu('200m'))] },
      ['300m', '200m', '200m'],
    ],
    [
      'the status of an init container',
      { ...ONE, initContainers: [container('i', cpu('100m'))] },
      { initContainerStatuses: [status('i', cpu('700m'), cpu('700m'))] },
      ['300m', '700m', '700m'],
    ],
    [
      "the pod's own status beside that of its containers",
      ONE,
      {
        allocatedResources: cpu('600m'),
        ...requests(cpu('500m')),
        containerStatuses: [status('c', cpu('400m'), cpu('400m'))],
      },
      ['400m', '600m', '600m'],
    ],
    [
      "the overhead in the pod's own status",
      { ...ONE, overhead: cpu('50m') },
      { allocatedResources: cpu('350m'), ...requests(cpu('350m')) },
      ['350m', '400m', '350m'],
    ],
    [
      'a pod-level allocation that is not actuated',
      { ...ONE, ...requests(cpu('1')) },
      { allocatedResources: cpu('2') },
      ['2', '1', '2'],
    ],
    [
      'an infeasible pod-level resize',
      { ...ONE, ...requests(cpu('9')) },
      { ...INFEASIBLE, allocatedResources: cpu('1'), ...requests(cpu('1')) },
      ['1', '1', '1'],
    ],
  ])('%s', (_, spec, state, amounts) => {
    expect(byRelease(reservedRequest, spec, state)).toEqual(amounts);
  });

  it('the default for scores in each total in which a container has no request', () => {
    const spec = { nodeName: 'n', containers: [container('c', cpu('300m')), container('d', {})] };
    const state = {
      containerStatuses: [status('c', cpu('50m'), cpu('50m')), status('d', cpu('20m'), cpu('20m'))],
    };
    expect(byRelease(scoredRequest, spec, state)).toEqual(['320m', '400m', '400m']);
  });
});
