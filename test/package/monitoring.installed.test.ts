import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { captures } from '../docs/markdown.ts';
import { registeredMetrics } from '../docs/reference-tables.ts';
import { rolloutQueries } from '../docs/rollout.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { lacking } from './support/tools.ts';

const shipped = (path: string): string => readFileSync(`systemd/kustomize/overlays/${path}`, 'utf8');
const { spec } = parse(shipped('alerts/rules.yaml')) as {
  spec: { groups: { rules: { alert: string; expr: string; annotations: { summary: string } }[] }[] };
};
const { panels } = JSON.parse(shipped('dashboard/nodeqos.json')) as {
  panels: { targets?: { expr: string; legendFormat?: string }[] }[];
};
const RULES = spec.groups.flatMap(({ rules }) => rules);
const ALERTS = [...new Set(RULES.map(({ alert }) => alert))];
const QUERIES = panels.flatMap(({ targets = [] }) => targets);
const METRICS = await registeredMetrics();

/** What every case runs beside: a goal for free memory. */
const STEADY = [{ series: 'nodeqos_keep_free_goal_bytes', values: '200x90' }];

/** For each alert: a series, a value a minute that fires it by the 90th minute, and a near miss. */
const SERIES: Readonly<Record<string, readonly [series: string, firing: string, silent: string]>> = {
  NodeqosBlind: ['nodeqos_trouble{part="blindness"}', '0x86 1x3', '0x88 1x1'],
  NodeqosCannotEvict: ['nodeqos_trouble{part="refusals"}', '0x87 1x2', '1x88 0x1'],
  NodeqosEvictionsLimited: ['nodeqos_evictions_limited_total{limit="perHour"}', '0x85 1x4', '0x70 1x19'],
  NodeqosConfigurationRejected: ['nodeqos_config_last_reload_successful', '1x75 0x14', '1x85 0x4'],
  NodeqosDown: ['up{job="nodeqos/nodeqos"}', '1x80 0x9', '1x87 0x2'],
  NodeqosEvictionsRefused: ['nodeqos_evictions_total{outcome="refused"}', '0x85 1x4', '3x90'],
  NodeqosProtectionNotInForce: ['nodeqos_memory_qos_protection_not_in_force', '0x86 3x3', '0x88 3x1'],
  NodeqosProtectionFails: ['nodeqos_container_memory_protection_failing{pod="db-0"}', '0x89 1', '0x79 1x9 0'],
  NodeqosCannotKeepMemoryFree: [
    'nodeqos_keep_free_actual_bytes',
    '200x77 99x12',
    '200x80 10x3 100 10x2 100x1',
  ],
  NodeqosDrift: ['nodeqos_memory_qos_drifts_total{file="memory.low"}', '0+1x90', '0x80 300x9'],
  NodeqosDriftNotRepaired: [
    'nodeqos_memory_qos_values{state="left_alone"}',
    '0x55 1x9 0 1x19 0 1x2',
    '0x79 1x10',
  ],
  NodeqosThresholdAhead: ['nodeqos_threshold_time_left_seconds', '6000-60x90', '9000-60x90'],
  NodeqosContainerStalled: [
    'nodeqos_container_memory_stall_seconds_total{pod="db-0"}',
    '0x78 30+30x11',
    '0+12x90',
  ],
  NodeqosOomKills: ['nodeqos_oom_kills_total{qos_class="Burstable"}', '0x85 2x4', '2x90'],
};

const place = new TempFolder();
afterAll(() => {
  place.remove();
});

