// `advise --prometheus` for 5,000 containers of different workloads on 200 nodes, scraped every 30 s for a week.
import { join } from 'node:path';
import { createMetrics } from '#agent/report/metrics/metrics.ts';
import { exported } from '../fakes/cluster/sizes.ts';
import { RealPrometheus } from '../fakes/peers/real-prometheus.ts';
import { commandUsage } from './measure.ts';
import { scratchFolder } from './support/results-file.ts';
import { type SteadySeries, writeBlock } from './support/tsdb-block.ts';

const NODES = 200;
const PER_NODE = 25;
const NAMESPACES = 50;
const HOUR_MS = 3_600_000;

/** What the agent exports, and what kube-state-metrics says of its node. */
async function seriesOf(number: number): Promise<readonly SteadySeries[]> {
  const node = `node-${number}`;
  const histories = Array.from({ length: PER_NODE }, (_, at) =>
    exported(`service-${number}-${at}`, 100 + 75 * at, { namespace: `team-${number % NAMESPACES}` }),
  );
  const metrics = await createMetrics('0', { workloads: () => histories });
  const own = (await metrics.text()).matchAll(/^(nodeqos_workload\w+)(\S*) (\S+)$/gm);
  const one = (name: string, labels: object, value = 1): SteadySeries => ({
    labels: { __name__: name, node, instance: node, ...labels },
    value,
  });
  return [
    ...[...own].map(([, name = '', labels = '', value]) =>
      one(
        name,
        Object.fromEntries([...labels.matchAll(/(\w+)="(.*?)"/g)].map(([, key = '', text]) => [key, text])),
        Number(value),
      ),
    ),
    one('nodeqos_agent_info', { mode: 'dry-run', evictions: 'dry' }),
    one('kube_node_info', {}),
    ...histories.flatMap(({ namespace, pod, workload }) => [
      one('kube_pod_info', {
        namespace,
        pod,
        created_by_kind: 'ReplicaSet',
        created_by_name: `${workload}-5d4f`,
      }),
      one('kube_pod_status_phase', { namespace, pod, phase: 'Running' }),
    ]),
  ];
}

const folder = scratchFolder('prometheus');
const series = (await Promise.all(Array.from({ length: NODES }, (_, number) => seriesOf(number)))).flat();
writeBlock(join(folder, 'data'), series, Date.now() - 168 * HOUR_MS, Date.now() + 2 * HOUR_MS, 30_000);
const prometheus = await RealPrometheus.start(folder);

/** The server's CPU so far, and its queries but for this one. */
async function serverUsage(): Promise<{ cpuSeconds: number; queries: number }> {
  const text = await (await fetch(`${prometheus.url}/metrics`, { headers: { connection: 'close' } })).text();
  const figure = (pattern: RegExp): number => Number(pattern.exec(text)?.[1] ?? 0);
  return {
    cpuSeconds: figure(/^process_cpu_seconds_total (.*)/m),
    queries: figure(/^prometheus_http_requests_total\{code="200",handler=".*\/query"\} (.*)/m),
  };
}

try {
  const [samples] = await prometheus.values('max(count_over_time(kube_node_info[7d]))');
  console.log(`  ${series.length} series of ${samples} samples each`);
  for (const args of [['advise'], ['advise', '-n', 'team-0'], ['trial']]) {
    const [before, startMs] = [await serverUsage(), performance.now()];
    const { cpuMs, peakMb } = commandUsage([...args, '--prometheus', prometheus.url]);
    const [seconds, after] = [(performance.now() - startMs) / 1000, await serverUsage()];
    const server = `${after.queries - before.queries} queries, ${(after.cpuSeconds - before.cpuSeconds).toFixed(1)} s of CPU in Prometheus`;
    console.log(
      `  ${args.join(' ').padEnd(17)} ${seconds.toFixed(1)} s; ${server}, ${(cpuMs / 1000).toFixed(1)} s and ${peakMb.toFixed(0)} MB in nodeqos`,
    );
  }
} finally {
  await prometheus.stop();
}
