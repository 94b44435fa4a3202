import type { Pod } from '../../model/pod.ts';

/** What may say the name that a node has in its cluster. */
export interface NodeNaming {
  /** What a person or a Node object says. */
  readonly named: string | undefined;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** As the kernel has it (uname -n). */
  readonly hostname: string;
}

/**
 * The name of this node in its cluster: what was said, else NODE_NAME, which a DaemonSet sets from the field spec.nodeName of
 * its pod, else the name of the host as the kubelet takes it: without blanks around it, in small letters.
 */
export function nodeNameOf({ named, env, hostname }: NodeNaming): string {
  const said = [named, env['NODE_NAME']].find((name) => name !== undefined && name.trim() !== '');
  return said?.trim() ?? hostname.trim().toLowerCase();
}

/** What is known of whose statistics should be read. */
export interface ExpectedNode {
  readonly pods: readonly Pod[];
  /** The name of the node where somebody said it. */
  readonly nodeName: string | undefined;
}

/**
 * The sentence for statistics of another node than this one, whose name is the one that was said, else the only one that the
 * pods name. undefined where they are of this node, or where one of the names is not known.
 */
export function foreignStatistics(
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
