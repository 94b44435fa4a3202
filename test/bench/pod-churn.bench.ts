// An agent in enforce beside a real API server while 495 of its 500 pods are deleted: how long /healthz takes, and how far the
// agent's list of pods is behind. Server, controllers and the fake kubelet share the machine with it.
import { once } from 'node:events';
import { availableParallelism, loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, type MessagePort, parentPort, Worker, workerData } from 'node:worker_threads';
import { missingBinaries } from '../cluster/binaries.ts';
import { Cluster } from '../cluster/cluster.ts';
import { ClusterNode } from '../cluster/cluster-node.ts';
import { until } from '../cluster/until.ts';
import type { State } from '../e2e/support/agent-on-node.ts';
import { answerOf } from '../e2e/support/http-answer.ts';
import { usageOf } from './bench-agent.ts';
import { ratioLine } from './measure.ts';

const PODS = 500;
const PODS_LEFT = 5;
const PROBE_EVERY_MS = 100;
const PATIENCE_MS = 900_000;

interface Probe {
  readonly tookMs: number;
  readonly isOk: boolean;
}

interface Count {
  readonly atMs: number;
  readonly pods: number;
}

interface Samples {
  readonly probes: readonly Probe[];
  readonly counts: readonly Count[];
}

/** In a thread of its own, which the fake kubelet's work does not delay. Probes keep their rate while earlier ones wait. */
async function sample(socketPath: string, port: MessagePort): Promise<void> {
  const ask = (path: string) => answerOf({ socketPath }, path).catch(() => undefined);
  const probes: Promise<Probe>[] = [];
  const counts: Count[] = [];
  const timer = setInterval(() => {
    const sentMs = performance.now();
    probes.push(
      ask('/healthz').then((answer) => ({
        tookMs: performance.now() - sentMs,
        isOk: answer?.status === 200,
      })),
    );
  }, PROBE_EVERY_MS);
  port.postMessage('started');
  while (counts.at(-1)?.pods !== PODS_LEFT) {
    const answer = await ask('/state');
    if (answer?.status === 200)
      counts.push({ atMs: Date.now(), pods: (JSON.parse(answer.text) as State).pods.count });
    await sleep(PROBE_EVERY_MS);
  }
  clearInterval(timer);
  port.postMessage({ probes: await Promise.all(probes), counts } satisfies Samples);
}

async function measure(cluster: Cluster, node: ClusterNode): Promise<void> {
  await cluster.install('enforce');
  node.configure();
  const resources = { requests: { memory: '16Mi' }, limits: { memory: '64Mi' } };
  await node.join([{ app: 'web', replicas: PODS, resources, usageMib: 10, endsInMs: 0 }]);
  await node.startAgent();
  await until(
    'all limits are written',
    async () => (await node.state())?.memoryQos?.write === 0,
    PATIENCE_MS,
  );
  const worker = new Worker(new URL(import.meta.url), { workerData: node.socket });
  try {
    await once(worker, 'message');
    const sampled = once(worker, 'message', { signal: AbortSignal.timeout(PATIENCE_MS) });
    const before = usageOf(node);
    const startedAtMs = Date.now();
    await node.scale('web', PODS_LEFT);
    const [samples] = (await sampled) as [Samples];
    const deletions = cluster.plane.audit.podRemovalsMs();
    const tookSeconds = ((deletions.at(-1) ?? Number.NaN) - startedAtMs) / 1000;
    console.log(
      `  ${deletions.length} of ${PODS} pods deleted in ${tookSeconds.toFixed(1)} s; ${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)}`,
    );
    const { cpuMs, peakMb } = usageOf(node);
    console.log(
      `  the agent: ${((cpuMs - before.cpuMs) / 1000).toFixed(1)} s of CPU meanwhile, ${peakMb.toFixed(0)} MB resident at its peak`,
    );
    report(samples, deletions);
  } finally {
    await worker.terminate();
  }
}

function report({ probes, counts }: Samples, deletions: readonly number[]): void {
  const seconds = probes.map(({ tookMs }) => tookMs / 1000).toSorted((a, b) => a - b);
  const quantile = (share: number): number => seconds[Math.ceil(share * seconds.length) - 1] ?? Number.NaN;
  const lags = deletions.map(
    (atMs, index) => ((counts.find(({ pods }) => pods < PODS - index)?.atMs ?? Number.NaN) - atMs) / 1000,
  );
  const failed = probes.filter(({ isOk }) => !isOk).length;
  console.log(
    `  /healthz: ${probes.length} probes, median ${quantile(0.5).toFixed(3)} s, slowest ${quantile(1).toFixed(3)} s`,
  );
  console.log(ratioLine('probes that failed or timed out', failed, 0));
  console.log(ratioLine('seconds of /healthz at the 99th percentile', quantile(0.99), 0.5));
  console.log(ratioLine('seconds from a deletion at the server to /state, at worst', Math.max(...lags), 5));
}

const missing = missingBinaries();
if (!isMainThread && parentPort !== null) {
  await sample(workerData as string, parentPort);
} else if (missing !== undefined) {
  console.log(`  skipped: ${missing}`);
} else {
  const cluster = await Cluster.start();
  const node = new ClusterNode(cluster);
  try {
    await measure(cluster, node);
  } finally {
    await node.stop();
    await cluster.stop();
  }
}
