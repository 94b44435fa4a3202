import type { TextFile } from '#config/diagnostic.ts';
import type { NodeQosSettings } from '#config/nodeqos/settings.ts';
import { EXIT, Failure } from '../exit.ts';
import type { NodeRoot } from '../observe/node/root.ts';
import { hostPath } from './root.ts';

/** Where usage comes from; `path` is a path on this machine. */
export type StatsSource =
  | { readonly kind: 'cgroup' }
  | { readonly kind: 'summary'; readonly path: string }
  | { readonly kind: 'kubelet'; readonly url: string };

/** The inputs from which the configured stats source is resolved. */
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

/**
 * Turns `--stats` into a drop-in, so that the agent's settings are validated against the effective source, and take their
 * defaults from it.
 */
export function statsOption(named: StatsSource): TextFile {
  const source =
    named.kind === 'cgroup'
      ? named.kind
      : `${named.kind}:${named.kind === 'summary' ? named.path : named.url}`;
  return { file: '--stats', text: JSON.stringify({ stats: { source } }) };
}

export function parseStatsSource(text: string, from: '--stats' | 'stats.source'): StatsSource {
  if (text === 'cgroup') return { kind: 'cgroup' };
  const [, kind, rest = ''] = /^(summary|kubelet):(.+)$/s.exec(text) ?? [];
  if (kind === 'summary') return { kind, path: rest };
  if (kind === 'kubelet') return { kind, url: rest };
  // Accept a plain path only if it has a dot or a slash: a bare word is more likely a misspelt source than a file.
  if (from === '--stats' && /^[^:]*[./][^:]*$/.test(text)) return { kind: 'summary', path: text };
  throw new Failure(
    EXIT.usage,
    `${from} ${text}: give cgroup, summary:PATH (a saved kubelet /stats/summary) or kubelet:URL`,
  );
}
