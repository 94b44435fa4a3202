// What the agent takes from a node at rest, and whether its memory grows while pods come and go. It runs as the overlay `protect`
// ships it: on the packaged Node.js, with pods from an API server, probed and scraped.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { cgroupLayout, type QosClass } from '../../cgroup/tree/layout.ts';
import { nodeRuntime } from '../../systemd/deb/runtime.ts';
import { ApiServer } from '../fakes/api-server/api-server.ts';
import { AGENT, kubeconfigOf, SECRET_TOKEN } from '../fakes/api-server/client-of.ts';
import { EventWrites } from '../fakes/api-server/events.ts';
import { BenchAgent, startNode, type Usage, usageOf } from './bench-agent.ts';
import { type BenchNode, benchNode, NODE_NAME } from './fake-node.ts';
import { medianOf, ratioLine } from './measure.ts';
import { servedPod } from './served-pod.ts';

const PODS = 110;
const MANY_PODS = 500;
const CONTAINERS = 2;
/** Agents of each kind, which run side by side. */
const RUNS = Number(process.env['NODEQOS_BENCH_RUNS'] ?? 3);
/** Of each of two periods: the first, in which `safe` takes idle page cache out of the protection, and the one at rest. */
const SECONDS = Number(process.env['NODEQOS_BENCH_SECONDS'] ?? 120);
/** A day in which a pod is replaced every 30 s. */
const REPLACEMENTS = Number(process.env['NODEQOS_BENCH_REPLACEMENTS'] ?? 2880);
const REPLACED_AT_ONCE = 10;
/** The DaemonSet's probes, and a usual interval of Prometheus. */
const ASKED_EVERY_MS = { '/healthz': 10_000, '/readyz': 10_000, '/metrics': 30_000 };

const RUNTIME = nodeRuntime(process.arch === 'arm64' ? 'arm64' : 'amd64');
const SETTINGS = `
profile: protect
pods: {source: api}
api: {kubeconfig: /kubeconfig}
page: {listen: "127.0.0.1:0"}
`;

interface ListedPod {
  readonly metadata: { name: string; uid: string; readonly namespace: string };
  readonly spec: { readonly containers: readonly object[] };
  readonly status: { readonly qosClass: QosClass };
}

function podsOf({ pods }: BenchNode): readonly ListedPod[] {
  return (JSON.parse(readFileSync(pods, 'utf8')) as { readonly items: readonly ListedPod[] }).items;
}

/** Runs an agent and its API server for the time of a measurement. */
async function withAgent<T>(
  node: BenchNode,
  interval: string,
  measure: (agent: BenchAgent, server: ApiServer) => Promise<T>,
): Promise<T> {
  const server = new ApiServer();
  new EventWrites(server);
  server.tokens.set(SECRET_TOKEN, AGENT);
  for (const pod of podsOf(node)) server.store.put('pods', servedPod(pod));
  await server.start();
  writeFileSync(`${node.root}/kubeconfig`, JSON.stringify(kubeconfigOf(server)));
  const agent = new BenchAgent(
    node,
    ['--interval', interval, '--node-name', NODE_NAME],
    SETTINGS,
    RUNTIME.binary,
  );
  try {
    return await measure(agent, server);
  } finally {
    await agent.stop();
    await server.stop();
  }
}

interface Rest extends Usage {
  readonly firstCpuPercent: number;
  readonly cpuPercent: number;
  readonly newDescriptors: number;
}

async function atRest(agent: BenchAgent, podCount: number): Promise<Rest> {
  await agent.reconciled(podCount, 3000);
  const asking = Object.entries(ASKED_EVERY_MS).map(([path, everyMs]) =>
    setInterval(() => void agent.ask(path), everyMs),
  );
  const period = async (): Promise<Usage & { readonly cpuPercent: number }> => {
    const { cpuMs } = agent.usage();
    const startedMs = performance.now();
    // Past the requests that are due at its end.
    await sleep(SECONDS * 1000 + 1000);
    const after = agent.usage();
    return { ...after, cpuPercent: ((after.cpuMs - cpuMs) / (performance.now() - startedMs)) * 100 };
  };
  const [first, second] = [await period(), await period()];
  for (const timer of asking) clearInterval(timer);
  return {
    ...second,
    firstCpuPercent: first.cpuPercent,
    newDescriptors: second.descriptors - first.descriptors,
  };
}

/** Returns the median of a figure by its name. */
async function runsAtRest(podCount: number, nodeOf = profileNode): Promise<(figure: keyof Rest) => number> {
  const nodes = Array.from({ length: RUNS }, () => nodeOf(podCount, CONTAINERS));
  const runs = await Promise.all(
    nodes.map((node) => withAgent(node, '1s', (agent) => atRest(agent, podCount))),
  );
  return (figure) => medianOf(runs.map((run) => run[figure]));
}

/** Its kubelet states no Memory QoS, so the values are the profile's. */
function profileNode(podCount: number, containers?: number): BenchNode {
  return benchNode(podCount, containers, {});
}

