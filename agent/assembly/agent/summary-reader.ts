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
import { readSummaryText } from '../../inputs/stats-source.ts';
import type { Readings } from '../../model/node.ts';
import type { Pod } from '../../model/pod.ts';
import { readInputFile } from '../../observe/files/input-file.ts';
import type { SummaryStatistics } from '../../observe/summary/summary.ts';
import type { CachedSummary, SummaryCache } from '../../peers/kubelet/kubelet-summary.ts';
import type { Clock, NodeReader, SignalObservation } from '../../ports.ts';

/** A source of summaries. Reading never waits. */
type SummaryFeed = Pick<SummaryCache, 'now'>;

/** What reading a summary depends on. */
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
        unavailableReasons: [...unavailableReasons, ...statistics.doubts, ...fetchErrors],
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

/**
 * Converts the wall-clock times of a summary's samples to monotonic time, so that samples that are not refreshed become
 * stale. Each is converted once, when first seen, and never lies in the future. If it were converted on every tick, clock
 * drift would make an unchanged sample look new, and it would be acted on twice. So this has to outlive a reload.
 */
export class SampleTimes {
  readonly #placed = new Map<Signal, { readonly wallMs: number; readonly atMs: number }>();

  /** The readings with monotonic times. `nowMs` and `wallMs` are the time of the tick on the two clocks. */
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
    if (error instanceof Failure) return { summary: undefined, whyUnavailable: error.message };
    throw error;
  }
}
