import type { NodeSetup } from '#agent/inputs/node-setup.ts';
import type { ConfigurationFiles } from '#agent/inputs/params.ts';
import { locatedFault, readCapacities } from '#agent/inputs/possible-amounts.ts';
import { invertedThresholds, unreachableSoftThresholds, withinCapacity } from '#config/eviction/capacity.ts';
import type { Finding } from '#config/finding.ts';
import type { KubeletSettings } from '#config/kubelet/settings.ts';

type CheckedNode = Pick<NodeSetup, 'nodeqos' | 'texts' | 'root' | 'layout' | 'machine' | 'nodeObject'>;

/**
 * What only the node's capacity shows. A file that the command line names may be meant for another node than this machine, so
 * there an amount that is too large is only a warning.
 */
export function capacityFindings(
  node: CheckedNode,
  kubelet: KubeletSettings | undefined,
  files: ConfigurationFiles,
): { readonly errors: readonly Finding[]; readonly warnings: readonly Finding[] } {
  if (kubelet === undefined) return { errors: [], warnings: [] };
  const mayBeOtherNode = node.root?.kind === 'host' && namesFiles(files);
  const hasNode = node.nodeObject?.memoryCapacityBytes !== undefined;
  const capacities = readCapacities(mayBeOtherNode && hasNode ? { ...node, root: undefined } : node);
  const possible = withinCapacity({ kubelet, nodeqos: node.nodeqos }, capacities);
  const impossible = possible.impossible.map((fault) => locatedFault(fault, node.texts));
  const soft = unreachableSoftThresholds(possible, capacities).map((fault) =>
    locatedFault(fault, node.texts),
  );
  const inverted = invertedThresholds(possible, capacities).map((fault) => locatedFault(fault, node.texts));
  if (!mayBeOtherNode || hasNode) return { errors: impossible, warnings: [...soft, ...inverted] };
  const warnings = [...impossible, ...soft].map((finding) => ({
    ...finding,
    message: `${finding.message}. If the file is not for this machine, give --node FILE`,
  }));
  return { errors: [], warnings: [...warnings, ...inverted] };
}

/** The files that the DaemonSet mounts are the node's own. */
function namesFiles(files: ConfigurationFiles): boolean {
  const named =
    files.kubeletText ?? (files.areMounted === true ? undefined : (files.kubelet ?? files.kubeletDropIns));
  return (named ?? files.nodeqos) !== undefined;
}
