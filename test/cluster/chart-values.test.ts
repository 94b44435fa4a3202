// The values that no overlay has.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { PLATFORMS } from '#config/kubelet/platforms.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { beside } from '../e2e/support/agent-on-node.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { RunningNodeqos } from '../fakes/program/running-nodeqos.ts';
import type { DaemonSetObject } from '../package/support/daemonset.ts';
import type { RenderedObject } from '../package/support/kubectl.ts';
import { CHART, helm, lacksHelm } from './helm.ts';

const POOLS = 'profile=protect,enforceOn.label=example.com/pool,enforceOn.values={batch,web}';
const NAME = 'app.kubernetes.io/name';
const NO_FARGATE = { key: 'eks.amazonaws.com/compute-type', operator: 'NotIn', values: ['fargate'] };

async function rendered(values: string, ...options: string[]) {
  const text = await helm(tmpdir(), 'template', 'nodeqos', CHART, '--set', values, ...options);
  const objects = parseAllDocuments(text).flatMap((one) => (one.toJS() as RenderedObject | null) ?? []);
  const all = (kind: string) => objects.filter((object) => object.kind === kind);
  const daemonSets = all('DaemonSet') as unknown as DaemonSetObject[];
  return { text, objects, all, pods: daemonSets.map(({ spec }) => spec.template.spec) };
}

async function kubeletPaths(values: string, version = 'v1.34.3') {
  const { pods } = await rendered(values, '--kube-version', version);
  const pathOf = (name: string) => pods[0]?.volumes.find((volume) => volume.name === name)?.hostPath?.path;
  return { file: pathOf('kubelet-configuration'), dropInDir: pathOf('kubelet-drop-ins') };
}

