// The CPU time that one eviction costs a real API server under the policy nodeqos-own-pods, by the number of pods in the namespace.
import { availableParallelism, loadavg } from 'node:os';
import { text } from 'node:stream/consumers';
import type { Api } from '../cluster/api.ts';
import { missingBinaries } from '../cluster/binaries.ts';
import { Cluster, SERVICE_ACCOUNT } from '../cluster/cluster.ts';
import { until } from '../cluster/until.ts';

const PODS = '/api/v1/namespaces/nodeqos/pods';
const POD_COUNTS = [10, 1000];
const RUNS = 10;

async function createPod(api: Api, name: string, nodeName: string): Promise<void> {
  const env = Array.from({ length: 15 }, (_, index) => ({ name: `SETTING_${index}`, value: 'on' }));
  const containers = ['main', 'sidecar'].map((one) => ({ name: one, image: 'none', env }));
  await api.send('POST', PODS, {
    metadata: { name },
    spec: { nodeName, containers, serviceAccountName: 'nodeqos' },
  });
}

/** The status of a dry run, which passes through admission like any request. */
async function evict(api: Api, name: string, token: string): Promise<number | undefined> {
  const metadata = { name, labels: { 'app.kubernetes.io/managed-by': 'nodeqos' } };
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata };
  const response = await api.open('POST', `${PODS}/${name}/eviction?dryRun=All`, body, token);
  await text(response);
  return response.statusCode;
}

async function cpuMs(api: Api): Promise<number> {
  const metrics = await text(await api.open('GET', '/metrics'));
  return 1000 * Number(/^process_cpu_seconds_total (.+)$/m.exec(metrics)?.[1]);
}

async function measure(api: Api): Promise<void> {
  await createPod(api, 'agent', 'mine');
  const spec = { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name: 'agent' } };
  const { token } = (
    await api.send<{ status: { token: string } }>('POST', `${SERVICE_ACCOUNT}/token`, { spec })
  ).status;
  let created = 1;
  for (const count of POD_COUNTS) {
    for (; created < count; created += 1) await createPod(api, `pod-${created}`, 'other');
    await until(
      'the policy guards the last pod',
      async () => (await evict(api, `pod-${count - 1}`, token)) === 403,
    );
    const beforeMs = await cpuMs(api);
    for (let run = 0; run < RUNS; run += 1) {
      const status = await evict(api, 'agent', token);
      if (status !== 201) throw new Error(`the eviction of the agent's own pod failed with status ${status}`);
    }
    console.log(`  ${count} pods: ${(((await cpuMs(api)) - beforeMs) / RUNS).toFixed(0)} ms of CPU`);
  }
  console.log(`  ${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)}`);
}

const missing = missingBinaries();
if (missing === undefined) {
  const cluster = await Cluster.start();
  try {
    await cluster.install('evict');
    await measure(cluster.plane.api);
  } finally {
    await cluster.stop();
  }
} else {
  console.log(`  skipped: ${missing}`);
}
