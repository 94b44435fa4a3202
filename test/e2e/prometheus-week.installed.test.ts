/** What the agents' own metrics show over days, stored in a real Prometheus and read back. */
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseAllDocuments } from 'yaml';
import type { EvictionOrder } from '#agent/model/eviction.ts';
import type { ContainerHistory } from '#agent/model/sizing.ts';
import { createMetrics, type Metrics } from '#agent/report/metrics/metrics.ts';
import { podOf } from '../fakes/cluster/pods.ts';
import { exported, mi } from '../fakes/cluster/sizes.ts';
import { TempFolder } from '../fakes/files/temp-folder.ts';
import { RealPrometheus } from '../fakes/peers/real-prometheus.ts';
import { run } from '../fakes/program/run-command.ts';
import { lacking } from '../package/support/tools.ts';

const HOUR_MS = 3_600_000;
const NOW_MS = Date.now();
const agoMs = (hours: number) => NOW_MS - hours * HOUR_MS;
const BURSTABLE = { isGuaranteed: false, limitBytes: undefined };
const GONE = { listed: undefined, isGone: true } as const;

/** What the agent of a node shows so many hours ago; undefined while the node does not exist. */
const NODES: Record<string, (ago: number) => ContainerHistory[] | undefined> = {
  spot: (ago) => (ago > 20 ? [exported('api', ago < 30 ? 600 : 100), exported('deleted', 1900)] : undefined),
  young: (ago) =>
    ago > 20 ? undefined : [exported('api', 100), exported('rolling', 100, { podStartMs: 2000 })],
  old: (ago) => [
    exported('half-seen', 100, BURSTABLE),
    exported('unlisted', 100),
    exported('killed', 100, { hasOtherOomKill: ago > 35 || undefined }),
    exported('upgraded', 100, { mostBytes: ago > 35 ? undefined : mi(100) }),
    exported('old-kernel', 100, { peakBytes: undefined }),
    exported('never-started', 100, { hasStart: undefined }),
    exported('warmed-up', 100, { isGrowing: ago > 35 }),
    exported('leaking', 100, { isGrowing: true }),
    exported('scaled-to-zero', 1900, GONE),
    exported('rolling', 500, { requestBytes: mi(512), limitBytes: mi(512) }),
    exported('files', 10, {
      ...BURSTABLE,
      requestBytes: mi(16),
      settledBytes: ago > 35 ? mi(110) : undefined,
    }),
    exported('started-once', 100, { isOnlyReplica: true, hasStart: (ago > 30 && ago < 31) || undefined }),
    exported('spike', ago === 17 ? 600 : 100, BURSTABLE),
    exported('lossy', 1900),
    exported('pooled', 100, { ...BURSTABLE, requestBytes: undefined }),
    exported('db', 3000, { ...BURSTABLE, kind: 'StatefulSet' }),
    ...(ago < 3 ? [exported('new', 100)] : []),
    ...(ago > 36 || (ago > 9 && ago < 11)
      ? [
          exported('backup', 200, {
            kind: 'CronJob',
            isInit: true,
            template: 'app/main',
            podStartMs: agoMs(ago > 36 ? 40 : 11),
          }),
        ]
      : []),
  ],
};
/** The pods that kube-state-metrics knows. */
const PODS = {
  ...{ api: 1, 'half-seen': 2, killed: 1, upgraded: 1, 'old-kernel': 1, 'never-started': 1 },
  ...{ 'warmed-up': 1, spike: 1, leaking: 1, rolling: 2, new: 1 },
};
/** On which node dry-run decides on which pod, by the hours ago. */
const EVICTED = { 40: ['old', 'past-0'], 33: ['spot', 'db-0'], 25: ['spot', 'db-0'], 5: ['old', 'db-1'] };

