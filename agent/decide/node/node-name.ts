import type { Pod } from '#agent/model/pod.ts';

/** The sources of a node's name. */
export interface NodeNaming {
  /** The name that was given explicitly or read from a Node object. */
  readonly named: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The name in the kubelet's client certificate, if one can be read. */
  readonly certified?: () => string | undefined;
  /** uname -n. */
  readonly hostname: string;
}

export const NODE_NAME_REMEDY =
  'if the Node object has a different name, set it with --node-name or NODE_NAME';

/**
 * This node's name in its cluster: the explicit one, else NODE_NAME (which a DaemonSet sets from spec.nodeName), else the one in
 * the kubelet's certificate, else the hostname, trimmed and lowercased as by the kubelet.
 */
export function nodeNameOf({ named, env, certified, hostname }: NodeNaming): string {
  const explicit = [named, env['NODE_NAME']].find((name) => name !== undefined && name.trim() !== '');
  return explicit?.trim() ?? certified?.() ?? hostname.trim().toLowerCase();
}

/** The node that an API user such as `system:node:worker-1` stands for; undefined for any other user. */
export function nodeOfUser(user: string | undefined): string | undefined {
  return /^system:node:(.+)$/.exec(user ?? '')?.[1];
}

/** Identifies the node whose statistics are expected. */
export interface ExpectedNode {
  readonly pods: readonly Pod[];
  /** The node's name, if given explicitly. */
  readonly nodeName: string | undefined;
}

/**
 * The error for statistics from another node. This node's name is the explicit one, else the only one the pods name.
 * Undefined if the names match or either is unknown.
 */
export function wrongNodeStatisticsError(
  ofNode: string | undefined,
  { pods, nodeName }: ExpectedNode,
): string | undefined {
  const here = nodeName ?? onlyNodeOf(pods);
  if (ofNode === undefined || ofNode === '' || here === undefined || here === ofNode) return undefined;
  return `these are the statistics of node ${ofNode}, and this is ${here}; check stats.source or --stats`;
}

function onlyNodeOf(pods: readonly Pod[]): string | undefined {
  const [name, ...others] = new Set(pods.flatMap((pod) => pod.nodeName ?? []));
  return others.length === 0 ? name : undefined;
}
