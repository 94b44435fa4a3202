import { describe, expect, it, onTestFinished } from 'vitest';
import { stringify } from 'yaml';
import { TempFolder } from '#test/fakes/files/temp-folder.ts';
import { run } from '#test/fakes/program/run-command.ts';

const DROP_INS = '/etc/nodeqos/nodeqos.yaml.d';
const HEAD = 'apiVersion: nodeqos.dev/v1alpha1\nkind: NodeQosConfiguration\n';
const VALID = { 'a.yaml': 'memoryQos: {reservationPolicy: Soft, protection: safe}' };

function configMap(data: object, name = 'settings', namespace = 'tools') {
  return { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name, namespace }, data };
}

function daemonSet(
  container: object = {},
  volume: object = { configMap: { name: 'settings' } },
  name = 'agent',
  pod: object = {},
) {
  const resources = { requests: { cpu: '200m' } };
  const volumeMounts = [{ name: 'own', mountPath: DROP_INS }];
  const containers = [
    { name: 'logs', image: 'example.com/shipper', args: ['--tail'] },
    {
      name: 'main',
      image: 'example.com:5000/nodeqos:1',
      args: ['run'],
      volumeMounts,
      resources,
      ...container,
    },
  ];
  const spec = { template: { spec: { containers, volumes: [{ name: 'own', ...volume }], ...pod } } };
  return { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { name, namespace: 'tools' }, spec };
}

function checkText(text: string, ...options: string[]) {
  const folder = new TempFolder();
  onTestFinished(() => {
    folder.remove();
  });
  return run('check', folder.write('all.yaml', text), ...options);
}

const yamlOf = (objects: readonly object[]): string => objects.map((one) => stringify(one)).join('---\n');

async function reportOn(...objects: readonly object[]) {
  const { status, stdout, warnings } = await checkText(yamlOf(objects), '-o', 'json');
  expect(warnings).toEqual([]);
  return { status, ...JSON.parse(stdout) };
}

const requiring = (...nodeSelectorTerms: object[]) => ({
  affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
});
const term = (...rules: [string, string, ...string[]][]) => ({
  matchExpressions: rules.map(([key, operator, ...values]) => ({ key, operator, values })),
});

