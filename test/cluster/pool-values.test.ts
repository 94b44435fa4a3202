// What the chart renders for pools, and without them. These tests start no server.
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { CHART, helm, lacksHelm, releasedChart } from './helm.ts';

/** The commit of 0.17.0, the last release without pools. */
const BEFORE_POOLS = 'a33f2a08d2a96e62d8985ca72968100e2b333556';
const folder = new TempFolder();
let fileCount = 0;

afterAll(() => {
  folder.remove();
});

const fileOf = (values: string): string => folder.write(`values-${fileCount++}.yaml`, values);

/** The rendered objects by kind and name. */
async function rendered(values: string, chart = CHART) {
  const text = await helm(folder.folder, 'template', 'nodeqos', chart, '-n', 'agents', '-f', fileOf(values));
  const objects = parseAllDocuments(text).flatMap((one) => one.toJS() ?? []);
  return Object.fromEntries(objects.map((object) => [`${object.kind} ${object.metadata.name}`, object]));
}

const withPools = (pools: string, top = ''): string => `${top}\npoolLabel: pool\npools: ${pools}\n`;

/** The pod of an agent, and the drop-ins that it mounts. */
function agentIn(objects, name: string) {
  const { template, updateStrategy } = objects[`DaemonSet ${name}`].spec;
  const { data } = objects[`ConfigMap ${template.spec.volumes[0].configMap.name}`];
  const dropIns = Object.fromEntries(Object.entries<string>(data).map(([key, text]) => [key, parse(text)]));
  return { ...template.spec, metadata: template.metadata, updateStrategy, dropIns };
}

/** The accounts of each role, except the hook's. */
function bindingsIn(objects): Record<string, string> {
  return Object.fromEntries(
    Object.values(objects)
      .filter(({ kind, metadata }) => kind === 'ClusterRoleBinding' && metadata.name !== 'nodeqos-unmark')
      .map(({ roleRef, subjects }) => [roleRef.name, subjects.map(({ name }) => name).join(' ')]),
  );
}

