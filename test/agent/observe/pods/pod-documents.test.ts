import { describe, expect, it } from 'vitest';
import { podName } from '#agent/decide/pods/pod.ts';
import { readPodDocuments } from '#agent/observe/pods/pod-documents.ts';
import { podDocument as bareDocument, type PodParts } from '#test/fakes/cluster/pods.ts';

const podDocument = (parts: PodParts = {}) =>
  bareDocument({ ...parts, spec: { containers: [{ name: 'c' }], ...parts.spec } });

const REMEDY =
  'expected a Pod, a PodList or a List with pods, as printed by: kubectl get pods --all-namespaces -o yaml';

/** The names of the pods and the warnings, or the refusal's sentence. */
function read(text: string): unknown {
  const reading = readPodDocuments({ file: 'pods.yaml', text });
  return reading.ok
    ? [reading.value.pods.map(podName), ...reading.value.warnings.map(({ message }) => message)]
    : reading.message;
}

function json(value: object): string {
  return JSON.stringify(value);
}

const ONE = `apiVersion: v1
kind: Pod
metadata:
  name: one
spec: {containers: [{name: c}]}
`;

describe('the pods of a file', () => {
  it('are read from a single Pod, in YAML and in JSON', () => {
    expect(read(ONE)).toEqual([['default/one']]);
    expect(read(json(podDocument({ name: 'one' })))).toEqual([['default/one']]);
  });

  it('are read from several documents in order, and empty documents are skipped', () => {
    expect(read(`---\n${ONE}---\n---\n${ONE.replace('one', 'two')}---\n# nothing\n`)).toEqual([
      ['default/one', 'default/two'],
    ]);
  });

  it('are the items of a PodList, which need no kind', () => {
    const items = [
      { metadata: { name: 'b', namespace: 'x' }, spec: { containers: [{ name: 'c' }] } },
      podDocument({ name: 'a' }),
    ];
    expect(read(json({ kind: 'PodList', apiVersion: 'v1', items }))).toEqual([['x/b', 'default/a']]);
  });

  it('are the items of a List; other kinds are skipped with one warning, and Nodes silently', () => {
    const items = [
      { kind: 'Node', metadata: { name: 'n1' } },
      podDocument({ name: 'a' }),
      { kind: 'Service', apiVersion: 'v1' },
      { kind: 'ConfigMap' },
      { kind: 'Service' },
      podDocument({ name: 'b' }),
    ];
    const left = 'pods.yaml: 3 objects that are not pods were left out (ConfigMap, Service)';
    expect(read(json({ kind: 'List', items }))).toEqual([['default/a', 'default/b'], left]);
    expect(read(json({ kind: 'List', items: items.slice(0, 3) }))).toEqual([
      ['default/a'],
      'pods.yaml: 1 object that is not a pod was left out (Service)',
    ]);
    expect(read(json({ kind: 'List', items: items.slice(0, 2) }))).toEqual([['default/a']]);
  });

  it('come with the warning code objects-left-out for other kinds', () => {
    const reading = readPodDocuments({ file: 'f', text: `${ONE}---\nkind: Service\n` });
    expect(reading.ok && reading.value.warnings).toEqual([
      {
        code: 'objects-left-out',
        message: 'f: 1 object that is not a pod was left out (Service)',
        cgroup: null,
        pod: null,
      },
    ]);
  });

  it.each(['List', 'PodList'])('are an empty list, not an error, for an empty %s', (kind) => {
    expect(read(json({ kind, apiVersion: 'v1', items: [] }))).toEqual([[]]);
    expect(read(json({ kind, items: null }))).toEqual([[]]);
    expect(read(`kind: ${kind}\n`)).toEqual([[]]);
  });
});

