import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const pod = (name: string, memory: string, spec: object = {}, status: object = {}) => ({
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { namespace: 'shop', name, resourceVersion: '1' },
  spec: {
    containers: [{ name: 'c', resources: { requests: { memory: `${memory}Mi` } } }],
    resourceClaims: [{ name: 'gpu' }],
    ...spec,
  },
  status,
});
const node = (more: object = {}) => ({
  kind: 'Node',
  metadata: { name: 'n1' },
  status: { allocatable: { memory: '1000Mi', pods: 9 } },
  ...more,
});
const CRITICAL_CLASS = {
  apiVersion: 'scheduling.k8s.io/v1',
  kind: 'PriorityClass',
  metadata: { name: 'system-node-critical' },
  value: 2_000_001_000,
};

let files: NodeFolder;
beforeAll(() => {
  const json: Readonly<Record<string, unknown>> = {
    'node.json': node(),
    'tainted.json': node({ spec: { taints: [{ key: 'a', effect: 'NoExecute' }] } }),
    'silent.json': node({ status: {} }),
    'uncounted.json': node({ status: { allocatable: { memory: '1000Mi' } } }),
    'pods.json': { kind: 'PodList', items: [pod('a', '600', { nodeName: 'n1', priority: 5 })] },
    'small.json': pod('new', '400'),
    'large.json': pod('new', '500', { tolerations: [{ operator: 'Gt' }] }),
    'critical.json': {
      kind: 'List',
      items: [CRITICAL_CLASS, pod('new', '500', { priorityClassName: 'system-node-critical' })],
    },
    'two.json': { kind: 'List', items: [pod('x', '1'), pod('y', '1')] },
    'list.json': [],
    'none.json': { kind: 'List', items: [CRITICAL_CLASS] },
    'ended.json': pod('new', '1', {}, { phase: 'Succeeded' }),
  };
  files = new NodeFolder(
    {},
    Object.fromEntries(Object.entries(json).map(([name, value]) => [name, JSON.stringify(value)])),
  );
});
afterAll(() => {
  files.remove();
});

async function admit(podFile: string, nodeFile = 'node.json', ...args: readonly string[]) {
  const io = new RecordingIo();
  const places = [
    '--pod',
    files.path(podFile),
    '--node',
    files.path(nodeFile),
    '--pods',
    files.path('pods.json'),
  ];
  const status = await runProgram(['admit', ...places, ...args], io);
  return { status, io, stderr: io.stderr.replaceAll(files.root, 'NODE') };
}

describe('admit', () => {
  it('admits a pod that fits', async () => {
    const { status, io } = await admit('small.json', 'node.json', '-o', 'json');
    expect(status).toBe(0);
    expect(JSON.parse(io.stdout)).toEqual({
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'Admission',
      namespace: 'shop',
      name: 'new',
      node: 'n1',
      admit: true,
      reason: null,
      message: null,
      preempts: [],
      untolerated: [],
      placementProblems: [],
      notModelled: ['resource claims'],
      warnings: [],
    });
  });
  it('exits 1 for a pod that does not fit', async () => {
    const { status, io } = await admit('large.json');
    expect([status, io.stdout]).toEqual([
      1,
      "Pod shop/new would be rejected on node n1.\nThe kubelet's reason is OutOfmemory. Node didn't have enough resource: memory, requested: 524288000,\n  used: 629145600, capacity: 1048576000\nThe pod uses features that are not simulated: resource claims\n",
    ]);
    expect(io.warnings).toEqual([
      'pod shop/new: its toleration of every key has no key and another operator than Exists, which the API refuses; it is treated as matching every key: write Exists or a key',
    ]);
  });
  it('names the pods that the kubelet preempts for a critical one, whose priority comes from its class', async () => {
    const { status, io } = await admit('critical.json');
    expect([status, io.stdout]).toEqual([
      0,
      'Pod shop/new would be admitted on node n1.\nThe pod uses features that are not simulated: resource claims\n\nIt would preempt, within its own grace period:\nPOD     CLASS      PRIORITY\nshop/a  Burstable         5\n',
    ]);
    const { io: json } = await admit('critical.json', 'node.json', '-o', 'json');
    expect(JSON.parse(json.stdout)).toMatchObject({
      admit: true,
      preempts: [{ namespace: 'shop', name: 'a', uid: null, qosClass: 'Burstable', priority: 5 }],
    });
  });
  it('admits a static pod despite a NoExecute taint, but rejects any other pod', async () => {
    const refused = await admit('small.json', 'tainted.json');
    expect([refused.status, refused.io.stdout]).toEqual([
      1,
      "Pod shop/new would be rejected on node n1.\nThe kubelet's reason is TaintToleration. Predicate TaintToleration failed: node(s) had taints that\n  the pod didn't tolerate\nNot tolerated: a:NoExecute (no toleration has the key a)\nThe pod uses features that are not simulated: resource claims\n",
    ]);
    expect((await admit('small.json', 'tainted.json', '--static')).status).toBe(0);
  });
  it('admits no pod if the node reports no resources, and says why', async () => {
    const { status, io } = await admit('large.json', 'silent.json', '-o', 'json');
    expect([status, JSON.parse(io.stdout)]).toMatchObject([1, { admit: false, reason: 'OutOfmemory' }]);
    expect(io.warnings).toContain(
      'node n1: neither status.allocatable nor status.capacity is set, so no pod is assumed to fit',
    );
  });
  it('warns if the node reports no pod limit', async () => {
    const { status, io } = await admit('small.json', 'uncounted.json');
    expect([status, io.warnings]).toEqual([
      0,
      ['node n1: no pod limit is set, so any number of pods is assumed to fit'],
    ]);
  });
  it.each(['pod', 'node'])('exits 64 if --%s is given twice', async (option) => {
    const { status, stderr } = await admit('small.json', 'node.json', `--${option}`, 'again');
    expect([status, stderr]).toEqual([
      64,
      `nodeqos: --${option} is given 2 times; give it once, and ask again for the other; see nodeqos admit --help\n`,
    ]);
  });
  it.each<[string, string, string]>([
    [
      'two pods',
      'two.json',
      'NODE/two.json: the file contains 2 pods, but admit needs exactly one; save the one that you mean to a file of its own (Pod shop/x, Pod shop/y)',
    ],
    [
      'no pod',
      'none.json',
      'NODE/none.json: the file contains 0 pods, but admit needs exactly one; check its apiVersion and kind',
    ],
    [
      'a pod that has ended',
      'ended.json',
      'NODE/ended.json: pod shop/new has already finished; choose a pod that is waiting for admission',
    ],
  ])('exits 65 for %s', async (_what, file, sentence) => {
    const { status, stderr } = await admit(file);
    expect([status, stderr]).toEqual([65, `nodeqos: ${sentence}\n`]);
  });
  it('exits 64 without --pod, --node and --pods', async () => {
    const io = new RecordingIo();
    expect(await runProgram(['admit'], io)).toBe(64);
    expect(io.stderr).toBe('nodeqos: missing: --pod, --node, --pods; see nodeqos admit --help\n');
  });
});

it('hints at kubectl get pod, not at a snapshot, if the file is not a pod', async () => {
  const { status, stderr } = await admit('list.json');
  expect([status, stderr]).toEqual([
    65,
    'nodeqos: NODE/list.json:1:1: expected a map, found a list; get the pod with: kubectl get pod NAME -o json\n',
  ]);
});
