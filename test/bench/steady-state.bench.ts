// What the agent takes from a node at rest, and whether its memory grows while pods come and go.
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { cgroupLayout, type QosClass } from '../../cgroup/tree/layout.ts';
import { BenchAgent, startNode, type Usage, usageOf } from './bench-agent.ts';
import { type BenchNode, benchNode } from './fake-node.ts';
import { medianOf, ratioLine } from './measure.ts';

const PODS = 110;
const MANY_PODS = 500;
const CONTAINERS = 2;
/** Agents of each size, which run side by side. */
const RUNS = Number(process.env['NODEQOS_BENCH_RUNS'] ?? 3);
const SECONDS = Number(process.env['NODEQOS_BENCH_SECONDS'] ?? 60);
/** A day in which a pod is replaced every 30 s. */
const REPLACEMENTS = Number(process.env['NODEQOS_BENCH_REPLACEMENTS'] ?? 2880);
const REPLACED_AT_ONCE = 10;
/** V8 has collected the garbage of the start by then. */
const SETTLING_MS = 15_000;

const ALL_OPTIONS = `
eviction: {availability: honest, swap: count, lookahead: 5s}
loop: {pollMemory: true}
reclaim: {throttle: enforce}
stuckContainers: {mode: enforce}
forecast: {announce: true}
memoryQos: {protection: safe, swap: LimitedSwap}
overrides: {annotations: {allow: [memory-high, protection, evict-first]}}
`;

interface Rest extends Usage {
  readonly cpuPercent: number;
  readonly newDescriptors: number;
}

async function atRest(node: BenchNode, podCount: number, settings: string): Promise<Rest> {
  const agent = new BenchAgent(node, '1s', settings);
  try {
    await agent.reconciled(podCount, 3000);
    await agent.scrape();
    await sleep(SETTLING_MS);
    const before = agent.usage();
    const startedMs = performance.now();
    await sleep(SECONDS * 1000);
    const after = agent.usage();
    const cpuPercent = ((after.cpuMs - before.cpuMs) / (performance.now() - startedMs)) * 100;
    return { ...after, cpuPercent, newDescriptors: after.descriptors - before.descriptors };
  } finally {
    await agent.stop();
  }
}

/** Returns the median of a figure by its name. */
async function runsAtRest(
  podCount: number,
  settings = '',
  nodeOf = benchNode,
): Promise<(figure: keyof Rest) => number> {
  const runs = await Promise.all(
    Array.from({ length: RUNS }, () => atRest(nodeOf(podCount, CONTAINERS), podCount, settings)),
  );
  return (figure) => medianOf(runs.map((run) => run[figure]));
}

/** loop.pollMemory polls it at the shortest interval. */
function nearlyFullNode(podCount: number, containers?: number): BenchNode {
  const node = benchNode(podCount, containers);
  const meminfo = `${node.root}/proc/meminfo`;
  writeFileSync(
    meminfo,
    readFileSync(meminfo, 'utf8').replace(/^MemAvailable:.*/m, 'MemAvailable: 500000 kB'),
  );
  return node;
}

async function emptyNode(): Promise<Usage> {
  const empty = startNode(['-e', 'setInterval(() => {}, 1000)']);
  await sleep(SETTLING_MS);
  const usage = usageOf(empty);
  empty.kill();
  return usage;
}

