import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import type { PlainRecord } from '#config/text/plain-value.ts';
import { budgetFor, nodeNamed, podNamed, timeText } from '#test/fakes/cluster/cluster.ts';
import { counted, job, roomy } from '#test/fakes/cluster/group-cluster.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const NODES = [roomy('n1', 2), roomy('n2', 1), roomy('n3', 1, { spec: { unschedulable: true } })];
const PODS = [
  counted('web', { node: 'n1', labels: { app: 'web' }, startedAt: 60 }),
  counted('batch', { node: 'n1', priority: 5, startedAt: 120 }),
  counted('cache', { node: 'n2', priority: 7 }),
];
const BUDGET = budgetFor('web', { app: 'web' }, 0);
const WAITING = [counted('p', { priority: 'high' }), ...job(2, 'high')];

/** `bare` has no labels and the lower priority, in a namespace whose budget has an empty selector. */
function withEmptySelector(kubeletVersion: string): readonly PlainRecord[] {
  const node = roomy('n1', 2);
  return [
    { ...node, status: { ...(node['status'] as PlainRecord), nodeInfo: { kubeletVersion } } },
    counted('bare', { node: 'n1', priority: 1, namespace: 'guarded' }),
    counted('other', { node: 'n1', priority: 5 }),
    counted('p', { priority: 'high' }),
    { ...budgetFor('all', {}, 0, { namespace: 'guarded' }), spec: { selector: {} } },
  ];
}

let files: NodeFolder;
beforeAll(() => {
  const lists: Readonly<Record<string, readonly PlainRecord[]>> = {
    'all.json': [...NODES, ...PODS, BUDGET, ...WAITING],
    'nodes.json': NODES,
    '1.37.json': withEmptySelector('v1.37.3'),
    '1.38.json': withEmptySelector('v1.38.0-eks-1'),
    'pods.json': [...PODS, ...WAITING],
    'critical.json': [
      nodeNamed('n1'),
      podNamed('small', { node: 'n1', requests: 'L', spec: { nodeName: 'n1' } }),
      podNamed('p', { priority: 2_000_000_000, requests: 'L' }),
    ],
    'gated.json': [
      roomy('n1', 1),
      counted('p', {
        spec: {
          schedulingGates: [{ name: 'quota' }],
          volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }],
        },
      }),
      { apiVersion: 'v1', kind: 'Secret', metadata: { name: 's', namespace: 'default' } },
    ],
    'twice.json': [roomy('n1', 1), roomy('n1', 1)],
  };
  const texts = Object.entries(lists).map(([name, items]): [string, string] => [
    name,
    JSON.stringify({ kind: 'List', items }),
  ]);
  files = new NodeFolder({}, { ...Object.fromEntries(texts), 'empty.yaml': '' });
});
afterAll(() => {
  files.remove();
});

async function preempt(file: string, ...args: readonly string[]) {
  const io = new RecordingIo();
  const status = await runProgram(['preempt', '--snapshot', files.path(file), ...args], io);
  const clean = (text: string): string => text.replaceAll(files.root, 'NODE');
  return { status, stdout: io.stdout, stderr: clean(io.stderr), warnings: io.warnings.map(clean) };
}