async function evict(metrics: Metrics, name: string, wallMs: number): Promise<void> {
  const owner = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    name: name.slice(0, -2),
    uid: 'u',
    controller: true,
  };
  const pod = podOf({ name, metadata: { namespace: 'shop', uid: name, ownerReferences: [owner] } });
  const trigger = { kind: 'threshold', threshold: { signal: 'memory.available' } };
  const order = { pod, trigger, candidates: [{ ...pod, firstBy: 'growth' }] } as unknown as EvictionOrder;
  const outcome = { kind: 'dry-run' } as const;
  const event = { kind: 'eviction', order, evictor: 'dry', outcome, reactionMs: 0, tookMs: 0 } as const;
  await metrics.event({ event, wallMs, mode: 'dry-run' });
}

/** A sample every four minutes, which Prometheus takes for an unbroken series, and on until every test is over. */
const SCRAPES = Array.from({ length: 41 * 15 + 1 }, (_, index) => 40 - index / 15);
const stamped = (lines: string[], ago: number) =>
  lines.map((line) => `${line} ${Math.round(agoMs(ago) / 1000)}\n`).join('');

/** Without the label `node`, as under a scrape by annotations. */
async function samplesOf(node: string): Promise<string> {
  let shown: ContainerHistory[] | undefined;
  const metrics = await createMetrics('0', { workloads: () => shown });
  let text = '';
  for (const ago of SCRAPES) {
    shown = NODES[node]?.(ago);
    if (shown === undefined) continue;
    const [where, pod = ''] = (EVICTED as Record<number, string[] | undefined>)[ago] ?? [];
    if (where === node) await evict(metrics, pod, agoMs(pod === 'past-0' ? 200 : ago));
    const lines = (await metrics.text())
      .split('\n')
      .filter((line) => line.startsWith('nodeqos_workload') && !/"lossy".*of="limit"/.test(line));
    const all = [
      ...lines,
      'nodeqos_agent_info{mode="dry-run",evictions="dry"} 1',
      ...(node === 'old' ? OF_CLUSTER : []),
    ];
    const own = `instance="${node}"`;
    text += stamped(
      all.map((line) =>
        line.includes('{') ? line.replace('{', `{${own},`) : line.replace(' ', `{${own}} `),
      ),
      ago,
    );
  }
  return text;
}

const OF_CLUSTER = [
  'up{job="nodeqos",node="silent"} 0',
  'nodeqos_profile_info{profile="kubelet"} 1',
  ...['old', 'young'].map((node) => `kube_node_info{node="${node}"} 1`),
  ...Object.entries(PODS).flatMap(([name, count]) =>
    Array.from({ length: count }, (_, index) => `namespace="shop",pod="${name}-${index}"`).flatMap((pod) => [
      `kube_pod_info{${pod},node="${name === 'api' ? 'young' : 'old'}",created_by_kind="ReplicaSet",created_by_name="${name}-5d4f"} 1`,
      `kube_pod_status_phase{${pod},phase="Running"} 1`,
    ]),
  ),
];

