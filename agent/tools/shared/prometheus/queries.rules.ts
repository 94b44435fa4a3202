// Helpers that the Prometheus queries of `advise` and `trial` share.
import type { WorkloadContainer } from '#agent/model/sizing.ts';
import { WORKLOAD_LABELS } from '#agent/model/workload-series.ts';

/** One sample in a query's result. A subquery returns many for one series, oldest first. */
export interface Row {
  readonly labels: Readonly<Record<string, string | undefined>>;
  readonly value: number;
  readonly atSeconds: number;
}

export const WEEK = '7d';
export const WEEK_SECONDS = 7 * 86_400;

/** The label values that every selected series must have. A label whose value is undefined is not constrained. */
export type Scope = Readonly<Record<string, string | undefined>>;

/** `others` are label matchers in PromQL syntax. */
export function selector(metric: string, scope: Scope, ...others: readonly string[]): string {
  const matchers = Object.entries(scope).flatMap(([label, value]) =>
    value === undefined ? [] : [`${label}=${JSON.stringify(value)}`],
  );
  return `${metric}{${[...matchers, ...others].join(',')}}`;
}

/** The labels that tell one scraped agent from another. nodes.rules.ts turns them into the name of its node. */
export const TARGET = 'node, instance, pod';

/**
 * Wraps a kube-state-metrics query so that `namespace`, `pod` and `node` describe the observed pod, even if a scrape without
 * honor_labels renamed them to `exported_*`. `query` receives the labels to select by.
 */
export function aboutPods(
  cluster: Scope,
  namespace: string | undefined,
  query: (scope: Scope) => string,
): string {
  const scopes: readonly Scope[] =
    namespace === undefined
      ? [{}]
      : [{ namespace, exported_namespace: '' }, { exported_namespace: namespace }];
  return ['namespace', 'pod', 'node'].reduce(
    (inner, label) => `label_replace(${inner}, "${label}", "$1", "exported_${label}", "(.+)")`,
    scopes.map((scope) => `(${query({ ...cluster, ...scope })})`).join(' or '),
  );
}

export function workloadOf({ labels }: Row): Record<'namespace' | 'kind' | 'workload', string> {
  const [namespace = '', kind = '', workload = ''] = WORKLOAD_LABELS.map((label) => labels[label]);
  return { namespace, kind, workload };
}

export function containerOf(row: Row): WorkloadContainer {
  return { ...workloadOf(row), container: row.labels['workload_container'] ?? '' };
}

export function targetOf({ labels: { node, instance, pod } }: Row): string {
  return [node, instance, pod].join('\0');
}
