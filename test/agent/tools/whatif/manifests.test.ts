import { describe, expect, it } from 'vitest';
import { runProgram } from '#agent/program.ts';
import { NodeFolder } from '#test/fakes/node/node-folder.ts';
import { RecordingIo } from '#test/fakes/program/recording-io.ts';

const PRESSURE = 'node.kubernetes.io/memory-pressure:NoSchedule';
const NODE = {
  kind: 'Node',
  metadata: { name: 'n1' },
  status: { allocatable: { cpu: '2', memory: '4Gi', pods: '10' } },
};
const asking = (requests: object) => ({ containers: [{ name: 'c', resources: { requests } }] });
const pod = (name: string, spec: object = {}, metadata: object = {}) => ({
  kind: 'Pod',
  metadata: { name, ...metadata },
  spec: { ...asking({}), ...spec },
});
const priorityClass = (name: string, value: number, globalDefault = false) => ({
  kind: 'PriorityClass',
  metadata: { name },
  value,
  globalDefault,
});

function workload(kind: string, spec: object = asking({ memory: '1Gi' }), metadata: object = {}) {
  const template = { metadata: { labels: { app: 'web' } }, spec };
  return {
    kind,
    metadata: { name: 'web', ...metadata },
    spec: kind === 'CronJob' ? { jobTemplate: { spec: { template } } } : { template },
  };
}

const COMMANDS = {
  qos: 'qos --offline --memory-capacity 4Gi --pods objects.json',
  rank: 'rank --offline --memory-capacity 4Gi --pods objects.json',
  taints: 'taints --node node.json --pods objects.json',
  admit: 'admit --node node.json --pod objects.json --pods none.json',
  preempt: 'preempt --snapshot node.json objects.json --pod default/web',
};

async function ask(line: string, items: readonly object[], node: object = NODE) {
  const files = new NodeFolder(
    {},
    {
      'objects.json': JSON.stringify({ kind: 'List', items }),
      'node.json': JSON.stringify(node),
      'none.json': '{"kind": "List", "items": []}',
    },
  );
  try {
    const io = new RecordingIo();
    const argv = line.split(' ').map((word) => (word.endsWith('.json') ? files.path(word) : word));
    const status = await runProgram([...argv, '-o', 'json'], io);
    return { status, stderr: io.stderr, ...(JSON.parse(io.stdout || '{}') as object), warnings: io.warnings };
  } finally {
    files.remove();
  }
}

describe.each(Object.entries(COMMANDS))('PriorityClasses in %s', (_name, line) => {
  it.each([
    ['is above 1000000000', [priorityClass('a', 1_500_000_000)]],
    ['are reserved', [priorityClass('system-mine', 5)]],
    ['is defined twice', [priorityClass('a', 1), priorityClass('a', 2)]],
  ])('are refused: %s', async (reason, classes) => {
    const { status, stderr } = await ask(line, [pod('web'), ...classes]);
    expect([status, stderr]).toEqual([65, expect.stringContaining(reason)]);
  });

  it('cause a warning if two are the global default', async () => {
    const { warnings } = await ask(line, [
      pod('web'),
      priorityClass('a', 30, true),
      priorityClass('b', 2, true),
    ]);
    expect(warnings).toContainEqual(expect.stringContaining('the lowest counts: b (2)'));
  });
});

it('the global default PriorityClass applies to a manifest, but not to a pod that is already bound', async () => {
  const items = [pod('new'), pod('old', { nodeName: 'n1' }), priorityClass('usual', 3000, true)];
  expect(await ask(COMMANDS.qos, items)).toMatchObject({ pods: [{ priority: 3000 }, { priority: 0 }] });
});

it('warns that only one replica was tried, and about a budget without a status', async () => {
  const budget = { kind: 'PodDisruptionBudget', metadata: { name: 'db' }, spec: { minAvailable: 0 } };
  expect((await ask(COMMANDS.preempt, [workload('Deployment'), budget])).warnings).toEqual([
    expect.stringContaining('for one new pod'),
    expect.stringContaining('whatever its spec says (default/db)'),
  ]);
});