function promtool(command: 'check' | 'test', document: object): void {
  const file = place.write(`${command}.yaml`, JSON.stringify(document));
  const { status, stdout, stderr } = spawnSync('promtool', [command, 'rules', file], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
}

/** The metrics and labels of a query and its legend that the agent does not export. Prometheus adds a few labels. */
function unknownNames(query: string): readonly string[] {
  const labels = [/(\w+)=~?"/g, /by \(([^)]*)\)/g, /{{(\w+)}}/g]
    .flatMap((pattern) => captures(query, pattern))
    .flatMap((list) => list.split(', '));
  const known = ['cluster', 'node', 'job', 'instance', 'alertname', ...captures(query, /"(\w+)", "\$1"/g)];
  const unknownMetrics = captures(query, /\b(nodeqos_\w+)/g).filter((name) => {
    const metric = METRICS.find((one) => one.name === name.replace(/_bucket$/, ''));
    known.push(...(metric?.labelNames ?? []), ...(metric?.name === name ? [] : ['le']));
    return metric === undefined;
  });
  return [...labels.filter((label) => !known.includes(label)), ...unknownMetrics];
}

describe('the shipped alerts and dashboard', () => {
  it('use only metrics and labels that exist', () => {
    const queries = [
      ...RULES.map(({ expr }) => expr),
      ...Object.values(rolloutQueries()),
      ...QUERIES.map(({ expr, legendFormat = '' }) => `${expr} ${legendFormat}`),
    ];
    expect(queries.flatMap(unknownNames)).toEqual([]);
    expect(unknownNames('sum by (b) (nodeqos_pods{a="1"}) + nodeqos_none {{c}}')).toEqual([
      'a',
      'b',
      'c',
      'nodeqos_none',
    ]);
    expect(shipped('podmonitor/podmonitor.yaml')).toContain('targetLabel: node');
  });

  it('have every alert documented', () => {
    const page = readFileSync('docs/reference/metrics.md', 'utf8');
    expect(captures(page, /^\| `(Nodeqos\w+)` \|/gm)).toEqual(ALERTS);
  });

  it('are the same in the chart, whose schema lets each alert be turned off', () => {
    const inChart = (path: string): string => readFileSync(`systemd/helm/nodeqos/${path}`, 'utf8');
    expect(inChart('files/alerts.yaml')).toBe(shipped('alerts/rules.yaml'));
    expect(captures(inChart('values.schema.json'), /"(Nodeqos\w+)"/g)).toEqual(ALERTS);
  });

  it('name the node in every summary, and the pod in those about a container', () => {
    const naming = (label: string): readonly string[] =>
      RULES.filter(({ annotations }) => annotations.summary.includes(`$labels.${label} `)).map(
        ({ expr }) => expr,
      );
    const expressions = RULES.map(({ expr }) => expr);
    expect(naming('node')).toEqual(expressions);
    expect(naming('pod')).toEqual(expressions.filter((expr) => expr.includes('nodeqos_container_')));
  });
});

describe.skipIf(lacking('the alerts and the dashboard', { promtool: 'prometheus' }))('promtool', () => {
  it('accepts the alerts', () => {
    promtool('check', spec);
  });

  it('fires each alert for its cause, and no other', () => {
    // A missing agent takes two series, and has a test of its own.
    expect(Object.keys(SERIES)).toEqual(ALERTS.filter((alert) => alert !== 'NodeqosAgentMissing'));
    const test = (series: string, values: string, alerts: readonly string[]): object => ({
      interval: '1m',
      input_series: [{ series, values }, ...STEADY],
      promql_expr_test: [
        {
          expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
          eval_time: '90m',
          exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
        },
      ],
    });
    promtool('test', {
      rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
      tests: [
        ...Object.entries(SERIES).flatMap(([alert, [series, firing, silent]]) => [
          test(series, firing, [alert]),
          test(series, silent, []),
        ]),
        test('nodeqos_keep_free_actual_bytes', '10x78 100 10x6 100 10x2', ['NodeqosCannotKeepMemoryFree']),
        test('nodeqos_protection_verdict{state="not-in-force"}', '0x80 1x9', ['NodeqosProtectionNotInForce']),
        test('nodeqos_protection_verdict{state="holds"}', '1x90', []),
        test('nodeqos_trouble{part="keep-free"}', '0x77 1x12', ['NodeqosCannotKeepMemoryFree']),
        test('nodeqos_trouble{part="keep-free"}', '1x77 0x12', []),
        test('nodeqos_keep_free_limited{reason="unreachable-cache"}', '1x90', [
          'NodeqosCannotKeepMemoryFree',
        ]),
        test('nodeqos_keep_free_limited{reason="little-cache"}', '1x90', []),
      ],
    });
  });

  it.each([
    ['on', 'critical'],
    ['dry', 'warning'],
    ['off', 'warning'],
  ])(
    'with evictions=%s, the alerts for a failing or missing agent fire with severity %s',
    (evictions, severity) => {
      const target = (node: string): string => `job="nodeqos",instance="${node}:9477",node="${node}"`;
      promtool('test', {
        rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
        tests: [
          {
            interval: '1m',
            input_series: [
              { series: `nodeqos_agent_info{${target('healthy')},evictions="on"}`, values: '1x90' },
              { series: `nodeqos_agent_info{${target('a')},evictions="${evictions}"}`, values: '1x90' },
              { series: `nodeqos_trouble{${target('a')},part="blindness"}`, values: '1x90' },
              { series: `nodeqos_trouble{${target('a')},part="evictor"}`, values: '1x90' },
              { series: `nodeqos_agent_info{${target('b')},evictions="${evictions}"}`, values: '1x9 stale' },
              { series: `up{${target('b')}}`, values: '1x9 0x80' },
            ],
            promql_expr_test: [
              {
                expr: 'count by (severity) (ALERTS{alertstate="firing"})',
                eval_time: '90m',
                exp_samples: [{ labels: `{severity="${severity}"}`, value: 3 }],
              },
            ],
          },
        ],
      });
    },
  );

  it.each([
    ['with the label node', (node: string): string => `,node="${node}"`, 'critical'],
    ['without the label node', (): string => '', 'warning'],
  ])('gives each agent that is down its own severity, in scrapes %s', (_, nodeLabel, ofReplacedPod) => {
    const target = (instance: string, node = instance): string =>
      `job="nodeqos",instance="${instance}"${nodeLabel(node)}`;
    const wentDown = (instance: string, evictions: string): readonly object[] => [
      { series: `nodeqos_agent_info{${target(instance)},evictions="${evictions}"}`, values: '1x9 stale' },
      { series: `up{${target(instance)}}`, values: '1x9 0x80' },
    ];
    const severities = { evicting: 'critical', logging: 'warning', 'new-pod': ofReplacedPod };
    promtool('test', {
      rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
      tests: [
        {
          interval: '1m',
          input_series: [
            ...wentDown('evicting', 'on'),
            ...wentDown('logging', 'dry'),
            { series: `nodeqos_agent_info{${target('old-pod', 'n3')},evictions="on"}`, values: '1x9 stale' },
            { series: `up{${target('new-pod', 'n3')}}`, values: '_x10 0x80' },
          ],
          promql_expr_test: [
            {
              expr: 'count by (instance, severity) (ALERTS{alertname="NodeqosDown",alertstate="firing"})',
              eval_time: '90m',
              exp_samples: Object.entries(severities).map(([instance, severity]) => ({
                labels: `{instance="${instance}",severity="${severity}"}`,
                value: 1,
              })),
            },
          ],
        },
      ],
    });
  });

  it.each<[string, Readonly<Record<string, string>>, string?]>([
    ['lost an enforcing agent', {}, 'warning'],
    ['lost an agent that evicts', { enforcing: '_', evicting: '1x60 stale' }, 'critical'],
    [
      'lost an agent that had stopped evicting',
      { evicting: '1x9 stale', enforcing: '_x10 1x50 stale' },
      'warning',
    ],
    ['lost its agent a moment ago', { enforcing: '1x85 stale' }],
    ['has a new agent', { dry: '_x65 1x30' }],
    ['has an agent that does not respond', { up: '1x60 0x30' }],
    ['went back to dry-run before its agent was removed', { enforcing: '1x50 stale', dry: '_x51 1x9 stale' }],
    ['has left the cluster', { node: '1x65 stale' }],
    ['is in a cluster without kube-state-metrics', { node: '_' }],
    ['lost its agent, while kube-state-metrics restarts', { node: '1x86 stale 1x3' }, 'warning'],
  ])('judges whether the agent is missing on a node that %s', (_, values, severity) => {
    const info = (labels: string): string => `nodeqos_agent_info{node="n7",${labels}}`;
    const all = {
      enforcing: [info('mode="enforce",evictions="dry"'), '1x60 stale'],
      evicting: [info('mode="enforce",evictions="on"'), '_'],
      dry: [info('mode="dry-run",evictions="dry"'), '_'],
      up: ['up{job="nodeqos/nodeqos",node="n7"}', '1x60 stale'],
      node: ['kube_node_info{node="n7"}', '1x90'],
    };
    promtool('test', {
      rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
      tests: [
        {
          interval: '1m',
          input_series: Object.entries(all).map(([key, [series, usual]]) => ({
            series,
            values: values[key] ?? usual,
          })),
          promql_expr_test: [
            {
              expr: 'count by (node, severity) (ALERTS{alertname="NodeqosAgentMissing",alertstate="firing"})',
              eval_time: '90m',
              exp_samples:
                severity === undefined ? [] : [{ labels: `{node="n7",severity="${severity}"}`, value: 1 }],
            },
          ],
        },
      ],
    });
  });

  it("gives the alert of a missing agent that agent's labels, although another cluster has a node of that name", () => {
    const info = (cluster: string, pod: string): string =>
      `nodeqos_agent_info{cluster="${cluster}",namespace="agents",node="n7",pod="${pod}",mode="enforce",evictions="dry"}`;
    promtool('test', {
      rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
      tests: [
        {
          interval: '1m',
          input_series: [
            { series: info('east', 'earlier'), values: '1x20 stale' },
            { series: info('east', 'last'), values: '_x21 1x40 stale' },
            { series: info('west', 'running'), values: '1x90' },
            { series: 'kube_node_info{node="n7",namespace="monitoring"}', values: '1x90' },
          ],
          promql_expr_test: [
            {
              expr: 'count by (cluster, namespace, pod) (ALERTS{alertname="NodeqosAgentMissing",alertstate="firing"})',
              eval_time: '90m',
              exp_samples: [{ labels: '{cluster="east",namespace="agents",pod="last"}', value: 1 }],
            },
          ],
        },
      ],
    });
  });

  it("ends a failure's alert five minutes after the container's series has gone", () => {
    const at = (time: string, count: number): object => ({
      expr: 'count(ALERTS) or vector(0)',
      eval_time: time,
      exp_samples: [{ labels: '{}', value: count }],
    });
    const series = 'nodeqos_container_memory_protection_failing{pod="db-0",instance="a"}';
    promtool('test', {
      rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
      tests: [
        {
          interval: '1m',
          input_series: [{ series, values: '1x10 stale' }],
          promql_expr_test: [at('14m', 1), at('16m', 0)],
        },
      ],
    });
  });

  it("fills in a summary's node and pod, and its latest cause if the agent exports one", () => {
    const labels = { node: 'n7', namespace: 'shop', pod: 'db-0', container: 'pg' };
    const own = 'node="n7",namespace="shop",pod="db-0",container="pg"';
    const cause = (name: string, values: string): object => ({
      series: `nodeqos_container_memory_protection_failure_info{${own},message="${name}",remedy="mend ${name}"}`,
      values,
    });
    const at = (time: string, ending: string): object => {
      const summary = `Container shop/db-0 (pg) on n7 lost page cache within its request and had to read it back; ${ending}`;
      const expected = { exp_labels: { ...labels, severity: 'warning' }, exp_annotations: { summary } };
      return { alertname: 'NodeqosProtectionFails', eval_time: time, exp_alerts: [expected] };
    };
    promtool('test', {
      rule_files: [place.write('rules.yaml', JSON.stringify(spec))],
      tests: [
        {
          interval: '1m',
          input_series: [
            { series: `nodeqos_container_memory_protection_failing{${own}}`, values: '0 1x3' },
            cause('a', '_ _ 1 stale'),
            cause('b', '_ _ _ 1'),
          ],
          alert_rule_test: [
            at('1m', 'nodeqos status on that node shows the likely cause'),
            at('2m', 'likely cause: a; remedy: mend a'),
            at('3m', 'likely cause: b; remedy: mend b'),
          ],
        },
      ],
    });
  });

  it("shows a container's first burst of rereads on the dashboard", () => {
    const query = (QUERIES[0]?.expr ?? '').replaceAll('$node', '.*').replaceAll('$__rate_interval', '2m');
    const of = (pod: string): string => `instance="a",namespace="shop",pod="${pod}",container="pg"`;
    const within = (pod: string): string =>
      `nodeqos_container_memory_reread_bytes_total{${of(pod)},cause="within-request"}`;
    promtool('test', {
      tests: [
        {
          interval: '30s',
          input_series: [
            { series: 'nodeqos_agent_info{instance="a",mode="dry-run"}', values: '1x20' },
            {
              series: `nodeqos_container_memory_refaulted_bytes_total{${of('db-0')}}`,
              values: '5x17 9005x2',
            },
            { series: within('db-0'), values: '_x18 9000x2' },
            // Prometheus first sees this container with rereads that are long past.
            {
              series: `nodeqos_container_memory_refaulted_bytes_total{${of('old-0')}}`,
              values: '_x18 700x2',
            },
            { series: within('old-0'), values: '_x18 700x2' },
          ],
          promql_expr_test: [
            {
              expr: `count by (workload) (${query})`,
              eval_time: '10m',
              exp_samples: [{ labels: '{workload="db"}', value: 1 }],
            },
          ],
        },
      ],
    });
  });

  it("gives a day's averages for the guide's query, through a rollout of the pods and a change of mode", () => {
    // From noon on, the second node enforces. At six in the morning, the pods of each kind of controller are replaced.
    const NAMES = [
      ['api', 'api-7c5b8d9f6-9wz7l', 'api-6d8f9c7b5d-x2k4q'],
      ['log-agent', 'log-agent-9wz7l', 'log-agent-x2k4q'],
      ['report', 'report-28841760-kk8dp', 'report-28842120-b5mqt'],
      ['pg-16', 'pg-16-0', 'pg-16-1'],
    ] as const;
    const agent = (instance: string, mode: string, values: string) => ({
      series: `nodeqos_agent_info{instance="${instance}",mode="${mode}"}`,
      values,
    });
    const replica = (instance: string, pod: string, values: string) => ({
      series: `nodeqos_container_memory_refaulted_bytes_total{instance="${instance}",pod="${pod}"}`,
      values,
    });
    const services = 'nodeqos_service_memory_refaulted_bytes_total{instance="b",cgroup="system.slice"}';
    promtool('test', {
      tests: [
        {
          interval: '1m',
          input_series: [
            agent('a', 'dry-run', '1x1440'),
            agent('b', 'dry-run', '1x722 stale'),
            agent('b', 'enforce', '_x723 1x717'),
            { series: services, values: '9000+3000x722 2175300+300x717' },
            ...NAMES.flatMap(([, before, after]) => [
              replica('a', before, '9000+6000x362 stale'),
              replica('a', after, '_x362 0+6000x1078'),
              replica('b', after, '9000+6000x722 4341600+600x717'),
            ]),
          ],
          promql_expr_test: [
            {
              expr: `round(${rolloutQueries().byMode}, 0.5)`,
              eval_time: '1d',
              exp_samples: [
                ...NAMES.flatMap(([workload]) => [
                  { labels: `{workload="${workload}",mode="dry-run"}`, value: 100 },
                  { labels: `{workload="${workload}",mode="enforce"}`, value: 10 },
                ]),
                { labels: '{cgroup="system.slice",mode="dry-run"}', value: 50 },
                { labels: '{cgroup="system.slice",mode="enforce"}', value: 5 },
              ],
            },
          ],
        },
      ],
    });
  });

  it("finds data for every panel in the agent's metrics", () => {
    const exported = captures(readFileSync('test/golden/metrics.txt', 'utf8'), /^(nodeqos_.*) \S+$/gm);
    // A forecast has a series only while a signal falls.
    const series = new Set([...exported, 'nodeqos_threshold_time_left_seconds']);
    const queries = QUERIES.map(({ expr }) => expr.replaceAll('$node', '.*').replaceAll(/\$__\w+/g, '5m'));
    promtool('test', {
      tests: [
        {
          interval: '1m',
          input_series: [...series].map((one) => ({ series: one, values: '1+1x5' })),
          promql_expr_test: queries.map((expr) => ({
            expr: `absent(${expr})`,
            eval_time: '5m',
            exp_samples: [],
          })),
        },
      ],
    });
  });
});
