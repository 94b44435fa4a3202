import { describe, expect, it } from 'vitest';
import { clusterOf } from '#agent/tools/whatif/rules/fit/cluster.ts';
import { nodeWarnings } from '#agent/tools/whatif/rules/fit/node-fit.ts';
import { PodFilters } from '#agent/tools/whatif/rules/fit/pod-filters.ts';
import type { PlainRecord, PlainValue } from '#config/text/plain-value.ts';
import { type ClusterPodParts, nodeNamed, podNamed, snapshotOf } from '#test/fakes/cluster/cluster.ts';

interface NodeFit {
  readonly kind: string;
  readonly reasons?: readonly string[];
}

/** How the pod `p`, of priority 100, fits on the first node of these objects. */
function fitOf(...objects: readonly PlainRecord[]): NodeFit {
  const snapshot = snapshotOf(...objects);
  const pod = snapshot.pods.find(({ name }) => name === 'p');
  const [node] = snapshot.nodes;
  if (pod === undefined || node === undefined) throw new Error('a pod p and a node are wanted');
  const filters = new PodFilters(pod, clusterOf(snapshot, '1.37'));
  const kind = filters.status(node);
  const obstacles = filters
    .obstacles(node)
    .filter(({ resolvable }) => resolvable === (kind === 'unschedulable'));
  return kind === 'fits' ? { kind } : { kind, reasons: obstacles.map(({ message }) => message) };
}

const FITS: NodeFit = { kind: 'fits' };
const unschedulable = (...reasons: readonly string[]): NodeFit => ({ kind: 'unschedulable', reasons });
const unresolvable = (...reasons: readonly string[]): NodeFit => ({ kind: 'unresolvable', reasons });

const p = (parts: ClusterPodParts = {}): PlainRecord => podNamed('p', { priority: 100, ...parts });
const other = (parts: ClusterPodParts = {}): PlainRecord => podNamed('other', { node: 'n', ...parts });
const full = other({ requests: 'XL' });

describe('resources', () => {
  it.each<readonly [string, readonly PlainRecord[], NodeFit]>([
    ['a pod fits if exactly its request is free', [nodeNamed('n'), p({ requests: 'L' }), other()], FITS],
    [
      'a pod does not fit if 1m of cpu is missing',
      [nodeNamed('n'), p({ requests: { cpu: '301m' } }), other()],
      unschedulable('cpu: 301m requested, 300m free'),
    ],
    [
      'cpu finer than a thousandth is rounded up, once for the whole pod',
      [nodeNamed('n'), p({ requests: { cpu: '300001u' } }), other()],
      unschedulable('cpu: 301m requested, 300m free'),
    ],
    [
      'a pod does not fit if one byte is missing',
      [
        nodeNamed('n', { allocatable: { memory: '1Gi' } }),
        p({ requests: { memory: '512Mi' } }),
        other({ requests: { memory: '536870913' } }),
      ],
      unschedulable('memory: 512Mi requested, 511Mi free'),
    ],
    [
      'a decimal request is shown in decimal units',
      [
        nodeNamed('n', { allocatable: { memory: '2Gi' } }),
        p({ requests: { memory: '2G' } }),
        other({ requests: { memory: '1Gi' } }),
      ],
      unschedulable('memory: 2G requested, 1Gi free'),
    ],
    [
      'local storage and devices count too, and all that is short is named',
      [
        nodeNamed('n', { allocatable: { 'ephemeral-storage': '2Gi', 'example.com/gpu': '2' } }),
        p({ requests: { 'ephemeral-storage': '2Gi', 'example.com/gpu': '2' } }),
        other({ requests: { 'ephemeral-storage': '1Gi', 'example.com/gpu': '1' } }),
      ],
      unschedulable('ephemeral-storage: 2Gi requested, 1Gi free', 'example.com/gpu: 2 requested, 1 free'),
    ],
    [
      "a request above the node's allocatable is unresolvable",
      [nodeNamed('n'), p({ requests: { cpu: '501m' } })],
      unresolvable('cpu: 501m requested, 500m free even if the node were empty'),
    ],
    [
      'a resource that the node does not list counts as 0',
      [nodeNamed('n'), p({ requests: { 'example.com/gpu': '1' } })],
      unresolvable('example.com/gpu: 1 requested, 0 free even if the node were empty'),
    ],
    [
      'a pod that requests nothing fits on an overcommitted node',
      [nodeNamed('n'), p({ requests: { cpu: '0' } }), other({ requests: { cpu: '2' } })],
      FITS,
    ],
    [
      'the free amount can be negative',
      [nodeNamed('n'), p({ requests: 'S' }), other({ requests: { cpu: '2' } })],
      unschedulable('cpu: 100m requested, -1500m free'),
    ],
    [
      'no pod fits on a node that reports no resources',
      [{ kind: 'Node', metadata: { name: 'n' } }, p()],
      unresolvable('its status reports no allocatable resources'),
    ],
    [
      'overhead counts',
      [nodeNamed('n'), p({ requests: 'L', spec: {} }), other({ spec: { overhead: { cpu: '1m' } } })],
      unschedulable('cpu: 300m requested, 299m free'),
    ],
  ])('%s', (_, objects, expected) => {
    expect(fitOf(...objects)).toEqual(expected);
  });
});

