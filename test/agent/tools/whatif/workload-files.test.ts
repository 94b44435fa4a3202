// Which objects count in files such as the output of `helm template` or a support bundle.
import { afterAll, describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { uuidOf } from '#agent/observe/pods/fake-identities.ts';
import {
  documents,
  listOf,
  nodeManifest,
  ownedBy,
  podManifest,
  podSpec,
  typedListOf,
  workloadManifest,
} from '#test/fakes/cluster/manifests.ts';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const place = new TempFolder();
afterAll(() => {
  place.remove();
});

const OFFLINE = '--offline --memory-capacity 4Gi --pods @input.yaml';
const QOS = `qos ${OFFLINE} -o json`;
const ADMIT = 'admit --node @cluster.yaml --pods @none.yaml --pod @input.yaml -o json';
const PREEMPT = 'preempt --snapshot @cluster.yaml --pod @input.yaml -o json';
const BY_NAME = 'preempt -o json --snapshot @cluster.yaml @input.yaml --pod';

async function ask(
  line: string,
  input: string | readonly object[],
  cluster: readonly object[] = [nodeManifest('a')],
) {
  place.write('input.yaml', typeof input === 'string' ? input : documents(...input));
  place.write('cluster.yaml', documents(...cluster));
  place.write('none.yaml', documents(listOf()));
  const result = await run(
    ...line.split(' ').map((word) => (word.startsWith('@') ? place.path(word.slice(1)) : word)),
  );
  const answer = (result.stdout.startsWith('{') ? JSON.parse(result.stdout) : {}) as object;
  return { ...answer, ...result, said: [...result.warnings, result.stderr].join('\n').trim() };
}

const containing = (text: string): unknown => expect.stringContaining(text);
const requesting = (memory: string, more: object = {}) => podSpec({ requests: { memory } }, more);
const WEB = workloadManifest('Deployment', 'web', requesting('8Gi'));
const TEST_POD = podManifest('web-test', podSpec(), { annotations: { 'helm.sh/hook': 'test' } });

describe('a workload beside a pod', () => {
  it.each([
    ["the chart's test pod", TEST_POD],
    ['the pod of a Job with its name', podManifest('web-x', podSpec(), ownedBy('Job', 'web'))],
    ["another Deployment's pod", podManifest('web-ui-5d-x', podSpec(), ownedBy('ReplicaSet', 'web-ui-5d'))],
  ])('counts as a second pod beside %s, and admit asks which one is meant', async (_what, pod) => {
    expect(await ask(QOS, [WEB, pod])).toMatchObject({ pods: [{ name: 'web' }, {}], said: '' });
    expect(await ask(ADMIT, [WEB, pod])).toMatchObject({
      status: 65,
      said: containing('(Deployment shop/web, Pod shop/web-'),
    });
  });

  it.each([
    ['Deployment', 'web-5d-x', ownedBy('ReplicaSet', 'web-5d')],
    ['Deployment', 'web-5d-x', { labels: { 'pod-template-hash': '5d' } }],
    ['CronJob', 'web-29000000-x', ownedBy('Job', 'web-29000000')],
    ['DaemonSet', 'web-x', ownedBy('DaemonSet', 'web')],
    [
      'StatefulSet',
      'web-0',
      { labels: { 'app.kubernetes.io/instance': 'store', 'controller-revision-hash': '5d' } },
    ],
  ])('a %s is left out, with a warning, beside its replica %s', async (kind, name, metadata) => {
    const input = [workloadManifest(kind, 'web'), podManifest(name, podSpec(), metadata)];
    expect(await ask(QOS, input)).toMatchObject({ pods: [{ name }], said: containing(`${kind} shop/web`) });
    expect(await ask(ADMIT, input)).toMatchObject({ status: 0, name });
  });

  it.each([QOS, ADMIT, PREEMPT])('is named in a warning if its kind is unknown: %s', async (line) => {
    const { said } = await ask(line, [{ ...WEB, apiVersion: 'example.com/v1', kind: 'Canary' }, TEST_POD]);
    expect(said).toContain('(Canary shop/web)');
  });
});

describe('objects with the same name', () => {
  const both = [workloadManifest('DaemonSet', 'web', requesting('1Gi')), WEB];

  it('are separate pods, and the made-up UIDs of others stay the same', async () => {
    const input = [...both, workloadManifest('Job', 'import')];
    expect(await ask('fake-tree --dir @node --pods @input.yaml', input)).toMatchObject({ status: 0 });
    const { stdout } = await ask('rank --root @node --pods @input.yaml -o json', input.toReversed());
    for (const name of ['import', 'web.daemonset', 'web.deployment'])
      expect(stdout).toContain(uuidOf(`shop/${name}`));
    const plan = await ask(`plan ${OFFLINE} --profile protect`, both);
    expect(plan.stdout).toMatch(/shop\/web\.daemonset.*shop\/web\.deployment/s);
  });

  it.each([WEB, TEST_POD])('get a warning that they may be copies if both are a $kind', async (object) => {
    expect(await ask('fake-tree --dir @node --pods @input.yaml', [object, object])).toMatchObject({
      status: 0,
      said: containing('if one is a copy of another'),
    });
  });

  it('make preempt ask which one is meant, and offer qualified names that work', async () => {
    expect((await ask(`${PREEMPT} --kubelet n1`, both)).said).toContain(
      'shop/web.daemonset, shop/web.deployment,',
    );
    expect(await ask(`${BY_NAME} shop/web`, both)).toMatchObject({
      status: 65,
      said: containing('--pod shop/web.daemonset or --pod shop/web.deployment'),
    });
    expect(await ask(`${BY_NAME} shop/web.daemonset`, both)).toMatchObject({ outcome: 'not-needed' });
    expect(await ask(`${BY_NAME} shop/web.deployment`, both)).toMatchObject({ outcome: 'no-candidate' });
    expect((await ask(`${BY_NAME} shop/web`, [WEB, podManifest('web')])).said).toContain(
      'use --pod shop/web.deployment',
    );
  });

  it('in the snapshot do not replace the manifest given to preempt', async () => {
    const cluster = [nodeManifest('a'), podManifest('web'), workloadManifest('Deployment', 'web')];
    expect(await ask(PREEMPT, [WEB], cluster)).toMatchObject({ outcome: 'no-candidate' });
  });
});

describe('preempt for a DaemonSet', () => {
  const nodes = ['a', 'b', 'c'].map((name) => nodeManifest(name));
  const logs = (more: object = {}) => [workloadManifest('DaemonSet', 'logs', requesting('3Gi', more))];
  const filling = (nodeName: string, priority: number, metadata: object = {}) =>
    podManifest(`on-${nodeName}`, requesting('3Gi', { nodeName, priority }), metadata);
  const own = ownedBy('DaemonSet', 'logs');

  it.each([PREEMPT, `${BY_NAME} shop/logs`])('preempts on each full node: %s', async (line) => {
    expect(await ask(line, logs(), [...nodes, filling('a', -1), filling('b', -1)])).toMatchObject({
      outcome: 'planned',
      reason: containing('needs a new pod on 3 nodes, and preempts on a, b'),
      victims: [{ name: 'on-b' }],
      queue: [{ victims: ['shop/on-a'] }],
      said: '',
    });
  });

  it('reports the node on which it stays pending, with advice for that node', async () => {
    expect(await ask(PREEMPT, logs(), [...nodes, filling('a', 5), filling('c', -1)])).toMatchObject({
      status: 1,
      reason: containing('stays pending on a and preempts on c'),
      advice: [
        { kind: 'priority', node: 'a' },
        { kind: 'request', node: 'a' },
      ],
    });
  });

  it('skips nodes that are not eligible or already run its pod', async () => {
    const tainted = nodeManifest('d', { taints: [{ key: 'gpu', effect: 'NoSchedule' }] });
    expect(
      await ask(PREEMPT, logs(), [...nodes, tainted, filling('d', 5), filling('a', 0, own)]),
    ).toMatchObject({ outcome: 'not-needed', reason: containing('on 2 nodes') });
    expect(await ask(PREEMPT, logs(), [tainted])).toMatchObject({
      status: 1,
      advice: [{ kind: 'toleration' }],
    });
  });

  it('replaces its pods if every node has one', async () => {
    expect(await ask(PREEMPT, logs(), [nodeManifest('a'), filling('a', 0, own)])).toMatchObject({
      outcome: 'not-needed',
      reason: containing('replaces its pod'),
    });
  });

  it('leaves pods pending if their anti-affinity excludes each other', async () => {
    const podAntiAffinity = {
      requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'zone', labelSelector: {} }],
    };
    expect(await ask(PREEMPT, logs({ affinity: { podAntiAffinity } }), nodes)).toMatchObject({
      reason: containing('stays pending on b, c'),
    });
  });

  it.each([
    ['DaemonSet', ['priority', 'request']],
    ['Job', ['constraint', 'priority', 'request']],
  ])("for a %s's pod that is pinned to a node, gives the advice %j", async (owner, kinds) => {
    const nodeSelectorTerms = [{ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['a'] }] }];
    const affinity = {
      nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } },
    };
    const pending = podManifest('logs-x', requesting('3Gi', { affinity }), ownedBy(owner, 'logs'));
    expect(await ask(PREEMPT, [pending], [...nodes, filling('a', 0)])).toMatchObject({
      advice: kinds.map((kind) => ({ kind })),
    });
  });
});

