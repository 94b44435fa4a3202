import { formatDiagnostic, type TextFile } from '#config/diagnostic.ts';
import type { Capacities } from '#config/eviction/capacity.ts';
import { readDocuments } from '#config/text/document.ts';
import type { PlainValue } from '#config/text/plain-value.ts';
import { type ExpectedNode, wrongNodeStatisticsError } from '../decide/node/node-name.ts';
import { EXIT, Failure } from '../exit.ts';
import { readSummary, type SummaryStatistics } from '../observe/summary/summary.ts';
import { type CachedSummary, type SummaryCache, summaryCache } from '../peers/kubelet/kubelet-summary.ts';
import { withReadings } from './possible-amounts.ts';
import type { RemoteClients } from './remote-clients.ts';
import type { StatsSource } from './stats-source.ts';

/** A kubelet's statistics, kept up to date for `run` and `record`. */
export interface WatchedSummary extends Pick<SummaryCache, 'now'> {
  /** Starts polling and waits up to one request timeout. Until then `now` returns `before`, the state before a reload. */
  first(before?: CachedSummary): Promise<void>;
  /** Stops polling. */
  stop(): void;
}

/** undefined unless the source is a kubelet. Throws Failure 64. */
export async function watchedSummary(
  source: StatsSource,
  clients: RemoteClients,
): Promise<WatchedSummary | undefined> {
  if (source.kind !== 'kubelet') return undefined;
  const { clock, nodeqos } = clients.options;
  const poller = summaryCache(await clients.kubelet(source.url), { clock });
  const stopped = new AbortController();
  let inherited: CachedSummary | undefined;
  return {
    now: () => inherited ?? poller.now(),
    first: async (before) => {
      inherited = before;
      // Kubelet errors are reported through `now`; a rejection is a bug and ends the process.
      void poller.watch(stopped.signal);
      await poller.firstUpdate(nodeqos.kubelet.deadlineMs);
      inherited = undefined;
    },
    stop: () => {
      stopped.abort();
    },
  };
}

/** Parses a /stats/summary. Throws Failure 65, naming the file, if it is malformed or from another node. */
export function readSummaryText(input: TextFile, of: ExpectedNode): SummaryStatistics {
  const summary = readSummary(documentIn(input), of.pods);
  const problem = summary.ok ? wrongNodeStatisticsError(summary.value.nodeName, of) : summary.message;
  if (summary.ok && problem === undefined) return summary.value;
  throw new Failure(EXIT.badData, `${input.file}: ${problem}`);
}

/** The first document of a file. Throws Failure 65. */
export function documentIn(input: TextFile): PlainValue {
  const reading = readDocuments(input);
  if ('diagnostic' in reading) throw new Failure(EXIT.badData, formatDiagnostic(reading.diagnostic));
  return reading.documents[0]?.value ?? null;
}

/** A summary's capacities override the machine's. A malformed summary is left to the command that reads it. */
export function withSummaryCapacities(ofMachine: Capacities, summary: TextFile | undefined): Capacities {
  const parsed = summary && readDocuments(summary);
  if (parsed === undefined || 'diagnostic' in parsed) return ofMachine;
  const statistics = readSummary(parsed.documents[0]?.value ?? null, []);
  return statistics.ok ? withReadings(ofMachine, statistics.value.readings) : ofMachine;
}
