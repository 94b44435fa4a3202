import { defineCommand } from '#agent/cli/console/command.ts';
import { ON_NODE_OPTIONS } from '#agent/cli/options.ts';
import { ifGiven, onNodeParams, parseAll } from '#agent/cli/parse-params.ts';
import { incompleteList } from '#agent/decide/pods/list-coverage.ts';
import { EXIT, Failure } from '#agent/exit.ts';
import { type NodeSetup } from '#agent/inputs/node-setup.ts';
import type { OnNodeParams } from '#agent/inputs/params.ts';
import { createClients } from '#agent/inputs/pods.ts';
import { loadRoot } from '#agent/inputs/root.ts';
import { type WatchedSummary, watchedSummary } from '#agent/inputs/summary.ts';
import { policyOf, readNodeFacts } from '#agent/inputs/thresholds.ts';
import { type WatchedPods, watchedPods } from '#agent/inputs/watched-pods.ts';
import { type Io, interruptibly, reportWarnings } from '#agent/io.ts';
import type { Observation } from '#agent/model/observation.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import { withKernelAvailableMemory } from '#agent/observe/node/kernel-availability.ts';
import { nodeReader } from '#agent/observe/node/node-reader.ts';
import { countingOwnPages, readHiddenMemory } from '#agent/observe/node/own-memory.ts';
import { withReclaimCounts } from '#agent/observe/node/reclaim-counts.ts';
import { type NodeRoot, requireCgroup2 } from '#agent/observe/node/root.ts';
import { systemClock } from '#agent/observe/node/system-clock.ts';
import { unlistedPodCount } from '#agent/observe/pods/pods-in-tree.ts';
import type { PodCache } from '#agent/ports.ts';
import { type TraceLine, traceLine } from '#agent/report/trace/trace-line.ts';
import { counted } from '#agent/text/human.ts';
import { podsNotKnown } from '#agent/tools/shared/list-pods.ts';
import type { LoadedNode } from '#agent/tools/shared/load-node.ts';
import { loadSetupOnce } from '#agent/tools/shared/load-node.ts';
import { STATS_OPTIONS } from '#agent/tools/shared/options.ts';
import { loadReadings, loadUsage } from '#agent/tools/shared/usage.ts';
import { parseDuration } from '#config/numbers/duration.ts';
import { TraceFileWriter } from './trace-file-writer.ts';

/** A node does not change faster than this; sampling more often would only burn CPU. */
const MIN_INTERVAL_MS = 10;

export const recordCommand = defineCommand({
  signature: 'record',
  summary: 'Record a trace of eviction signals and pod usage for replay',
  subjects: [],
  positionals: {},
  options: {
    ...ON_NODE_OPTIONS,
    ...STATS_OPTIONS,
    out: { type: 'string', demandOption: true, requiresArg: true, describe: 'The trace to write' },
    duration: {
      type: 'string',
      requiresArg: true,
      describe: 'How long to record, such as 10m [default: until interrupted]',
    },
    interval: {
      type: 'string',
      default: '1s',
      requiresArg: true,
      describe: 'Sampling interval, at least 10ms',
    },
    force: { type: 'boolean', default: false, describe: 'Overwrite an existing trace' },
  },
  run: async (args, io) => {
    const { node, ...timing } = parseAll({
      intervalMs: () => sampleIntervalOf(args.interval),
      durationMs: () => ifGiven(args.duration, (text) => durationOf('--duration', text)) ?? Infinity,
      node: () => onNodeParams(args),
    });
    const lines = await recordTrace({ ...node, ...timing, out: args.out, force: args.force }, io);
    io.err(`${args.out}: ${counted(BigInt(lines), 'observation', 'observations')}\n`);
    return EXIT.ok;
  },
});

function sampleIntervalOf(text: string): number {
  const ms = durationOf('--interval', text);
  if (ms < MIN_INTERVAL_MS) throw new Failure(EXIT.usage, `--interval ${text}: give 10ms or more`);
  return ms;
}

/** Parses a duration option into milliseconds. Throws Failure 64. */
function durationOf(option: string, text: string): number {
  const duration = parseDuration(text);
  if (!duration.ok) throw new Failure(EXIT.usage, `${option}: ${duration.message}`);
  if (duration.value < 0)
    throw new Failure(EXIT.usage, `${option} ${text}: give a time that is not negative`);
  return duration.value;
}

/** Samples a node repeatedly. */
interface Recorder {
  /** Returns undefined, and logs a warning, if the statistics could not be read this time. */
  sample(nowMs: number): Observation | undefined;
  /** Stops the watches and closes the clients. */
  close(): void;
}

interface RecordParams extends OnNodeParams {
  readonly out: string;
  /** Replace an existing file. */
  readonly force: boolean;
  readonly intervalMs: number;
  readonly durationMs: number;
}

/** `nodeqos record`. Returns the number of observations written; a signal ends the trace cleanly after a whole line. */
async function recordTrace(params: RecordParams, io: Io): Promise<number> {
  const node = await recorder(params, io, monotonicMs());
  try {
    const file = TraceFileWriter.open(params.out, params.force);
    try {
      await recordUntil(node, file, params, io);
      return file.lines;
    } finally {
      file.close();
    }
  } finally {
    node.close();
  }
}