describe('check on manifests', () => {
  it('reports each DaemonSet separately, and names the ConfigMap, key and line of a mistake', async () => {
    const { status, stdout } = await checkText(
      yamlOf([
        daemonSet({}, undefined, 'agent', { nodeSelector: { pool: 'a' } }),
        daemonSet({}, { configMap: { name: 'other' } }, 'pool', { nodeSelector: { pool: 'b' } }),
        configMap(VALID),
        configMap({ 'b.yaml': 'mode: enforce\nloop: {interval: soon}' }, 'other'),
      ]),
    );
    expect(status).toBe(1);
    expect(stdout).toMatch(/^DaemonSet tools\/agent \(dry-run\):\nNodes: .*pool=a\nMode: dry-run/);
    expect(stdout).toMatch(
      /DaemonSet tools\/pool:\nNodes: .*pool=b\nerror: ConfigMap tools\/other, key b.yaml:2:\d+: loop.interval: /,
    );
    expect(stdout).toMatch(/The manifests are not valid.\n$/);
  });

  it('merges drop-ins by name, and lets the options win, with their variables expanded', async () => {
    const env = [
      { name: 'NODE', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
      { name: 'DIGIT', valueFrom: { configMapKeyRef: { name: 'values', key: 'digit' } } },
      { name: 'FACTOR', value: '0.$(DIGIT)' },
    ];
    const args = ['run', '--enforce', '--node-name=$(NODE)', '--throttling-factor=$(FACTOR)'];
    const data = { 'z.yaml': 'memoryQos: {reservationPolicy: None, throttlingFactor: 0.9}', ...VALID };
    const report = await reportOn(
      daemonSet({ args, env }),
      configMap(data),
      configMap({ digit: '6' }, 'values'),
    );
    expect(report).toMatchObject({ status: 0, valid: true, errors: [] });
    expect(report.daemonSets).toMatchObject([
      {
        name: 'agent',
        mode: 'enforce',
        effective: { memoryThrottlingFactor: 0.6, memoryReservationPolicy: 'None' },
      },
    ]);
  });

  it.each([
    [
      'a subPath',
      { volumeMounts: [{ name: 'own', mountPath: '/etc/nodeqos/nodeqos.yaml', subPath: 'main' }] },
      undefined,
    ],
    [
      'items and --config',
      { args: ['run', '--config', '/conf/own.yaml'], volumeMounts: [{ name: 'own', mountPath: '/conf/' }] },
      { configMap: { name: 'settings', items: [{ key: 'main', path: 'own.yaml' }] } },
    ],
    [
      'a projected volume and a command',
      { image: 'mirror', command: ['node', '/opt/nodeqos.mjs'] },
      {
        projected: {
          sources: [{ configMap: { name: 'settings', items: [{ key: 'main', path: 'x.yaml' }] } }],
        },
      },
    ],
  ])('finds the settings through %s', async (_, container, volume) => {
    const report = await reportOn(
      daemonSet(container, volume),
      configMap({ main: `${HEAD}mode: enforce\n${VALID['a.yaml']}` }),
    );
    expect(report).toMatchObject({ status: 0, warnings: [], daemonSets: [{ mode: 'enforce' }] });
  });

  it.each([
    [{ args: ['run', '--enforec'] }, undefined, 'args', 'did you mean --enforce'],
    [{ args: ['run', '--interval=often'] }, undefined, 'args', '--interval often'],
    [{ args: ['status'] }, undefined, 'args', 'do not start the agent'],
    [{ args: ['run', '--node-name=$(NODE)'] }, undefined, 'args', '$(NODE) is not defined'],
    [{ args: ['run', '--config=/conf.yaml'] }, undefined, 'args', 'no volume has that file'],
    [{ env: [{ name: 'NODEQOS_STATS', value: 'kubelt' }] }, undefined, 'args', 'kubelt'],
    [{}, { configMap: { name: 'setings' } }, 'volumeMounts', 'needs ConfigMap setings'],
    [
      {},
      { configMap: { name: 'settings', items: [{ key: 'b', path: 'b.yaml' }] } },
      'volumeMounts',
      'the key b',
    ],
  ])('rejects the container %j with the volume %j', async (container, volume, field, message) => {
    const { status, errors } = await reportOn(daemonSet(container, volume), configMap(VALID));
    const place = {
      file: expect.stringMatching(/all.yaml$/),
      line: expect.any(Number),
      path: `DaemonSet tools/agent, ${field}`,
    };
    expect({ status, errors }).toMatchObject({
      status: 1,
      errors: [{ ...place, message: expect.stringContaining(message) }],
    });
  });

  it('does not take a ConfigMap from another namespace', async () => {
    const { errors } = await reportOn(daemonSet(), configMap(VALID, 'settings', 'elsewhere'));
    expect(errors).toMatchObject([{ message: expect.stringContaining('needs ConfigMap settings') }]);
  });

  it.each([
    [{}, { hostPath: { path: '/etc/nodeqos' } }, VALID, 'not in a ConfigMap'],
    [{ command: ['sh', '-c', 'exec nodeqos run'] }, undefined, VALID, 'another program starts it'],
    [{}, undefined, { 'a.yml': 'mode: enforce' }, 'has to end in .yaml'],
  ])(
    'warns about what it could not check in the container %j with the volume %j and the ConfigMap data %j',
    async (container, volume, data, message) => {
      const report = await reportOn(daemonSet(container, volume), configMap(data));
      expect(report).toMatchObject({ status: 0, warnings: [{ message: expect.stringContaining(message) }] });
    },
  );

  it("does not look for the pod's files on this machine", async () => {
    const data = {
      'a.yaml': 'api: {kubeconfig: /mounted/kubeconfig}\npods: {source: "file:/mounted/pods.yaml"}',
    };
    expect(await reportOn(daemonSet(), configMap(data))).toMatchObject({ status: 0, warnings: [] });
  });

  it.each([
    ['KUBERNETES_SERVICE_HOST', false, true],
    ['KUBERNETES_PORT_443_TCP_ADDR', false, true],
    ['STATS_PROXY_SERVICE_HOST', undefined, true],
    ['STATS_PROXY_SERVICE_HOST', false, false],
    ['KUBERNETES_HOST', undefined, false],
  ])(
    'with $(%s) and enableServiceLinks: %s, accepts the arguments: %s',
    async (name, enableServiceLinks, valid) => {
      const env = [{ name: 'PORT', value: '$(KUBERNETES_SERVICE_PORT_HTTPS)' }];
      const agent = daemonSet({ args: ['run', `--stats=kubelet:https://$(${name}):$(PORT)`], env });
      Object.assign(agent.spec.template.spec, { enableServiceLinks });
      expect(await reportOn(agent, configMap(VALID))).toMatchObject({ valid });
    },
  );

  describe('with YAML that kubectl accepts and our parser does not', () => {
    const ODD = 'extra:\n  list: [one,\n  two]\n';
    const odd = (object: object): string => `---\n${stringify(object)}${ODD}---\n`;
    const shipper = daemonSet(
      { image: 'example.com/shipper', volumeMounts: [] },
      undefined,
      'nodeqos-shipper',
    );

    it.each([
      ['a Deployment', { kind: 'Deployment', metadata: { name: 'settings', namespace: 'nodeqos' } }],
      ["another program's DaemonSet", shipper],
      ["another program's ConfigMap", configMap({}, 'settings-of-others')],
    ])("skips %s, and still reports the agent's mistake at the right line", async (_, object) => {
      const text = odd(object) + yamlOf([daemonSet({ args: ['run', '--enforec'] }), configMap(VALID)]);
      const line = text.split('\n').findIndex((one) => one.includes('--enforec')) - 1;
      const { errors } = JSON.parse((await checkText(text, '-o', 'json')).stdout);
      expect(errors).toMatchObject([{ line, message: expect.stringContaining('did you mean --enforce') }]);
    });

    it.each([
      [
        "the agent's DaemonSet",
        odd(daemonSet({}, undefined, 'pool')) + yamlOf([daemonSet(), configMap(VALID)]),
      ],
      [
        "the agent's optional ConfigMap",
        odd(configMap(VALID)) + yamlOf([daemonSet({}, { configMap: { name: 'settings', optional: true } })]),
      ],
    ])('fails if that YAML is in %s', async (_, text) => {
      expect(await checkText(text)).toMatchObject({
        status: 1,
        stdout: expect.stringContaining('is not YAML'),
      });
    });
  });

  it.each([' : ', '\t:\n'])('recognises a stream of JSON objects with %j after each key', async (colon) => {
    const text = [configMap(VALID), daemonSet()].map((one) =>
      JSON.stringify(one).replaceAll('":', `"${colon}`),
    );
    const { status, stdout } = await checkText(text.join('\n'));
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^DaemonSet tools\/agent/)]);
  });

  it('reads a List in JSON', async () => {
    const list = {
      apiVersion: 'v1',
      kind: 'List',
      items: [configMap({ 'a.yaml': 'mode: on' }), daemonSet()],
    };
    expect((await checkText(JSON.stringify(list))).stdout).toMatch(
      /error: ConfigMap tools\/settings, key a.yaml:1:1: mode/,
    );
  });

  it.each([
    ['no agent', yamlOf([daemonSet({ image: 'other' })]), 'none of its DaemonSets'],
    ['a later document that is not YAML', `${yamlOf([daemonSet()])}---\ndata: [`, 'all.yaml:'],
    ['nothing, as after a failed render', '', 'empty'],
  ])('fails on an input with %s', async (_, text, message) => {
    expect(await checkText(text)).toMatchObject({ status: 1, stdout: expect.stringContaining(message) });
  });
});