describe('which pods occupy a node', () => {
  it.each<readonly [string, readonly PlainRecord[], NodeFit]>([
    ['a finished pod does not', [other({ requests: 'XL', status: { phase: 'Succeeded' } })], FITS],
    ['a failed pod does not', [other({ requests: 'XL', status: { phase: 'Failed' } })], FITS],
    [
      'a terminating one does',
      [other({ requests: 'XL', metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } })],
      unschedulable('cpu: 200m requested, 0 free'),
    ],
    ['a pod of another node does not', [podNamed('other', { requests: 'XL', node: 'm' })], FITS],
    ['a pending pod does not', [podNamed('other', { requests: 'XL' })], FITS],
    [
      'a nominated pod of equal priority does',
      [podNamed('other', { requests: 'XL', priority: 100, status: { nominatedNodeName: 'n' } })],
      unschedulable('cpu: 200m requested, 0 free'),
    ],
    [
      'a nominated pod of lower priority does not',
      [podNamed('other', { requests: 'XL', priority: 99, status: { nominatedNodeName: 'n' } })],
      FITS,
    ],
    [
      'a nominated pod that is bound to another node does not',
      [podNamed('other', { requests: 'XL', priority: 100, node: 'm', status: { nominatedNodeName: 'n' } })],
      FITS,
    ],
  ])('%s', (_, objects, expected) => {
    expect(fitOf(nodeNamed('n'), p(), ...objects)).toEqual(expected);
  });

  it("the pod's own nomination reserves nothing against it", () => {
    expect(fitOf(nodeNamed('n'), p({ requests: 'L', status: { nominatedNodeName: 'n' } }))).toEqual(FITS);
  });
});

describe('the number of pods on a node', () => {
  const small = { requests: 'S' } as const;
  it('is limited by allocatable pods', () => {
    const two = nodeNamed('n', { allocatable: { pods: '2' } });
    expect(fitOf(two, p(small), other(small))).toEqual(FITS);
    expect(fitOf(two, p(small), other(small), podNamed('third', { ...small, node: 'n' }))).toEqual(
      unschedulable('too many pods: the limit is 2'),
    );
  });

  it('is unlimited, with a warning, if the node reports no limit', () => {
    const node: PlainRecord = {
      kind: 'Node',
      metadata: { name: 'n' },
      status: { allocatable: { cpu: '1' } },
    };
    expect(fitOf(node, p(small))).toEqual(FITS);
    const silent = ['a', 'b', 'c', 'd', 'e', 'f'].map((name) => ({ kind: 'Node', metadata: { name } }));
    expect(
      nodeWarnings(snapshotOf(node, ...silent).nodes).map(({ code, message }) => [code, message]),
    ).toEqual([
      [
        'allocatable-unknown',
        'nodes a, b, c, d, e and 1 more: neither status.allocatable nor status.capacity is set, so no pod is assumed to fit',
      ],
      ['pods-not-limited', 'node n: no pod limit is set, so any number of pods is assumed to fit'],
    ]);
    expect(nodeWarnings(snapshotOf(nodeNamed('n')).nodes)).toEqual([]);
  });
});