it.each(['qos', 'admit', 'preempt'] as const)(
  '%s warns that the overhead of a missing RuntimeClass is not counted',
  async (name) => {
    const answerFor = (spec: object) =>
      ask(COMMANDS[name], [pod('web', { runtimeClassName: 'kata', ...spec })]);
    const doubt: unknown = expect.stringContaining('RuntimeClass kata');
    const answer = await answerFor({});
    // The class may also select nodes, so the scheduler's choice is not known.
    expect(answer.status).toBe(name === 'preempt' ? 1 : 0);
    expect(answer.warnings).toContainEqual(doubt);
    expect((await answerFor({ overhead: {} })).warnings).not.toContainEqual(doubt);
  },
);

describe('a workload where a pod is expected', () => {
  it.each(['Deployment', 'StatefulSet', 'DaemonSet', 'Job', 'CronJob'])(
    '%s uses its pod template',
    async (kind) => {
      expect(await ask(COMMANDS.qos, [workload(kind)])).toMatchObject({
        pods: [{ name: 'web', memoryRequestBytes: 2 ** 30 }],
      });
      expect(await ask(COMMANDS.preempt, [workload(kind)])).toMatchObject({ outcome: 'not-needed' });
      expect(await ask(COMMANDS.admit, [workload(kind, asking({ memory: '5Gi' }))])).toMatchObject({
        reason: 'OutOfmemory',
      });
    },
  );

  it.each([
    [
      'its replica',
      [
        pod('web-1', {}, { ownerReferences: [{ kind: 'ReplicaSet', name: 'web-5d', controller: true }] }),
        workload('Deployment'),
      ],
      'web-1',
    ],
    [
      'pods of its cluster',
      [pod('db', {}, { uid: 'u1' }), workload('CronJob', undefined, { uid: 'u2' })],
      'db',
    ],
    [
      'its owner',
      [
        workload('Deployment'),
        workload('ReplicaSet', undefined, {
          name: 'web-5d',
          ownerReferences: [{ kind: 'Deployment', name: 'web' }],
        }),
      ],
      'web',
    ],
  ])('is left out beside %s', async (_what, items, name) => {
    expect(await ask(COMMANDS.qos, items)).toMatchObject({
      pods: [{ name }],
      warnings: [expect.stringContaining('left out')],
    });
  });

  it('is refused with the path of a bad field', async () => {
    const { stderr } = await ask(COMMANDS.qos, [workload('CronJob', asking({ memory: 'lots' }))]);
    expect(stderr).toContain('items[0].spec.jobTemplate.spec.template.spec.containers[0]');
  });

  it('has the tolerations of its controller', async () => {
    const cordoned = { ...NODE, spec: { unschedulable: true } };
    expect(await ask(`${COMMANDS.taints} --with-defaults`, [workload('DaemonSet')], cordoned)).toMatchObject({
      pods: [{ schedulable: true }],
    });
    expect(await ask(COMMANDS.preempt, [workload('DaemonSet')], cordoned)).toMatchObject({
      outcome: 'not-needed',
    });
    expect(await ask(COMMANDS.preempt, [workload('Job')], cordoned)).toMatchObject({
      outcome: 'no-candidate',
    });
  });
});