describe('PriorityClasses in a pod file', () => {
  const list = (...items: object[]): string => json({ kind: 'List', items });
  const high = {
    kind: 'PriorityClass',
    apiVersion: 'scheduling.k8s.io/v1',
    metadata: { name: 'high' },
    value: 1000,
  };
  const usual = { ...high, metadata: { name: 'usual' }, value: 10, globalDefault: true };
  const priorities = (text: string): unknown => {
    const reading = readPodDocuments({ file: 'f', text });
    return reading.ok ? reading.value.pods.map(({ priority }) => priority) : reading.message;
  };

  it('set the priority of a pod that names one and has none, whether listed before or after it', () => {
    const pod = podDocument({ spec: { priorityClassName: 'high' } });
    expect(priorities(list(high, pod))).toEqual([1000]);
    expect(priorities(list(pod, high))).toEqual([1000]);
    expect(priorities(`${json(pod)}\n---\n${json(high)}`)).toEqual([1000]);
  });

  it('leave a pod unchanged if it has a priority, is bound and has no class, or names an unknown class', () => {
    const pods = [
      podDocument({ spec: { priorityClassName: 'high', priority: 0 } }),
      podDocument({ spec: { nodeName: 'n1' } }),
      podDocument({ spec: { priorityClassName: 'low' } }),
    ];
    expect(priorities(list(usual, high, ...pods))).toEqual([0, undefined, undefined]);
  });

  it('are not needed for the two built-in system classes', () => {
    const pod = podDocument({ spec: { priorityClassName: 'system-node-critical' } });
    expect(priorities(list(high, pod))).toEqual([2_000_001_000]);
    expect(priorities(list(pod))).toEqual([2_000_001_000]);
  });

  it('default to the value 0, and are rejected without a name or with an invalid value', () => {
    const pod = podDocument({ spec: { priorityClassName: 'high' } });
    expect(priorities(list({ ...high, value: null }, pod))).toEqual([0]);
    expect(priorities(list({ kind: 'PriorityClass', value: 5 }, pod))).toContain('needs a name');
    expect(priorities(list(pod, { ...high, value: 'x' }))).toMatch(
      /^f:1:\d+: items\[1\]\.value: expected a whole number of 32 bits, found a string$/,
    );
  });
});

describe('pod groups in a pod file', () => {
  const group = (kind: string, name: string, spec: object, apiVersion = 'scheduling.k8s.io/v1beta1') => ({
    kind,
    apiVersion,
    metadata: { name, namespace: 'ml' },
    spec,
  });
  const member = podDocument({
    metadata: { name: 'a', namespace: 'ml' },
    spec: { schedulingGroup: { podGroupName: 'w' } },
  });
  const positions = (...items: object[]): unknown => {
    const reading = readPodDocuments({ file: 'f', text: json({ kind: 'List', items }) });
    if (!reading.ok) return reading.message;
    return [
      reading.value.pods.map((pod) => pod.group),
      ...reading.value.warnings.map(({ message }) => message),
    ];
  };

  it("set their pods' group priority, whether listed before or after them", () => {
    const alone = group('PodGroup', 'w', { priority: 7 });
    expect(positions(alone, member)).toEqual([[{ name: 'ml/w', root: 'ml/w', priority: 7 }]]);
    expect(positions(member, alone)).toEqual([[{ name: 'ml/w', root: 'ml/w', priority: 7 }]]);
    expect(positions(podDocument(), alone)).toEqual([[undefined]]);
  });

  it('take the priority of the root CompositePodGroup', () => {
    const below = group('PodGroup', 'w', { priority: 7, parentCompositePodGroupName: 'j' });
    const root = group('CompositePodGroup', 'j', { priority: 9 }, 'scheduling.k8s.io/v1alpha3');
    expect(positions(member, below, root)).toEqual([[{ name: 'ml/w', root: 'ml/j', priority: 9 }]]);
  });

  it('take the value of their PriorityClass if it is in the input', () => {
    const high = { kind: 'PriorityClass', metadata: { name: 'high' }, value: 1000 };
    const classed = group('PodGroup', 'w', { priorityClassName: 'high' });
    expect(positions(member, classed, high)).toEqual([[{ name: 'ml/w', root: 'ml/w', priority: 1000 }]]);
    expect(positions(member, classed)).toEqual([
      [{ name: 'ml/w', root: 'ml/w', priority: 0, missingClass: 'high' }],
      'PodGroup ml/w: no priority is given for its priority class high, so 0 is assumed; add the PriorityClass objects to have it resolved',
    ]);
  });

  it('are skipped if they are of another API group, and accepted without an apiVersion', () => {
    expect(
      positions(member, group('PodGroup', 'w', { priority: 7 }, 'scheduling.x-k8s.io/v1alpha1')),
    ).toEqual([[undefined], 'f: 1 object that is not a pod was left out (PodGroup)']);
    const { kind, metadata, spec } = group('PodGroup', 'w', { priority: 7 });
    expect(positions(member, { kind, metadata, spec })).toEqual([
      [{ name: 'ml/w', root: 'ml/w', priority: 7 }],
    ]);
  });

  it('do not count as pods, and are rejected if malformed', () => {
    expect(positions(group('PodGroup', 'w', {}))).toBe(`f: the file holds no pods; ${REMEDY}`);
    expect(positions(member, group('PodGroup', 'w', { priority: 'x' }))).toMatch(
      /^f:1:\d+: items\[1\]\.spec\.priority: expected a whole number of 32 bits, found a string$/,
    );
  });
});

