// Detects whether the agents in a Prometheus belong to several clusters, whose workloads can share names but differ in size.
import { groupedBy } from '#agent/text/grouped-by.ts';
import type { NodeOf } from './nodes.rules.ts';
import type { Row } from './queries.rules.ts';

const NAMES_CLUSTER = /cluster(?:_?(?:name|id|uid))?$/i;
const OFTEN_NAMES_CLUSTER =
  /(?:^|_)(?:env|environment|stage|region|site|dc|datacenter|tenant|project|prometheus)(?:_id|_name)?$/i;
const VARIES_WITHIN_CLUSTER =
  /zone|replica|shard|pool|node|host|instance|(?:^|_)(?:az|rack|arch|pod|job|namespace)(?:_|$)/i;

export interface ClusterLabel {
  readonly label: string;
  readonly values: readonly string[];
  /** Whether the label's name, such as `cluster`, leaves no doubt that it identifies clusters. */
  readonly isCertain: boolean;
}

/** The label that divides the agents into clusters, if any. `all` are scraped now, and `targets` were during the week. */
export function clusterLabel(
  { all, targets, nodes }: Record<'all' | 'targets' | 'nodes', readonly Row[]>,
  nodeOf: NodeOf,
): ClusterLabel | undefined {
  const agents = [...all, ...targets];
  // Identify an agent by its node and address. Two clusters can share node names or agent addresses, but hardly both.
  const agentOf = (row: Row): string => `${nodeOf(row)} ${row.labels['instance'] ?? ''}`;
  const dividesAgents = (label: string): boolean =>
    divides(agents, label, valuesOf(agents, label).length > 1 ? agentOf : nodeOf);
  const labels = [...new Set(agents.flatMap((row) => Object.keys(row.labels)))]
    .filter((label) => !VARIES_WITHIN_CLUSTER.test(label))
    .sort();
  const certain = labels.find(
    (label) => NAMES_CLUSTER.test(label) && (valuesOf(all, label).length > 1 || dividesAgents(label)),
  );
  // kube-state-metrics labels all nodes of its cluster alike, so a label that divides its series too is not a per-node label.
  const dividesNodes = (label: string): boolean => {
    const shared = valuesOf(agents, label).filter((value) =>
      nodes.some((row) => row.labels[label] === value),
    );
    return shared.length > 1 && divides(nodes, label, nodeOf);
  };
  const reported = groupedBy(nodes, (row) =>
    JSON.stringify(['instance', ...labels].map((one) => row.labels[one])),
  );
  const isOneCluster = [...reported.values()].some((rows) => {
    const names = new Set(rows.map(nodeOf));
    return names.size >= new Set(all.map(agentOf)).size && all.every((row) => names.has(nodeOf(row)));
  });
  const label =
    certain ??
    labels.find(
      (one) => dividesAgents(one) && (dividesNodes(one) || (OFTEN_NAMES_CLUSTER.test(one) && !isOneCluster)),
    );
  return label === undefined
    ? undefined
    : { label, values: valuesOf(agents, label), isCertain: label === certain };
}

export function valuesOf(rows: readonly Row[], label: string): readonly string[] {
  return [...new Set(rows.flatMap(({ labels }) => labels[label] ?? []))].sort();
}

/** Whether some value of the label has members that appear under no other value. Duplicate scrapes of a series share their members. */
function divides(rows: readonly Row[], label: string, memberOf: (row: Row) => string): boolean {
  const members = groupedBy(rows, memberOf);
  const groups = [...groupedBy(rows, ({ labels }) => labels[label] ?? '').values()];
  const isExclusive = (row: Row): boolean =>
    (members.get(memberOf(row)) ?? []).every(({ labels }) => labels[label] === row.labels[label]);
  return groups.length > 1 && groups.some((group) => group.every(isExclusive));
}