describe('taints', () => {
  it.each([
    ['PodTolerationRestriction', PRESSURE, { cpu: '1' }],
    ['ExtendedResourceToleration', 'example.com/gpu=yes:NoSchedule', { 'example.com/gpu': '1' }],
  ])(
    'suggests the plugin %s where it would help, and applies it on request',
    async (plugin, taint, requests) => {
      const pods = [pod('asks', asking(requests)), pod('plain')];
      expect(await ask(`${COMMANDS.taints} ${taint}`, pods)).toMatchObject({
        pods: [{ schedulable: false }, { schedulable: false }],
        notes: [expect.stringContaining(`${plugin}, off by default, would make default/asks schedulable`)],
      });
      expect(
        await ask(`${COMMANDS.taints} ${taint} --enable-admission-plugins ${plugin}`, pods),
      ).toMatchObject({ pods: [{ schedulable: true }, { schedulable: false }], notes: [] });
    },
  );

  it('warns once of an invalid toleration, and of an unknown key in one', async () => {
    const tolerations = [
      { key: 'a', operator: 'In' },
      { key: 'b', efect: 'NoSchedule' },
    ];
    expect((await ask(COMMANDS.taints, [pod('web', { nodeName: 'n1', tolerations })])).warnings).toEqual([
      expect.stringContaining('did you mean effect?'),
      expect.stringContaining('"In", which matches nothing'),
    ]);
  });

  it('takes several changes as kubectl taint does', async () => {
    const node = { ...NODE, spec: { taints: [{ key: 'old', effect: 'NoSchedule' }] } };
    expect(await ask(`${COMMANDS.taints} a:NoSchedule old- b=1:NoExecute`, [], node)).toMatchObject({
      taints: [{ key: 'a' }, { key: 'b' }],
    });
  });

  it('reports a pod as unschedulable under MemoryPressure, even before the taint has been added', async () => {
    const node = { ...NODE, status: { conditions: [{ type: 'MemoryPressure', status: 'True' }] } };
    expect(await ask(COMMANDS.taints, [pod('web')], node)).toMatchObject({
      taints: [],
      pods: [{ schedulable: false }],
    });
  });

  it('evicts only pods that are on the node, and says that they may run on if it is unreachable', async () => {
    const pods = [pod('nowhere'), pod('here', { nodeName: 'n1' })];
    expect(await ask(`${COMMANDS.taints} node.kubernetes.io/unreachable:NoExecute`, pods)).toMatchObject({
      pods: [
        { onNode: false, schedulable: false, noExecute: 'stay' },
        { onNode: true, noExecute: 'evict-now' },
      ],
      notes: [expect.stringContaining('may keep running'), expect.stringContaining('--with-defaults')],
    });
  });

  it('names the closest toleration and what differs', async () => {
    const tolerations = [
      { key: 'team', value: 'green', effect: 'NoExecute' },
      { key: 'team', value: 'blue' },
    ];
    expect(await ask(`${COMMANDS.taints} team=red:NoSchedule`, [pod('web', { tolerations })])).toMatchObject({
      pods: [{ matches: [{ tolerated: false, toleration: { value: 'blue' }, differs: ['value'] }] }],
    });
  });

  it('rejects an invalid timeAdded', async () => {
    const node = { ...NODE, spec: { taints: [{ key: 'a', effect: 'NoExecute', timeAdded: 'yesterday' }] } };
    expect((await ask(COMMANDS.taints, [], node)).stderr).toContain('"yesterday" is not a time');
  });

  it('says which free devices a pending claim tolerates', async () => {
    const devices = [{ name: 'worn', taints: [{ key: 'worn', effect: 'NoSchedule' }] }, { name: 'taken' }];
    const firstAvailable = [{ name: 'good' }, { name: 'any', tolerations: [{ operator: 'Exists' }] }];
    const results = [{ driver: 'gpu', pool: 'p', device: 'taken' }];
    const answer = await ask('taints --node node.json --snapshot objects.json', [
      { kind: 'ResourceSlice', spec: { driver: 'gpu', pool: { name: 'p' }, devices } },
      { kind: 'ResourceClaim', metadata: { name: 'has' }, status: { allocation: { devices: { results } } } },
      {
        kind: 'ResourceClaim',
        metadata: { name: 'waits' },
        spec: { devices: { requests: [{ name: 'card', firstAvailable }] } },
      },
    ]);
    expect(answer).toMatchObject({
      pendingClaims: [
        { request: 'card/good', tolerated: [], untolerated: [{ device: 'worn' }] },
        { request: 'card/any', tolerated: [{ device: 'worn' }], untolerated: [] },
      ],
    });
  });
});