const PULLED = `Pulled: example.com/web:2.0\nDigest: sha256:${'0f'.repeat(32)}\n`;
const MERGED = stringify(WEB).replace('memory: 8Gi', '{<<: {memory: 1Gi}, memory: 8Gi}');

it.each([
  ["after Helm's pull report", PULLED.replace('\n', ' # pinned\n') + documents(WEB)],
  [
    'between two pull reports, saved on Windows',
    `\ufeff${PULLED}${stringify(WEB)}${PULLED}`.replaceAll('\n', '\r\n'),
  ],
  ['in a typed list', documents(typedListOf(WEB), { kind: 'JobList', items: null })],
  ['in a list of lists', documents(listOf(listOf(), typedListOf(WEB)))],
  ['with a key that overrides a merge', MERGED],
])('every command reads a workload %s', async (_how, text) => {
  const cluster = [listOf(typedListOf(nodeManifest('a')))];
  expect(await ask(QOS, text)).toMatchObject({ pods: [{ memoryRequestBytes: 2 ** 33 }], said: '' });
  expect(await ask(ADMIT, text, cluster)).toMatchObject({ reason: 'OutOfmemory' });
  expect(await ask(PREEMPT, text, cluster)).toMatchObject({ outcome: 'no-candidate', said: '' });
});