describe.skipIf(lacksHelm())('a pool', () => {
  it('merges maps with the top level, and replaces lists, false and empty values', async () => {
    const top = `
mode: enforce
conditions: true
platform: eks
kubeletConfigDir: /drop-ins
tolerations: [{key: a, operator: Exists}]
podLabels: {team: a, tier: b}
extraVolumes: [{name: own, emptyDir: {}}]
config:
  memoryQos: {reservationPolicy: Soft, limitFloods: true, keepFree: 4294967296}
  eviction: {protected: {namespaces: [a, b]}}
  audit: {keep: 3}`;
    const pool = `
  ci:
    conditions: false
    platform: other
    kubeletConfigDir: ""
    image: {tag: next}
    resources: {requests: {cpu: 10m}}
    tolerations: [{operator: Exists}]
    podLabels: {tier: c}
    extraVolumes: []
    updateStrategy: {rollingUpdate: {maxUnavailable: 3}}
    config:
      memoryQos: {limitFloods: false}
      eviction: {protected: {namespaces: [c]}}
      audit: {keep: 0}
  same: {}`;
    const objects = await rendered(withPools(pool, top));
    const [ci, same, others] = ['nodeqos-ci', 'nodeqos-same', 'nodeqos'].map((name) =>
      agentIn(objects, name),
    );

    expect(ci).toMatchObject({
      metadata: { labels: { team: 'a', tier: 'c' } },
      tolerations: [{ operator: 'Exists' }],
      updateStrategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 3 } },
      containers: [
        {
          image: 'localhost/nodeqos:next',
          resources: { requests: { cpu: '10m', memory: '128Mi' }, limits: { memory: '256Mi' } },
        },
      ],
      volumes: ['configuration', 'cgroups', 'kubelet-filesystem', 'state'].map((name) => ({ name })),
    });
    expect(Object.keys(ci.dropIns)).toEqual(
      Object.keys(others.dropIns).filter((key) => !key.includes('conditions')),
    );
    expect(ci.dropIns['80-own.yaml']).toEqual({
      memoryQos: { reservationPolicy: 'Soft', limitFloods: false, keepFree: 4294967296 },
      eviction: { protected: { namespaces: ['c'] } },
      audit: { keep: 0 },
    });
    const alone = agentIn(await rendered(top), 'nodeqos');
    for (const { dropIns, containers, tolerations } of [same, others])
      expect(alone).toMatchObject({ dropIns, containers, tolerations });
  });

  it('can state every value that the reference does not list as common to all', () => {
    const { properties } = JSON.parse(readFileSync(`${CHART}/values.schema.json`, 'utf8'));
    const [, listed] = /any value except (.*?)\.\s/s.exec(
      readFileSync('docs/reference/deployment.md', 'utf8'),
    );
    const common = [...listed.match(/(?<=`)\w+(?=`)/g), 'enabled', 'enforceOn', 'poolLabel', 'pools'];
    const own = Object.keys(properties.pools.additionalProperties.properties);
    expect([...own, ...common].toSorted()).toEqual([...Object.keys(properties), 'values'].toSorted());
  });

  it('gets only the roles that its own values need', async () => {
    const pools = `
  dry: {mode: dry-run, evict: {enabled: true}, kubeletStats: true}
  evict: {evict: {enabled: true, overrideBudgets: true}}
  marks: {conditions: true}
  reset: {evict: {enabled: true}, reset: true}`;
    const objects = await rendered(withPools(pools, 'mode: enforce'));

    expect(bindingsIn(objects)).toEqual({
      'nodeqos-pods-reader': 'nodeqos nodeqos-dry nodeqos-evict nodeqos-marks nodeqos-reset',
      'nodeqos-kubelet-reader': 'nodeqos-dry',
      'nodeqos-evictor': 'nodeqos',
      'nodeqos-evict-evictor': 'nodeqos-evict',
      'nodeqos-evict-node-tainter': 'nodeqos-evict',
      'nodeqos-evict-pods-deleter': 'nodeqos-evict',
      'nodeqos-marks-evictor': 'nodeqos-marks',
      'nodeqos-marks-node-marker': 'nodeqos-marks',
    });
    const mayEvict = Object.keys(objects).filter(
      (name) => name.startsWith('ClusterRole ') && JSON.stringify(objects[name]).includes('pods/eviction'),
    );
    expect(mayEvict).toEqual(['ClusterRole nodeqos-evict-evictor']);
  });

  it('is reset by the top level, whatever it states', async () => {
    const objects = await rendered(
      withPools('{a: {mode: enforce, reset: false}}', 'mode: enforce\nreset: true'),
    );

    for (const name of ['nodeqos', 'nodeqos-a'])
      expect(agentIn(objects, name)).toMatchObject({ initContainers: [{ name: 'reset' }] });
    expect(Object.keys(bindingsIn(objects))).toEqual(['nodeqos-pods-reader']);
  });

  it('is covered by the quota, the hook, the policies and the monitoring', async () => {
    const pools = `
  a: {priorityClassName: system-cluster-critical, mode: enforce, conditions: true, tolerations: [{key: dedicated}]}
  b: {priorityClassName: system-node-critical}`;
    const top = 'priorityClassName: high\nnetworkPolicy: true\nmonitoring: {podMonitor: true}';
    const objects = await rendered(withPools(pools, top));
    const all = { matchExpressions: [{ values: ['nodeqos', 'nodeqos-a', 'nodeqos-b'] }] };

    expect(objects).toMatchObject({
      'PodMonitor nodeqos': { spec: { selector: all } },
      'NetworkPolicy nodeqos': { spec: { podSelector: all } },
      'ResourceQuota nodeqos-critical-pods': {
        spec: {
          scopeSelector: {
            matchExpressions: [{ values: ['system-cluster-critical', 'system-node-critical'] }],
          },
        },
      },
      'Job nodeqos-unmark': {
        metadata: { annotations: { 'helm.sh/hook': 'post-delete' } },
        spec: { template: { spec: { tolerations: expect.arrayContaining([{ key: 'dedicated' }]) } } },
      },
    });
    const accounts = [
      'agents:nodeqos',
      'agents:nodeqos-a',
      'agents:nodeqos-b',
      'agents:nodeqos-unmark',
      'ci:nodeqos-a',
    ];
    for (const policy of ['node', 'pods', 'fields']) {
      const [{ expression }] =
        objects[`ValidatingAdmissionPolicy nodeqos-own-${policy}`].spec.matchConditions;
      const pattern = new RegExp(/'(.*)'/.exec(expression)[1]);
      expect(accounts.filter((account) => pattern.test(`system:serviceaccount:${account}`))).toEqual(
        accounts.slice(0, 3),
      );
    }
  });

  it('named enforce takes over from enforceOn without a change to either DaemonSet', async () => {
    const before = await rendered('enforceOn: {label: pool, values: [b, a]}');
    const after = await rendered(withPools('{enforce: {values: [b, a], mode: enforce}}'));

    for (const name of ['DaemonSet nodeqos', 'DaemonSet nodeqos-enforce'])
      expect(after[name].spec).toEqual(before[name].spec);
  });

  it.each([
    [withPools('{a: {values: [x, b]}, b: {}}'), 'pools.a and pools.b both select pool=b'],
    [withPools('{a: {values: [1]}, b: {values: ["1"]}}'), 'pools.a and pools.b both select pool=1'],
    [withPools('{CI: {}}'), 'pools.CI: nodeqos-CI is no valid name'],
    [withPools('{pg_large: {}}'), 'pools.pg_large: nodeqos-pg_large is no valid name'],
    [withPools('{a-: {}}'), 'pools.a-: nodeqos-a- is no valid name'],
    [withPools(`{${'a'.repeat(56)}: {}}`), 'at most 55'],
    [withPools('{unmark: {}}'), "pools.unmark: nodeqos-unmark is the name of the chart's hook"],
    [withPools('{a: {values: ["pool=a"]}}'), 'pools.a.values has "pool=a", which is no label\'s value'],
    [withPools('{a: {values: []}}'), /pools.a.values/],
    [withPools('{a: {mod: enforce}}'), /pools.a.*'mod'/],
    [withPools('{a: {config: {memoryQos: {keepFre: 1Gi}}}}'), /pools.a.config.memoryQos.*'keepFre'/],
    [withPools('{a: {ownNode: false}}'), 'pools.a.ownNode cannot differ by pool'],
    [withPools('{a: {monitoring: {alerts: true}}}'), 'pools.a.monitoring cannot differ by pool'],
    [withPools('{a: {pools: {b: {}}}}'), 'pools.a.pools cannot differ by pool'],
    [withPools('{a: null, b: {}}'), 'pools.a is null; write {}'],
    [withPools('{a: {profile: null}}'), 'pools.a.profile is null'],
    [withPools('{a: {resources: {limits: {memory: null}}}}'), 'pools.a.resources.limits.memory is null'],
    [withPools('{a: {config: {mode: enforce}}}'), 'pools.a: set mode instead of config.mode'],
    [withPools('{a: {resources: {requests: {memory: 1Gi}}}}'), 'pools.a: resources.requests.memory is 1Gi'],
    [withPools('{a: {image: {repository: "nodeqos:1"}}}'), 'pools.a: image.repository takes no'],
    [
      withPools('{a: {}}', 'enforceOn: {label: pool, values: [b]}'),
      'pools.a cannot be combined with enforceOn',
    ],
    ['pools: {a: {}}', 'pools.a needs poolLabel'],
    ['pools: {a: {}}\npoolLabel: pool=a', 'poolLabel "pool=a" is no label\'s name'],
  ])('is refused with its name in %j', async (values, message) => {
    await expect(rendered(values)).rejects.toThrow(message);
  });

  it.each([
    ['evict: {enabled: false}', 'eviction: {alongsideKubelet: act}', 'eviction: {alongsideKubelet: observe}'],
    ['evict: {enabled: false}', 'eviction: {evictor: api}', 'eviction: {evictor: dry}'],
    ['evict: {enabled: true}', 'eviction: {enabled: false}', 'eviction: {enabled: true}'],
    ['evict: {enabled: true}', 'eviction: {evictor: dry}', 'eviction: {evictor: auto}'],
    ['evict: {enabled: true}', 'eviction: {alongsideKubelet: observe}', 'eviction: {alongsideKubelet: act}'],
    ['evict: {trial: true}', 'eviction: {evictor: api}', 'eviction: {evictor: dry}'],
    ['evict: {trial: false}', 'eviction: {evictor: dry}', 'eviction: {evictor: api}'],
    [
      'evict: {memoryAvailable: 1Gi}',
      'eviction: {thresholds: {hard: {memory.available: 500Mi}}}',
      'eviction: {thresholds: {hard: {memory.available: 1Gi}}}',
    ],
    [
      'evict: {overrideBudgets: false}',
      'eviction: {budgetRefused: delete}',
      'eviction: {budgetRefused: retry}',
    ],
    [
      'evict: {overrideBudgets: true}',
      'eviction: {budgetRefused: retry}',
      'eviction: {budgetRefused: delete}',
    ],
    ['conditions: false', 'api: {conditions: true}', 'api: {conditions: false}'],
    ['conditions: true', 'api: {conditions: false}', 'api: {conditions: true}'],
    ['conditions: true', 'api: {taints: false}', 'api: {taints: true}'],
  ])('with %s is refused if it inherits %s, but not with %s', async (value, opposed, agreeing) => {
    const render = (inherited: string, own = '') =>
      rendered(withPools(`{a: {${value}, config: {${own}}}}`, `config: {${inherited}}`));

    await expect(render(opposed)).rejects.toThrow(/pools\.a\.\S+ would be overridden by config\./);
    await Promise.all([render(agreeing), render(opposed, agreeing)]);
  });
});