describe('a pod file is rejected', () => {
  it.each([
    ['being empty', '', `pods.yaml: the file is empty; ${REMEDY}`],
    ['holding only comments', '# pods\n---\n', `pods.yaml: the file is empty; ${REMEDY}`],
    [
      'holding only priority classes',
      'kind: PriorityClass\nmetadata: {name: high}\nvalue: 1\n',
      `pods.yaml: the file holds no pods; ${REMEDY}`,
    ],
    [
      'an incomplete Deployment',
      'apiVersion: apps/v1\nkind: Deployment\n',
      `pods.yaml:2:1: kind: found a Deployment; ${REMEDY}\npods.yaml:1:1: spec: the API would reject Deployment: this field is required; add it`,
    ],
    [
      'a list of Deployments',
      'kind: List\nitems:\n- apiVersion: apps/v1\n  kind: Deployment\n',
      expect.stringContaining(`pods.yaml:4:3: items[0].kind: found a Deployment; ${REMEDY}\n`),
    ],
    [
      'an object without kind',
      'apiVersion: v1\nind: Pod\n',
      `pods.yaml:1:1: kind: the object has no kind; ${REMEDY}`,
    ],
    [
      'an item of a List without kind',
      'kind: List\nitems:\n- metadata: {name: a}\n',
      `pods.yaml:3:3: items[0].kind: the object has no kind; ${REMEDY}`,
    ],
    ['a top-level list', '- kind: Pod\n', `pods.yaml:1:1: expected a map, found a list; ${REMEDY}`],
    [
      'an item that is no map',
      'kind: PodList\nitems:\n- 7\n',
      'pods.yaml:3:3: items[0]: expected a map, found a number',
    ],
    [
      'items that are no list',
      'kind: PodList\nitems: {}\n',
      'pods.yaml:2:1: items: expected a list, found a map',
    ],
    [
      'another version of Pod',
      'kind: Pod\napiVersion: v2\n',
      'pods.yaml:2:1: apiVersion: Pod is read in version v1, not v2',
    ],
    [
      'another version of PodList',
      'kind: PodList\napiVersion: v2\n',
      'pods.yaml:2:1: apiVersion: PodList is read in version v1, not v2',
    ],
    [
      'a malformed quantity, with the pod and the place',
      `kind: PodList
items:
- metadata: {name: fine}
- metadata:
    name: broken
    namespace: shop
  spec:
    containers:
    - name: a
      resources:
        limits:
          memory: 1GB
`,
      'pods.yaml:12:11: items[1].spec.containers[0].resources.limits.memory: pod shop/broken: "1GB" is not a quantity; write 1G or 1Gi',
    ],
    [
      'a pod without a name',
      'kind: Pod\nmetadata: {namespace: x}\n',
      'pods.yaml:2:1: metadata.name: a pod needs a name',
    ],
    [
      'a key with dots and slashes, quoted in its path',
      'kind: Pod\nmetadata:\n  name: a\n  annotations:\n    kubernetes.io/config.mirror: x\n    kubernetes.io/config.hash: 7\n',
      'pods.yaml:6:5: metadata.annotations["kubernetes.io/config.hash"]: pod default/a: expected a string, found a number',
    ],
    ['text that is neither YAML nor JSON', '{{', expect.stringMatching(/^pods\.yaml:1:/)],
  ])('for %s', (_, text, expected) => {
    expect(read(text)).toEqual(expected);
  });

  it('with the file, line, column and path of the error', () => {
    const reading = readPodDocuments({ file: 'f', text: 'kind: Pod\n' });
    expect(reading).toEqual({
      ok: false,
      message: 'f:1:1: metadata.name: a pod needs a name',
      diagnostic: { file: 'f', line: 1, column: 1, path: 'metadata.name', message: 'a pod needs a name' },
    });
  });
});