describe('a manifest that the API would reject', () => {
  const misspelt = { containers: [{ name: 'c', resources: { request: { memory: '64Gi' } } }] };
  const place = /objects\.json:1:\d+: items\[0\]\S+resources\.request: .* did you mean requests\?/;

  it.each([COMMANDS.admit, COMMANDS.preempt, `${COMMANDS.preempt} --kubelet n1`])(
    'exits 65: %s',
    async (line) => {
      for (const object of [pod('web', misspelt), workload('CronJob', misspelt)]) {
        const { status, stderr } = await ask(line, [object]);
        expect([status, stderr]).toEqual([65, expect.stringMatching(place)]);
      }
    },
  );

  it.each([COMMANDS.qos, COMMANDS.taints, COMMANDS.qos.replace('qos', 'plan')])(
    'gets a warning: %s',
    async (line) => {
      const { status, warnings } = await ask(line, [pod('web', misspelt)]);
      expect([status, warnings]).toEqual([0, expect.arrayContaining([expect.stringMatching(place)])]);
    },
  );

  it('gets only a warning, and reserves no resources, if another pod is the preemptor', async () => {
    const other = pod('other', { ...asking({ memory: '4Gi' }), priority: 9, nodeSelectors: {} });
    expect(await ask(COMMANDS.preempt, [other, pod('web', asking({ memory: '1Gi' }))])).toMatchObject({
      outcome: 'not-needed',
      warnings: [expect.stringContaining('did you mean nodeSelector?')],
    });
  });

  it.each([
    [
      'items[0].spec.priority: the API would reject Pod web: it states the priority 5',
      pod('web', { priority: 5 }),
      {},
    ],
    ['did you mean globalDefault?', pod('web'), { globaldefault: true }],
  ])('is refused if the input has a PriorityClass: %s', async (reason, object, more) => {
    const { status, stderr } = await ask(COMMANDS.preempt, [object, { ...priorityClass('a', 1), ...more }]);
    expect([status, stderr]).toEqual([65, expect.stringContaining(reason)]);
  });
});

it.each([
  pod('', {}, { generateName: 'web-' }),
  workload('Job', undefined, { name: null, generateName: 'web-' }),
])('takes a $kind with a generateName', async (object) => {
  expect(await ask(COMMANDS.admit, [object])).toMatchObject({ admit: true, name: 'web-' });
  expect(await ask(COMMANDS.preempt, [object])).toMatchObject({ outcome: 'not-needed' });
  expect(await ask(`${COMMANDS.preempt}-`, [object])).toMatchObject({ outcome: 'not-needed' });
});

it('warns about a memory capacity without a unit', async () => {
  const { warnings } = await ask('plan --offline --memory-capacity 16 --pods objects.json', [pod('web')]);
  expect(warnings).toContainEqual(expect.stringContaining('did you mean 16Gi?'));
});

it.each([
  ['unreachable:NoExecute', pod('web', { nodeName: 'n1' }), true],
  ['unreachable:NoExecute', pod('web'), true],
  ['disk-pressure:NoSchedule', workload('DaemonSet'), true],
  ['disk-pressure:NoSchedule', workload('Deployment'), false],
])(
  'taints names --with-defaults where that would change the answer: %s, case %#',
  async (taint, object, isNamed) => {
    const names = async (option: string) =>
      JSON.stringify(
        await ask(`${COMMANDS.taints} --add node.kubernetes.io/${taint}${option}`, [object]),
      ).includes('add --with-defaults');
    expect([await names(''), await names(' --with-defaults')]).toEqual([isNamed, false]);
  },
);

describe('a name without a namespace in preempt', () => {
  const PREEMPT = 'preempt --snapshot node.json objects.json';
  const group = {
    apiVersion: 'scheduling.k8s.io/v1alpha2',
    kind: 'PodGroup',
    metadata: { name: 'web' },
    spec: { schedulingPolicy: { gang: { minCount: 1 } } },
  };

  it.each([
    [['shop'], 0, ''],
    [['shop', 'default'], 0, ''],
    [['shop', 'bank'], 65, 'choose one of bank/web'],
  ])('is looked up among pods in the namespaces %j', async (namespaces, status, error) => {
    const answer = await ask(
      `${PREEMPT} --pod web`,
      namespaces.map((namespace) => pod('web', {}, { namespace })),
    );
    expect([answer.status, answer.stderr]).toEqual([status, expect.stringContaining(error)]);
  });

  it.each([
    ['--pod', [pod('web')]],
    ['--pod', [workload('Deployment')]],
    ['--group', [group, pod('a', { schedulingGroup: { podGroupName: 'web' } })]],
  ])('is found in the namespace default: %s, case %#', async (option, items) => {
    expect(await ask(`${PREEMPT} ${option} web`, items)).toMatchObject({ status: 0, outcome: 'not-needed' });
  });
});
