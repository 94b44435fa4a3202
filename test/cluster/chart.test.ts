import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { readKubeletConfiguration } from '#config/kubelet/read.ts';
import { readNodeQosConfiguration } from '#config/nodeqos/read.ts';
import { memoryQosPolicy } from '#config/policy.ts';
import { protectsRequests } from '#config/scheme.ts';
import type { RenderedObject } from '../package/support/kubectl.ts';
import { binary } from './binaries.ts';
import { CHART, helm, lacksHelm } from './helm.ts';

const KUSTOMIZE = 'systemd/kustomize';
const folder = mkdtempSync(join(tmpdir(), 'nodeqos-chart-'));

afterAll(() => {
  rmSync(folder, { recursive: true });
});

/** Overlays, components, and the values that mean the same. */
const EQUIVALENTS: readonly (readonly [readonly string[], readonly string[], string])[] = [
  [['dry-run'], [], ''],
  [['enforce'], [], 'mode=enforce,ownNode=false'],
  [['protect'], [], 'profile=protect,mode=enforce'],
  [['dry-run'], ['protect'], 'profile=protect'],
  [['protect'], ['evict'], 'profile=protect,mode=enforce,evict.memoryAvailable=300Mi'],
  [['enforce'], ['protect'], 'profile=protect,mode=enforce,evict.enabled=true,ownNode=false'],
  [['evict'], [], 'mode=enforce,evict.enabled=true,conditions=true,networkPolicy=true'],
  [['reset'], [], 'reset=true'],
  [
    ['dry-run', 'podmonitor'],
    ['evict', 'kubelet', 'selinux'],
    'monitoring.podMonitor=true,evict.enabled=true,kubeletStats=true,seLinuxOptions.type=spc_t',
  ],
  [
    ['enforce', 'alerts'],
    ['evict', 'conditions', 'own-node', 'apparmor', 'network-policy'],
    'mode=enforce,monitoring.alerts=true,evict.enabled=true,conditions=true,networkPolicy=true,appArmorProfile.type=Unconfined',
  ],
  [
    ['evict'],
    ['override-budgets', 'reset'],
    'mode=enforce,evict.enabled=true,conditions=true,evict.overrideBudgets=true,networkPolicy=true,reset=true',
  ],
];

function kustomize(overlays: readonly string[], components: readonly string[]): string {
  const shipped = (kind: string) => (name: string) => relative(folder, join(KUSTOMIZE, kind, name));
  const own = {
    resources: overlays.map(shipped('overlays')),
    components: components.map(shipped('components')),
  };
  writeFileSync(join(folder, 'kustomization.yaml'), JSON.stringify(own));
  return execFileSync(binary('kubectl'), ['kustomize', folder], { encoding: 'utf8' });
}

function template(values: string, ...options: readonly string[]): Promise<string> {
  return helm(
    folder,
    'template',
    'nodeqos',
    CHART,
    '-n',
    'nodeqos',
    '--no-hooks',
    '--set',
    values,
    ...options,
  );
}

/** Objects by kind and name, without the Namespace, the ConfigMap's hash, the chart's warnings, empty drop-ins, comments and the order of mounts. */
function comparable(text: string): Readonly<Record<string, RenderedObject>> {
  const reviver = (key: unknown, value: unknown): unknown => {
    if (String(key).endsWith('.yaml')) return value === '{}' ? undefined : parse(String(value));
    if (key === 'annotations' && 'nodeqos.dev/values-warnings' in (value as object)) return undefined;
    if (key !== 'volumeMounts') return value;
    return Object.fromEntries((value as { name: string }[]).map((mount) => [mount.name, mount]));
  };
  const objects = (yaml: string) =>
    parseAllDocuments(yaml).map((one) => one.toJS({ reviver }) as RenderedObject);
  const hashed = objects(text).find(({ kind }) => kind === 'ConfigMap')?.metadata.name ?? 'nodeqos';
  return Object.fromEntries(
    objects(text.replaceAll(hashed, 'nodeqos'))
      .filter(({ kind }) => kind !== 'Namespace')
      .map((object) => [`${object.kind} ${object.metadata.name}`, object]),
  );
}

function valid<Settings>({ settings, errors }: { settings?: Settings; errors: unknown }): Settings {
  if (settings === undefined) throw new Error(JSON.stringify(errors));
  return settings;
}

