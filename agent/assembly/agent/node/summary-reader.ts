import type { ExpectedNode } from '#agent/decide/node/node-name.ts';
import {
  memoryCapacityIn,
  plausiblePodUsage,
  plausibleReadings,
} from '#agent/decide/signals/plausibility.ts';
import { withoutHugepages } from '#agent/decide/signals/signals.ts';
import { Failure } from '#agent/exit.ts';
import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { RemoteClients } from '#agent/inputs/remote-clients.ts';
import { readSummaryText, type WatchedSummary, watchedSummary } from '#agent/inputs/summary.ts';
import type { Pod } from '#agent/model/pod.ts';
import { readInputFile } from '#agent/observe/files/input-file.ts';
import type { SummaryStatistics } from '#agent/observe/summary/summary.ts';
import {
  type CachedSummary,
  KUBELET_SAMPLE_AGE_MS,
  type SummaryCache,
} from '#agent/peers/kubelet/kubelet-summary.ts';
import type { Clock, NodeReader, SignalObservation } from '#agent/ports.ts';
import type { TextFile } from '#config/diagnostic.ts';
import { pathSignature } from '#config/watch.ts';
import { SampleTimes } from './sample-times.ts';

/** A source of summaries. Reading never waits. */
type SummaryFeed = Pick<SummaryCache, 'now'>;

/** The dependencies of a summary reader. */
export interface SummaryOptions {
  readonly clock: Clock;
  /** Carried over from the previous reader on a reload. */
  readonly times?: SampleTimes;
  /** This node's name, if configured. Statistics of another node are rejected. */
  readonly nodeName: string | undefined;
}

/** A parsed summary, cached per text and pod list. */
interface LastRead {
  readonly summary: TextFile;
  readonly pods: readonly Pod[];
  readonly read: SummaryStatistics | Failure;
}

/** Statistics that come from a summary instead of the cgroup tree. */
export interface SummarySource {
  /** Set if the summary is polled from a kubelet. */
  readonly watched: WatchedSummary | undefined;
  /** Its samples count as fresh for at least this long. */
  readonly sampleAgeMs: number;
  readerOver(tree: NodeReader): NodeReader;
}

/** Throws Failure 64 for an invalid URL. */
export async function summarySource(
  { stats, nodeName }: NodeSetup,
  peers: RemoteClients,
  times: SampleTimes,
): Promise<SummarySource> {
  const { clock } = peers.options;
  const watched = await watchedSummary(stats, peers);
  return {
    watched,
    sampleAgeMs: watched === undefined ? 0 : KUBELET_SAMPLE_AGE_MS,
    readerOver: (tree) => {
      const feed = stats.kind === 'summary' ? savedSummary(stats.path, clock) : watched;
      return feed === undefined ? tree : summaryReader(tree, feed, { clock, times, nodeName });
    },
  };
}

/** Takes signals and usage from a /stats/summary, a kubelet's or a saved one, and everything else from `reader`. */
export function summaryReader(
  reader: NodeReader,
  feed: SummaryFeed,
  { clock, times = new SampleTimes(), nodeName }: SummaryOptions,
): NodeReader {
  let pods: readonly Pod[] = [];
  let last: LastRead | undefined;
  const read = (summary: TextFile): SummaryStatistics | Failure => {
    if (last?.summary !== summary || last.pods !== pods)
      last = { summary, pods, read: readOrFailure(summary, { pods, nodeName }) };
    return last.read;
  };
  return {
    ...reader,
    isWithoutStorage: false,
    pods: (nowMs) => {
      const cached = reader.pods(nowMs);
      pods = cached.pods ?? [];
      return cached;
    },
    signals: (nowMs): SignalObservation => {
      const seen = reader.signals(nowMs);
      const { summary, whyUnavailable } = feed.now();
      const fetchErrors = whyUnavailable === undefined ? [] : [whyUnavailable];
      if (summary === undefined) return { ...seen, readings: new Map(), unavailableReasons: fetchErrors };
      const statistics = read(summary);
      if (statistics instanceof Failure) {
        return { ...seen, readings: new Map(), unavailableReasons: [statistics.message, ...fetchErrors] };
      }
      const { readings, unavailableReasons } = plausibleReadings(
        withoutHugepages(statistics.readings, seen.hugepages),
      );
      const { layout } = statistics;
      const timed = times.onMonotonicClock(readings, nowMs, clock.wallMs());
      return {
        ...seen,
        readings: timed,
        layout,
        unavailableReasons: [...unavailableReasons, ...statistics.caveats, ...fetchErrors],
      };
    },
    usage: () => {
      const { summary } = feed.now();
      const statistics = summary === undefined ? undefined : read(summary);
      if (statistics === undefined || statistics instanceof Failure) return new Map();
      return plausiblePodUsage(statistics.usage, pods, memoryCapacityIn(statistics.readings)).usage;
    },
  };
}

function readOrFailure(summary: TextFile, of: ExpectedNode): SummaryStatistics | Failure {
  try {
    return readSummaryText(summary, of);
  } catch (error) {
    if (error instanceof Failure) return error;
    throw error;
  }
}

/** How long a writer may take to fill the file that it has truncated. */
const REWRITE_MS = 2000;

/**
 * Serves a summary from a file, and reads the file again when it changes. While the file is being rewritten in place, as by `curl >
 * FILE`, the previous summary briefly stays in use with its original sample times.
 */
export function savedSummary(path: string, clock: Clock): Pick<SummaryCache, 'now'> {
  let last: { readonly signature: string; readonly now: CachedSummary } | undefined;
  let complete: CachedSummary | undefined;
  let truncatedAtMs: number | undefined;
  return {
    now: () => {
      const signature = pathSignature(path);
      if (last?.signature !== signature) {
        last = { signature, now: readFile(path) };
        truncatedAtMs = isTruncated(last.now) ? (truncatedAtMs ?? clock.nowMs()) : undefined;
        if (truncatedAtMs === undefined) complete = last.now;
      }
      const isBeingWritten = truncatedAtMs !== undefined && clock.nowMs() - truncatedAtMs < REWRITE_MS;
      return isBeingWritten ? (complete ?? last.now) : last.now;
    },
  };
}

function isTruncated({ summary }: CachedSummary): boolean {
  const text = summary?.text.trim();
  return text !== undefined && (text === '' || (text.startsWith('{') && !text.endsWith('}')));
}

function readFile(path: string): CachedSummary {
  try {
    return { summary: readInputFile(path) };
  } catch (error) {
    if (error instanceof Failure) return { summary: undefined, whyUnavailable: error.message };
    throw error;
  }
}