/** The profile's threshold is at about 2,200 MB, and `loop.pollMemory` polls near it. */
function nodeWith(availableMb: number): typeof profileNode {
  return (podCount, containers) => {
    const node = profileNode(podCount, containers);
    const meminfo = `${node.root}/proc/meminfo`;
    const line = `MemAvailable: ${availableMb * 1000} kB`;
    writeFileSync(meminfo, readFileSync(meminfo, 'utf8').replace(/^MemAvailable:.*/m, line));
    return node;
  };
}

/** Each second, one container in five takes or frees 4Mi, and so do its pod and kubepods. */
function busyNode(podCount: number, containers?: number): BenchNode {
  const node = profileNode(podCount, containers);
  const kubepods = `${node.root}/sys/fs/cgroup/kubepods.slice`;
  const scopes = readdirSync(kubepods, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.scope'))
    .filter((_, index) => index % 5 === 0);
  const files = ['.', ...scopes, ...scopes.map(dirname)].map((path) => `${kubepods}/${path}/memory.current`);
  let stepBytes = 4 * 1024 * 1024;
  setInterval(() => {
    // The node is removed when its agent stops.
    for (const file of files.filter(existsSync))
      writeFileSync(file, `${Number(readFileSync(file, 'utf8')) + stepBytes}`.padEnd(16), { flag: 'r+' });
    stepBytes = -stepBytes;
  }, 1000).unref();
  return node;
}

async function emptyNode(): Promise<Usage> {
  const empty = startNode(RUNTIME.binary, ['-e', 'setInterval(() => {}, 1000)']);
  await sleep(SECONDS * 1000);
  const usage = usageOf(empty);
  empty.kill();
  return usage;
}

async function reportRest(): Promise<void> {
  const [few, many, polling, atThreshold, busy, empty] = await Promise.all([
    runsAtRest(PODS),
    runsAtRest(MANY_PODS),
    runsAtRest(PODS, nodeWith(2700)),
    runsAtRest(PODS, nodeWith(2000)),
    runsAtRest(PODS, busyNode),
    emptyNode(),
  ]);
  const memory = (of: (figure: keyof Usage) => number): string =>
    `${of('residentMb').toFixed(1)} MB resident, ${of('anonymousMb').toFixed(1)} of them anonymous, ${of('peakMb').toFixed(1)} at the peak`;
  const cpu = (of: typeof few): string =>
    `${of('firstCpuPercent').toFixed(2)}% of a core in the first ${SECONDS} s, then ${of('cpuPercent').toFixed(2)}%`;
  const addedMb = (of: typeof few): number => of('residentMb') - empty.residentMb;
  console.log(
    [
      `  medians of ${RUNS} agents, ${CONTAINERS} containers a pod; load ${loadavg()[1]?.toFixed(1)}`,
      `  an empty Node.js ${RUNTIME.version}: ${memory((figure) => empty[figure])}`,
      `  ${PODS} pods: ${memory(few)}; ${cpu(few)}`,
      `  ${MANY_PODS} pods: ${memory(many)}; ${cpu(many)}`,
      `  ${PODS} pods on a nearly full node: ${cpu(polling)}`,
      `  ${PODS} pods on a node that rests at its threshold: ${cpu(atThreshold)}`,
      `  ${PODS} pods whose memory moves: ${memory(busy)}; ${cpu(busy)}`,
      ratioLine(`CPU at rest, ${PODS} pods, percent of one core`, few('cpuPercent'), 0.5),
      ratioLine(`MB resident at rest, ${PODS} pods`, few('residentMb'), 75),
      ratioLine(`CPU, ${MANY_PODS} pods / ${PODS}`, many('cpuPercent') / few('cpuPercent'), 5),
      ratioLine(
        `memory above an empty Node.js, ${MANY_PODS} pods / ${PODS}`,
        addedMb(many) / addedMb(few),
        5,
      ),
      ratioLine('descriptors gained at rest', few('newDescriptors'), 0),
    ].join('\n'),
  );
}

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
  const node = profileNode(PODS, CONTAINERS);
  const samples: Usage[] = [];
  await withAgent(node, '50ms', async (agent, server) => {
    const replace = podReplacer(node, server);
    for (let replaced = 0; replaced < REPLACEMENTS; replaced += REPLACED_AT_ONCE) {
      replace();
      await agent.reconciled(PODS, 200);
      await agent.ask('/metrics');
      samples.push(agent.usage());
    }
  });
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

/** A file that has just been written is cached in huge pages, which count whole: 21 MB more, in an empty Node.js too. */
function dropFromPageCache(file: string): void {
  execFileSync('sync', [file]);
  execFileSync('dd', [`if=${file}`, 'iflag=nocache', 'count=0', 'status=none']);
}

dropFromPageCache(RUNTIME.binary);
if (RUNS > 0) await reportRest();
if (REPLACEMENTS > 0) await reportChurn();