describe.skipIf(lacksHelm())('the Helm chart', () => {
  it.each(Object.entries({ ...PLATFORMS, other: {} }))(
    'mounts the kubelet paths that the agent expects on the platform %s',
    async (name, paths) => {
      expect(await kubeletPaths(`platform=${name}`)).toEqual(paths);
    },
  );

  it.each([
    ['v1.34.1-eks-113cf36', '', PLATFORMS.eks],
    ['v1.34.1-gke.1829001', '', PLATFORMS.gke],
    ['v1.34.1+k3s1', '', PLATFORMS.k3s],
    ['v1.34.1+rke2r1', '', PLATFORMS.rke2],
    ['v1.34.1', '', PLATFORMS.kubeadm],
    ['v1.34.1-eks-113cf36', 'platform=kubeadm', PLATFORMS.kubeadm],
    // As after --reuse-values from 0.2.0.
    ['v1.34.1-eks-113cf36', `kubeletConfig=${PLATFORMS.kubeadm.file}`, PLATFORMS.kubeadm],
    ['v1.34.1', `kubeletConfig=${PLATFORMS.kubeadm.file},platform=eks`, PLATFORMS.eks],
    ['v1.34.1', 'kubeletConfig=/a.yaml,kubeletConfigDir=/a.d', { file: '/a.yaml', dropInDir: '/a.d' }],
  ])('on %s with "%s" mounts %j', async (version, values, paths) => {
    expect(await kubeletPaths(values, version)).toEqual(paths);
  });

  it('divides the nodes between two DaemonSets, within each alternative of the affinity', async () => {
    const zone = (name: string) => ({ key: 'zone', operator: 'In', values: [name] });
    const affinity = (...more: object[]) => ({
      nodeAffinity: {
        requiredDuringSchedulingIgnoredDuringExecution: {
          nodeSelectorTerms: ['a', 'b'].map((name) => ({ matchExpressions: [zone(name), ...more] })),
        },
      },
    });
    const { pods } = await rendered(POOLS, '--set-json', `affinity=${JSON.stringify(affinity())}`);
    const pools = (operator: string) => ({ key: 'example.com/pool', operator, values: ['batch', 'web'] });
    const cgroups = (readOnly: boolean) => [
      {
        volumeMounts: expect.arrayContaining([
          { name: 'cgroups', mountPath: '/host/sys/fs/cgroup', readOnly },
        ]) as unknown,
      },
    ];
    expect(pods).toMatchObject([
      {
        serviceAccountName: 'nodeqos',
        affinity: affinity(NO_FARGATE, pools('NotIn')),
        containers: cgroups(true),
      },
      {
        serviceAccountName: 'nodeqos-enforce',
        affinity: affinity(NO_FARGATE, pools('In')),
        containers: cgroups(false),
      },
    ]);
  });

  it("selects the pods of both DaemonSets in the PodMonitor and the NetworkPolicy, and keeps the DaemonSets' selectors disjoint", async () => {
    const labels = 'podLabels.app\\.kubernetes\\.io/name=x,commonLabels.app\\.kubernetes\\.io/name=y';
    const { all } = await rendered(`${POOLS},networkPolicy=true,monitoring.podMonitor=true,${labels}`);
    const names = ['nodeqos', 'nodeqos-enforce'];
    const both = { matchExpressions: [{ key: NAME, operator: 'In', values: names }] };
    expect([...all('PodMonitor'), ...all('NetworkPolicy'), ...all('DaemonSet')]).toMatchObject([
      { spec: { selector: both } },
      { spec: { podSelector: both } },
      ...names.map((name) => ({
        spec: {
          selector: { matchLabels: { [NAME]: name } },
          template: { metadata: { labels: { [NAME]: name } } },
        },
      })),
    ]);
  });

  it.each([
    ['profile=protect', { 'pods-reader': 'nodeqos' }],
    ['mode=enforce', { 'pods-reader': 'nodeqos', evictor: 'nodeqos', 'node-marker': 'nodeqos' }],
    [
      POOLS,
      {
        'pods-reader': 'nodeqos nodeqos-enforce',
        evictor: 'nodeqos-enforce',
        'node-marker': 'nodeqos-enforce',
        'pods-deleter': 'nodeqos-enforce',
      },
    ],
    [`${POOLS},reset=true`, { 'pods-reader': 'nodeqos' }],
  ])('with conditions and overridden budgets, binds only the roles that %s needs', async (values, bound) => {
    const { all } = await rendered(`${values},conditions=true,evict.overrideBudgets=true`, '--no-hooks');
    const bindings = all('ClusterRoleBinding').map(({ metadata, subjects }) => [
      metadata.name.replace('nodeqos-', ''),
      (subjects as { name: string }[]).map(({ name }) => name).join(' '),
    ]);
    expect(Object.fromEntries(bindings)).toEqual(bound);
  });

  it.each([
    ['', ['ClusterRole', 'ClusterRoleBinding', 'Job', 'ServiceAccount']],
    // As after --reuse-values from a chart without that value.
    ['unmarkHook=null', ['ClusterRole', 'ClusterRoleBinding', 'Job', 'ServiceAccount']],
    ['unmarkHook=false', []],
  ])('where agents evict, "%s" gives the hook these objects: %j', async (values, kinds) => {
    const { objects } = await rendered(`mode=enforce,evict.enabled=true,${values}`);
    const ofHook = objects.filter(({ metadata }) => metadata.name === 'nodeqos-unmark');
    expect(ofHook.map(({ kind }) => kind).toSorted()).toEqual(kinds);
  });

  it("gives the hook's pod podLabels and podAnnotations, except the label that selects the agents", async () => {
    const labels = 'podLabels.tier=b,podLabels.app\\.kubernetes\\.io/name=nodeqos';
    const { all } = await rendered(`${POOLS},${labels},podAnnotations.sidecar\\.istio\\.io/inject=off`);
    expect(all('Job')[0]).toHaveProperty('spec.template.metadata', {
      labels: { tier: 'b' },
      annotations: { 'sidecar.istio.io/inject': 'off' },
    });
  });

  it('passes numbers from --set to the agent as numbers', async () => {
    const { all } = await rendered(
      [
        'config.memoryQos.throttlingFactor=0.8,config.overrides.annotations.maxThrottlingFactor=1.0',
        'config.overrides.rules[0].namespaces={a},config.overrides.rules[0].set.throttling-factor=0.5',
        'config.eviction.limits.perHour=7,config.eviction.thresholds.hard.memory\\.available=1Gi',
      ].join(),
    );
    const text = (all('ConfigMap')[0]?.['data'] as Record<string, string>)['80-own.yaml'] ?? '';
    expect(readNodeQosConfiguration(undefined, [{ file: '80-own.yaml', text }])).toMatchObject({
      errors: [],
      settings: { memoryQos: { throttlingFactor: 0.8 } },
    });
  });

  it.each([
    'memoryQos.throttlingFactor=1.5',
    'memoryQos.throttlingFactor=80',
    'memoryQos.throtlingFactor=0.8',
    'eviction.backOff=60',
    'eviction.protected.labels.tier=1',
    'eviction.limits.perHour=0.5',
    'eviction.thresholds.hard.memory\\.free=1Gi',
    'eviction.thresholds.soft.nodefs\\.inodesfree=5%',
    'eviction.thresholds.softGracePeriod.memory=1m',
    'eviction.thresholds.minimumReclaim.pids\\.available=5%',
  ])('fails to render with config.%s, which would stop the agent', async (value) => {
    await expect(rendered(`config.${value}`)).rejects.toThrow(/schema/);
  });

  it('supports the conventional values for images, labels, annotations, priority and extra volumes', async () => {
    const digest = `sha256:${'a'.repeat(64)}`;
    const { text, objects, all } = await rendered(
      [
        `${POOLS},conditions=true,networkPolicy=true,monitoring.alerts=true,monitoring.podMonitor=true`,
        `global.imageRegistry=mirror.example:5000,image.repository=registry.example/tools/nodeqos,image.tag=own,image.digest=${digest}`,
        'commonLabels.team=a,podLabels.tier=b,podAnnotations.note=c,priorityClassName=high',
        'updateStrategy.rollingUpdate.maxUnavailable=3',
        'extraVolumes[0].name=own,extraVolumes[0].secret.secretName=own',
        'extraVolumeMounts[0].name=own,extraVolumeMounts[0].mountPath=/own',
      ].join(','),
    );
    expect(new Set(text.match(/(?<=image: ).*/g))).toEqual(
      new Set([`"mirror.example:5000/tools/nodeqos:own@${digest}"`]),
    );
    for (const object of objects) expect(object).toMatchObject({ metadata: { labels: { team: 'a' } } });
    const including = (item: object): unknown => expect.arrayContaining([item]);
    const spec = {
      updateStrategy: { rollingUpdate: { maxUnavailable: 3, maxSurge: 0 } },
      template: {
        metadata: {
          labels: { team: 'a', tier: 'b' },
          annotations: { note: 'c', 'prometheus.io/port': '9477' },
        },
        spec: {
          priorityClassName: 'high',
          volumes: including({ name: 'own', secret: { secretName: 'own' } }),
          containers: [{ volumeMounts: including({ name: 'own', mountPath: '/own' }) }],
        },
      },
    };
    expect(all('DaemonSet')).toMatchObject([{ spec }, { spec }]);
    expect(all('ResourceQuota')).toEqual([]);
  });

  it("is a conditional dependency that takes its parent's global values", async () => {
    const parent = new TempFolder();
    onTestFinished(() => {
      parent.remove();
    });
    cpSync(CHART, parent.path('charts/nodeqos'), { recursive: true });
    const dependencies = [{ name: 'nodeqos', version: '*', condition: 'nodeqos.enabled' }];
    parent.write(
      'Chart.yaml',
      JSON.stringify({ apiVersion: 'v2', name: 'parent', version: '1.0.0', dependencies }),
    );
    const global = {
      ...{ imageRegistry: 'mirror.example', imagePullSecrets: ['a', { name: 'b' }], unrelated: true },
      ...{
        commonLabels: { team: 'parent', cost: 7 },
        podLabels: { tier: 'x' },
        podAnnotations: { note: 'y' },
      },
    };
    const nodeqos = {
      mode: 'enforce',
      conditions: true,
      commonLabels: { team: 'own' },
      imagePullSecrets: [{ name: 'b' }, { name: 'c' }],
    };
    parent.write('values.yaml', JSON.stringify({ global, nodeqos }));
    const template = (values: string) =>
      helm(parent.folder, 'template', 'parent', parent.folder, '--set', values);
    const objects = parseAllDocuments(await template('nodeqos.enabled=true')).map(
      (one) => one.toJS() as RenderedObject | null,
    );
    const spec = {
      imagePullSecrets: ['a', 'b', 'c'].map((name) => ({ name })),
      containers: [{ image: expect.stringContaining('mirror.example/nodeqos:') as unknown }],
    };
    const metadata = { labels: { team: 'own', cost: '7', tier: 'x' }, annotations: { note: 'y' } };
    expect(objects.filter((one) => one?.kind === 'DaemonSet' || one?.kind === 'Job')).toMatchObject([
      { spec: { template: { metadata, spec } } },
      { spec: { template: { metadata, spec } } },
    ]);
    expect((await template('nodeqos.enabled=false')).trim()).toBe('');
    await expect(template('nodeqos.enabeld=true')).rejects.toThrow("'enabeld' not allowed");
  });

  it('renders, or names the remedy, whichever top-level key is left empty', async () => {
    const keys = Object.keys(parse(readFileSync(`${CHART}/values.yaml`, 'utf8')));
    const refused = [];
    for (const key of keys)
      await rendered(`mode=enforce,conditions=true,poolLabel=pool,pools.a.mode=enforce,${key}=null`).then(
        ({ text }) => {
          expect(text, key).not.toMatch(/<nil>|<no value>/);
        },
        ({ stderr }) => {
          expect(stderr, key).toMatch(/cannot be empty|needs poolLabel/);
          refused.push(key);
        },
      );
    expect(refused).toEqual(['poolLabel', 'image', 'kubeletRoot', 'heapMib']);
  });

  it('documents every value in its README', () => {
    const { properties } = parse(readFileSync(`${CHART}/values.schema.json`, 'utf8')) as {
      properties: Record<string, { properties?: object }>;
    };
    const names = Object.entries(properties).flatMap(([name, { properties: inner }]) =>
      inner === undefined ? [name] : Object.keys(inner).map((key) => `${name}.${key}`),
    );
    const readme = readFileSync(`${CHART}/README.md`, 'utf8');
    expect(names.filter((name) => !new RegExp(`\`${name}[\`.]`).test(readme))).toEqual([]);
  });
});