describe('check on two DaemonSets', () => {
  const reportOnBoth = (one: object, other: object, name = 'other') =>
    reportOn(daemonSet({}, undefined, 'one', one), daemonSet({}, undefined, name, other), configMap(VALID));
  const inPool = (operator: string, ...values: string[]) => requiring(term(['pool', operator, ...values]));

  it.each([
    [{}, {}, ''],
    [{ nodeSelector: { 'kubernetes.io/os': 'linux' } }, { tolerations: [{ operator: 'Exists' }] }, ''],
    [inPool('NotIn', 'a'), inPool('NotIn', 'b'), ''],
    [{ nodeSelector: { pool: 'a' } }, {}, 'pool=a'],
    [{ nodeSelector: { pool: 'a' } }, { nodeSelector: { disk: 'ssd' } }, 'disk=ssd,pool=a'],
    [inPool('In', 'a', 'b'), inPool('In', 'b', 'c'), 'pool=b'],
    [inPool('In', 'a', 'b'), inPool('NotIn', 'a'), 'pool=b'],
    [inPool('Exists'), inPool('NotIn', 'other'), 'pool=other-value'],
    [inPool('Gt', '4'), requiring(term(['pool', 'Lt', '8'], ['pool', 'NotIn', '5', '7'])), 'pool=6'],
    [
      requiring(term(['pool', 'In', 'a']), term(['gpu', 'In', 'large'])),
      inPool('In', 'b'),
      'pool=b,gpu=large',
    ],
  ])('refuses %j beside %j, and names a node that both select: "%s"', async (one, other, labels) => {
    const example = labels === '' ? '' : `, such as one labelled ${labels}`;
    expect(await reportOnBoth(one, other)).toMatchObject({
      status: 1,
      errors: [
        {
          path: 'DaemonSet tools/other',
          line: expect.any(Number),
          message: expect.stringContaining(`same node as DaemonSet tools/one${example}, but`),
        },
      ],
    });
  });

  it.each([
    [{ nodeSelector: { pool: 'a' } }, { nodeSelector: { pool: 'b' } }],
    [{ nodeSelector: { pool: 'a' } }, inPool('NotIn', 'a')],
    [inPool('In', 'a', 'b'), inPool('NotIn', 'b', 'a', 'c')],
    [inPool('Exists'), inPool('DoesNotExist')],
    [inPool('Gt', '4'), inPool('Lt', '5')],
    [requiring(term(['pool', 'In', 'a']), term(['pool', 'In', 'b'])), inPool('In', 'c')],
    ['worker-1', 'worker-2'].map((name) =>
      requiring({ matchFields: [{ key: 'metadata.name', operator: 'In', values: [name] }] }),
    ),
  ])('accepts %j beside %j', async (one, other) => {
    expect(await reportOnBoth(one, other)).toMatchObject({ status: 0, errors: [] });
  });

  it('refuses two of the same name, even on different nodes', async () => {
    expect(await reportOnBoth(inPool('In', 'a'), inPool('In', 'b'), 'one')).toMatchObject({
      status: 1,
      errors: [{ message: expect.stringContaining('it is defined twice') }],
    });
  });
});