/** A spec with one container that takes this port. */
const port = (hostPort: number, more: PlainRecord = {}): PlainRecord => ({
  containers: [{ name: 'main', ports: [{ containerPort: 1, hostPort, ...more }] }],
});

describe('host ports', () => {
  const taken = (text: string) => unschedulable(`host port ${text} is in use`);
  it.each<readonly [string, PlainRecord, PlainRecord, NodeFit]>([
    ['the same port conflicts', port(80), port(80), taken('80/TCP')],
    ['another port fits', port(80), port(81), FITS],
    ['the same port with another protocol fits', port(80), port(80, { protocol: 'UDP' }), FITS],
    [
      'the same port on the same address conflicts',
      port(80, { hostIP: '10.0.0.1' }),
      port(80, { hostIP: '10.0.0.1' }),
      taken('80/TCP'),
    ],
    [
      'the same port on different addresses fits',
      port(80, { hostIP: '10.0.0.1' }),
      port(80, { hostIP: '10.0.0.2' }),
      FITS,
    ],
    [
      'a port on one address conflicts with it on all addresses',
      port(80, { hostIP: '10.0.0.1' }),
      port(80),
      taken('80/TCP'),
    ],
    [
      'a port on all addresses conflicts with it on one address',
      port(80),
      port(80, { hostIP: '10.0.0.1' }),
      taken('80/TCP'),
    ],
    [
      'a containerPort of a hostNetwork pod conflicts',
      port(80),
      { hostNetwork: true, containers: [{ name: 'main', ports: [{ containerPort: 80 }] }] },
      taken('80/TCP'),
    ],
    ['a containerPort without a hostPort does not conflict', port(80), port(0, { containerPort: 80 }), FITS],
    [
      "a sidecar's port conflicts",
      port(80),
      {
        initContainers: [{ name: 's', restartPolicy: 'Always', ports: [{ containerPort: 1, hostPort: 80 }] }],
      },
      taken('80/TCP'),
    ],
    [
      "an init container's port does not conflict",
      port(80),
      { initContainers: [{ name: 's', ports: [{ containerPort: 1, hostPort: 80 }] }] },
      FITS,
    ],
  ])('%s', (_, own, others, expected) => {
    expect(fitOf(nodeNamed('n'), p({ spec: own }), other({ spec: others }))).toEqual(expected);
  });
});