describe.skipIf(lacksHelm())('without pools, the chart', () => {
  const ENFORCE_ON = 'enforceOn: {label: example.com/pool, values: [b, 7, true]}';
  const EVERYTHING = `
conditions: true
evict: {enabled: true, overrideBudgets: true, memoryAvailable: 1Gi}
kubeletStats: true
networkPolicy: true
monitoring: {podMonitor: true, alerts: true, disabledAlerts: {NodeqosAgentMissing: true}, labels: {release: a}}
config: {memoryQos: {keepFree: 2147483648, throttlingFactor: 0.8, headroom: null}, eviction: {protected: {labels: {a: "<b>"}}}}
global: {imageRegistry: mirror.example, commonLabels: {cost: 7}, imagePullSecrets: [a]}
platform: eks
priorityClassName: system-cluster-critical
tolerations: [{key: a, operator: Exists, effect: NoExecute, tolerationSeconds: 86400000}]
affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}
resources: {limits: {memory: 536870912}}
updateStrategy: {type: OnDelete}
seLinuxOptions: {type: spc_t}
`;

  it.each([
    '',
    readFileSync('examples/helm-values.yaml', 'utf8'),
    'mode: enforce\nownNode: false',
    'mode: enforce\nprofile: protect',
    'mode: enforce\nevict: {enabled: true, trial: true}',
    `profile: protect\n${ENFORCE_ON}`,
    `mode: enforce\n${ENFORCE_ON}`,
    `reset: true\n${ENFORCE_ON}`,
    EVERYTHING,
    `${EVERYTHING}${ENFORCE_ON}`,
    `${EVERYTHING}mode: enforce\nreset: true`,
  ])('renders the same objects as 0.17.0, case %#', async (own) => {
    const values = `${own}\nimage: {tag: same}\n`;
    expect(await rendered(values)).toEqual(
      await rendered(values, releasedChart(BEFORE_POOLS, folder.folder)),
    );
  });
});
