import type { TextFile } from '../../../config/finding.ts';
import type { Signal } from '../../../config/signal.ts';
import { pathSignature } from '../../../config/watch.ts';
import {
  memoryCapacityIn,
  plausiblePodUsage,
  plausibleReadings,
} from '../../decide/eviction/signals/plausibility.ts';
import { withoutHugepages } from '../../decide/eviction/signals/signals.ts';
import type { ExpectedNode } from '../../decide/node/node-name.ts';
import { Failure } from '../../exit.ts';
import { readSummaryText } from '../../inputs/usage.ts';
import type { Readings } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import { readInputFile } from '../../observe/files/input-file.ts';
import type { SummaryStatistics } from '../../observe/summary/summary.ts';
import type { CachedSummary, SummaryCache } from '../../peers/kubelet/kubelet-summary.ts';
import type { Clock, NodeReader, SignalObservation } from '../../ports.ts';

/** Where a summary is had from; asking for it waits for nobody. */
type SummaryFeed = Pick<SummaryCache, 'now'>;

/** What a summary is seen with. */
export interface SummaryParts {
  readonly clock: Clock;
  /** Those of the eyes before these, where there were any. */
  readonly times?: SampleTimes;
  /** The name of this node where somebody said it: statistics of another one are none. */
  readonly nodeName: string | undefined;
}

/** A summary as it was read for the pods of a look. */
interface LastRead {
  readonly summary: TextFile;
  readonly pods: readonly Pod[];
  readonly read: SummaryStatistics | Failure;
}

/**
 * A node whose signals and usage come from a saved /stats/summary that somebody writes anew from time to time; everything
 * else is seen as before.
 */
export function savedSummaryReader(
  eyes: NodeReader,
  path: string,
  { clock, times = new SampleTimes(), nodeName }: SummaryParts,
): NodeReader {
  return feedEyes(eyes, savedSummary(path, clock), { clock, times, nodeName });
}

/** The same with the /stats/summary of a kubelet that is asked in the background. */
export function kubeletSummaryReader(
  eyes: NodeReader,
  followed: SummaryFeed,
  { clock, times = new SampleTimes(), nodeName }: SummaryParts,
): NodeReader {
  return feedEyes(eyes, followed, { clock, times, nodeName });
}

function feedEyes(
  eyes: NodeReader,
  feed: SummaryFeed,
  { clock, times, nodeName }: Required<SummaryParts>,
): NodeReader {
  let pods: readonly Pod[] = [];
  let last: LastRead | undefined;
  const read = (summary: TextFile): SummaryStatistics | Failure => {
    if (last?.summary !== summary || last.pods !== pods)
      last = { summary, pods, read: readOrFailure(summary, { pods, nodeName }) };
    return last.read;
  };
  return {
    ...eyes,
    pods: (nowMs) => {
      const look = eyes.pods(nowMs);
      pods = look.pods ?? [];
      return look;
    },
    signals: (nowMs): SignalObservation => {
      const seen = eyes.signals(nowMs);
      const { summary, lack } = feed.now();
      const lacking = lack === undefined ? [] : [lack];
      if (summary === undefined) return { ...seen, readings: new Map(), lacks: lacking };
      const statistics = read(summary);
      if (statistics instanceof Failure) {
        return { ...seen, readings: new Map(), lacks: [statistics.message, ...lacking] };
      }
      const { readings, lacks } = plausibleReadings(withoutHugepages(statistics.readings, seen.hugepages));
      const { layout } = statistics;
      const timed = times.onMonotonicClock(readings, nowMs, clock.wallMs());
      return { ...seen, readings: timed, layout, lacks: [...lacks, ...statistics.doubts, ...lacking] };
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

/**
 * Samples of a summary have times of the wall clock, which become times of the monotonic clock, so that numbers that nobody
 * renews are soon too old to act on. A sample is placed once, when it is first seen, and never in the future: placed anew at
 * every look, an unchanged one would seem newer by what the two clocks have drifted, and be acted upon twice. So it has to
 * outlive a reload of the configuration.
 */
export class SampleTimes {
  readonly #placed = new Map<Signal, { readonly wallMs: number; readonly atMs: number }>();

  /** The readings with times of the monotonic clock; `nowMs` and `wallMs` are the times of the look on both clocks. */
  onMonotonicClock(readings: Readings, nowMs: number, wallMs: number): Readings {
    return new Map(
      [...readings].map(([signal, reading]) => [
        signal,
        reading.atMs === undefined
          ? reading
          : { ...reading, atMs: this.#place(signal, reading.atMs, { nowMs, wallMs }) },
      ]),
    );
  }

  #place(signal: Signal, sampleMs: number, now: { readonly nowMs: number; readonly wallMs: number }): number {
    const known = this.#placed.get(signal);
    if (known?.wallMs === sampleMs) return known.atMs;
    const atMs = now.nowMs - Math.max(0, now.wallMs - sampleMs);
    this.#placed.set(signal, { wallMs: sampleMs, atMs });
    return atMs;
  }
}

/** How long a writer may take to fill the file that it has truncated. */
const REWRITE_MS = 2000;

/**
 * A summary in a file, read again when it has changed. While it is rewritten in place, as by `curl > FILE`, the one before
 * stays in use for a moment; its samples keep their times.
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
    if (error instanceof Failure) return { summary: undefined, lack: error.message };
    throw error;
  }
}
