import { formatFinding, type TextFile } from '../../config/finding.ts';
import type { NodeQosSettings } from '../../config/nodeqos/settings.ts';
import { readDocuments } from '../../config/text/document.ts';
import type { PlainValue } from '../../config/text/plain-value.ts';
import { type ExpectedNode, foreignStatistics } from '../decide/node/node-name.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import { readSummary, type SummaryStatistics } from '../observe/summary/summary.ts';
import { type CachedSummary, type SummaryCache, summaryCache } from '../peers/kubelet/kubelet-summary.ts';
import type { RemoteClients } from './remote-clients.ts';
import { hostPath } from './root.ts';

/** Where usage comes from; `path` is a path on this machine. */
export type StatsSource =
  | { readonly kind: 'cgroup' }
  | { readonly kind: 'summary'; readonly path: string }
  | { readonly kind: 'kubelet'; readonly url: string };

/** What the configured source is resolved from. */
export interface StatsOrigin {
  readonly root: Pick<NodeRoot, 'files' | 'capture'> | undefined;
  readonly nodeqos: Pick<NodeQosSettings, 'stats'>;
}

/**
 * The named source, else `stats.source`, whose path is inside the root. A capture cannot reach its configured source and uses
 * its tree, or the summary that was captured with it.
 */
export function statsSource(named: StatsSource | undefined, { root, nodeqos }: StatsOrigin): StatsSource {
  if (named !== undefined) return named;
  if (root?.capture !== undefined) return { kind: 'cgroup' };
  const source = parseStatsSource(nodeqos.stats.source, 'stats.source');
  return source.kind === 'summary' ? { kind: 'summary', path: hostPath(root, source.path) } : source;
}

export function parseStatsSource(text: string, from: '--stats' | 'stats.source'): StatsSource {
  if (text === 'cgroup') return { kind: 'cgroup' };
  const [, kind, rest = ''] = /^(summary|kubelet):(.+)$/s.exec(text) ?? [];
  if (kind === 'summary') return { kind, path: rest };
  if (kind === 'kubelet') return { kind, url: rest };
  // A bare word is more likely a misspelt source than a file.
  if (from === '--stats' && /^[^:]*[./][^:]*$/.test(text)) return { kind: 'summary', path: text };
  throw new Failure(
    EXIT.usage,
    `${from} ${text}: give cgroup, summary:PATH (a saved kubelet /stats/summary) or kubelet:URL`,
  );
}

/** A kubelet's statistics, kept up to date for `run` and `record`. */
export interface WatchedSummary extends Pick<SummaryCache, 'now'> {
  /** Starts polling and waits up to one request timeout. Until then `now` returns `before`, the state before a reload. */
  first(before?: CachedSummary): Promise<void>;
  /** Stops polling. */
  stop(): void;
}

/** undefined unless the source is a kubelet. Throws Failure 64. */
export function watchedSummary(source: StatsSource, clients: RemoteClients): WatchedSummary | undefined {
  if (source.kind !== 'kubelet') return undefined;
  const { clock, nodeqos } = clients.options;
  const poller = summaryCache(clients.kubelet(source.url), { clock });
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
  const fault = summary.ok ? foreignStatistics(summary.value.nodeName, of) : summary.message;
  if (summary.ok && fault === undefined) return summary.value;
  throw new Failure(EXIT.badData, `${input.file}: ${fault}`);
}

/** The first document of a file. Throws Failure 65. */
export function documentIn(input: TextFile): PlainValue {
  const reading = readDocuments(input);
  if ('finding' in reading) throw new Failure(EXIT.badData, formatFinding(reading.finding));
  return reading.documents[0]?.value ?? null;
}