it('still warns of a key that is written twice after a merge', async () => {
  const { warnings } = await ask(QOS, MERGED.replace('8Gi', '8Gi, memory: 2Gi'));
  expect(warnings).toEqual([containing('defined twice')]);
});

describe('a LimitRange in the input', () => {
  const amounts = { cpu: '1', memory: '1Gi' };
  const range = (item: object, namespace = 'shop') => ({
    kind: 'LimitRange',
    metadata: { name: 'usual', namespace },
    spec: { limits: [{ type: 'Container', ...item }] },
  });

  it.each([
    [QOS, { default: amounts }, 'Guaranteed'],
    [QOS, { default: amounts, defaultRequest: { cpu: '100m' } }, 'Burstable'],
    [ADMIT, { max: amounts }, 'Guaranteed'],
    [PREEMPT, { min: amounts }, 'Burstable'],
  ])('gets a warning that it was not applied: %s with %j', async (line, item, qosClass) => {
    expect((await ask(line, [workloadManifest('Job', 'web'), range(item)])).said).toContain(
      `LimitRange shop/usual was not applied, and would make shop/web ${qosClass} instead of BestEffort`,
    );
  });

  it('is named in a warning if it would raise a request without changing the QoS class', async () => {
    const pod = podManifest('db', podSpec({ requests: { cpu: '1' } }));
    const { said } = await ask(ADMIT, [pod, range({ defaultRequest: { memory: '5Gi' } })]);
    expect(said).toContain('was not applied, and would make shop/db request more memory;');
  });

  it.each([
    ['is in another namespace', TEST_POD, range({ default: amounts }, 'lab')],
    ['is malformed', TEST_POD, range({ default: 'much' })],
    ['changes no class', podManifest('db', podSpec({ limits: amounts })), range({ default: amounts })],
    ['came after the pod', { ...TEST_POD, status: { phase: 'Running' } }, range({ default: amounts })],
  ])('is only listed as left out if it %s', async (_why, ...input) => {
    expect(await ask(QOS, input)).toMatchObject({
      status: 0,
      warnings: [containing('left out (LimitRange)')],
    });
  });
});

it('fake-tree says that it makes one pod of several replicas', async () => {
  const input = [workloadManifest('Deployment', 'web', podSpec(), { replicas: 2 })];
  expect((await ask('fake-tree --dir @node --pods @input.yaml', input)).warnings).toEqual([
    containing('one pod, however many replicas it has (Deployment shop/web has 2)'),
  ]);
});