const LOOPBACK_UP = 'busybox ip link set lo up';
const hasOwnNetwork =
  spawnSync('unshare', ['-rn', 'sh', '-c', `${LOOPBACK_UP} && grep lo /proc/net/if_inet6`]).status === 0;
if (!hasOwnNetwork)
  console.log("skipped: the probes of the chart's agent need busybox, user namespaces and IPv6");

describe.skipIf(lacksHelm() || !hasOwnNetwork)("the chart's agent, in a network namespace", () => {
  it.each([
    { disableIpv6: 0, hosts: ['127.0.0.1', '[::1]'] },
    { disableIpv6: 1, hosts: ['127.0.0.1'] },
  ])('answers its probes at $hosts with disable_ipv6=$disableIpv6', async ({ disableIpv6, hosts }) => {
    const place = new TempFolder();
    const root = place.path('node');
    await beside(['fake-tree', '--dir', root, '--pods', 'examples/pods']);
    const [configMap] = (await rendered('profile=protect')).all('ConfigMap') as {
      data?: Record<string, string>;
    }[];
    mkdirSync(`${root}/etc/nodeqos/nodeqos.yaml.d`, { recursive: true });
    cpSync('config/nodeqos/nodeqos.yaml', `${root}/etc/nodeqos/nodeqos.yaml`);
    for (const [name, text] of Object.entries(configMap?.data ?? {}))
      place.write(`node/etc/nodeqos/nodeqos.yaml.d/${name}`, text);
    const network = `echo ${disableIpv6} > /proc/sys/net/ipv6/conf/all/disable_ipv6 && ${LOOPBACK_UP} && exec "$@"`;
    const agent = new RunningNodeqos(
      ['run', '--root', root, '--pods', `${root}/pods.json`],
      ['unshare', '-rn', 'sh', '-c', network, 'sh'],
    );
    onTestFinished(async () => {
      await agent.kill();
      place.remove();
    });
    await agent.says('listen :9477, page 127.0.0.1:9478');
    const wget = [
      '--user',
      '--net',
      '--preserve-credentials',
      '-t',
      String(agent.child.pid),
      'busybox',
      'wget',
      '-Y',
      'off',
      '-qO-',
    ];
    for (const url of hosts.flatMap((host) => [`http://${host}:9477/healthz`, `http://${host}:9477/readyz`]))
      await agent.until(() => String(spawnSync('nsenter', [...wget, url]).stdout) === 'ok\n', url);
  });
});