describe.skipIf(lacking('a week in Prometheus', { prometheus: 'prometheus' }))(
  'from a real Prometheus',
  () => {
    let place: TempFolder;
    let prometheus: RealPrometheus;
    const ask = (command: string, ...args: string[]) => run(command, '--prometheus', prometheus.url, ...args);

    beforeAll(async () => {
      place = new TempFolder();
      const samples = await Promise.all(Object.keys(NODES).map(samplesOf));
      const file = place.write('samples', `${samples.join('')}# EOF\n`);
      const backfill = ['tsdb', 'create-blocks-from', '--max-block-duration=500h', 'openmetrics'];
      execFileSync('promtool', [...backfill, file, place.path('data')]);
      prometheus = await RealPrometheus.start(place.folder);
    });
    afterAll(async () => {
      await prometheus.stop();
      place.remove();
    });

    it.each([
      [
        'api',
        /never needed more than 600Mi.*watched for (39|40) h on 2 nodes; 1 replica now.*--limits=memory=960Mi /,
      ],
      ['warmed-up', /--limits=memory=304Mi /],
      ['files', /counts 100Mi of inactive page cache.*--requests=memory=128Mi /],
      ['started-once', /--limits=memory=304Mi /],
      ['spike', /never needed more than 600Mi/],
      ['backup', /cronjob\/backup -c app --requests=memory=432Mi/],
      ['half-seen', /some of its replicas run where no agent is scraped.*no lower size/],
      ['unlisted', /no series of kube-state-metrics.*no lower size/],
      ['killed', /has had an OOM kill.*no lower size/],
      ['upgraded', /older agent.*no lower size/],
      ['old-kernel', /no memory.peak.*no lower size/],
      ['never-started', /start was not watched.*no lower size/],
      ['leaking', /not stopped growing.*no lower size/],
      ['rolling', /requests 2Gi \(.*2 replicas now.*--limits=memory=832Mi .*frees 2.4Gi/],
      ['db', /Dry-run would have evicted its pod while it grew.*For 1 of them no value/],
      ['new', /^None of 1 container.*must first be watched for 24 h/],
      ['deleted,scaled-*', /^No container was measured/],
    ])('advises on %s', async (workload, expected) => {
      const { stdout } = await ask('advise', '--workload', workload);
      expect(stdout.replace(/\s+/g, ' ')).toMatch(expected);
    });

    it('leaves out a workload that has lost a series, and says so', async () => {
      const { stdout, warnings } = await ask('advise', '--all');
      expect(stdout).not.toContain('lossy');
      expect(warnings).toContainEqual(expect.stringContaining('lacks some series of shop/lossy,'));
    });

    it('says that it cannot check a pod-level request', async () => {
      const { stdout, warnings } = await ask('advise', '--workload', 'pooled');
      expect(stdout.replace(/\s+/g, ' ')).toContain('Memory that is in no container is not checked here');
      expect(warnings).toContainEqual(expect.stringContaining('requests of shop/pooled are not checked'));
    });

    it('patches the containers at the right path for each kind, and no other namespace', async () => {
      const { stdout } = await ask('advise', '-n', 'shop', '--workload', 'backup,killed', '-o', 'patch');
      const memory = { memory: '432Mi' };
      const spec = { initContainers: [{ name: 'app', resources: { requests: memory, limits: memory } }] };
      expect(parseAllDocuments(stdout).map((one) => one.toJS() as unknown)).toEqual([
        {
          ...{ apiVersion: 'batch/v1', kind: 'CronJob', metadata: { name: 'backup', namespace: 'shop' } },
          spec: { jobTemplate: { spec: { template: { spec } } } },
        },
      ]);
      expect(stdout).toMatch(/^# Deployment shop\/killed, container app: .*OOM kill/m);
      expect(await ask('advise', '-n', 'other', '-o', 'patch')).toMatchObject({ status: 1, stdout: '' });
    });

    it('says what a quiet trial may have missed', async () => {
      expect((await ask('trial', '-n', 'shpo')).warnings).toEqual([
        'the agents on silent do not answer Prometheus',
        expect.stringContaining('the agents on old lack profile: protect'),
        'no workload that runs now matches -n shpo',
      ]);
    });

    it("counts a trial's evictions over the week, including the first of a series and those of a node that is gone", async () => {
      expect(JSON.parse((await ask('trial', '-o', 'json')).stdout)).toMatchObject({
        evictions: [
          {
            ...{ workload: { kind: 'StatefulSet', name: 'db' }, reason: 'growth', times: 3 },
            nodes: [
              { name: 'spot', times: 2 },
              { name: 'old', times: 1 },
            ],
            last: new Date(Math.floor(agoMs(5) / 1000) * 1000).toISOString(),
          },
        ],
        basis: { nodes: 3 },
      });
      expect((await ask('trial', '-n', 'other')).stdout).toMatch(
        /^In a trial of (39|40) h on 3 nodes, no pod would have been evicted among/,
      );
    });
  },
);
