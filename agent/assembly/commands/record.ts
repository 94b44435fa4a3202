import { TraceFileWriter } from '../../capture/trace-file-writer.ts';
import { incompleteList } from '../../decide/pods/list-coverage.ts';
import { EXIT, Failure } from '../../exit.ts';
import { loadConfiguration } from '../../inputs/configuration.ts';
import type { LoadedNode } from '../../inputs/load-node.ts';
import { loadSetup, type NodeSetup } from '../../inputs/load-node.ts';
import { podsNotKnown } from '../../inputs/pod-files.ts';
import { createClients } from '../../inputs/pods.ts';
import { type OnNodeQuestion } from '../../inputs/question.ts';
import { loadRoot } from '../../inputs/root.ts';
import { type WatchedSummary, watchedSummary } from '../../inputs/stats-source.ts';
import { loadReadings, loadUsage } from '../../inputs/usage.ts';
import { type WatchedPods, watchedPods } from '../../inputs/watched-pods.ts';
import type { Io } from '../../io.ts';
import { interruptibly, reportWarnings } from '../../io.ts';
import type { Observation } from '../../model/observation.ts';
import type { Pod } from '../../model/pod.ts';
import { readInputFile } from '../../observe/files/input-file.ts';
import { nodeReader } from '../../observe/node/node-reader.ts';
import { countingOwnPages } from '../../observe/node/own-memory.ts';
import { type NodeRoot, requireCgroup2 } from '../../observe/node/root.ts';
import { systemClock } from '../../observe/node/system-clock.ts';
import { unlistedPodCount } from '../../observe/pods/pods-in-tree.ts';
import type { PodCache } from '../../ports.ts';
import { type TraceLine, traceLine } from '../../report/trace/trace-line.ts';

/** A node that is looked at again and again. */
export interface Recorder {
  /** undefined: its statistics could not be read this time, and a person was told so. */
  look(nowMs: number): Observation | undefined;
  /** Asks nobody any more. */
  close(): void;
}

interface RecordQuestion extends OnNodeQuestion {
  readonly out: string;
  /** Replace an existing file. */
  readonly force: boolean;
  readonly intervalMs: number;
  readonly durationMs: number;
}

/** `nodeqos record`. Returns the number of observations written; a signal ends the trace cleanly after a whole line. */
export async function recordTrace(question: RecordQuestion, io: Io): Promise<number> {
  const node = await recorder(question, io, monotonicMs());
  try {
    const file = TraceFileWriter.open(question.out, question.force);
    try {
      await recordUntil(node, file, question, io);
      return file.lines;
    } finally {
      file.close();
    }
  } finally {
    node.close();
  }
}

/** Looks at once and then at every full interval; a look that takes longer makes the next ones fall out, not pile up. */
async function recordUntil(
  node: Recorder,
  file: TraceFileWriter,
  { intervalMs, durationMs }: RecordQuestion,
  io: Io,
): Promise<void> {
  const { signal } = io;
  io.signals?.catch();
  const startMs = monotonicMs();
  let before: TraceLine | undefined;
  for (let atMs = startMs; !signal.aborted; atMs = monotonicMs()) {
    const observation = await interruptibly(io, () => node.look(atMs));
    // Before the line is written, so that it is written whole.
    io.signals?.catch();
    if (observation !== undefined) {
      const line = traceLine(observation, before);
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

/** Opens a node for looking. Throws Failure where it, its configurations or its pods cannot be read to begin with. */
async function recorder(question: OnNodeQuestion, io: Io, nowMs: number): Promise<Recorder> {
  const root = await loadRoot(question.location);
  const setup = loadSetup(question, root, loadConfiguration(question.files, root, io));
  const source = setup.stats;
  if (source.kind === 'cgroup') requireCgroup2(root);
  const peers = createClients(setup, io.env, systemClock);
  const watched = watchedPods(setup, peers, () => undefined);
  const summary = watchedSummary(source, peers);
  const close = (): void => {
    watched.stop();
    summary?.stop();
    peers.close();
  };
  const first = await firstList(watched, nowMs);
  if (first instanceof Failure) {
    close();
    throw first;
  }
  reportWarnings(io, [...setup.machineWarnings, ...watched.warnings(), ...setup.driverWarnings]);
  await summary?.first();
  const pods = watched.list;
  const look = source.kind === 'cgroup' ? looksAtTree(root, setup, pods) : looksAtSummary(setup, summary);
  return {
    close,
    look: (nowMs) => {
      const { pods: list = first, ageMs, lack } = pods.look(nowMs);
      if (lack !== undefined) io.warn(`${lack}; the pods that were read before are recorded`);
      const seen = orNothing(() => look(list, nowMs), io);
      if (seen === undefined) return undefined;
      if (seen.layout !== 'single') io.warn(OTHER_FILESYSTEMS);
      const unlistedPods = unlistedPodCount(list, { tree: root.cgroups, layout: setup.layout });
      if (unlistedPods > 0) io.warn(incompleteList(unlistedPods));
      return {
        ...seen,
        atMs: nowMs,
        pods: list,
        ...(unlistedPods === 0 ? {} : { unlistedPods }),
        ...(ageMs === 0 ? {} : { podsAgeMs: ageMs }),
      };
    },
  };
}

async function firstList(watched: WatchedPods, nowMs: number): Promise<readonly Pod[] | Failure> {
  const failure = await watched.first();
  const { pods, lack } = watched.list.look(nowMs);
  return failure ?? pods ?? (lack === undefined ? podsNotKnown() : new Failure(EXIT.badData, lack));
}

const OTHER_FILESYSTEMS =
  'images or writable layers have a filesystem of their own here; a trace is replayed as if all were on one';

type Look = (
  pods: readonly Pod[],
  nowMs: number,
) => Pick<Observation, 'readings' | 'usage' | 'layout' | 'unlistedPods'>;

/** As the agent itself looks. */
function looksAtTree(root: NodeRoot, { layout, machine }: NodeSetup, pods: PodCache): Look {
  const eyes = countingOwnPages(nodeReader({ root, layout, machine, pods }), root);
  return (list, nowMs) => {
    const { readings, layout: filesystems } = eyes.signals(nowMs);
    const unlistedPods = eyes.unlistedPods?.(list) ?? 0;
    return {
      readings,
      usage: eyes.usage(list),
      layout: filesystems,
      ...(unlistedPods === 0 ? {} : { unlistedPods }),
    };
  };
}

/** As somebody else looked, who writes the summary anew from time to time. */
function looksAtSummary(setup: NodeSetup, watched: WatchedSummary | undefined): Look {
  return (pods) => {
    const { summary, lack } = watched?.now() ?? {};
    if (lack !== undefined && summary === undefined) throw new Failure(EXIT.unavailable, lack);
    const text = setup.stats.kind === 'summary' ? readInputFile(setup.stats.path) : summary;
    if (text === undefined)
      throw new Failure(EXIT.unavailable, 'the kubelet has not returned statistics yet');
    const node: LoadedNode = { ...setup, podSnapshot: undefined, pods, summary: text, warnings: [] };
    const { usage, layout } = loadUsage(node);
    return { readings: loadReadings(node).readings, usage, layout };
  };
}

/** What is missing for a moment leaves a gap in the trace and does not end it. */
function orNothing<T>(look: () => T, io: Io): T | undefined {
  try {
    return look();
  } catch (error) {
    if (!(error instanceof Failure) || error.status === EXIT.bug) throw error;
    io.warn(`${error.message}; nothing is recorded until it can be read`);
    return undefined;
  }
}
