import type { PlanEntry } from '#cgroup/plan/diff.ts';
import { humanLimit } from '#config/numbers/bytes.ts';
import type { Cgroup, NodeFacts, RecordedPod, RecordedValues } from './recording.ts';

const PAGE_BYTES = 4096;

/** The JSON of `plan` and `qos`, as far as it is compared. */
export interface Answers {
  readonly plan: {
    readonly node: { readonly memoryAllocatableBytes: number; readonly statusAllocatableBytes: number };
    readonly entries: readonly PlanEntry[];
  };
  readonly qos: { readonly pods: readonly QosEntry[] };
}

interface QosEntry {
  readonly name: string;
  readonly qosClass: string;
  readonly memoryLimitBytes: number | null;
  readonly containers: readonly {
    readonly name: string;
    readonly memoryLimitBytes: number | null;
    readonly memoryLimitFromPodBytes?: number;
    readonly oomScoreAdj: number;
  }[];
}

/** One value as both have it; undefined where one has none. */
interface Pair {
  readonly of?: RecordedPod;
  readonly container?: string;
  readonly path: string;
  readonly file: string;
  readonly kubelet: string | undefined;
  readonly nodeqos: string | undefined;
  readonly reason?: string;
}

/** Where nodeqos differs from the kubelet on purpose. Anything else fails the test. */
export const DEPARTURES: readonly { readonly reason: string; covers(pair: Pair): boolean }[] = [
  {
    reason:
      'A Guaranteed pod is never throttled. The kubelet throttles containers of one with pod-level resources.',
    covers: ({ of, file, kubelet = '', nodeqos, reason = '' }) =>
      of?.pod.status.qosClass === 'Guaranteed' &&
      of.pod.spec.resources !== undefined &&
      file === 'memory.high' &&
      nodeqos === 'max' &&
      reason.endsWith(`would write ${humanLimit(BigInt(kubelet))})`),
  },
  {
    reason:
      "A pod's protection follows a resize, so that it covers its containers. Before 1.37 the kubelet leaves it as it was.",
    covers: ({ of, container, file, kubelet, nodeqos }) =>
      of?.beforeResize !== undefined &&
      container === undefined &&
      kubelet === (file === 'memory.low' ? of.beforeResize.low : of.beforeResize.min) &&
      Number(nodeqos) ===
        Object.values(of.containers).reduce((sum, { files }) => sum + Number(files[file]), 0),
  },
  {
    reason:
      'After a resize, oom_score_adj is that of the next start. A running process keeps its own, which no status reports.',
    covers: ({ of, file, kubelet }) =>
      of?.beforeResize !== undefined &&
      of.pod.status.conditions?.length === 0 &&
      file === 'oom_score_adj' &&
      kubelet === of.beforeResize.oomScoreAdj,
  },
];

export interface Comparison {
  readonly valueCount: number;
  /** The reason of each value that differs on purpose. */
  readonly departures: readonly string[];
  /** Each other difference, with an input that reproduces it. */
  readonly differences: readonly string[];
}

/** Compares every recorded file with what nodeqos says of it. */
export function compare(recording: RecordedValues, answers: Answers): Comparison {
  const pairs = [
    {
      path: 'Node',
      file: 'allocatable',
      kubelet: bytesOf(recording.allocatable),
      nodeqos: String(answers.plan.node.statusAllocatableBytes),
    },
    ...recording.tiers.flatMap((tier) => tierPairs(tier, answers)),
    ...recording.pods.flatMap((pod) => podPairs(pod, answers)),
  ];
  const departures: string[] = [];
  const differences: string[] = [];
  for (const pair of pairs.filter(({ kubelet, nodeqos }) => kubelet === undefined || kubelet !== nodeqos)) {
    const departure = DEPARTURES.find((one) => one.covers(pair));
    if (departure === undefined) differences.push(reproduction(pair, recording));
    else departures.push(departure.reason);
  }
  return { valueCount: pairs.length, departures, differences };
}