describe('node selectors, node affinity and taints', () => {
  const node = nodeNamed('n', { labels: { zone: 'a', size: '10' } });
  const affinity = (...terms: readonly PlainRecord[]): PlainRecord => ({
    affinity: {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms: terms } },
    },
  });
  const expression = (key: string, operator: string, ...values: readonly PlainValue[]): PlainRecord =>
    affinity({ matchExpressions: [{ key, operator, values }] });
  const field = (operator: string, ...values: readonly string[]): PlainRecord =>
    affinity({ matchFields: [{ key: 'metadata.name', operator, values }] });

  it.each<readonly [string, PlainRecord, boolean]>([
    ['a node selector with the node’s label', { nodeSelector: { zone: 'a' } }, true],
    ['In with the node’s value', expression('zone', 'In', 'b', 'a'), true],
    ['In with other values', expression('zone', 'In', 'b'), false],
    ['In without the label', expression('rack', 'In', 'a'), false],
    ['NotIn with other values', expression('zone', 'NotIn', 'b'), true],
    ['NotIn with the node’s value', expression('zone', 'NotIn', 'a'), false],
    ['NotIn without the label', expression('rack', 'NotIn', 'a'), true],
    ['Exists', expression('zone', 'Exists'), true],
    ['Exists without the label', expression('rack', 'Exists'), false],
    ['DoesNotExist', expression('zone', 'DoesNotExist'), false],
    ['DoesNotExist without the label', expression('rack', 'DoesNotExist'), true],
    ['Gt with a value below the label’s', expression('size', 'Gt', '9'), true],
    ['Gt with the label’s value', expression('size', 'Gt', '10'), false],
    ['Lt with a value above the label’s', expression('size', 'Lt', '+11'), true],
    ['Lt with the label’s value', expression('size', 'Lt', '10'), false],
    ['Gt with a negative number', expression('size', 'Gt', '-9'), true],
    ['Gt of a label that is no number', expression('zone', 'Gt', '9'), false],
    ['Lt with a value that is not an integer', expression('size', 'Lt', '9.5'), false],
    ['Lt with a value beyond 64 bits', expression('size', 'Lt', '9223372036854775808'), false],
    ['Gt with two values', expression('size', 'Gt', '1', '2'), false],
    ['an unknown operator', expression('zone', 'Is', 'a'), false],
    ['NotIn without values, which is invalid', expression('zone', 'NotIn'), false],
    ['Exists with a value, which is invalid', expression('zone', 'Exists', 'a'), false],
    ['DoesNotExist with a value, which is invalid', expression('rack', 'DoesNotExist', 'a'), false],
    ['matchFields In with the node’s name', field('In', 'n'), true],
    ['matchFields In with another node’s name', field('In', 'm'), false],
    ['matchFields NotIn with another node’s name', field('NotIn', 'm'), true],
    ['matchFields with two values', field('In', 'n', 'm'), false],
    ['matchFields with Exists', field('Exists'), false],
    [
      'matchFields on a field other than the name',
      affinity({ matchFields: [{ key: 'spec.x', operator: 'In', values: ['n'] }] }),
      false,
    ],
    ['an empty term', affinity({}), false],
    ['no terms', affinity(), false],
    [
      'an affinity with one matching term of two',
      affinity(
        { matchExpressions: [{ key: 'zone', operator: 'In', values: ['b'] }] },
        { matchExpressions: [{ key: 'zone', operator: 'Exists' }] },
      ),
      true,
    ],
    [
      'a term of which only the expressions match',
      affinity({
        matchExpressions: [{ key: 'zone', operator: 'Exists' }],
        matchFields: [{ key: 'metadata.name', operator: 'In', values: ['m'] }],
      }),
      false,
    ],
    [
      'only a preferred affinity',
      { affinity: { nodeAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [{ weight: 1 }] } } },
      true,
    ],
  ])('%s matches the node: $2', (_, spec, isMet) => {
    expect(fitOf(node, p({ spec }))).toEqual(
      isMet ? FITS : unresolvable('it does not match the required node affinity'),
    );
  });

  it('a node whose labels do not match the node selector is unresolvable', () => {
    const spec = { nodeSelector: { zone: 'a', size: '11' } };
    expect(fitOf(node, p({ spec }), full)).toEqual(unresolvable('its labels do not match the node selector'));
  });

  it.each<readonly [string, PlainRecord, readonly PlainRecord[], NodeFit]>([
    [
      'untolerated NoSchedule and NoExecute taints are both reported',
      {
        taints: [
          { key: 'a', effect: 'PreferNoSchedule' },
          { key: 'b', value: 'v', effect: 'NoSchedule' },
          { key: 'c', effect: 'NoExecute' },
        ],
      },
      [],
      unresolvable('its taint b=v:NoSchedule is not tolerated', 'its taint c:NoExecute is not tolerated'),
    ],
    [
      'a pod fits if it tolerates the taint',
      { taints: [{ key: 'b', value: 'v', effect: 'NoSchedule' }] },
      [{ key: 'b', operator: 'Exists' }],
      FITS,
    ],
    [
      'a cordon is unresolvable',
      { unschedulable: true },
      [],
      unresolvable('its taint node.kubernetes.io/unschedulable:NoSchedule is not tolerated'),
    ],
    [
      'a pod fits if it tolerates the cordon',
      { unschedulable: true },
      [{ key: 'node.kubernetes.io/unschedulable', operator: 'Exists' }],
      FITS,
    ],
  ])('%s', (_, spec, tolerations, expected) => {
    expect(fitOf(nodeNamed('n', { spec }), p({ spec: { tolerations } }))).toEqual(expected);
  });
});