async function reportRest(): Promise<void> {
  const [few, many, extended, polling, empty] = await Promise.all([
    runsAtRest(PODS),
    runsAtRest(MANY_PODS),
    runsAtRest(PODS, ALL_OPTIONS),
    runsAtRest(PODS, 'loop: {pollMemory: true}', nearlyFullNode),
    emptyNode(),
  ]);
  const memory = (of: (figure: keyof Usage) => number): string =>
    `${of('residentMb').toFixed(1)} MB resident, ${of('anonymousMb').toFixed(1)} of them anonymous, ${of('peakMb').toFixed(1)} at the peak`;
  const addedMb = (of: typeof few): number => of('residentMb') - empty.residentMb;
  console.log(
    [
      `  medians of ${RUNS} agents over ${SECONDS} s, ${CONTAINERS} containers a pod, interval 1 s; load ${loadavg()[0]?.toFixed(1)}`,
      `  an empty Node.js ${process.version}: ${memory((figure) => empty[figure])}`,
      `  ${PODS} pods: ${memory(few)}`,
      `  ${MANY_PODS} pods: ${memory(many)}; ${many('cpuPercent').toFixed(2)}% of a core`,
      `  ${PODS} pods, polling a nearly full node: ${polling('cpuPercent').toFixed(2)}% of a core`,
      ratioLine(`CPU at rest, ${PODS} pods, percent of one core`, few('cpuPercent'), 0.5),
      ratioLine('MB above an empty Node.js, at rest (VmRSS)', addedMb(few), 25),
      ratioLine('MB above an empty Node.js, at the peak (VmHWM)', few('peakMb') - empty.peakMb, 25),
      ratioLine(`CPU, ${MANY_PODS} pods / ${PODS}`, many('cpuPercent') / few('cpuPercent'), 5),
      ratioLine(
        `memory above an empty Node.js, ${MANY_PODS} pods / ${PODS}`,
        addedMb(many) / addedMb(few),
        5,
      ),
      ratioLine('CPU with all options / without', extended('cpuPercent') / few('cpuPercent'), 1.1),
      ratioLine(
        'resident memory with all options / without',
        extended('residentMb') / few('residentMb'),
        1.1,
      ),
      ratioLine('descriptors gained at rest', few('newDescriptors'), 0),
    ].join('\n'),
  );
}

interface ListedPod {
  readonly metadata: { name: string; uid: string };
  readonly status: { readonly qosClass: QosClass };
}

/** Returns a function that replaces the oldest pods with new ones, whose cgroups have no limits yet. */
function podReplacer({ root, pods }: BenchNode): () => void {
  const list = JSON.parse(readFileSync(pods, 'utf8')) as { readonly items: readonly ListedPod[] };
  const layout = cgroupLayout('systemd', '/');
  const directoryOf = ({ metadata, status }: ListedPod): string =>
    `${root}/sys/fs/cgroup/${layout.podCgroup(status.qosClass, metadata.uid) ?? ''}`;
  const queue = list.items.map((pod, index) => ({ pod, template: `${root}-templates/${index}` }));
  for (const { pod, template } of queue) cpSync(directoryOf(pod), template, { recursive: true });
  return () => {
    for (const { pod, template } of queue.splice(0, REPLACED_AT_ONCE)) {
      // As in the kernel, a cgroup appears and disappears with all its files.
      renameSync(directoryOf(pod), `${root}-staged`);
      rmSync(`${root}-staged`, { recursive: true });
      pod.metadata.uid = crypto.randomUUID();
      pod.metadata.name = `pod-${pod.metadata.uid}`;
      cpSync(template, `${root}-staged`, { recursive: true });
      renameSync(`${root}-staged`, directoryOf(pod));
      queue.push({ pod, template });
    }
    writeFileSync(`${pods}.new`, JSON.stringify(list));
    renameSync(`${pods}.new`, pods);
  };
}

async function reportChurn(): Promise<void> {
  const node = benchNode(PODS, CONTAINERS);
  const replace = podReplacer(node);
  const agent = new BenchAgent(node, '50ms');
  const samples: Usage[] = [];
  try {
    for (let replaced = 0; replaced < REPLACEMENTS; replaced += REPLACED_AT_ONCE) {
      replace();
      await agent.reconciled(PODS, 200);
      await agent.scrape();
      samples.push(agent.usage());
    }
  } finally {
    await agent.stop();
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

if (RUNS > 0) await reportRest();
if (REPLACEMENTS > 0) await reportChurn();