describe('the text output of preempt', () => {
  it("lists a pod's victims, the reprieved pods with their reasons, and the cost of each node", async () => {
    const { status, stdout } = await preempt('all.json', '--pod', 'default/p');
    expect(status).toBe(0);
    expect(stdout).toBe(`\
Pod default/p preempts default/batch to make room on n1.
Reason: n1 is nominated because its most important victim has the lowest priority.
The resources are freed within 30 s, the longest grace period of the pods that it waits for.

Victims, most important first:
POD            NODE  PRIORITY  STARTED               BUDGET
default/batch  n1           5  ${timeText(120)}  -

Why these pods were chosen:
  default/batch: its priority 5 is below 1000, and if it stayed: cpu: 1 requested, 0 free;
    default/web is reprieved first, because a disruption budget protects it

Reprieved pods, in the order tried:
POD          NODE  PRIORITY  STARTED               WHY
default/web  n1           0  ${timeText(60)}  the preemptor still fits; it was tried first because of its PDB

Candidate nodes:
NODE  VICTIMS  PDB VIOLATIONS  HIGHEST PRIORITY  SUM  RUNNING SINCE
n1          1               0                 5    5  ${timeText(120)}
n2          1               0                 7    7  -

Nodes where preemption does not help:
  n3: its taint node.kubernetes.io/unschedulable:NoSchedule is not tolerated: preemption would not
    help

This assumes that:
  it is tried before default/m1, default/m2, whose priority and age are the same
`);
  });

  it("shows where a group's members are placed, and what another random choice would cost", async () => {
    const { status, stdout } = await preempt('all.json', '--group', 'default/job');
    expect(status).toBe(0);
    expect(stdout).toBe(`\
Group default/job preempts 2 pods.
Reason: room is made for 2 members of PodGroup default/job, and 2 pods are preempted.
The scheduler chooses at random between equally good nodes. After another choice, the group may
  preempt default/cache.
The resources are freed within 30 s, the longest grace period of the pods that it waits for.

Victims, most important first:
POD            NODE  PRIORITY  STARTED               BUDGET
default/batch  n1           5  1970-01-01T00:02:00Z  -
default/web    n1           0  1970-01-01T00:01:00Z  violated

Why these pods were chosen:
  default/batch: its priority 5 is below 1000, and if it stayed: cpu: 1 requested, 0 free (for m2 on
    n1)
  default/web: its priority 0 is below 1000, and if it stayed: cpu: 1 requested, 0 free (for m2 on
    n1); this violates the disruption budget default/web

Placement of the members:
POD         NODE
default/m1  n1
default/m2  n1

A cheaper placement exists, but the scheduler does not search for one:
  --placement m1=n1,m2=n2
  it preempts default/cache (priority 7), default/batch (priority 5)

Nodes that the group uses:
NODE  VICTIMS  PDB VIOLATIONS  HIGHEST PRIORITY  SUM  RUNNING SINCE
n1          2               1                 5    5  1970-01-01T00:02:00Z

Nodes that the group does not use:
  n2: no member is placed there, and its pods may stay
  n3: no member is placed there: its taint node.kubernetes.io/unschedulable:NoSchedule is not
    tolerated

This assumes that:
  the feature gate GenericWorkload is on (it is off by default): without it, pods are preempted one
    by one and by their own priority, whatever their group
`);
  });

  it('uses --placement, and lists the reprieved pods on all nodes that get members', async () => {
    const { status, stdout } = await preempt(
      'all.json',
      '--group',
      'default/job',
      '--placement',
      'm1=n1,m2=n2',
    );
    expect(status).toBe(0);
    expect(stdout).toContain('; the placement comes from --placement.\n');
    expect(stdout).toContain('default/m1  n1\ndefault/m2  n2\n');
    expect(stdout).toContain(
      'default/web  n1           0  1970-01-01T00:01:00Z  the preemptor still fits; it was tried first because of its PDB',
    );
  });

  it('says why a member of a group does not preempt alone', async () => {
    expect(await preempt('all.json', '--pod', 'default/m1')).toEqual({
      status: 1,
      stdout:
        'Pod default/m1 may not preempt.\nReason: it belongs to the PodGroup default/job, which preempts as a whole; use --group default/job.\n',
      stderr: '',
      warnings: [],
    });
  });

  it('lists the pods that a kubelet would preempt', async () => {
    const { status, stdout } = await preempt('critical.json', '--pod', 'default/p', '--kubelet', 'n1');
    expect(status).toBe(0);
    expect(stdout).toBe(`\
Pod default/p on node n1 preempts default/small.
Reason: the kubelet of n1 terminates it within its own grace period, ignoring disruption budgets.

Victims, highest priority first:
POD            NODE  PRIORITY  BUDGET
default/small  n1           0  -

Candidate nodes:
NODE  VICTIMS  PDB VIOLATIONS  HIGHEST PRIORITY  SUM  RUNNING SINCE
n1          1               0                 0    0  -
`);
  });

  it('mentions unmodelled volumes, and warns about ignored kinds', async () => {
    const { status, stdout, warnings } = await preempt('gated.json', '--pod', 'default/p');
    expect(status).toBe(1);
    expect(stdout).toBe(
      'Pod default/p may not preempt.\nReason: it has scheduling gates, so the scheduler does not consider it yet.\nWhat would help most: remove its scheduling gates (quota); it then fits on n1 without preemption,\n  subject to its volumes.\n',
    );
    expect(warnings).toEqual([
      'NODE/gated.json: 1 object was ignored, because the simulation does not use these kinds (Secret)',
    ]);
  });
});

describe('preempt -o json', () => {
  it('plans for a group from several snapshot files with --compat 1.36', async () => {
    const args = ['--snapshot', files.path('pods.json'), '--group', 'default/job', '--compat', '1.36'];
    const { status, stdout } = await preempt('nodes.json', ...args, '-o', 'json');
    expect(status).toBe(0);
    const { candidates, ...plan } = JSON.parse(stdout) as { candidates: { node: string }[] };
    expect(plan).toMatchObject({
      apiVersion: 'nodeqos.dev/v1alpha1',
      kind: 'PreemptionPlan',
      outcome: 'planned',
      reason: 'room is made for 2 members of PodGroup default/job, and 2 pods are preempted',
      nominatedNode: null,
      tiedNodes: [],
      victims: [
        { namespace: 'default', name: 'batch', node: 'n1', priority: 5, violatesPdb: false },
        { namespace: 'default', name: 'web', node: 'n1', priority: 0, violatesPdb: false },
      ],
      placement: [
        { namespace: 'default', name: 'm1', node: 'n1' },
        { namespace: 'default', name: 'm2', node: 'n1' },
      ],
      notModelled: [],
      warnings: [],
    });
    expect(candidates.map(({ node }) => node)).toEqual(['n1', 'n2', 'n3']);
  });

  it('exits 0 if no preemption is needed, and 1 if there is no candidate', async () => {
    const outcome = async (...args: readonly string[]) => {
      const { status, stdout } = await preempt('nodes.json', ...args, '-o', 'json');
      return [status, (JSON.parse(stdout) as { outcome: string }).outcome];
    };
    const large = files.path('large.json');
    files.write({
      'large.json': JSON.stringify({
        kind: 'List',
        items: [counted('large', { cpu: 9 }), ...job(1, 'high')],
      }),
    });
    expect(await outcome('--snapshot', large, '--group', 'default/job')).toEqual([0, 'not-needed']);
    expect(await outcome('--snapshot', large, '--pod', 'default/large')).toEqual([1, 'no-candidate']);
  });
});

