// Works out which node a series is from. An agent can be scraped by several jobs and servers, and each labels it in its own way.
import type { Row } from './queries.rules.ts';

export type NodeOf = (row: Row) => string;

/**
 * The names of the node label in common scrape configurations. `exported_node` is kube-state-metrics' own label after a scrape has
 * renamed it.
 */
const NODE_LABELS = ['exported_node', 'node', 'kubernetes_node', 'k8s_node_name', 'node_name', 'nodename'];

function labelledNode({ labels }: Row): string | undefined {
  return NODE_LABELS.map((label) => labels[label]).find((name) => name !== undefined);
}

/**
 * Returns a function that names a series' node. Without a node label, the name comes from another scrape of the same agent, or from
 * what kube-state-metrics reports for the agent's pod or address. Failing that, the address is used as the name.
 */
export function nodeResolver(known: Record<'targets' | 'agentPods' | 'nodes', readonly Row[]>): NodeOf {
  const index = (
    rows: readonly Row[],
    ...labels: readonly string[]
  ): ReadonlyMap<string | undefined, string> =>
    new Map(
      rows.flatMap((row) => {
        const node = labelledNode(row);
        return node === undefined
          ? []
          : labels.flatMap((label) => row.labels[label] ?? []).map((key) => [key, node] as const);
      }),
    );
  const byPod = index([...known.agentPods, ...known.targets], 'pod');
  const byInstance = index(known.targets, 'instance');
  const byHost = new Map([
    ...known.nodes.flatMap((row) => labelledNode(row) ?? []).map((name) => [name, name] as const),
    ...index(known.nodes, 'internal_ip'),
    ...index(known.agentPods, 'pod', 'pod_ip'),
  ]);
  return (row) => {
    const { pod, instance = '' } = row.labels;
    return (
      labelledNode(row) ??
      byPod.get(pod) ??
      byInstance.get(instance) ??
      byHost.get(instance.replace(/^\[|\]?:\d+$/g, '')) ??
      instance
    );
  };
}

/** Sets the label `node`, and keeps the highest of the rows that differ only in how their agent was scraped. */
export function oncePerNode(rows: readonly Row[], nodeOf: NodeOf): readonly Row[] {
  const highest = new Map<string, Row>();
  for (const row of rows) {
    const labels = { ...row.labels, node: nodeOf(row), instance: undefined, pod: undefined };
    const key = JSON.stringify(labels, Object.keys(labels).sort());
    if (row.value > (highest.get(key)?.value ?? -1)) highest.set(key, { ...row, labels });
  }
  return [...highest.values()];
}

/** The distinct node names of some rows, sorted. */
export function nodeNames(rows: readonly Row[], nodeOf: NodeOf): readonly string[] {
  return [...new Set(rows.map(nodeOf))].sort();
}