const KUBELET = valid(readKubeletConfiguration(undefined, []));

/** What the agent reads: the image's nodeqos.yaml and the rendered drop-ins. */
function settingsIn(text: string) {
  const main = { file: 'nodeqos.yaml', text: readFileSync('config/nodeqos/nodeqos.yaml', 'utf8') };
  const dropIns = Object.entries(comparable(text)['ConfigMap nodeqos']?.['data'] ?? {});
  return valid(
    readNodeQosConfiguration(
      main,
      dropIns.map(([file, value]) => ({ file, text: JSON.stringify(value) })),
    ),
  );
}

describe.skipIf(lacksHelm())('the Helm chart', () => {
  it.each(EQUIVALENTS)(
    'renders the same as overlays %j with components %j',
    async (overlays, components, values) => {
      expect(comparable(await template(values))).toEqual(comparable(kustomize(overlays, components)));
    },
  );

  it('leaves out the alerts that are disabled, with both their severities', async () => {
    const alertsWith = async (values: string): Promise<readonly string[]> =>
      (await template(`monitoring.alerts=true${values}`)).match(/(?<=alert: )\w+/g) ?? [];
    const disabled =
      ',monitoring.disabledAlerts.NodeqosDown=true,monitoring.disabledAlerts.NodeqosDrift=false';
    const all = await alertsWith('');
    expect(all.filter((name) => name === 'NodeqosDown')).toHaveLength(2);
    expect(await alertsWith(disabled)).toEqual(all.filter((name) => name !== 'NodeqosDown'));
    await expect(alertsWith(',monitoring.disabledAlerts.NodeqosDwon=true')).rejects.toThrow('NodeqosDwon');
  });

  it('does not contain the dashboard, which is the only content of its own overlay', () => {
    expect(parse(kustomize(['dashboard'], []))).toMatchObject({
      kind: 'ConfigMap',
      metadata: { name: 'nodeqos-dashboard' },
    });
  });

  it('has an equivalence test for every component, and for every overlay except the dashboard', () => {
    const shipped = (kind: string) => new Set(readdirSync(join(KUSTOMIZE, kind)));
    expect(new Set(['dashboard', ...EQUIVALENTS.flatMap(([overlays]) => overlays)])).toEqual(
      shipped('overlays'),
    );
    // Two of the others include may-evict.
    expect(new Set(['may-evict', ...EQUIVALENTS.flatMap(([, components]) => components)])).toEqual(
      shipped('components'),
    );
  });

  it('passes helm lint', async () => {
    expect(await helm(folder, 'lint', '--strict', CHART)).toContain('0 chart(s) failed');
  });

  it('takes the documented values, in any namespace', async () => {
    const values =
      'mode=enforce,evict.enabled=true,image.repository=registry.example/nodeqos,kubeletRoot=/data';
    const text = await template(values, '-f', 'examples/helm-values.yaml', '-n', 'tools');
    expect(new Set(text.match(/ namespace: .*/g))).toEqual(new Set([' namespace: "tools"']));
    expect(text).toContain('image: "registry.example/nodeqos:');
    expect(comparable(text)['DaemonSet nodeqos']).toHaveProperty(
      'spec.template.spec.containers.0.resources',
      {
        requests: { cpu: '200m', memory: '128Mi' },
        limits: { memory: '256Mi' },
      },
    );
    expect(text).toContain('path: "/data/plugins/nodeqos.dev"');
    expect(settingsIn(text)).toMatchObject({
      profile: 'kubelet',
      mode: 'enforce',
      eviction: { alongsideKubelet: 'act', availability: 'honest', withinRequests: 'never', evictor: 'auto' },
    });
  });

  it.each([
    ['profile=protect', 'auto', undefined],
    ['profile=protect,evict.enabled=true', 'auto', undefined],
    ['profile=protect,evict.memoryAvailable=1Gi', 'auto', 1024],
    ['profile=protect,evict.enabled=false,evict.memoryAvailable=300Mi', 'dry', undefined],
    ['profile=protect,config.eviction.evictor=dry', 'dry', undefined],
    ['evict.enabled=true', 'auto', 300],
    ['evict.enabled=true,evict.trial=true', 'dry', 300],
    ['profile=protect,evict.trial=true', 'dry', undefined],
    ['evict.enabled=true,evict.memoryAvailable=1Gi', 'auto', 1024],
    ['evict.enabled=false,evict.memoryAvailable=300Mi', 'dry', undefined],
    ['profile=kubelet,evict.memoryAvailable=1Gi', 'dry', undefined],
    ['profile=null,evict.enabled=null,evict.memoryAvailable=null', 'dry', undefined],
    ['config.eviction.evictor=api', 'api', undefined],
    [
      'evict.enabled=false,config.eviction.alongsideKubelet=act,config.eviction.thresholds.hard.memory\\.available=1Gi',
      'auto',
      1024,
    ],
  ])('has the evictor, role and threshold that %s asks for', async (values, evictor, thresholdMib) => {
    const text = await template(`mode=enforce,${values}`);
    const { eviction } = settingsIn(text);
    const role = JSON.stringify(comparable(text)['ClusterRole nodeqos-evictor']);
    expect([eviction.evictor, role.includes('pods/eviction'), eviction.thresholds?.[0]?.value]).toEqual([
      evictor,
      evictor !== 'dry',
      thresholdMib && { quantity: BigInt(thresholdMib) << 20n },
    ]);
    if (thresholdMib !== undefined) expect(eviction.alongsideKubelet).toBe('act');
  });

  it.each([
    ['', true],
    ['config.api.taints=false', true],
    ['mode=dry-run', false],
    ['mode=dry-run,enforceOn.label=pool,enforceOn.values={a}', true],
    ['evict.enabled=false', false],
    ['profile=kubelet', false],
    ['profile=kubelet,evict.enabled=true', true],
    ['profile=kubelet,evict.enabled=true,ownNode=false', false],
    ['profile=kubelet,config.eviction.evictor=api', true],
    ['ownNode=false', false],
    ['ownNode=false,config.api.taints=true', true],
  ])(
    'with profile=protect,mode=enforce and then "%s", grants the right to taint: %s',
    async (values, isGranted) => {
      const objects = comparable(await template(`profile=protect,mode=enforce,${values}`));
      const rules = [{ apiGroups: [''], resources: ['nodes'], verbs: ['patch'] }];
      expect(objects['ClusterRole nodeqos-node-tainter']?.['rules']).toEqual(isGranted ? rules : undefined);
    },
  );

  it.each([
    [[], true],
    [['--set', 'config.memoryQos.reservationPolicy=TieredReservation'], true],
    [
      ['-f', 'examples/helm-values.yaml', '--set', 'config.memoryQos.reservationPolicy=TieredReservation'],
      true,
    ],
    [['--set', 'config.memoryQos.reservationPolicy=Soft'], true],
    [['-f', 'examples/helm-values.yaml'], false],
    [['--set', 'profile=protect'], false],
    [['--set', 'config.memoryQos.reservationPolicy=None'], false],
  ])('with %j, has install notes that name the recommended values: %s', async (values, areNamed) => {
    const text = await helm(folder, 'install', 'nodeqos', CHART, '--dry-run=client', ...values);
    expect(text.includes('The recommended values are in')).toBe(areNamed);
  });

  it.each([
    ['', /Taint +on/],
    ['config.api.taints=false', /Taint +off/],
    ['profile=kubelet,evict.enabled=true', /Taint +on.*after an eviction for memory/],
    ['profile=kubelet,evict.enabled=true,ownNode=false', /Taint +off.*only with config.api.taints=true/s],
    ['ownNode=false', /Taint +off.*change any Node.*only with config.api.taints=true/s],
    ['ownNode=false,config.api.taints=true', /Taint +on.*change any Node/s],
  ])('has install notes about the taint with "%s"', async (values, notes) => {
    const set = ['--set', `profile=protect,${values}`];
    expect(await helm(folder, 'install', 'nodeqos', CHART, '--dry-run=client', ...set)).toMatch(notes);
  });

  it.each([
    ['evict.enabled=true,evict.trial=true', /Evictions +only logged, as a trial/],
    [
      'mode=enforce,reset=true,enforceOn.label=pool',
      /NOTES:\nWarning: reset: .*\n\nWarning: enforceOn .*\n\nEach node/,
    ],
  ])('has notes that, with %s, match %s', async (values, notes) => {
    expect(await helm(folder, 'install', 'nodeqos', CHART, '--dry-run=client', '--set', values)).toMatch(
      notes,
    );
  });

  it.each(['tolerations=null', 'tolerations[0].operator=Exists,tolerations[0].effect=NoExecute'])(
    'lets the agents tolerate their own taints with %s',
    async (values) => {
      const daemonSet = JSON.stringify(comparable(await template(values))['DaemonSet nodeqos']);
      for (const kind of ['memory', 'disk', 'pid'])
        expect(daemonSet).toContain(`{"key":"nodeqos.dev/${kind}-pressure","operator":"Exists"}`);
    },
  );

  it.each([
    ['config.eviction.budgetRefused=delete', true],
    ['evict.overrideBudgets=true,config.eviction.budgetRefused=retry', false],
  ])('grants the right to delete pods with %s: %s', async (values, isGranted) => {
    const objects = comparable(await template(`profile=protect,mode=enforce,${values}`));
    expect('ClusterRole nodeqos-pods-deleter' in objects).toBe(isGranted);
  });

  it.each([
    'mode=enforce',
    'profile=protect',
    'profile=protect,mode=enforce,evict.enabled=false',
    'profile=protect,config.eviction.alongsideKubelet=observe',
    'evict.enabled=true,config.eviction.availability=kubelet',
    'profile=protect,config.memoryQos.protection=kubelet,config.stuckContainers.mode=disabled',
    'profile=protect,config.memoryQos.enabled=false,evict.enabled=true,config.eviction.enabled=false',
    'profile=protect,config.memoryQos.reservationPolicy=None',
    'evict.enabled=true,config.memoryQos.throttlingFactor=1,config.memoryQos.reservationPolicy=TieredReservation',
  ])("has install notes that match the agent's effective settings for %s", async (values) => {
    const text = await helm(
      folder,
      'install',
      'nodeqos',
      CHART,
      '--dry-run=client',
      '--set',
      `${values},ownNode=false`,
    );
    const [manifest = '', notes = ''] = text.slice(text.indexOf('---\n')).split('\nNOTES:\n');
    const settings = settingsIn(manifest);
    const { memoryQos, eviction } = settings;
    const evicts = eviction.enabled && eviction.alongsideKubelet === 'act' && eviction.evictor !== 'dry';
    const policy = memoryQosPolicy(KUBELET, settings);
    expect({
      isDry: notes.includes('in dry-run'),
      protects: /Protection +on/.test(notes),
      throttles: /Throttling +on/.test(notes),
      evicts: /Evictions +before/.test(notes),
      offersOverride: notes.includes('evict.overrideBudgets=true'),
      warnsOfCache: notes.includes('even for page cache'),
    }).toEqual({
      isDry: settings.mode === 'dry-run',
      protects: memoryQos.enabled && protectsRequests(policy.scheme),
      throttles: memoryQos.enabled && policy.memoryThrottlingFactor !== null,
      evicts,
      offersOverride: evicts,
      warnsOfCache: evicts && eviction.availability === 'kubelet',
    });
  });

  it.each([
    ['mode=enforcing', 'dry-run'],
    ['evict.enable=true', 'enable'],
    ['evict.memoryAvailable=300MB', 'memoryAvailable'],
    ['config.mode=enforce', 'set mode instead'],
    ['profile=safe', 'protect'],
    ['config.profile=protect', 'set profile instead'],
    ['config.listen=none', 'the probes need'],
    ['config.stateDir=/var/lib/nodeqos2', 'can write only in /var/lib/nodeqos'],
    ['platform=eke', 'eks'],
    ['image.digest=abc', 'digest'],
    ['enforceOn.values={batch}', 'needs enforceOn.label'],
    ['enforceOn.label=pool,enforceOn.values={}', "no label's value"],
    ['enforceOn.label=pool=batch', "no label's name"],
    ['image.repository=registry.example:5000/nodeqos:0.2.0', 'takes no scheme, tag or digest'],
    ['updateStrategy.rollingUpdate.maxSurge=1', 'cannot start before'],
    ['enforceOn.label=pool,enforceOn.values={batch}', 'ownNode needs Kubernetes 1.30'],
    ['mode=enforce', 'ownNode needs Kubernetes 1.30'],
  ])('rejects %s on Kubernetes 1.29', async (values, message) => {
    const stderr: unknown = expect.stringContaining(message);
    await expect(template(values, '--kube-version', '1.29.0')).rejects.toMatchObject({ stderr });
  });
});