/** Samples immediately and then at each multiple of the interval. After a slow sample, missed ticks are skipped. */
async function recordUntil(
  node: Recorder,
  file: TraceFileWriter,
  { intervalMs, durationMs }: RecordParams,
  io: Io,
): Promise<void> {
  const { signal } = io;
  io.signals?.catch();
  const startMs = monotonicMs();
  let before: TraceLine | undefined;
  for (let atMs = startMs; !signal.aborted; atMs = monotonicMs()) {
    const wallMs = systemClock.wallMs();
    const observation = await interruptibly(io, () => node.sample(atMs));
    // Catch signals before writing, so that the line is not truncated.
    io.signals?.catch();
    if (observation !== undefined) {
      const line = traceLine({ ...observation, wallMs }, before);
      await file.append(line.text);
      before = line;
    }
    const sinceMs = monotonicMs() - startMs;
    const nextMs = (Math.floor(sinceMs / intervalMs) + 1) * intervalMs;
    if (nextMs >= durationMs) return;
    await systemClock.sleep(nextMs - sinceMs, signal);
  }
}

/** Whole milliseconds since the machine started. */
function monotonicMs(): number {
  return Math.floor(systemClock.nowMs());
}

/** Throws Failure if the node, its configurations or its pods cannot be read at the start. */
async function recorder(params: OnNodeParams, io: Io, nowMs: number): Promise<Recorder> {
  const root = await loadRoot(params.location);
  const setup = await loadSetupOnce(params, root, io);
  const source = setup.stats;
  if (source.kind === 'cgroup') requireCgroup2(root);
  const clients = createClients(setup, io.env, systemClock);
  const watched = await watchedPods(setup, clients, () => undefined);
  const summary = await watchedSummary(source, clients);
  const close = (): void => {
    watched.stop();
    summary?.stop();
    clients.close();
  };
  const first = await firstList(watched, nowMs);
  if (first instanceof Failure) {
    close();
    throw first;
  }
  reportWarnings(io, [...setup.machineWarnings, ...watched.warnings(), ...setup.driverWarnings]);
  await summary?.first();
  const pods = watched.list;
  const { hasKubelet } = readNodeFacts(setup);
  const sample = source.kind === 'cgroup' ? treeSampler(root, setup, pods) : summarySampler(setup, summary);
  return {
    close,
    sample: (nowMs) => {
      const { pods: list = first, ageMs, whyUnavailable } = pods.read(nowMs);
      if (whyUnavailable !== undefined)
        io.warn(`${whyUnavailable}; the pods that were read before are recorded`);
      const observed = skipOnFailure(() => sample(list, nowMs), io);
      if (observed === undefined) return undefined;
      if (observed.layout !== 'single') io.warn(OTHER_FILESYSTEMS);
      const unlistedPods = unlistedPodCount(list, { tree: root.cgroups, layout: setup.layout });
      if (unlistedPods > 0) io.warn(incompleteList(unlistedPods));
      return {
        ...observed,
        atMs: nowMs,
        pods: list,
        node: { hasKubelet, kernelBytes: readHiddenMemory(root)?.kernelBytes },
        ...(unlistedPods === 0 ? {} : { unlistedPods }),
        ...(ageMs === 0 ? {} : { podsAgeMs: ageMs }),
      };
    },
  };
}

async function firstList(watched: WatchedPods, nowMs: number): Promise<readonly Pod[] | Failure> {
  const failure = await watched.first();
  const { pods, whyUnavailable } = watched.list.read(nowMs);
  return (
    failure ??
    pods ??
    (whyUnavailable === undefined ? podsNotKnown() : new Failure(EXIT.badData, whyUnavailable))
  );
}

const OTHER_FILESYSTEMS =
  'images or writable layers have a filesystem of their own here; a trace is replayed as if all were on one';

type Sampler = (
  pods: readonly Pod[],
  nowMs: number,
) => Pick<Observation, 'readings' | 'usage' | 'layout' | 'unlistedPods'>;

/** Samples /proc and the cgroup tree in the same way as the agent. */
function treeSampler(root: NodeRoot, setup: NodeSetup, pods: PodCache): Sampler {
  const node = { root, layout: setup.layout, machine: setup.machine, policy: setup.policy };
  const rules = { ...policyOf(setup, new Map(), 'nodeqos'), isTraced: true };
  const honest = withKernelAvailableMemory(
    countingOwnPages(nodeReader({ ...node, pods }), root),
    node,
    rules,
  );
  const reader = withReclaimCounts(honest, root, setup.layout);
  return (list, nowMs) => {
    const { readings, layout: filesystems } = reader.signals(nowMs);
    const unlistedPods = reader.unlistedPods?.(list) ?? 0;
    return {
      readings,
      usage: reader.usage(list),
      layout: filesystems,
      ...(unlistedPods === 0 ? {} : { unlistedPods }),
    };
  };
}

/** Samples a kubelet's summary, or a file that another process rewrites. */
function summarySampler(setup: NodeSetup, watched: WatchedSummary | undefined): Sampler {
  return (pods) => {
    const { summary, whyUnavailable } = watched?.now() ?? {};
    if (whyUnavailable !== undefined && summary === undefined)
      throw new Failure(EXIT.unavailable, whyUnavailable);
    const text = setup.stats.kind === 'summary' ? readInputFile(setup.stats.path) : summary;
    if (text === undefined)
      throw new Failure(EXIT.unavailable, 'the kubelet has not returned statistics yet');
    const node: LoadedNode = { ...setup, podSnapshot: undefined, pods, summary: text, warnings: [] };
    const { usage, layout } = loadUsage(node);
    return { readings: loadReadings(node).readings, usage, layout };
  };
}

/** A transient error leaves a gap in the trace instead of ending it. */
function skipOnFailure<T>(sample: () => T, io: Io): T | undefined {
  try {
    return sample();
  } catch (error) {
    if (!(error instanceof Failure) || error.status === EXIT.bug) throw error;
    io.warn(`${error.message}; nothing is recorded until it can be read`);
    return undefined;
  }
}