describe('preempt refuses', () => {
  it.each([
    ['neither a pod nor a group', [], 'specify the preemptor with either --pod or --group'],
    [
      'both a pod and a group',
      ['--pod', 'a/b', '--group', 'a/b'],
      'specify the preemptor with either --pod or --group',
    ],
    ['an empty name', ['--group', 'a/'], '--group: "a/" is not NAMESPACE/NAME or NAME'],
    ['an empty namespace', ['--group', '/b'], '--group: "/b" is not NAMESPACE/NAME or NAME'],
    ['a name of three parts', ['--group', 'a/b/c'], '--group: "a/b/c" is not NAMESPACE/NAME or NAME'],
    [
      '--kubelet with --group',
      ['--group', 'a/b', '--kubelet', 'n1'],
      '--kubelet requires --pod: a kubelet admits pods one by one',
    ],
    [
      '--compat with --kubelet',
      ['--pod', 'a/b', '--kubelet', 'n1', '--compat', '1.37'],
      '--compat applies to the scheduler and cannot be combined with --kubelet',
    ],
    [
      '--placement with --pod',
      ['--pod', 'a/b', '--placement', 'b=n1'],
      '--placement requires --group: a single pod is tried on every node',
    ],
    ...['pod', 'group', 'kubelet', 'placement'].map((option): [string, readonly string[], string] => [
      `two of --${option}`,
      [`--${option}`, 'a/b', `--${option}`, 'a/c'],
      `--${option} is given 2 times; give it once, and ask again for the other; see nodeqos preempt --help`,
    ]),
    [
      'an invalid placement',
      ['--group', 'a/b', '--placement', 'n1'],
      '--placement: "n1" is not a placement; write POD=NODE,POD=NODE',
    ],
  ])('%s', async (_, args, sentence) => {
    expect(await preempt('all.json', ...args)).toEqual({
      status: 64,
      stdout: '',
      stderr: `nodeqos: ${sentence}\n`,
      warnings: [],
    });
  });

  it.each([
    [
      'a pod that runs',
      'all.json',
      ['--pod', 'default/web'],
      /^nodeqos: NODE\/all\.json: pod default\/web is not pending: it is on node n1; choose a pod that is\n$/,
    ],
    [
      'a group that is not there',
      'all.json',
      ['--group', 'default/x'],
      /^nodeqos: NODE\/all\.json: the snapshot contains no PodGroup or CompositePodGroup default\/x; check the name\n$/,
    ],
    [
      'a node that is not there',
      'all.json',
      ['--pod', 'default/p', '--kubelet', 'n9'],
      /^nodeqos: NODE\/all\.json: the snapshot contains no node n9; check the name\n$/,
    ],
    [
      'a snapshot without nodes',
      'pods.json',
      ['--group', 'default/job'],
      /^nodeqos: NODE\/pods\.json: the snapshot contains no Node, so nothing can be planned; .*\n$/,
    ],
    [
      'a node that is defined twice',
      'twice.json',
      ['--pod', 'default/p'],
      /^nodeqos: NODE\/twice\.json:.*Node n1: it is defined twice; each object may appear only once in a snapshot\n$/,
    ],
    [
      'an empty file',
      'empty.yaml',
      ['--pod', 'default/p'],
      /^nodeqos: NODE\/empty\.yaml: the file is empty; .*\n$/,
    ],
  ])('%s', async (_, file, args, sentence) => {
    const { status, stdout, stderr } = await preempt(file, ...args);
    expect([status, stdout]).toEqual([65, '']);
    expect(stderr).toMatch(sentence);
  });

  it('a file that does not exist', async () => {
    const { status, stderr } = await preempt('none.json', '--pod', 'default/p');
    expect([status, stderr.split('\n').length]).toEqual([66, 2]);
  });
});

it.each([
  ['1.37.json', [], 'bare'],
  ['1.38.json', [], 'other'],
  ['1.37.json', ['--compat', '1.38'], 'other'],
  ['1.38.json', ['--compat', '1.37'], 'bare'],
])(
  'a budget with an empty selector protects pods only from 1.38 on: snapshot %s with options %j preempts the pod %s',
  async (file, args, victim) => {
    const { stdout } = await preempt(file, '--pod', 'default/p', '-o', 'json', ...args);
    expect(JSON.parse(stdout) as object).toMatchObject({ victims: [{ name: victim }] });
  },
);
