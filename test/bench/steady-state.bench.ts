// Whether the agent's memory grows in three simulated days of pods that come and go.
import { cpSync, renameSync, rmSync } from 'node:fs';
import { cgroupLayout } from '#cgroup/tree/layout.ts';
import { HOUR_MS } from '#config/numbers/duration.ts';
import type { ApiServer } from '../fakes/api-server/api-server.ts';
import type { Usage } from './bench-agent.ts';
import { type BenchNode, benchNode } from './fake-node.ts';
import { medianOf, ratioLine } from './measure.ts';
import { servedPod } from './served-pod.ts';
import { type ListedPod, podsOf, servePods, shippedAgent } from './shipped-agent.ts';
import { skippingTime } from './support/skip-time.ts';

const PODS = 110;
const CONTAINERS = 2;
const REPLACEMENTS = Number(process.env['NODEQOS_BENCH_REPLACEMENTS'] ?? 2880);
const REPLACED_AT_ONCE = 10;
const STEP_MS = Math.round((72 * HOUR_MS * REPLACED_AT_ONCE) / REPLACEMENTS);

/** Returns a function that replaces the oldest pods with new ones, whose cgroups have no limits yet. */
function podReplacer(node: BenchNode, { store }: ApiServer): () => void {
  const { root } = node;
  const layout = cgroupLayout('systemd', '/');
  const directoryOf = ({ metadata, status }: ListedPod): string =>
    `${root}/sys/fs/cgroup/${layout.podCgroup(status.qosClass, metadata.uid) ?? ''}`;
  const queue = podsOf(node).map((pod, index) => ({ pod, template: `${root}-templates/${index}` }));
  for (const { pod, template } of queue) cpSync(directoryOf(pod), template, { recursive: true });
  return () => {
    for (const { pod, template } of queue.splice(0, REPLACED_AT_ONCE)) {
      store.remove('pods', pod.metadata.name, pod.metadata.namespace);
      // As in the kernel, a cgroup appears and disappears with all its files.
      renameSync(directoryOf(pod), `${root}-staged`);
      rmSync(`${root}-staged`, { recursive: true });
      pod.metadata.uid = crypto.randomUUID();
      pod.metadata.name = `pod-${pod.metadata.uid}`;
      cpSync(template, `${root}-staged`, { recursive: true });
      renameSync(`${root}-staged`, directoryOf(pod));
      store.put('pods', servedPod(pod));
      queue.push({ pod, template });
    }
  };
}

async function reportChurn(): Promise<void> {
  const node = benchNode(PODS, CONTAINERS, {});
  const samples: Usage[] = [];
  const server = await servePods(node);
  const agent = shippedAgent(node, server, {
    options: ['--interval', '50ms'],
    nodeOptions: skippingTime(STEP_MS),
  });
  try {
    const replace = podReplacer(node, server);
    await agent.reconciled(PODS, 200);
    for (let replaced = 0; replaced < REPLACEMENTS; replaced += REPLACED_AT_ONCE) {
      agent.signal('SIGUSR2');
      replace();
      await agent.reconciled(PODS, 200);
      await agent.ask('/metrics');
      samples.push(agent.usage());
    }
  } finally {
    await agent.stop();
    await server.stop();
  }
  const quarter = (index: number, figure: keyof Usage): number =>
    medianOf(
      samples
        .slice((index * samples.length) / 4, ((index + 1) * samples.length) / 4)
        .map((one) => one[figure]),
    );
  const quarters = [0, 1, 2, 3].map((index) => quarter(index, 'residentMb').toFixed(1)).join(', ');
  const cpuSeconds = (samples.at(-1)?.cpuMs ?? Number.NaN) / 1000;
  console.log(
    `  ${REPLACEMENTS} pods replaced in ${cpuSeconds.toFixed(1)} s of CPU; MB resident by quarter: ${quarters}`,
  );
  console.log(
    ratioLine(
      'resident memory under churn, last quarter / second',
      quarter(3, 'residentMb') / quarter(1, 'residentMb'),
      1.02,
    ),
  );
  console.log(
    ratioLine('descriptors gained under churn', quarter(3, 'descriptors') - quarter(1, 'descriptors'), 0),
  );
}

await reportChurn();