/** A tier's file that is not in the plan has to hold the kernel's default. */
function tierPairs(tier: Cgroup, { plan }: Answers): readonly Pair[] {
  const max = limitText(/burstable|besteffort/.test(tier.path) ? null : plan.node.memoryAllocatableBytes);
  return filePairs(tier, plan, {
    'memory.min': '0',
    'memory.low': '0',
    'memory.high': 'max',
    'memory.max': max,
  });
}

function podPairs(of: RecordedPod, { plan, qos }: Answers): readonly Pair[] {
  const { pod, cgroup, containers } = of;
  const entry = qos.pods.find(({ name }) => name === pod.metadata.name);
  const inside = Object.entries(containers).flatMap(([container, { path, files }]) => {
    const own = entry?.containers.find(({ name }) => name === container);
    return filePairs({ path: `${cgroup.path}/${path}`, files }, plan, {
      'memory.max': own && limitText(own.memoryLimitFromPodBytes ?? own.memoryLimitBytes),
      oom_score_adj: own && String(own.oomScoreAdj),
    }).map((pair) => ({ ...pair, container }));
  });
  return [
    { path: cgroup.path, file: 'qosClass', kubelet: pod.status.qosClass, nodeqos: entry?.qosClass },
    ...filePairs(cgroup, plan, { 'memory.max': entry && limitText(entry.memoryLimitBytes) }),
    ...inside,
  ].map((pair) => ({ ...pair, of }));
}

function filePairs(
  { path, files }: Cgroup,
  plan: Answers['plan'],
  unplanned: Readonly<Record<string, string | undefined>>,
): readonly Pair[] {
  const entries = plan.entries.filter(({ cgroup }) => cgroup === path);
  return Object.keys({ ...files, ...unplanned }).map((file) => {
    const entry = entries.find((one) => one.file === file);
    return {
      path,
      file,
      kubelet: files[file],
      nodeqos: entry?.desired ?? unplanned[file],
      reason: entry?.reason,
    };
  });
}

/** A limit as the kernel reads it back. */
function limitText(bytes: number | null): string {
  return bytes === null ? 'max' : String(Math.floor(bytes / PAGE_BYTES) * PAGE_BYTES);
}

const UNIT_BYTES: Readonly<Record<string, number>> = {
  '': 1,
  k: 1e3,
  M: 1e6,
  Ki: 2 ** 10,
  Mi: 2 ** 20,
  Gi: 2 ** 30,
};

/** A canonical quantity in bytes, rounded up. */
export function bytesOf(quantity: string): string {
  if (quantity.endsWith('m')) return String(Math.ceil(Number.parseInt(quantity, 10) / 1000));
  return String(Number.parseInt(quantity, 10) * (UNIT_BYTES[quantity.replace(/^\d+/, '')] ?? Number.NaN));
}

/** The arguments that describe a recorded node to a command, apart from its files. */
export function offlineArguments({ capacity, kubeletVersion }: NodeFacts): readonly string[] {
  return ['--offline', '--memory-capacity', capacity, '--kubelet-version', kubeletVersion];
}

function reproduction(
  { of, container, path, file, kubelet = 'nothing', nodeqos = 'nothing' }: Pair,
  recording: RecordedValues,
): string {
  const whose = [of?.pod.metadata.name ?? path, container].filter(Boolean).join('/');
  const command = of !== undefined && !/min|low|high/.test(file) ? 'qos' : 'plan';
  const pods = (of === undefined ? recording.pods : [of]).map(({ pod }) =>
    JSON.stringify({ apiVersion: 'v1', kind: 'Pod', ...pod }),
  );
  return [
    `${file} of ${whose}: the kubelet has ${kubelet}, nodeqos ${nodeqos}`,
    `nodeqos ${command} ${offlineArguments(recording).join(' ')} --kubelet-config kubelet.yaml --pods pods.yaml -o json`,
    `# kubelet.yaml\n${JSON.stringify(recording.configuration)}\n# pods.yaml\n---\n${pods.join('\n---\n')}`,
  ].join('\n');
}
