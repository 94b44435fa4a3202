// What the queries of `advise` and `trial` share.
import { WORKLOAD_LABELS } from '../../../model/workload-series.ts';

/** A series of an answer. */
export interface Row {
  readonly labels: Readonly<Record<string, string | undefined>>;
  readonly value: number;
}

export const WEEK = '7d';
export const WEEK_SECONDS = 7 * 86_400;

/** Label values that every series must have; an undefined one may be anything. */
export type Scope = Readonly<Record<string, string | undefined>>;

/** `others` are matchers as PromQL has them. */
export function selector(metric: string, scope: Scope, ...others: readonly string[]): string {
  const matchers = Object.entries(scope).flatMap(([label, value]) =>
    value === undefined ? [] : [`${label}=${JSON.stringify(value)}`],
  );
  return `${metric}{${[...matchers, ...others].join(',')}}`;
}

/** Gives each series the label `node`. Where the scrape configuration adds none, the agent's address stands in. */
export function withNode(query: string): string {
  return `label_replace(label_join(${query}, "node", "/", "node", "instance"), "node", "$1", "node", "/?([^/]*).*")`;
}

export function workloadOf({ labels }: Row): Record<'namespace' | 'kind' | 'workload', string> {
  const [namespace = '', kind = '', workload = ''] = WORKLOAD_LABELS.map((label) => labels[label]);
  return { namespace, kind, workload };
}