describe('the summary of a DaemonSet', () => {
  const ENFORCING = { ...VALID, 'mode.yaml': 'mode: enforce' };
  const textOf = async (pod: object, ...options: string[]) =>
    (await checkText(yamlOf([daemonSet({}, undefined, 'agent', pod), configMap(ENFORCING)]), ...options))
      .stdout;

  it.each([
    [{ nodeSelector: { 'kubernetes.io/os': 'linux' } }, 'all, whatever their labels'],
    [requiring(term(['eks.amazonaws.com/compute-type', 'NotIn', 'fargate'])), 'all, whatever their labels'],
    [requiring(term(['pool', 'In', 'db', 'cache'])), 'those that match pool in (db,cache)'],
    [requiring(term(['pool', 'NotIn', 'db']), {}), 'those that match pool notin (db)'],
    [
      {
        nodeSelector: { disk: 'ssd' },
        ...requiring(term(['gpu', 'Exists'], ['spot', 'DoesNotExist']), term(['cores', 'Gt', '8'])),
      },
      'those that match disk=ssd,gpu,!spot or disk=ssd,cores>8',
    ],
    [
      requiring({ matchFields: [{ key: 'metadata.name', operator: 'In', values: ['worker-1'] }] }),
      'those that match metadata.name in (worker-1)',
    ],
  ])('names the nodes of a pod with %j', async (pod, nodes) => {
    expect(await textOf(pod)).toContain(`\nNodes: ${nodes}\n`);
  });

  it('names a reset, but no other init container', async () => {
    const init = (image: string, ...args: string[]) => ({ initContainers: [{ name: 'first', image, args }] });
    expect(await textOf(init('example.com/nodeqos:1', 'reset'))).toContain('\nReset: each pod restores');
    expect(await textOf(init('example.com/nodeqos:1', 'check'))).not.toContain('Reset');
    expect(await textOf(init('example.com/db:1', 'reset'))).not.toContain('Reset');
  });

  it('lists the defaults only with --all', async () => {
    expect(await textOf({})).not.toContain('SIGNAL');
    expect(await textOf({}, '--all')).toMatch(/\nSIGNAL .*\nSETTING .*The manifests are valid/s);
  });

  const warningsOn = async (resources: object, data: object = ENFORCING, pod: object = {}) => {
    const report = await reportOn(daemonSet({ resources }, undefined, 'agent', pod), configMap(data));
    expect(report.status).toBe(0);
    return report.warnings.map(({ message }) => message);
  };

  it.each([
    [{ requests: { cpu: '199m' } }, /requests only 199m of CPU.*; request 200m \(/],
    [{ requests: { cpu: 0.05 } }, /requests only 0.05 of CPU/],
    [{ requests: { memory: '128Mi' } }, /requests no CPU/],
    [{ requests: { cpu: '10m' }, limits: { cpu: '20m' } }, /is limited to 20m of CPU.*and remove the limit/],
  ])('warns about an enforcing agent with the resources %j', async (resources, message) => {
    expect(await warningsOn(resources)).toEqual([expect.stringMatching(message)]);
  });

  it('does not warn about an agent that has enough CPU, or that keeps no memory free', async () => {
    const little = { requests: { cpu: '50m' } };
    expect(await warningsOn({ limits: { cpu: 1 } })).toEqual([]);
    expect(await warningsOn({}, ENFORCING, { resources: { requests: { cpu: '0.5' } } })).toEqual([]);
    expect(await warningsOn(little, VALID)).toEqual([]);
    expect(await warningsOn(little, { ...ENFORCING, 'z.yaml': 'memoryQos: {keepFree: 0}' })).toEqual([]);
  });
});
